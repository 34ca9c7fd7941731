// The first line of the first page: how the network is, and how many more failures it can bear.

import { asSentence, counted, listed } from '../lib/text.js';

/** @typedef {import('./nodes.js').Condition} Condition */
/** @typedef {{ text: string, isWrong?: boolean }} Part a part of the sentence; `isWrong` is shown in red */

/** An idle chain pauses for a second or more between its blocks. */
const PAUSE_MAX_MS = 12_000;
const SHORT_PAUSE_MS = 3000;
/** Blocks that arrive later than this after a failure show that the chain goes on. */
const LATE_MS = 1000;
/** Without a block for this time, a chain with too few validators has stopped. An idle chain makes a block each second. */
const STOP_MS = 1500;

/** Why nodes do not vote: "node1 is down", "node1 and node2 are down". @type {Partial<Record<Condition, [string, string]>>} */
const TROUBLES = {
  diverged: ['has left the chain', 'have left the chain'],
  outdated: ['needs a newer program', 'need a newer program'],
  down: ['is down', 'are down'],
  slow: ['does not answer', 'do not answer'],
  silent: ['does not vote', 'do not vote'],
  joining: ['is catching up', 'are catching up'],
  behind: ['is behind', 'are behind'],
  starting: ['is starting', 'are starting'],
};

const NUMBERS = ['none', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine'];

/** These will pass. @type {Condition[]} */
const HARMLESS = ['joining', 'behind', 'starting'];

/** @type {(number: number) => string} */
const inWords = (number) => NUMBERS[number] ?? `${number}`;

/** @type {(summary: Summary) => Part[]} */
export function headline(summary) {
  const { agreement, nodes } = summary;
  const differing = agreement.rows.filter(({ cells }) => cells.findLast((cell) => cell !== 'none') === 'differs');
  const names = differing.map(({ number }) => nodes[number].name);
  const another = { text: ` ${listed(names).join('')} ${names.length === 1 ? 'has' : 'have'} another state.`, isWrong: true };
  return names.length > 0 ? [...describeChain(summary), another] : describeChain(summary);
}

/** @type {(summary: Summary) => Part[]} */
function describeChain({ nodes, failuresToBear, validatorsNeeded, last, now, problems }) {
  const reachable = nodes.filter(({ url }) => url !== null);
  const failures = reachable.map(({ since }) => since ?? 0);
  // What the nodes say that have answered. One that votes or follows has the newest blocks.
  const standsStill = reachable.some((node) => node.standsStill);
  const isRecent = !last || now < last.arrived + SHORT_PAUSE_MS;
  const isRunning = isRecent && !standsStill && reachable.some(({ condition }) => condition === 'votes' || condition === 'follows');
  const connecting = standsStill
    ? [{ text: 'The chain stands still.', isWrong: true }]
    : [{ text: isRunning ? 'The chain is running.' : 'Connecting to the network…' }];
  // Before the genesis time, the nodes say what they wait for.
  if (!last && problems[0] && reachable.every(({ height }) => height === 0)) {
    return [{ text: `The chain has no block yet. ${asSentence(problems[0])}` }];
  }
  if (!last && failures.every((since) => since === 0)) return connecting;
  if (failures.every((since) => since > 0) && !(last && last.arrived > Math.max(...failures))) {
    const isOne = reachable.length === 1;
    return [{ text: isOne ? 'This node does not answer.' : 'No node answers.', isWrong: true }];
  }
  const validators = nodes.filter(({ isValidator }) => isValidator);
  const failing = validators.filter(({ isVoting }) => !isVoting);
  const troubles = describe(failing);
  const lastFailure = Math.max(...failing.map(({ since }) => since ?? 0));
  const goesOn = last && last.arrived > lastFailure + LATE_MS && now < last.arrived + SHORT_PAUSE_MS;
  // Right after the start, not all nodes were asked.
  const isUnsure = failuresToBear === null || validators.some(({ condition }) => condition === 'unknown');
  if (failuresToBear === -1 && !goesOn) {
    if (isUnsure) return connecting;
    const hasStopped = now > Math.max(last?.arrived ?? 0, lastFailure) + STOP_MS;
    const why = { text: `. ${shortage(validators.length - failing.length, validators.length, validatorsNeeded)}` };
    return [...(hasStopped ? [{ text: 'The chain has stopped. ', isWrong: true }] : []), ...troubles, why];
  }
  if (last && now - last.arrived > PAUSE_MAX_MS) {
    const why = { text: problems[0] ? ` ${asSentence(problems[0])}` : '' };
    return [{ text: 'The chain stands still.', isWrong: true }, why];
  }
  if (isUnsure) return connecting;
  if (failing.length > 0) return [{ text: 'The chain is running. ' }, ...troubles, { text: more(failuresToBear) }];
  return [{ text: `The chain is running. ${spare(failuresToBear, validators.length)}` }];
}

/** Why there is no block, by the number of validators that can vote. @type {(voting: number, all: number, needed: number) => string} */
function shortage(voting, all, needed) {
  if (voting >= needed) return 'The others do not have enough voting power.';
  return `${voting === 0 ? 'None' : `Only ${voting}`} of ${all} validators can vote, and a block needs ${needed}.`;
}

/** @type {(failures: number) => string} */
function more(failures) {
  // There are too few, but blocks came a moment ago.
  if (failures < 0) return '.';
  if (failures === 0) return ', and any further failure would stop it.';
  return `, and ${inWords(failures)} more ${failures === 1 ? 'failure' : 'failures'} would not stop it.`;
}

/** @type {(failures: number, validators: number) => string} */
function spare(failures, validators) {
  if (failures > 0) return `It would survive the failure of ${inWords(failures)} ${failures === 1 ? 'validator' : 'validators'}.`;
  return validators === 1 ? 'It depends on a single validator.' : `It needs all ${validators} validators.`;
}

/** "node1 is down", "node1 and node2 are down". @type {(nodes: NetworkNode[]) => Part[]} */
function describe(nodes) {
  const groups = Object.entries(TROUBLES).flatMap(([condition, [one, several]]) => {
    const names = nodes.filter((node) => node.condition === condition).map(({ name }) => name);
    if (names.length === 0) return [];
    const shown = names.length > 3 ? [counted(names.length, 'validator')] : names;
    const text = `${listed(shown).join('')} ${names.length === 1 ? one : several}`;
    return [{ text, isWrong: !HARMLESS.includes(/** @type {Condition} */ (condition)) }];
  });
  return listed(groups).map((part) => (typeof part === 'string' ? { text: part } : part));
}
