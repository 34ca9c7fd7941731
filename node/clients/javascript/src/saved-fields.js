// Reads a saved answer, and compares its fields with those that were verified.

import { invalid, TintypeError } from './error.js';
import { parseExactly } from './http.js';

/** The most unproven fields that a report names. No release writes more than a few dozen. */
const UNPROVEN_FIELDS_MAX = 1000;
/** Nodes can change the last digit of a fraction when they parse it. */
const FRACTION_ERROR_MAX = 1e-15;

/** A bracket, or a text with the colon that makes it the name of a field. */
const TOKEN = /[{}]|("[^"\\]*(?:\\.[^"\\]*)*")(\s*:)?/g;

/** @type {(why: string) => TintypeError} */
export const unreadable = (why) =>
  new TintypeError('bad_answer', `cannot read the answer: ${why}`, 'use a saved proof as it was written, and do not change it');

/** The error for an answer that may be true. @type {(why: string) => TintypeError} */
export const incomplete = (why) =>
  new TintypeError('unverified', `cannot verify the answer: ${why}`, 'the proof is incomplete, so the answer may be true or false; save it again');

/** @type {(value: unknown) => boolean} */
const isObject = (value) => typeof value === 'object' && value !== null && !Array.isArray(value);

/** @type {(text: string) => any} */
export function parseAnswer(text) {
  let document;
  try {
    document = parseExactly(text.replace(/^\ufeff/, ''));
  } catch {
    // The parser's error quotes the text, which may be a key file.
    throw unreadable('it is not JSON');
  }
  if (!isObject(document)) throw unreadable('it is not a JSON object');
  refuseRepeatedFields(text);
  // `tintype query` puts these under `node_says`. The API's own answers have them at the top level.
  for (const name of ['next_nonce', 'records', 'bytes', 'records_root']) {
    if (document.node_says?.[name] !== undefined) document[name] ??= document.node_says[name];
  }
  return document;
}

/** `JSON.parse` keeps the last of two values, while a person may read the first. @type {(text: string) => void} */
function refuseRepeatedFields(text) {
  /** @type {Set<string>[]} */
  const open = [];
  for (const [token, quoted, colon] of text.matchAll(TOKEN)) {
    if (token === '{') open.push(new Set());
    if (token === '}') open.pop();
    if (!colon) continue;
    const [name, names] = [JSON.parse(quoted), open[open.length - 1]];
    if (names.has(name)) throw unreadable(`the field \`${name.slice(0, 64)}\` is repeated`);
    names.add(name);
  }
}

/** @type {(saved: any, verified: any) => boolean} */
function isSame(saved, verified) {
  if ([saved, verified].every((one) => typeof one === 'bigint' || Number.isSafeInteger(one))) return BigInt(saved) === BigInt(verified);
  const areFractions = typeof saved === 'number' && typeof verified === 'number';
  return areFractions ? Math.abs(saved - verified) <= FRACTION_ERROR_MAX * Math.abs(verified) : saved === verified;
}

/**
 * The fields of `saved` that `verified` does not confirm, by paths such as `operations.amount`.
 * The value is true if `verified` contradicts the field, and false if it says nothing about it.
 * @type {(saved: any, verified: any, path?: string[], found?: Map<string, boolean>) => Map<string, boolean>}
 */
function mismatches(saved, verified, path = [], found = new Map()) {
  if (isObject(saved) && isObject(verified)) {
    for (const [name, value] of Object.entries(saved)) {
      mismatches(value, Object.hasOwn(verified, name) ? verified[name] : undefined, [...path, name], found);
    }
  } else if (Array.isArray(saved) && Array.isArray(verified) && saved.length === verified.length) {
    saved.forEach((item, index) => mismatches(item, verified[index], path, found));
  } else if (!isSame(saved, verified ?? null)) {
    const name = path.join('.');
    found.set(name, found.get(name) || verified !== undefined);
    if (found.size > UNPROVEN_FIELDS_MAX) throw unreadable(`it has more than ${UNPROVEN_FIELDS_MAX} unknown fields`);
  }
  return found;
}

/** Fails if the document contradicts one of the verified fields. @type {(document: any, verified: any) => void} */
export function requireFields(document, verified) {
  for (const [path, differs] of mismatches(document, verified)) {
    if (differs) throw invalid(`its field \`${path}\` does not match its proof`);
  }
}

/**
 * `neverProven` are names of fields at any depth. The other unproven fields follow them.
 * @type {(document: any, verified: any, neverProven: string[]) => string[]}
 */
export function unprovenFields(document, verified, neverProven) {
  const paths = [...mismatches(document, verified).keys()].sort();
  const nameOf = (/** @type {string} */ path) => path.slice(path.lastIndexOf('.') + 1);
  return [...neverProven.filter((name) => paths.some((path) => nameOf(path) === name)), ...paths.filter((path) => !neverProven.includes(nameOf(path)))];
}

/** The parts of a document that `verified` confirms. @type {(saved: any, verified: any) => any} */
export function confirmedFields(saved, verified) {
  if (Array.isArray(saved) && Array.isArray(verified)) return saved.map((item, index) => confirmedFields(item, verified[index]));
  if (!isObject(saved) || !isObject(verified)) return isSame(saved, verified) ? saved : undefined;
  return Object.fromEntries(Object.entries(saved).map(([name, value]) => [name, Object.hasOwn(verified, name) ? confirmedFields(value, verified[name]) : undefined]));
}

/** A field without which the answer cannot be verified. @type {(document: any, name: string) => any} */
export function evidenceIn(document, name) {
  if (document[name] == null) throw incomplete(`its field \`${name}\` is missing`);
  return document[name];
}
