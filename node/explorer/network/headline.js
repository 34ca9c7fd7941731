// The first line of the first page: how the network is, and how many more failures it can bear.
// That figure is the one that the nodes serve (`fault_tolerance`), or unknown.

import { asSentence, count, listed, named } from '../lib/text.js';
import { HEAL } from './faults.js';
import { FAILED, hasDiverged, hasShutOut, isQuorumSplit } from './nodes.js';
import { isQuorum } from './quorum.js';
import { ascending, differsAt } from './roots.js';

/** @typedef {import('./nodes.js').Condition} Condition */
/** @typedef {{ text: string, isWrong?: boolean, isDetail?: boolean }} Part `isWrong` is shown in red, and `isDetail` below the first line */

/** An idle chain pauses for a second or more between its blocks. */
const PAUSE_MAX_MS = 12_000;
const SHORT_PAUSE_MS = 3000;
/** Without a block for this time, a chain with too few validators has stopped. An idle chain makes a block each second. */
const STOP_MS = 1500;
/** A block that was decided before a validator failed can reach the page this much later. */
const LATE_BLOCK_MS = 500;

/** Why nodes do not vote: "node1 is down", "node1 and node2 are down". @type {Partial<Record<Condition, [string, string]>>} */
const TROUBLES = {
  diverged: ['has diverged', 'have diverged'],
  outdated: ['needs a newer binary', 'need a newer binary'],
  down: ['is down', 'are down'],
  absent: ['does not vote', 'do not vote'],
  waiting: ['is cut off', 'are cut off'],
  lost: ['does not answer this page', 'do not answer this page'],
  joining: ['is catching up', 'are catching up'],
  behind: ['is behind', 'are behind'],
  starting: ['is starting', 'are starting'],
};

const RUNNING = 'The chain is running.';

