// Requests to one node.

import { exact } from './codec.js';
import { TintypeError } from './error.js';
import { toHex } from './hex.js';

const TIMEOUT_MS = 10_000;

/** A text or a number in JSON. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][\d.eE+-]*/g;

/**
 * Parses the JSON of a node, or a genesis file. Amounts become bigints, because they can be larger than the numbers of JavaScript.
 * Other integers become bigints only if they are that large.
 * @type {(text: string) => any}
 */
export function parseJson(text) {
  const wrap = (/** @type {string} */ token) => (/^\d{16,}$/.test(token) ? `{"$digits":"${token}"}` : token);
  const wrapped = /[:,[]\s*\d{16}/.test(text) ? text.replace(TOKEN, wrap) : text;
  return JSON.parse(wrapped, (name, value) => {
    const read = value?.$digits ? exact(value.$digits) : value;
    return /^(amount|balance|seed)$/.test(name) ? BigInt(read) : read;
  });
}

/** The error for a node that does not answer. @type {(node: string, cause: any) => TintypeError} */
export function unreachable(node, cause) {
  const why = cause?.cause?.message || cause?.message || cause;
  // Browsers do not tell a page whether the node is down or refuses the page.
  const { origin } = globalThis.location ?? {};
  const allows = origin && node && !node.startsWith(origin) ? `, and that it allows pages of ${origin}` : '';
  return new TintypeError('unreachable', `cannot reach ${node || 'the node'}: ${why}`, `check that the node is running and reachable${allows}`);
}

/** Requests a path. The response is successful. @type {(node: string, path: string, options?: RequestInit) => Promise<Response>} */
export async function open(node, path, options) {
  const response = await fetch(node + path, options).catch((cause) => {
    throw unreachable(node, cause);
  });
  if (response.ok) return response;
  const text = await response.text().catch(() => '');
  let document;
  try {
    document = parseJson(text);
  } catch {
    // Not a node's answer.
  }
  const { code = 'bad_answer', message = `${node} answered with HTTP status ${response.status}`, help } = document?.error ?? {};
  throw new TintypeError(code, message, help, document?.absence && { absence: document.absence });
}

/**
 * @type {(node: string, path: string, body: unknown, signal?: AbortSignal) => Promise<{ answer:
 *   any, redirected: boolean }>}
 */
export async function exchange(node, path, body, signal) {
  const post = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  const response = await open(node, path, { ...(body === undefined ? {} : post), signal: signal ?? AbortSignal.timeout(TIMEOUT_MS) });
  const text = await response.text().catch((cause) => {
    throw unreachable(node, cause);
  });
  return { answer: parseJson(text), redirected: response.redirected };
}

/**
 * Requests a path, and returns the parsed answer. With a `body`, it is a POST. A `signal` replaces
 * the time limit.
 * @type {(node: string, path: string, body?: unknown, signal?: AbortSignal) => Promise<any>}
 */
export const request = async (node, path, body, signal) => (await exchange(node, path, body, signal)).answer;

/** The query string with the options that are given. @type {(options: Record<string, any>) => string} */
export function query(options) {
  const given = Object.entries(options).filter(([, value]) => value != null);
  return given.length > 0 ? `?${new URLSearchParams(given)}` : '';
}

/** Writes a name as a part of a path or query, also if it is no text. @type {(name: string | Uint8Array) => string} */
export const escape = (name) => toHex(name).replace(/../g, '%$&');

/**
 * Whether a name can be a part of a path. URLs drop `.` and `..`, also if they are escaped.
 * @type {(name: string | Uint8Array) => boolean}
 */
export const fitsPath = (name) => !/^(2e){0,2}$/.test(toHex(name));
