// Chooses the node with which reads begin, and the error to throw if all nodes fail.

import { TintypeError } from './error.js';
import { request } from './http.js';

/** @typedef {import('./endpoint.js').Endpoint} Endpoint */

/** A node may be paused, and then does not refuse the connection. */
const PROBE_MS = 1500;
/**
 * How long a choice lasts. An idle chain makes a block each second, so a node whose newest block is
 * older than this may be behind.
 */
export const CURRENT_MS = 5000;
/** The errors that say nothing about the chain. The last one tells the caller least. */
const OF_ONE_NODE = ['behind', 'not_followed', 'forbidden', 'unauthorized', 'unreachable'];

/** @type {(node: Endpoint) => Promise<{ node: Endpoint, isWhole: boolean, height: number, isCurrent: boolean }>} */
async function standing(node) {
  const status = await request(node, '/v1/status', undefined, AbortSignal.timeout(PROBE_MS)).catch(() => null);
  if (!Number.isInteger(status?.height)) return { node, isWhole: false, height: -1, isCurrent: false };
  const isCurrent = status.ready && Date.now() - Number(status.block_time) < CURRENT_MS;
  return { node, isWhole: !status.spaces?.length, height: status.height, isCurrent };
}

/**
 * The first node if it follows the whole chain and gets new blocks, or else the one with the newest block.
 * @type {(nodes: Endpoint[]) => Promise<Endpoint>}
 */
export async function newestNode([first, ...others]) {
  const own = await standing(first);
  if (own.isWhole && own.isCurrent) return first;
  const all = [own, ...(await Promise.all(others.map(standing)))];
  return all.sort((a, b) => Number(b.isWhole) - Number(a.isWhole) || b.height - a.height)[0].node;
}

/** Of several nodes' errors, the one that tells most, with the codes of all. @type {(failures: TintypeError[]) => TintypeError} */
export function mostTelling(failures) {
  const rank = (/** @type {TintypeError} */ { code }) => OF_ONE_NODE.indexOf(code);
  const searched = (/** @type {TintypeError} */ { details }) => details.first_height_searched ?? 0;
  const [failure = new TintypeError('unreachable', 'the client has no node', 'give it the URL of a node')] = [...failures].sort(
    (a, b) => rank(a) - rank(b) || searched(a) - searched(b),
  );
  failure.details.codes = failures.map(({ code }) => code);
  return failure;
}
