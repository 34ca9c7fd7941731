// What each node is doing. Who is absent is what one node serves (`absent_validators`), and never
// follows from what this browser can reach. The rest comes from each node's own answers.

import { formatAddress } from '../../clients/javascript/src/identity.js';
import { short } from '../lib/text.js';
import { isQuorum } from './quorum.js';
import { unknown } from './verdict.js';

/**
 * - `votes`: a validator that is not absent. `follows`: a follower that has the newest blocks
 * - `joining`, `behind`: it fetches the state or blocks. `starting`: it is not ready
 * - `absent`: the validators miss its votes. `down`: also, it has stopped answering
 * - `lost`: it has stopped answering this page, which may be the fault of the way to it
 * - `isolated`: its only peer, its sentry, has stopped answering
 * - `diverged`: its state differs from the certified state
 * - `waiting`: it votes, but no side of a partition has a quorum
 * - `outdated`: its binary lacks the rules of the chain's protocol
 * - `running`: it answers, or a node is connected to it. Nothing more is known
 * - `unknown`: not even that
 * @typedef {'votes' | 'follows' | 'joining' | 'behind' | 'starting' | 'absent' | 'down' | 'lost' | 'diverged' | 'outdated' | 'running'
 *   | 'isolated' | 'waiting' | 'unknown'} Condition
 */
/**
 * `validator` is the address of the validator that it is about.
 * @typedef {{ kind: string, message: string, validator?: string | null }} Problem
 */
/**
 * `index` is its place in all lists. `number` decides its color, and `label` is in its circle. `since` is the time at which it
 * stopped answering. `isVoting` is null if that is unknown, and `absence` its entry among the
 * `absent_validators`. `isSeen` means that it has answered this page, and `answers` that it still does.
 * `problems` are its own, and `reports` are about others. `misses` has the addresses that it calls absent.
 * `peerKeys` are its peers among these nodes, and `formerPeerKeys` all that it has had. `isHanging` means that requests to it time out.
 * @typedef {{ index: number, number: number, label: string, name: string, address: string | null, public_key: string | null, url: string | null, power: number,
 *   isValidator: boolean, isVoting: boolean | null, absence: any, standsStill: boolean, condition: Condition, since: number | null,
 *   isSeen: boolean, barrier: Endpoint['barrier'], height: number, behind: number, waiting: number, peers: number, sync: any,
 *   remedy: { action: string, condition: string | null } | null, answers: boolean, isCurrent: boolean, isTestnet: boolean,
 *   root: string | null, earliest: number, divergedAt?: number, verdict: import('./verdict.js').Verdict, verdictTime?: number,
 *   side?: number, misses: string[], reports: Problem[], peerKeys: string[], formerPeerKeys: string[], sentry: string | null, isHanging: boolean,
 *   fetched: any, problems: Problem[], notices: string[], version: string | null, round: number | null, signer: string | null, refusal: string }} NetworkNode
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
/** As in `style.css`. */
const COLORS = 8;
/** Every healthy node repeats these problems of a validator or of the chain. */
const ECHOES = ['validator_absent', 'root_differs', 'stalled'];

/** Healing a partition does not make such a node vote. @type {Condition[]} */
export const FAILED = ['down', 'lost', 'isolated', 'diverged', 'outdated'];

/** Whether a node runs, but has stopped allowing this page. @type {(node: NetworkNode) => boolean} */
export const hasShutOut = ({ isSeen, barrier }) => isSeen && barrier === 'refused';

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
  const knowing = answering.filter((one) => one.status.fault_tolerance && !one.status.alarm && !isBehind(one, blocksPerSecond));
  return knowing.find(({ status }) => !isStanding(status)) ?? knowing[0];
}

/**
 * @type {(network: import('./network.js').Network, absent: any[] | undefined,
 *   blocksPerSecond: number, now: number) => NetworkNode[]}
 */
