// The scope of a negative answer: what was looked up, where, and up to which block.

import { fromBytes } from '../../clients/javascript/src/hex.js';
import { h } from '../lib/element.js';
import { spelled } from '../lib/keys.js';
import { foreign } from '../lib/sentences.js';
import { count, firstOf, listed, named, shortened } from '../lib/text.js';
import { isCutOff, notCurrent, proof } from './parts.js';

/** Longer than any name that the chain allows. */
const NAME_LENGTH_MAX = 300;
const NODES_NAMED_MAX = 5;

/** A text exactly as it was looked up. @type {(text: string) => Content} */
export const exactly = (text) => h('code', null, foreign(shortened(text, NAME_LENGTH_MAX)));

/** What the address of a page names, such as "the record `notes` / `hello`". @type {(route: import('../lib/routes.js').Route) => Content} */
export function subjectOf({ page, names }) {
  const texts = names.map((name) => spelled(fromBytes(name)));
  return [`the ${page} `, texts.map((text, index) => [index > 0 && ' / ', exactly(text)])];
}

/** The state in which an entry is absent. @type {(details: { height: number, time?: number, verified: boolean }, context: Context) => Content} */
export const inState = ({ height, time, verified }, { chain, route }) => [
  `in the state of block ${count(height)} · `,
  route.at === undefined && notCurrent(time),
  proof(verified, chain),
];

/**
 * The blocks in which the nodes have searched. `first` is the lowest that one of them has named.
 * @type {(network: Summary, first?: number) => string}
 */
export const inBlocks = ({ earliest, height }, first = earliest) => `in the blocks ${count(Math.max(first, 1))} to ${count(height)}`;

/** Whether blocks that no node has searched may have it. @type {(network: Summary, chain: Chain, first?: number) => boolean} */
export const lacksOlderBlocks = (network, chain, first = network.earliest) => isCutOff(first, chain);

/** The nodes that were asked, and those that could not be. @type {(network: Summary) => string} */
export function whoWasAsked({ nodes }) {
  const [asked, silent] = [true, false].map((wanted) => nodes.filter(({ answers }) => answers === wanted));
  const names = firstOf(asked.map(({ name }) => name), NODES_NAMED_MAX);
  const rest = silent.length > 0 ? ` ${named(silent, 'does', 'do')} not answer this page, and may know more.` : '';
  return `This page asked ${listed(names).join('') || 'no node'}.${rest}`;
}
