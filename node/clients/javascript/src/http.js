// Requests to one node.

import { onAbort } from './closing.js';
import { exact } from './codec.js';
import { TintypeError } from './error.js';
import { toHex } from './hex.js';

/** @typedef {import('./endpoint.js').Target} Target */

/** How long a node may be silent. */
const TIMEOUT_MS = 10_000;
/** An answer may take as long as it needs at this rate. Thirty requests that share 2 Mbit/s reach it. */
const DOWNLOAD_BYTES_PER_MS_MIN = 8;
/** `fetch` does not show how far an upload is, so a silent node costs the whole time that this rate allows. */
const UPLOAD_BYTES_PER_MS_MIN = 32;

/** Limits an answer or an event, after decompression. It is half of the longest string that V8 can hold. */
export const ANSWER_BYTES_MAX = 2 ** 28;

/** A text or a number in JSON. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][\d.eE+-]*/g;

/** Stands for a large integer. It is random, so that no JSON of a program can have it. */
const DIGITS = `digits${Math.random().toString(36).slice(2)}`;

/**
 * Parses the JSON of a node, or a genesis file. Amounts become bigints, because they can be larger than the numbers of JavaScript.
 * Other integers become bigints only if they are that large.
 * @type {(text: string) => any}
 */
export const parseJson = (text) => parseExactly(text, /^(amount|balance|seed)$/);

/**
 * Parses JSON, and rounds no integer. Those whose names match `amounts` always become bigints.
 * @type {(text: string, amounts?: RegExp) => any}
 */
export function parseExactly(text, amounts) {
  const wrap = (/** @type {string} */ token) => (/^-?\d{16,}$/.test(token) ? `{"${DIGITS}":"${token}"}` : token);
  // With `^` as an alternative, the search takes over ten times as long.
  const wrapped = /^\s*-?\d{16}/.test(text) || /[:,[]\s*-?\d{16}/.test(text) ? text.replace(TOKEN, wrap) : text;
  return restoreIntegers(JSON.parse(wrapped), '', amounts);
}

/**
 * Unwraps the large integers in a parsed value. A reviver would make `JSON.parse` several times as slow.
 * @type {(value: any, name: string, amounts?: RegExp) => any}
 */
function restoreIntegers(value, name, amounts) {
  // Programs choose the names and types in their own JSON.
  if (typeof value === 'number') return amounts?.test(name) && Number.isInteger(value) ? BigInt(value) : value;
  if (typeof value !== 'object' || value === null) return value;
  if (value[DIGITS]) return restoreIntegers(exact(value[DIGITS]), name, amounts);
  if (Array.isArray(value)) return value.map((item) => restoreIntegers(item, '', amounts));
  for (const field of Object.keys(value)) {
    const given = value[field];
    if (typeof given === 'string') continue;
    const restored = restoreIntegers(given, field, amounts);
    if (restored !== given) value[field] = restored;
  }
  return value;
}

/** Writes JSON in which bigints are numbers. @type {(value: unknown) => string} */
export const stringifyExactly = (value) =>
  JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? DIGITS + one : one)).replace(new RegExp(`"${DIGITS}(-?\\d+)"`, 'g'), '$1');

/** @type {(text: string) => any} */
export function genesisIn(text) {
  try {
    const genesis = parseJson(text);
    if (genesis.protocol_version) return genesis;
  } catch {
    // The parser's error quotes the text, which may be a key file.
  }
  throw new TintypeError('bad_request', 'trust is neither a genesis nor HEIGHT:HASH', 'give the text of genesis.json, not its path');
}

/** The codes of Node.js for a connection that the other side has closed. Browsers repeat such a read by themselves. */
const CLOSED = ['UND_ERR_SOCKET', 'ECONNRESET', 'EPIPE'];
const BROKEN_OFF = 'its answer broke off';
/** The errors of requests whose connection ended early. @type {WeakSet<object>} */
const cutShort = new WeakSet();

