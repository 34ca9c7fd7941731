// Records in the order of their keys. Each is proven, but not that none is missing.

import { invalid } from './error.js';
import { toBytes, toHex } from './hex.js';
import { escape, query } from './http.js';
import { asRequest, checkOptions } from './input.js';
import { provenEntry } from './state.js';

/**
 * `fromKey` and `toKey` belong to the range.
 * @typedef {import('./answers.js').AtHeight & { prefix?: string | Uint8Array, fromKey?: string | Uint8Array, toKey?: string | Uint8Array,
 *   reverse?: boolean, limit?: number }} RangeOptions
 */

/** @type {(options: RangeOptions) => string} */
export function rangeQuery(options) {
  checkOptions(options, ['prefix', 'fromKey', 'toKey', 'reverse', 'limit', 'height', 'minHeight', 'maxAge']);
  const { prefix, fromKey: from, toKey: to, reverse, limit, height } = options;
  const keys = Object.entries({ prefix, from_key: from, to_key: to });
  const given = asRequest(() => keys.map(([name, key]) => (key == null ? '' : `&${name}=${escape(key)}`)));
  return query({ reverse, limit, height, proof: true }) + given.join('');
}

/**
 * Checks the order of an answer, and with a `root` its proofs.
 * @type {(answer: any, root: string | undefined, space: string, options: RangeOptions) => Promise<{
 *   records: import('./answers.js').SpaceRecord[], next: Uint8Array | null, complete: boolean }>}
 */
export async function readRange({ records: listed, next_hex }, root, space, { prefix, fromKey: from, toKey: to, reverse }) {
  // Hex sorts like its bytes.
  /** @type {string[]} */
  const keys = [...listed.map((/** @type {any} */ one) => one.key_hex), ...(next_hex ? [next_hex] : [])];
  /** @type {(key: string, at: number) => boolean} */
  const fits = (key, at) =>
    /^([0-9a-f]{2})+$/.test(key) &&
    key.startsWith(toHex(prefix ?? '')) &&
    key >= toHex(from ?? '') &&
    (to == null || key <= toHex(to)) &&
    (at === 0 || (reverse ? key < keys[at - 1] : key > keys[at - 1]));
  if (!keys.every(fits) || (next_hex && listed.length === 0)) throw invalid('a key is outside of the range, or out of order');
  const read = async (/** @type {any} */ { proof, ...record }) => {
    const proven = root ? await provenEntry(root, { kind: 'record', space, key_hex: record.key_hex }, proof) : { space, ...record };
    if (proven) return proven;
    throw invalid('a record does not match its proof');
  };
  return { records: await Promise.all(listed.map(read)), next: next_hex ? toBytes(next_hex) : null, complete: false };
}