export function describeNodes(network, absent, blocksPerSecond, now) {
  return pair(network).map(({ endpoint, validator, name }, index) => {
    const status = endpoint?.status;
    const absence = absent?.find(({ address }) => address === validator?.address);
    const isVoting = validator && absent ? !absence : null;
    const trouble = endpoint && troubleOf(endpoint, isVoting, blocksPerSecond, now);
    const answers = Boolean(status) && endpoint?.failed === null;
    /** @type {Problem[]} */
    const problems = answers ? status.problem_details : [];
    const rest = answers && !validator ? 'follows' : answers || endpoint?.isConnected ? 'running' : 'unknown';
    return {
      index,
      ...lookOf(name, network.founders),
      name,
      address: validator?.address ?? endpoint?.address ?? null,
      public_key: validator?.public_key ?? status?.public_key ?? endpoint?.public_key ?? null,
      url: endpoint?.url ?? null,
      power: validator?.power ?? 0,
      isValidator: validator !== undefined,
      isVoting,
      absence,
      standsStill: answers && isStanding(status),
      condition: trouble ?? (absence ? 'absent' : isVoting ? 'votes' : rest),
      since: endpoint?.failed ?? null,
      isSeen: Boolean(status),
      answers,
      isCurrent: answers && !trouble && !status.spaces?.length,
      isTestnet: Array.isArray(status?.faults),
      root: status?.state_root ?? null,
      earliest: status?.earliest_block ?? 0,
      // A diverged node halts before it commits the block that it cannot reproduce.
      divergedAt: answers && status.alarm ? Math.max(status.disputed ?? 0, status.height + 1) : undefined,
      verdict: unknown('no_root'),
      misses: status?.absent_validators?.map(({ address }) => address) ?? [],
      barrier: endpoint?.barrier ?? null,
      height: status?.height ?? 0,
      behind: endpoint?.behind ?? 0,
      waiting: status?.mempool ?? 0,
      peers: status?.peers ?? 0,
      peerKeys: endpoint?.peerKeys ?? [],
      formerPeerKeys: endpoint?.formerPeerKeys ?? [],
      sentry: endpoint?.sentry ?? null,
      isHanging: endpoint?.isHanging ?? false,
      // Blocks do not help a diverged node to catch up.
      sync: (answers && (!status.alarm || status.sync?.mode === 'snapshot') && status.sync) || null,
      fetched: status?.fetched ?? null,
      problems: problems.filter(({ kind }) => !ECHOES.includes(kind)),
      reports: problems.filter(({ kind }) => ECHOES.includes(kind) && kind !== 'validator_absent'),
      notices: (answers && status.notices) || [],
      remedy: (answers && status.remedies?.find(({ kind }) => kind !== 'find_diverged' && (kind !== 'start_validators' || isStanding(status)))) || null,
      version: status?.version ?? null,
      round: status?.round ?? null,
      signer: status?.signer?.state ?? null,
      refusal: endpoint?.refusal ?? '',
    };
  });
}

/** @type {(nodes: NetworkNode[], roots: import('./roots.js').Roots) => void} */
export function addVerdicts(nodes, roots) {
  for (const [index, verdict] of roots.verdicts(nodes).entries()) {
    const node = Object.assign(nodes[index], { verdict });
    if (verdict.result !== 'unknown') node.verdictTime = roots.headers.get(verdict.height)?.time;
    if (!hasDiverged(node)) continue;
    if (node.condition !== 'down') node.condition = 'diverged';
    const isAboutIt = (/** @type {Problem} */ { kind, validator }) => kind === 'root_differs' && (!validator || validator === node.address);
    for (const other of nodes) other.reports = other.reports.filter((report) => !isAboutIt(report));
  }
}

/** Without a certificate or a majority, it is unknown which node is wrong. @type {(node: NetworkNode) => boolean} */
export const hasDiverged = ({ verdict, divergedAt }) => verdict.result === 'differs' && Boolean(verdict.expected_root || divergedAt);

/**
 * Finds each node's side of a partition: a testnet lists them, and elsewhere stalled validators call
 * each other absent. Without a quorum on any side, no side's word on absence applies.
 * @type {(nodes: NetworkNode[], faults: import('./faults.js').Fault[]) => void}
 */
