// Reads positions in the chain, and tells a node that is only behind from a chain that went back, as after `tintype testnet load`.

import { TintypeError } from './error.js';
import { request } from './http.js';
import { malformed } from './input.js';

/** @typedef {import('./endpoint.js').Target} Target */
/**
 * @typedef {{ height: number, hash: string, time: number, chain?: string }} SeenBlock a block that
 *   was seen, and the id of its chain
 */
/** @typedef {string} Position `HEIGHT:HASH:TIME` after a block, and with `:INDEX:N` after one payment in it. Save it as it is */
/** @typedef {Position | { position: Position } | SeenBlock} After a position, or an event, payment or block */

const POSITION = /^([1-9]\d{0,14}):([0-9a-f]{64}):(\d{1,15})(?::(\d{1,10}):(\d{1,10}))?$/;

/** @type {(block: SeenBlock) => Position} */
export const positionOf = ({ height, hash, time }) => `${height}:${hash}:${time}`;

/**
 * The block of a position. After a payment, `payment` has the index of its transaction, and its number there.
 * @type {(after: any) => { block: SeenBlock, payment?: { index: number, number: number } }}
 */
export function readPosition(after) {
  const text = typeof after === 'string' ? after : after?.position;
  const [, height, hash, time, index, number] = (typeof text === 'string' && POSITION.exec(text.trim())) || [];
  if (hash) {
    const block = { chain: after.chain, height: Number(height), hash, time: Number(time) };
    return index ? { block, payment: { index: Number(index), number: Number(number) } } : { block };
  }
  if (text === undefined && Number.isInteger(after?.height) && Number.isInteger(after.time) && typeof after.hash === 'string') return { block: after };
  const what = after === undefined ? 'undefined, so the stream could skip blocks' : 'not a position';
  throw malformed(`after is ${what}`, 'give the `position` of an event or a payment, or null if you have saved none yet');
}

/** The codes of a node that does not keep a block, which says nothing about its hash. */
const NOT_KEPT = /^(pruned|not_found|not_followed)$/;

/** The newest block of a node. @type {(node: Target, signal?: AbortSignal) => Promise<SeenBlock>} */
export async function headOf(node, signal) {
  const { chain_id, height, block_hash, block_time } = await request(node, '/v1/status', undefined, signal);
  if (!Number.isInteger(height)) throw new TintypeError('bad_answer', `the status of ${node} has no height`, 'ask another node');
  return { chain: chain_id, height, hash: block_hash, time: block_time };
}

/**
 * The block of a node at a height.
 * @type {(node: Target, height: number, signal?: AbortSignal) => Promise<SeenBlock>}
 */
async function positionAt(node, height, signal) {
  const { header, certificate } = await request(node, `/v1/light/${height}`, undefined, signal);
  return { chain: header.chain, height, hash: certificate.block, time: header.time };
}

/** @type {(node: Target, height: number, needed: number) => TintypeError} */
export function behind(node, height, needed) {
  const message = `${`${node}` || 'the node'} answers for height ${height}, and height ${needed} is needed`;
  return new TintypeError('behind', message, 'try again soon, or ask another node', { height, min_height: needed });
}

/**
 * Whether a node's newest block proves that `seen` is not in its chain. The times of blocks rise
 * with their heights, so a node that is only behind has an earlier one.
 * @type {(seen: SeenBlock, head: SeenBlock) => boolean}
 */
export function contradicts(seen, head) {
  if (seen.chain && head.chain !== seen.chain) return true;
  if (!seen.hash) return false;
  return head.height === seen.height ? head.hash !== seen.hash : head.height < seen.height && head.time > seen.time;
}

/**
 * Returns the newest block of a node whose chain has `seen`. Otherwise it throws `chain_went_back`,
 * or `behind` if this is not known yet. A restored chain has the blocks that it continues.
 * @type {(node: Target, seen: SeenBlock | undefined, signal?: AbortSignal) => Promise<SeenBlock>}
 */
export async function headAfter(node, seen, signal) {
  const head = await headOf(node, signal);
  if (!seen) return head;
  if (seen.chain && head.chain !== seen.chain && (await continues(node, seen, signal))) return head;
  if (contradicts(seen, head)) throw wentBack(seen, head);
  if (!seen.hash || head.height === seen.height) return head;
  if (head.height < seen.height) throw behind(node, head.height, seen.height);
  const there = await positionAt(node, seen.height, signal).catch((error) => {
    if (!NOT_KEPT.test(error.code)) throw error;
    return seen;
  });
  if (there.hash !== seen.hash) throw wentBack(seen, head);
  return head;
}

/**
 * Whether a node has a block that follows `seen`. A restored chain answers only when it has begun.
 * @type {(node: Target, seen: SeenBlock, signal?: AbortSignal) => Promise<boolean>}
 */
async function continues(node, seen, signal) {
  const next = await request(node, `/v1/light/${seen.height + 1}`, undefined, signal).catch((error) => {
    if (!NOT_KEPT.test(error.code) && error.code !== 'future_height') throw error;
  });
  if (!next || next.header.parent !== seen.hash) return false;
  // Only the first block of a restored chain names no certificate of its parent.
  return next.header.chain === seen.chain || /^0+$/.test(next.header.parent_certificate);
}

/** @type {(seen: SeenBlock, head: SeenBlock) => TintypeError} */
export function wentBack(seen, { chain, height }) {
  const why = seen.chain && chain !== seen.chain ? `has another chain, ${chain?.slice(0, 12)},` : 'does not have that block';
  return new TintypeError(
    'chain_went_back',
    `the chain went back: block ${seen.height} was seen, but the node ${why} and is at height ${height}`,
    'discard what you derived from the events, and start again: with `from: 1` for all blocks, or without `from` for new ones',
    { seen_height: seen.height, height, chain },
  );
}