const NUMBERS = ['none', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine'];

/** These will pass. @type {Condition[]} */
const HARMLESS = ['joining', 'behind', 'starting'];

const FAULTS = { partition: 'a partition', link: 'slow links' };

/** @type {(number: number) => string} */
const inWords = (number) => NUMBERS[number] ?? `${number}`;

/** @type {(parts: Part[]) => Part[]} */
const asDetails = (parts) => parts.map((part) => ({ ...part, isDetail: true }));

/** @type {(summary: Summary) => Part[]} */
export function headline(summary) {
  const { nodes } = summary;
  const [first, ...rest] = describePartitionStall(summary) ?? [...describeChain(summary), ...asDetails(mentionFaults(summary))];
  if (first.text === RUNNING) rest.push(...asDetails([...describeProblems(nodes), ...describeNotices(nodes)]));
  rest.push(...asDetails(adviseSentries(nodes)));
  const differing = nodes.filter(({ verdict }) => verdict.result === 'differs');
  if (differing.length === 0) return [first, ...(first.isWrong ? asDetails(rest) : rest)];
  const heights = ascending(differing.flatMap((node) => differsAt(node) ?? []));
  const who = differing.every(hasDiverged) ? named(differing, 'has diverged', 'have diverged') : named(differing, 'differs', 'differ');
  const text = `${who} at block ${count(heights[0])}${heights.length > 1 ? ' or later' : ''}. `;
  return [{ text, isWrong: true }, first, ...asDetails(rest)];
}

/** Null unless a partition leaves no group with a quorum. @type {(summary: Summary) => Part[] | null} */
function describePartitionStall({ faults, nodes, last, now }) {
  const partition = faults.find((fault) => fault.kind === 'partition');
  const validators = nodes.filter(({ isValidator }) => isValidator);
  if (!last || now - last.arrived <= STOP_MS || !isQuorumSplit(validators)) return null;
  const failed = validators.filter(({ condition }) => FAILED.includes(condition));
  return [
    { text: `A ${partition?.one_way ? 'one-way ' : ''}partition has stalled the chain. `, isWrong: true },
    ...(failed.length > 0 ? [...describe(failed), { text: '. ' }] : []),
    { text: `No group has more than two thirds of the voting power.${partition ? ` To resume, run \`${HEAL}\`` : ''}` },
  ];
}

/** The legend of the network has the details. @type {(summary: Summary) => Part[]} */
function mentionFaults({ faults }) {
  const kinds = [...new Set(faults.flatMap(({ kind }) => FAULTS[kind] ?? []))];
  return kinds.length > 0 ? [{ text: ` The testnet simulates ${listed(kinds).join('')}.` }] : [];
}

/** What needs an operator although blocks come. Absent, diverged and outdated nodes are named already. @type {(nodes: NetworkNode[]) => Part[]} */
function describeProblems(nodes) {
  const problemOf = (/** @type {NetworkNode} */ node) =>
    !node.divergedAt && node.condition !== 'isolated' && [...node.problems, ...node.reports].find(({ kind }) => kind !== 'needs_upgrade')?.message;
  const node = nodes.find(problemOf);
  if (!node) return [];
  // A remedy with a condition needs the room that the node's page has.
  const remedy = node.remedy && !node.remedy.condition ? [{ text: ` ${asSentence(`Remedy: ${node.remedy.action}`)}` }] : [];
  return [{ text: ` ${node.name} reports a problem: ${problemOf(node)}.`, isWrong: true }, ...remedy];
}

/** @type {(nodes: NetworkNode[]) => Part[]} */
const adviseSentries = (nodes) =>
  nodes.filter(({ condition }) => condition === 'isolated').map(({ name, remedy }) => ({ text: ` To reconnect ${name}, ${remedy?.action}.` }));

/**
 * The nodes take ten seconds to report a stall. The page sees it sooner if no block has come since
 * too many validators stopped answering. It cannot be sure, because the fault may be on its way to them.
 * @type {(validators: NetworkNode[], summary: Summary) => Part[] | null}
 */
function suspectStall(validators, { nodes, last, stillMs }) {
  const failed = validators.filter(({ condition, isVoting }) => FAILED.includes(condition) || isVoting === false);
  const lastFailure = Math.max(...nodes.map(({ since }) => since ?? 0));
  const hasQuorum = isQuorum(validators.filter((node) => !failed.includes(node)), validators);
  if (hasQuorum || !last || stillMs <= STOP_MS || last.arrived > lastFailure + LATE_BLOCK_MS) return null;
  return [{ text: 'The chain seems to be stalled. ', isWrong: true }, ...describe(failed), { text: '. No block has come since, and the others are not a quorum.' }];
}

/** What explains a slow chain although nothing is wrong. @type {(nodes: NetworkNode[]) => Part[]} */
function describeNotices(nodes) {
  const node = nodes.find(({ notices }) => notices.length > 0);
  return node ? [{ text: ` Notice from ${node.name}: ${node.notices[0]}.` }] : [];
}

/** @type {(summary: Summary) => Part[]} */
function describeChain(summary) {
  const { nodes, tolerance, validatorsNeeded, last, now, stillMs, problems } = summary;
  const reachable = nodes.filter(({ url }) => url !== null);
  const answering = nodes.filter(({ answers }) => answers);
  if (answering.length > 0 && answering.every(({ divergedAt }) => divergedAt)) return [{ text: 'No other node answers.' }];
  const failures = reachable.map(({ since }) => since ?? 0);
  // What the nodes say that have answered. One that votes or follows has the newest blocks.
  const standsStill = reachable.some((node) => node.standsStill);
  const isRecent = !last || now < last.arrived + SHORT_PAUSE_MS;
  const isRunning = isRecent && !standsStill && reachable.some(({ condition }) => ['votes', 'follows', 'running'].includes(condition));
  const connecting = standsStill
    ? [{ text: 'The chain is stalled.', isWrong: true }]
    : [{ text: isRunning ? RUNNING : 'Connecting to the network…' }];
  // Before the genesis time, the nodes say what they wait for.
  if (!last && problems[0] && reachable.every(({ height }) => height === 0)) {
    return [{ text: `The chain has no block yet. ${asSentence(problems[0])}` }];
  }
  if (!last && failures.every((since) => since === 0)) return connecting;
  if (failures.every((since) => since > 0) && !(last && last.arrived > Math.max(...failures))) {
    const refusing = nodes.filter(hasShutOut);
    if (refusing.length > 0) {
      const others = `${named(refusing, 'runs, but no longer allows', 'run, but no longer allow')} this page, as after \`tintype testnet remove\`.`;
      return [{ text: 'The node of this page does not answer. ', isWrong: true }, { text: others }];
    }
    const isOne = reachable.length === 1;
    return [{ text: isOne ? 'This node does not answer.' : 'No node answers.', isWrong: true }];
  }
  const validators = nodes.filter(({ isValidator }) => isValidator);
  // Without a node that tells them, the validators are not known yet.
  if (!last || validators.length === 0) return connecting;
  const absent = validators.filter(({ isVoting }) => isVoting === false);
  if (tolerance && tolerance.spare_power < 0) {
    const why = { text: `. ${shortage(validators.length - absent.length, validators.length, validatorsNeeded)}` };
    return [{ text: now - last.arrived > STOP_MS ? 'The chain is stalled. ' : 'The chain has no quorum. ', isWrong: true }, ...describe(absent), why];
  }
  // The votes of a chain that stands still are old, and say nothing about the next failure.
  if (stillMs > PAUSE_MAX_MS || (standsStill && !isRecent)) {
    const troubles = describe(validators);
    const why = troubles.length > 0 ? [...troubles, { text: '.' }] : [{ text: asSentence(problems[0]) }];
    return [{ text: 'The chain is stalled. ', isWrong: true }, ...why];
  }
  const suspicion = suspectStall(validators, summary);
  if (suspicion) return suspicion;
  const others = describe(validators.filter((node) => !absent.includes(node) && node.condition !== 'diverged'));
  const also = others.length > 0 ? [{ text: ' ' }, ...others, { text: '.' }] : [];
  const running = [{ text: RUNNING }, ...also];
  if (!tolerance) return [...running, { text: ' How many validators may fail is unknown.' }];
  // The figure still counts the vote of a validator that has just diverged or lost its sentry.
  if (validators.some((node) => node.isVoting && (hasDiverged(node) || node.condition === 'isolated'))) return running;
  // Where the powers differ, it can depend on who fails.
  const stops = validators.every(({ isVoting, power }) => !isVoting || power > tolerance.spare_power);
  const missing = describe(absent.filter(({ condition }) => condition !== 'diverged'));
  const outlook = more(tolerance.spare_validators, stops);
  if (missing.length > 0) return [...running, { text: ' ' }, ...missing, { text: `, and ${outlook}` }];
  if (absent.length > 0) return [...running, { text: ` ${asSentence(outlook)}` }];
  // The nodes need some blocks to miss a validator's votes.
  return [...running, { text: ` ${also.length > 0 ? 'By the last votes, it' : 'It'} ${spare(tolerance.spare_validators, stops, validators.length)}.` }];
}