export function addSides(nodes, faults) {
  const validators = nodes.filter(({ isValidator }) => isValidator);
  const partition = faults.find((fault) => fault.kind === 'partition');
  const live = validators.filter((node) => (partition ? node.answers : node.standsStill) && ['votes', 'absent'].includes(node.condition));
  /** @type {(a: NetworkNode, b: NetworkNode) => boolean} */
  const areCut = (a, b) => a.misses.includes(`${b.address}`) && b.misses.includes(`${a.address}`);
  if (!partition && !live.some((a) => live.some((b) => areCut(a, b)))) return;
  const groups = partition?.groups.slice(0, partition.one_way ? 1 : undefined);
  for (const node of groups ? nodes : live) {
    node.side = groups?.findIndex((group) => group.includes(node.name)) ?? live.findIndex((other) => !areCut(node, other));
  }
  if (isQuorumSplit(validators)) for (const node of live) node.condition = 'waiting';
}

/** Whether the working validators are a quorum, but no side is. @type {(validators: NetworkNode[]) => boolean} */
export function isQuorumSplit(validators) {
  const working = validators.filter(({ condition }) => !FAILED.includes(condition));
  return isQuorum(working, validators) && !working.some((a) => isQuorum(working.filter((b) => a.side === b.side), validators));
}

/**
 * Each node once, with what this page has of it: the validators of the genesis, and then the others by name.
 * @type {(network: import('./network.js').Network) => { endpoint?: Endpoint, validator?: Validator, name: string }[]}
 */
function pair({ endpoints, validators, validatorNames, founders }) {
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
  const isAdded = (/** @type {{ name: string }} */ { name }) => Number(!founders.includes(name));
  return [...asked, ...others].sort((a, b) => isAdded(a) - isAdded(b) || a.name.localeCompare(b.name, 'en', { numeric: true }));
}

/**
 * Depends only on the name and the genesis, so it stays the same when other nodes come and go.
 * `node2` has the number 2, and the validators of a genesis with other names are counted. Any
 * other node has its initials, and a color that no validator of the genesis has, if one is left.
 * @type {(name: string, founders: string[]) => { number: number, label: string }}
 */
export function lookOf(name, founders) {
  const numberIn = (/** @type {string} */ text) => /^node(\d{1,3})$/.exec(text)?.[1];
  const number = Number(numberIn(name) ?? (founders.some(numberIn) ? -1 : founders.toSorted().indexOf(name)));
  if (number >= 0) return { number, label: `${number}` };
  const [, digits = '', suffix = name] = /(\d{1,2})(?:-(.+))?$/.exec(name) ?? [];
  const taken = founders.length < COLORS ? founders.length : 0;
  const sum = [...name].reduce((total, character) => total + (character.codePointAt(0) ?? 0), 0);
  return { number: taken + (sum % (COLORS - taken)), label: [...suffix][0] + digits };
}

/**
 * What is wrong with a node, as its answers or their lack show.
 * @type {(endpoint: Endpoint, isVoting: boolean | null, blocksPerSecond: number, now: number) => Condition | undefined}
 */
function troubleOf(endpoint, isVoting, blocksPerSecond, now) {
  const { isNew, status, failed, barrier, isConnected } = endpoint;
  if (failed !== null) {
    // That a node has never answered may be due to a firewall, unless its peer has lost it, too.
    if (barrier === 'locked' || barrier === 'refused') return undefined;
    if (!status && (barrier || isConnected !== false)) return undefined;
    if (!status && isNew && now < failed + NEW_MS) return 'starting';
    return isVoting === false && !isConnected ? 'down' : 'lost';
  }
  if (!status) return undefined;
  if (status.alarm) return 'diverged';
  if (status.problem_details.some(({ kind }) => kind === 'needs_upgrade')) return 'outdated';
  if (status.sync) return 'joining';
  if (isBehind(endpoint, blocksPerSecond)) return 'behind';
  // When the chain stands still, no node is ready.
  return status.ready || isStanding(status) || isVoting === false ? undefined : 'starting';
}