/** The error for a node that does not answer. @type {(node: Target, cause: any) => TintypeError} */
export function unreachable(node, cause) {
  const why = cause?.cause?.message || cause?.message || cause;
  // Browsers do not tell a page whether the node is down or refuses the page.
  const { origin } = globalThis.location ?? {};
  const allows = origin && `${node}` && !`${node}`.startsWith(origin) ? `, and that it allows pages of ${origin}` : '';
  const message = `cannot reach ${`${node}` || 'the node'}: ${why}`;
  const error = new TintypeError('unreachable', message, `check that the node is running and reachable${allows}`);
  if (CLOSED.includes(cause?.cause?.code) || cause === BROKEN_OFF) cutShort.add(error);
  return error;
}

const REDIRECTS_MAX = 5;

/** Where Node.js keeps the connections of `fetch`, with the app's settings for proxies and certificates. */
const DISPATCHER = Symbol.for('undici.globalDispatcher.2');

/**
 * The option that makes Node.js use HTTP/1.1, where an abort closes the connection. With HTTP/2, later requests would
 * use a dead connection until its second ping, after two minutes.
 */
function withoutHttp2() {
  // Node.js creates its dispatcher when a class of `fetch` is first used.
  const own = globalThis.Headers && /** @type {any} */ (globalThis)[DISPATCHER];
  const dispatch = (/** @type {object} */ options, /** @type {unknown} */ handler) => own.dispatch({ ...options, allowH2: false }, handler);
  return own ? { dispatcher: { dispatch, isMockActive: own.isMockActive } } : {};
}

/**
 * Fetches a URL, and follows only redirects that keep the host, TLS and the method. Browsers do not
 * show where a redirect leads, so there it follows none. With secrets it stays below the node's URL:
 * another port or path may be another node.
 * @type {(node: Target, url: string, options?: RequestInit, redirects?: number) => Promise<Response>}
 */
async function fetchOnHost(node, url, options, redirects = 0) {
  const secrets = typeof node === 'string' ? {} : node.headers();
  const sent = fetch(url, { ...options, ...withoutHttp2(), headers: { ...options?.headers, ...secrets }, redirect: 'manual' });
  const response = await sent.catch((cause) => {
    const error = unreachable(node, cause);
    if (/certificate/.test(error.message)) error.help = 'check its certificate; set NODE_EXTRA_CA_CERTS for a private authority';
    throw error;
  });
  const location = response.status >= 300 && response.status < 400 && response.headers.get('location');
  if (!location && response.type !== 'opaqueredirect') {
    return redirects > 0 ? Object.defineProperty(response, 'redirected', { value: true }) : response;
  }
  await response.body?.cancel().catch(() => {});
  if (location && URL.canParse(location, url) && redirects < REDIRECTS_MAX && (!options?.body || response.status >= 307)) {
    const [from, to] = [new URL(url), new URL(location, url)];
    const isSafe = to.hostname === from.hostname && ['https:', from.protocol].includes(to.protocol);
    const isOwn = Object.keys(secrets).length === 0 || to.href.startsWith(new URL(`${node}/`).href);
    if (isSafe && isOwn) return fetchOnHost(node, to.href, options, redirects + 1);
  }
  throw new TintypeError('bad_answer', `${node} redirects to ${location || 'another URL'}`, "if you trust that address, use it as the node's URL");
}

/** `fetch` decompresses the body, so the limit applies to what it expands to. @type {(response: Response, pace?: Pace) => Promise<string>} */
async function textOf({ body }, pace) {
  if (!body) return '';
  const [reader, decoder] = [body.getReader(), new TextDecoder()];
  let [text, bytes] = ['', 0];
  for (let part = await reader.read(); part.value; part = await reader.read()) {
    bytes += part.value.length;
    if (bytes > ANSWER_BYTES_MAX) {
      await reader.cancel();
      throw new RangeError(`its answer has over ${ANSWER_BYTES_MAX} bytes`);
    }
    pace?.received(part.value.length);
    text += decoder.decode(part.value, { stream: true });
  }
  return text + decoder.decode();
}

/**
 * The JSON of a response, or undefined if it has something else, such as a proxy's page. A response that breaks off counts as lost:
 * its status alone does not say who has answered what.
 * @type {(node: Target, response: Response, pace?: Pace) => Promise<any>}
 */
