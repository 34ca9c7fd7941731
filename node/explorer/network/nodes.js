// What each node is doing. Who is absent is what one node serves (`absent_validators`), and never
// follows from what this browser can reach. The rest comes from each node's own answers.

import { formatAddress } from '../../clients/javascript/src/identity.js';
import { short } from '../lib/text.js';

/**
 * - `votes`: a validator that is not absent. `follows`: another node that has the newest blocks
 * - `joining`, `behind`: it fetches the state or blocks. `starting`: it is not ready
 * - `absent`: the validators miss its votes. `down`: also, it has stopped answering
 * - `lost`: it has stopped answering this page, which may be the fault of the way to it
 * - `diverged`: its state is not that of the chain, or it has another problem that an operator must look at
 * - `outdated`: its program lacks the rules of the chain's protocol
 * - `running`: it answers, or a node is connected to it. Nothing more is known
 * - `unknown`: not even that
 * @typedef {'votes' | 'follows' | 'joining' | 'behind' | 'starting' | 'absent' | 'down' | 'lost' | 'diverged' | 'outdated' | 'running'
 *   | 'unknown'} Condition
 */
/**
 * `number` is its place in all lists, and decides its color. `since` is the time at which it
 * stopped answering. `isVoting` is null if that is unknown, and `absence` its entry among the
 * `absent_validators`. `isSeen` means that it has answered this page.
 * @typedef {{ number: number, name: string, address: string | null, public_key: string | null, url: string | null, power: number,
 *   isValidator: boolean, isVoting: boolean | null, absence: any, standsStill: boolean, condition: Condition, since: number | null,
 *   isSeen: boolean, barrier: Endpoint['barrier'], height: number, behind: number, waiting: number, peers: number, sync: any,
 *   remedy: { action: string, condition: string | null } | null,
 *   fetched: any, problems: string[], notices: string[], version: string | null, round: number | null, signer: string | null, refusal: string }} NetworkNode
 */
/**
 * The `fault_tolerance` that the node at `url` serves.
 * @typedef {{ total_power: number, absent_power: number, spare_power: number,
 *   spare_validators: number, source: 'votes' | 'reports', url: string }} Tolerance
 */
/** @typedef {import('./network.js').Endpoint} Endpoint */
/** @typedef {import('./network.js').Validator} Validator */

/** A node that was just added answers after this time. */
const NEW_MS = 10_000;
const LAG_MAX_MS = 3000;

/** Whether a node has seen no new block for some seconds. @type {(status: any) => boolean} */
const isStanding = (status) => (status?.stands_still_seconds ?? null) !== null;

/** Whether the chain continues without a node. @type {(endpoint: Endpoint, all: Endpoint[]) => boolean} */
export const isLeftBehind = ({ status, behind }, all) =>
  behind > 1 && all.some((other) => other.status.block_time > status.block_time + LAG_MAX_MS);

/** Its answer is a moment old. @type {(endpoint: Endpoint, blocksPerSecond: number) => boolean} */
const isBehind = ({ behind }, blocksPerSecond) => behind > 3 + 2 * blocksPerSecond;

/**
 * The node whose word on absence is shown: the page's own one, unless it does not know or has lost
 * the chain. A node that is cut off misses the votes of all others.
 * @type {(answering: Endpoint[], blocksPerSecond: number) => Endpoint | undefined}
 */
export function findWitness(answering, blocksPerSecond) {
  const knowing = answering.filter((one) => one.status.fault_tolerance && !isBehind(one, blocksPerSecond));
  return knowing.find(({ status }) => !isStanding(status)) ?? knowing[0];
}

/**
 * @type {(network: import('./network.js').Network, absent: any[] | undefined,
 *   blocksPerSecond: number, now: number) => NetworkNode[]}
 */
