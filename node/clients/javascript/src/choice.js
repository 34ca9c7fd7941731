// Compares how far the nodes are, and chooses the error to throw if all of them fail.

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
/** How often a quiet stream checks its node. */
const CHECK_MS = 2500;
/** After a timeout, a node is not probed for this long, so that it does not delay every comparison. */
const SILENT_MS = 5000;
/** The errors that say nothing about the chain. The last one tells the caller least. */
const OF_ONE_NODE = ['behind', 'not_followed', 'forbidden', 'unauthorized', 'unreachable'];

/** @type {WeakMap<Endpoint, number>} */
const silentUntil = new WeakMap();

/** @typedef {{ node: Endpoint, isWhole: boolean, height: number, isCurrent: boolean, chain?: string }} Standing */

/** @type {(node: Endpoint) => Promise<Standing>} */
async function standing(node) {
  const isSilent = performance.now() < (silentUntil.get(node) ?? 0);
  const limit = AbortSignal.timeout(PROBE_MS);
  const status = isSilent ? null : await request(node, '/v1/status', undefined, limit).catch(() => null);
  if (limit.aborted) silentUntil.set(node, performance.now() + SILENT_MS);
  if (!Number.isInteger(status?.height)) return { node, isWhole: false, height: -1, isCurrent: false };
  const isCurrent = status.ready && Date.now() - Number(status.block_time) < CURRENT_MS;
  return { node, isWhole: !status.spaces?.length, height: status.height, isCurrent, chain: status.chain_id };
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

/** The nodes of a chain that have a block after `height`, the newest first. @type {(all: Standing[], chain: string | undefined, height: number) => Endpoint[]} */
function ahead(all, chain, height) {
  const found = all.filter((one) => one.isWhole && one.chain === chain && one.height > height);
  return found.sort((a, b) => b.height - a.height).map(({ node }) => node);
}

/**
 * The nodes of the first one's chain that have a block after this height, the newest first.
 * @type {(nodes: Endpoint[], height: number) => Promise<Endpoint[]>}
 */
export async function newerNodes(nodes, height) {
  const all = await Promise.all(nodes.map(standing));
  return ahead(all, all.find(({ chain }) => chain)?.chain, height);
}

/**
 * Tells a node that gets no more blocks from a chain that makes none. A node is left behind if its height stays the same
 * while other nodes have a higher one. On a stalled or idle chain all heights are equal, so a stream stays where it is.
 */
export class LagWatch {
  #height = 0;
  #nextCheck = 0;
  #wasBehind = false;

  /**
   * Call this while the stream of `node` is quiet. Returns the nodes that have left it behind, the newest first.
   * @type {(node: Endpoint, others: Endpoint[], seen: { chain?: string, height: number }) => Promise<Endpoint[]>}
   */
  async nodesAhead(node, others, seen) {
    if (others.length === 0 || (!this.#wasBehind && performance.now() < this.#nextCheck)) return [];
    this.#nextCheck = performance.now() + CHECK_MS;
    const wasBehind = this.#wasBehind;
    const known = Math.max(this.#height, seen.height);
    this.#height = Math.max(known, (await standing(node)).height);
    const found = this.#height > known ? [] : ahead(await Promise.all(others.map(standing)), seen.chain, known);
    this.#wasBehind = found.length > 0;
    // The first time, the block may be on its way.
    return wasBehind ? found : [];
  }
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
