// What each node is doing, from its own answers and from the certificates.

import { short } from '../lib/text.js';

/**
 * - `votes`: a validator that takes part. `follows`: another node that has the newest blocks
 * - `joining`, `behind`: it fetches the state or blocks. `starting`: it is not ready
 * - `down`: nothing answers at its address. `slow`: no answer comes in time, as from a suspended process
 * - `silent`: its votes are in none of the last certificates, although it may answer
 * - `unreachable`: this page cannot ask it, but it votes, or other nodes are connected to it. So only the way from this browser is closed
 * - `diverged`: its state is not that of the chain, or it has another problem that an operator must look at
 * - `outdated`: its program lacks the rules of the chain's protocol
 * - `unknown`: it was not asked yet
 * @typedef {'votes' | 'follows' | 'joining' | 'behind' | 'starting' | 'down' | 'slow' | 'silent' | 'unreachable' | 'diverged'
 *   | 'outdated' | 'unknown'} Condition
 */
/**
 * `number` is its place in all lists, and decides its color. `since` is the time at which it failed. `share` is how often its votes are in the
 * last certificates, where 1 is the average.
 * @typedef {{ number: number, name: string, address: string | null, public_key: string | null, url: string | null, power: number,
 *   isValidator: boolean, isVoting: boolean, standsStill: boolean, condition: Condition, since: number | null, isSinceKnown: boolean, share: number | null, height: number,
 *   behind: number, waiting: number, peers: number, sync: any, fetched: any, problems: string[], version: string | null,
 *   round: number | null }} NetworkNode
 */

/** A vote that arrives later than this after a node failed was not on its way already. */
const LATE_MS = 1500;
/** A node that was just added answers after this time. */
const NEW_MS = 10_000;
/** After this many certificates, a validator knows that its votes do not count. */
const CERTIFICATES_MIN = 20;

/** Whether a node has seen no new block for some seconds. @type {(status: any) => boolean} */
const isStanding = (status) => (status?.stands_still_seconds ?? null) !== null;

/** @type {(network: import('./network.js').Network, blocksPerSecond: number, now: number) => NetworkNode[]} */
export function describeNodes({ endpoints, validators, certificates }, blocksPerSecond, now) {
  // The list of a testnet also has the node that the page comes from, perhaps at an address that refuses this page.
  const isDouble = (endpoint) => !endpoint.status && endpoints.some((other) => other.status && other.name === endpoint.name);
  /** @type {{ endpoint: import('./network.js').Endpoint | null, validator?: import('./network.js').Validator, name: string }[]} */
  const nodes = endpoints
    .filter((endpoint) => !isDouble(endpoint))
    .map((endpoint) => {
      const key = endpoint.status?.public_key ?? endpoint.public_key;
      const validator = validators.find((one) => one.public_key === key);
      return { endpoint, validator, name: endpoint.name || validator?.name || 'this node' };
    });
  const others = validators.filter((validator) => !nodes.some((node) => node.validator === validator));
  nodes.push(...others.map((validator) => ({ endpoint: null, validator, name: validator.name ?? short(validator.address) })));
  nodes.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  return nodes.map(({ endpoint, validator, name }, number) => {
    const status = endpoint?.status;
    const condition = endpoint
      ? conditionOf(endpoint, validator, certificates, blocksPerSecond, now)
      : validator && certificates.misses(validator.address)
        ? 'silent'
        : 'votes';
    return {
      number,
      name,
      address: validator?.address ?? endpoint?.address ?? null,
      public_key: validator?.public_key ?? status?.public_key ?? null,
      url: endpoint?.url ?? null,
      power: validator?.power ?? 0,
      isValidator: validator !== undefined,
      isVoting: condition === 'votes' || (condition === 'unreachable' && validator !== undefined),
      standsStill: isStanding(status),
      condition,
      since: endpoint?.failed ?? null,
      // The page may have been opened long after the node failed.
      isSinceKnown: Boolean(status),
      share: validator ? (certificates.share(validator.address, validators.length) ?? reportedShare(status, endpoints)) : null,
      height: status?.height ?? 0,
      behind: endpoint?.behind ?? 0,
      waiting: status?.mempool ?? 0,
      peers: status?.peers ?? 0,
      sync: status?.sync ?? null,
      fetched: status?.fetched ?? null,
      problems: status?.problems ?? [],
      version: status?.version ?? null,
      round: status?.round ?? null,
    };
  });
}

/** How often the certificates have a validator's vote, as the nodes say. @type {(status: any) => number | null} */
const included = (status) => {
  const { certificates = 0, included: count = 0 } = status?.votes_included ?? {};
  return certificates >= CERTIFICATES_MIN ? count / certificates : null;
};

/** Like `share`, before this page has seen enough certificates. @type {(status: any, endpoints: any[]) => number | null} */
function reportedShare(status, endpoints) {
  const own = included(status);
  const all = endpoints.map((endpoint) => included(endpoint.status)).filter((share) => share !== null);
  const average = all.reduce((sum, share) => sum + share, 0) / all.length;
  return own === null || average === 0 ? null : Math.min(own / average, 1);
}

/**
 * What a node is doing that this page can ask, or should be able to ask.
 * @type {(endpoint: import('./network.js').Endpoint, validator: import('./network.js').Validator | undefined, certificates:
 *   import('./certificates.js').Certificates, blocksPerSecond: number, now: number) => Condition}
 */
function conditionOf({ isNew, status, failed, isSlow, isConnected, behind, votesSince }, validator, certificates, blocksPerSecond, now) {
  if (failed !== null) {
    if (!status && isNew && now < failed + NEW_MS) return 'starting';
    const wasSeen = status || isConnected === false;
    if (validator && certificates.misses(validator.address, failed)) return wasSeen ? 'down' : 'silent';
    if (validator && certificates.hasSignedSince(validator.address, failed + LATE_MS)) return 'unreachable';
    // Perhaps only this browser cannot reach a node that never answered. Other nodes know whether it runs.
    if (wasSeen || isSlow) return isSlow ? 'slow' : 'down';
    return isConnected ? 'unreachable' : 'unknown';
  }
  if (!status) return 'unknown';
  if (status.alarm) return 'diverged';
  // The status has only the text of the alarm `needs_upgrade`.
  if (status.problems.some((problem) => problem.includes('needs protocol'))) return 'outdated';
  if (status.sync) return 'joining';
  // Its answer is a moment old.
  if (behind > 3 + 2 * blocksPerSecond) return 'behind';
  // When the chain stands still, no node is ready.
  if (!status.ready && !status.stands_still_seconds) return 'starting';
  if (!validator) return 'follows';
  // A validator that does not vote for long says why.
  if (!status.voting) return status.problems.length > 0 ? 'silent' : 'starting';
  const { certificates: checked = 0, included = 0 } = status.votes_included ?? {};
  const isMissing = (checked >= CERTIFICATES_MIN && included === 0) || certificates.misses(validator.address, votesSince ?? now);
  return isMissing ? 'silent' : 'votes';
}