/** Why there is no block, by the number of validators that can vote. @type {(voting: number, all: number, needed: number) => string} */
function shortage(voting, all, needed) {
  if (voting >= needed) return 'The others do not have enough voting power.';
  return `${voting === 0 ? 'None' : `Only ${voting}`} of ${all} validators can vote, and a block needs ${needed}.`;
}

/** @type {(failures: number, anyStops: boolean) => string} */
function more(failures, anyStops) {
  if (failures > 0) return `${inWords(failures)} more ${failures === 1 ? 'failure' : 'failures'} would not stall it.`;
  return anyStops ? 'any further failure would stall it.' : 'one more failure could stall it.';
}

/** @type {(failures: number, anyStops: boolean, validators: number) => string} */
function spare(failures, anyStops, validators) {
  if (failures > 0) return `would survive the failure of ${inWords(failures)} ${failures === 1 ? 'validator' : 'validators'}`;
  if (validators === 1) return 'depends on a single validator';
  return anyStops ? `needs all ${validators} validators` : 'could stall if one validator fails';
}

/** "node1 is down", "node1 and node2 are down". @type {(nodes: NetworkNode[]) => Part[]} */
function describe(nodes) {
  const groups = Object.entries(TROUBLES).flatMap(([condition, [one, several]]) => {
    const affected = nodes.filter((node) => node.condition === condition);
    if (affected.length === 0) return [];
    return [{ text: named(affected, one, several), isWrong: !HARMLESS.includes(/** @type {Condition} */ (condition)) }];
  });
  const isolated = nodes.filter(({ condition }) => condition === 'isolated');
  if (isolated.length > 0) {
    const sentries = named(isolated.map(({ sentry }) => ({ name: `${sentry}` })), 'does', 'do');
    groups.unshift({ text: `${sentries} not answer, so ${named(isolated, 'is', 'are')} cut off`, isWrong: true });
  }
  return listed(groups).map((part) => (typeof part === 'string' ? { text: part } : part));
}
