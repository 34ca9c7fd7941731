// Reads entries by their places in the state tree. This is for the names `.`, `..` and the empty
// one, which no URL can have in its path. The proof of a range shows the same as that of an entry.

import { TintypeError } from './error.js';
import { query, request } from './http.js';
import { beside, placeOfName, provenRange, rangeOfPage } from './state.js';

/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {import('./answers.js').Source} Source */

/** As in the nodes. */
const RECORDS_DEFAULT = 100;

/**
 * @type {(node: Target, state: Source, range: [string, string], limit?: number) =>
 *   ReturnType<typeof provenRange>}
 */
async function readRange(node, { height, state_root }, [from, to], limit) {
  const { proof } = await request(node, `/v1/states/${height}/entries${query({ from, to })}`);
  return provenRange(state_root, [from, to], proof, limit);
}

/** A space or a record. @type {(node: Target, state: Source, name: any) => Promise<any>} */
export async function entryByPlace(node, state, name) {
  const { height, time, verified } = state;
  const place = await placeOfName(name);
  const [entry] = (await readRange(node, state, [place, place])).entries;
  // Two names can have the same place.
  if (!entry || entry.space !== name.space || entry.key_hex !== name.key_hex) {
    throw new TintypeError('not_found', `there is no such ${name.kind} at height ${height}`, 'check its name', { verified, height, time });
  }
  if (name.kind !== 'space') return { ...entry, ...state };
  const { spaces } = await request(node, `/v1/spaces${query({ height, after: beside(place, -1n), limit: 1 })}`);
  return { ...entry, records: spaces[0].records, ...state };
}

/**
 * A page of a space.
 * @type {(node: Target, state: Source, space: string, page: import('./answers.js').PageOptions) =>
 *   Promise<any>}
 */
export async function recordsByPlace(node, state, space, { after, limit }) {
  const range = await rangeOfPage('records', space, after);
  const { entries, next_after } = await readRange(node, state, range, Number(limit ?? RECORDS_DEFAULT));
  // An empty space is no error, but a missing one is.
  if (entries.length === 0) await entryByPlace(node, state, { kind: 'space', space });
  return { space, records: entries, next_after, ...state };
}