export function describeNodes(network, absent, blocksPerSecond, now) {
  return pair(network).map(({ endpoint, validator, name }, number) => {
    const status = endpoint?.status;
    const absence = absent?.find(({ address }) => address === validator?.address);
    const isVoting = validator && absent ? !absence : null;
    const trouble = endpoint && troubleOf(endpoint, isVoting, blocksPerSecond, now);
    const answers = status && endpoint.failed === null;
    const rest = answers && !validator ? 'follows' : answers || endpoint?.isConnected ? 'running' : 'unknown';
    return {
      number,
      name,
      address: validator?.address ?? endpoint?.address ?? null,
      public_key: validator?.public_key ?? status?.public_key ?? null,
      url: endpoint?.url ?? null,
      power: validator?.power ?? 0,
      isValidator: validator !== undefined,
      isVoting,
      absence,
      standsStill: Boolean(answers) && isStanding(status),
      condition: trouble ?? (absence ? 'absent' : isVoting ? 'votes' : rest),
      since: endpoint?.failed ?? null,
      isSeen: Boolean(status),
      barrier: endpoint?.barrier ?? null,
      height: status?.height ?? 0,
      behind: endpoint?.behind ?? 0,
      waiting: status?.mempool ?? 0,
      peers: status?.peers ?? 0,
      sync: status?.sync ?? null,
      fetched: status?.fetched ?? null,
      problems: answers ? status.problems : [],
      notices: (answers && status.notices) || [],
      remedy: (answers && status.remedies?.[0]) || null,
      version: status?.version ?? null,
      round: status?.round ?? null,
      signer: status?.signer?.state ?? null,
      refusal: endpoint?.refusal ?? '',
    };
  });
}

/**
 * Each node once, with what this page has of it, in the order of the names.
 * @type {(network: import('./network.js').Network) => { endpoint?: Endpoint, validator?: Validator, name: string }[]}
 */
function pair({ endpoints, validators, validatorNames }) {
  const nameOf = (/** @type {Validator | undefined} */ one) => one && validatorNames.get(one.public_key);
  /** A remote that did not answer when it was added has only a name. @type {(endpoint: Endpoint, key: string, name: any) => boolean} */
  const is = ({ status, public_key, name: listed }, key, name) => {
    const own = status?.public_key ?? public_key;
    return own ? own === key : listed === name;
  };
  // The list may also have the node that the page comes from, at an address that refuses this page.
  const isDouble = (/** @type {Endpoint} */ one) =>
    !one.status && endpoints.some(({ status }) => status && is(one, status.public_key, status.name));
  const asked = endpoints
    .filter((endpoint) => !isDouble(endpoint))
    .map((endpoint) => {
      const validator = validators.find((one) => is(endpoint, one.public_key, nameOf(one)));
      return { endpoint, validator, name: nameOf(validator) || endpoint.name || endpoint.status?.name || 'this node' };
    });
  const others = validators
    .filter((validator) => !asked.some((node) => node.validator === validator))
    .map((validator) => ({ validator, name: nameOf(validator) ?? short(formatAddress(validator.address)) }));
  return [...asked, ...others].sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
}

/**
 * What is wrong with a node, as its answers or their lack show.
 * @type {(endpoint: Endpoint, isVoting: boolean | null, blocksPerSecond: number, now: number) => Condition | undefined}
 */
function troubleOf(endpoint, isVoting, blocksPerSecond, now) {
  const { isNew, status, failed, barrier, isConnected } = endpoint;
  if (failed !== null) {
    // That a node has never answered may be due to a firewall, unless its peer has lost it, too.
    if (barrier === 'locked') return undefined;
    if (!status && (barrier || isConnected !== false)) return undefined;
    if (!status && isNew && now < failed + NEW_MS) return 'starting';
    return isVoting === false && !isConnected ? 'down' : 'lost';
  }
  if (!status) return undefined;
  if (status.alarm) return 'diverged';
  // The status has only the text of the alarm `needs_upgrade`.
  if (status.problems.some((problem) => problem.includes('needs protocol'))) return 'outdated';
  if (status.sync) return 'joining';
  if (isBehind(endpoint, blocksPerSecond)) return 'behind';
  // When the chain stands still, no node is ready.
  return status.ready || isStanding(status) || isVoting === false ? undefined : 'starting';
}
