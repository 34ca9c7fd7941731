// Entries of the state: where they are in the tree, and what proofs say about them (docs/internals/formats.md, "State entries and their places").

import { decode } from './codec.js';
import { invalid } from './error.js';
import { account, parameters, pictures, record, space, stateKey, validatorSets, withText } from './formats.js';
import { hash, Tag } from './hash.js';
import { fromText } from './hex.js';
import { verifyProof, verifyRangeProof } from './proof.js';

/**
 * @typedef {{ kind: 'account', address: string } | { kind: 'space', space: string } | { kind: 'record', space: string, key_hex: string }
 *   | { kind: 'parameters' | 'validators' | 'pictures' }} Name
 */

/** @type {Record<string, import('./codec.js').Codec<any>>} */
export const entries = { account, space, record, parameters, validators: validatorSets, pictures };

/** The first 7 bytes that tell a space from others. @type {(space: string) => Promise<string>} */
const spacePrefix = async (space) => (await hash(Tag.place, `04${fromText(space)}`)).slice(0, 14);

/** @type {(name: Name, key: string) => Promise<string>} */
async function placeOf(name, key) {
  if (name.kind === 'space') return `04${await spacePrefix(name.space)}`.padEnd(64, '0');
  // A place begins with the last byte of the number of its kind.
  const prefix = key.slice(6, 8) + (name.kind === 'record' ? await spacePrefix(name.space) : '');
  return (prefix + (await hash(Tag.place, key))).slice(0, 64);
}

/**
 * The entry with this name in the state with this root, or null if there is none.
 * @type {(root: string, name: Name, proof: string) => Promise<any>}
 */
export async function provenEntry(root, name, proof) {
  const key = stateKey.write(/** @type {any} */ (name));
  const found = await verifyProof(root, await placeOf(name, key), proof);
  // Two spaces can have the same place. Only the key shows which one exists.
  return found && found.key === key ? readEntry(found) : null;
}

/**
 * The first and last place of a page of a list.
 * @type {(list: string, space: string, after?: string | null) => Promise<[string, string]>}
 */
export async function rangeOfPage(list, space, after) {
  const prefix = list === 'records' ? `05${await spacePrefix(space)}` : list === 'spaces' ? '04' : '03';
  return [after ? beside(after, 1n) : prefix.padEnd(64, '0'), prefix.padEnd(64, 'f')];
}

/** @type {(name: Name) => Promise<string>} */
export const placeOfName = (name) => placeOf(name, stateKey.write(/** @type {any} */ (name)));

/** @type {(place: string, distance: bigint) => string} */
export const beside = (place, distance) => (BigInt(`0x${place}`) + distance).toString(16).padStart(64, '0');

/**
 * A page of all accounts, of all spaces, or of the records of a space: those after the place `after`. `next_after` is null on the last
 * page.
 * @type {(root: string, list: string, space: string, after: string | null | undefined, proof: string) => Promise<{ entries: any[],
 *   next_after: string | null }>}
 */
export async function provenPage(root, list, space, after, proof) {
  return provenRange(root, await rangeOfPage(list, space, after), proof);
}

/**
 * The first entries of a range of places.
 * @type {(root: string, range: [string, string], proof: string, limit?: number) => Promise<{
 *   entries: any[], next_after: string | null }>}
 */
export async function provenRange(root, [from, to], proof, limit = Infinity) {
  const { entries: all, next } = await verifyRangeProof(root, from, to, proof);
  const entries = all.slice(0, limit);
  const last = entries.at(-1);
  if (next && !last) throw invalid('the page is empty, although more entries follow');
  return { entries: entries.map(readEntry), next_after: ((next || all.length > limit) && last?.place) || null };
}

/** @type {(entry: import('./proof.js').Entry) => any} */
function readEntry({ key, value }) {
  const { kind, ...name } = decode(stateKey, key);
  return withText({ ...name, ...decode(entries[kind], value) });
}