async function documentOf(node, response, pace) {
  const { ok, headers } = response;
  const text = await textOf(response, pace).catch((cause) => Promise.reject(unreachable(node, cause instanceof TypeError ? BROKEN_OFF : cause)));
  try {
    return parseJson(text);
  } catch {
    // Without a length, or behind a proxy that buffers, only the text shows that its end is missing.
    const isJson = /^\s*[[{]/.test(text) || (text === '' && (ok || /json/.test(`${headers.get('content-type')}`)));
    if (isJson) throw unreachable(node, BROKEN_OFF);
    return undefined;
  }
}

/** Requests a path. The response is successful. @type {(node: Target, path: string, options?: RequestInit) => Promise<Response>} */
export async function open(node, path, options) {
  const response = await fetchOnHost(node, `${node}${path}`, options);
  if (response.ok) return response;
  const document = await documentOf(node, response);
  if (document === undefined && response.status === 413) {
    throw new TintypeError('too_large', `the request is too large for the proxy at ${node}`, 'raise its limit');
  }
  // Whoever redirected the request may also have passed it on.
  const passedOn = response.redirected ? { redirected: true } : undefined;
  if (response.status === 401 && document?.error?.code !== 'unauthorized') {
    const help = "put the right one into the node's URL, as https://USER:PASSWORD@HOST";
    throw new TintypeError('unauthorized', `the proxy at ${node} asks for a password`, help, { proxy: true, ...passedOn });
  }
  const { code = 'bad_answer', message = `${node} answered with HTTP status ${response.status}`, help } = document?.error ?? {};
  const { first_height_searched } = document?.error ?? {};
  const searched = first_height_searched > 1 ? { first_height_searched, complete: false } : { first_height_searched };
  const details = document?.absence ? { absence: document.absence } : first_height_searched && searched;
  throw new TintypeError(code, message, help, details || passedOn);
}

/**
 * @type {(node: Target, path: string, body: unknown, signal?: AbortSignal) => Promise<{ answer:
 *   any, redirected: boolean }>}
 */
export async function exchange(node, path, body, signal) {
  const post = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  const controller = new AbortController();
  const unwatch = onAbort([signal, typeof node === 'string' ? null : node.signal], (reason) => controller.abort(reason));
  const pace = signal ? undefined : new Pace(controller, post.body?.length ?? 0);
  try {
    const response = await open(node, path, { ...(body === undefined ? {} : post), signal: controller.signal });
    const answer = await documentOf(node, response, pace);
    if (answer === undefined) throw new TintypeError('bad_answer', `the answer of ${node} is no JSON`, 'check that the URL is that of a node');
    return { answer, redirected: response.redirected };
  } finally {
    pace?.stop();
    unwatch();
  }
}

/** Aborts a request that falls below a minimum rate, however long it takes as a whole. */
class Pace {
  #controller;
  #deadline = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;

  /**
   * @param {AbortController} controller
   * @param {number} uploadBytes
   */
  constructor(controller, uploadBytes) {
    this.#controller = controller;
    this.#abortAt(performance.now() + TIMEOUT_MS + uploadBytes / UPLOAD_BYTES_PER_MS_MIN);
  }

  /** Each byte moves the deadline back. @param {number} bytes */
  received(bytes) {
    // The reserve is limited, so that a node that falls silent is noticed after a fast start, too.
    this.#abortAt(Math.min(this.#deadline + bytes / DOWNLOAD_BYTES_PER_MS_MIN, performance.now() + TIMEOUT_MS));
  }

  stop() {
    clearTimeout(this.#timer);
  }

  /** @param {number} deadline */
  #abortAt(deadline) {
    this.stop();
    this.#deadline = deadline;
    const abort = () => this.#controller.abort(new DOMException('it is silent or too slow', 'TimeoutError'));
    this.#timer = setTimeout(abort, deadline - performance.now());
  }
}

/**
 * Requests a path, and returns the parsed answer. With a `body`, it is a POST. A `signal` replaces
 * the time limit.
 * @type {(node: Target, path: string, body?: unknown, signal?: AbortSignal) => Promise<any>}
 */
export async function request(node, path, body, signal) {
  const send = () => exchange(node, path, body, signal);
  // A node that starts over closes its connections, and a request may cross that.
  return (await send().catch((error) => (body === undefined && cutShort.has(error) ? send() : Promise.reject(error)))).answer;
}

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
