// Reads entries and pages of the state from one node, and takes from their proofs all that these cover.

import { TintypeError } from './error.js';
import { query, request } from './http.js';
import { entryByPlace, recordsByPlace } from './places.js';
import { provenEntry, provenPage } from './state.js';

/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {import('./answers.js').Source} Source */
/** @typedef {import('./light.js').Header} Header */
/**
 * A node, and the check of its answers. `verifyHeader` returns null if there is nothing to verify with.
 * @typedef {{ node: Target, verifyHeader: (answer: any, height?: number, past?: boolean) => Promise<Header | null> }} CheckedNode
 */

/**
 * `path` is null if no URL can name the entry.
 * @type {(from: CheckedNode, path: string | null, name: import('./state.js').Name, height?: number) => Promise<any>}
 */
export async function readEntry(from, path, name, height) {
  if (!path) return entryByPlace(from.node, await stateAt(from, height), name);
  /** @type {any} */
  let missing;
  const answer = await request(from.node, path + query({ height, proof: true })).catch((error) => {
    missing = error;
    return error.details.absence;
  });
  if (!answer) throw missing;
  const header = await from.verifyHeader(answer, height);
  // Only the node knows the rest of a prefix.
  const isShort = name.kind === 'account' && name.address.length < 64;
  if (isShort && missing) throw missing;
  const full = isShort && answer.address?.startsWith(name.address) ? { ...name, address: answer.address } : name;
  const entry = header && (await provenEntry(header.state_root, full, answer.proof));
  // The proof decides whether there is an entry, and not the node.
  if (!entry && (header || missing)) {
    const { code = 'not_found', message = 'there is no such entry', help } = missing ?? {};
    throw new TintypeError(code, message, help, { verified: header !== null, height: (header ?? answer).height, time: source(header, answer).time });
  }
  return { ...withoutProof(answer), ...entry, ...source(header, answer) };
}

/**
 * @type {(from: CheckedNode, path: string | null, list: 'accounts' | 'spaces' | 'records', space: string,
 *   page: import('./answers.js').PageOptions) => Promise<any>}
 */
export async function readPage(from, path, list, space, page) {
  const { height, after, limit } = page;
  if (!path) return recordsByPlace(from.node, await stateAt(from, height), space, page);
  const answer = await request(from.node, path + query({ height, after, limit, proof: true }));
  const header = await from.verifyHeader(answer, height);
  if (!header) return { ...withoutProof(answer), ...source(null, answer) };
  const { entries, next_after } = await provenPage(header.state_root, list, space, after, answer.proof);
  return { [list]: entries.map((entry, index) => ({ ...answer[list][index], ...entry })), next_after, ...source(header, answer) };
}

/** The state of a height, or the newest one. @type {(from: CheckedNode, height?: number) => Promise<Source>} */
async function stateAt({ node, verifyHeader }, height) {
  const answer = await request(node, `/v1/light/${height ?? 'latest'}`);
  const header = await verifyHeader(answer, height);
  return { height: answer.header.height, state_root: answer.header.state_root, ...source(header, answer) };
}

/** @type {(answer: any) => any} */
export const withoutProof = ({ proof: _proof, header: _header, certificate: _certificate, ...answer }) => answer;

/** @type {(header: Header | null, answer: any) => Partial<Source> & Pick<Source, 'time' | 'verified'>} */
export const source = (header, answer) =>
  header ? { height: header.height, state_root: header.state_root, time: header.time, verified: true } : { time: answer.header?.time ?? null, verified: false };
