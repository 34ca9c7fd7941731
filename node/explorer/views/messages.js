// What the page says if it cannot show what was asked for.

import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { asSentence, count } from '../lib/text.js';
import { inBlocks, inState, lacksOlderBlocks, subjectOf, whoWasAsked } from './absence.js';
import { command, firstKept, hash, heading, oldAge, otherPage, proof, withCommands } from './parts.js';

/** @type {() => Content} */
export const notFound = () => heading('There is no such page', h('a', { href: link('') }, 'Go to the first page'));

/** Titles for errors of the nodes, by their codes. @type {Record<string, string>} */
const TITLES = {
  not_found: 'Not found, according to the nodes',
  pruned: 'This data is no longer stored',
  future_height: 'This block does not exist yet',
  unreachable: 'No node answers',
  verification_failed: 'The nodes gave a wrong answer',
  ambiguous_prefix: 'This prefix is ambiguous',
};

/** `network` is the summary from the time of the question. @type {(error: any, context: Context, network?: Summary) => Content} */
export function failure(error, context, network = context.network) {
  const { code, message, help, details } = error;
  if (details?.protocol) {
    return heading(`This page does not know protocol ${details.protocol}`, 'Reload it from a node whose binary supports this protocol.');
  }
  const elsewhere = code === 'unreachable' && otherPage(context.network);
  if (elsewhere) return heading('This page can no longer ask any node', elsewhere);
  const words = withCommands(`${asSentence(`${message}`)} ${asSentence(`${help ?? ''}`)}`);
  if (code === 'not_found') return absence(details ?? {}, words, context, network);
  const title = h('span', { class: code === 'verification_failed' ? 'bad' : null }, TITLES[code] ?? 'This did not work');
  return heading(title, words, code === 'pruned' && firstKept(context));
}

/** @type {(details: any, words: Content, context: Context, network: Summary) => Content} */
function absence(details, words, context, network) {
  const { chain, route } = context;
  const lookedUp = ['Looked up ', subjectOf(route), ' '];
  // A node can prove that the state has no such entry.
  if (details.height !== undefined) return heading(details.verified ? 'Not found' : TITLES.not_found, words, [lookedUp, inState(details, context)]);
  const first = details.first_height_searched;
  const lacksBlocks = lacksOlderBlocks(network, chain, first);
  return heading(
    lacksBlocks ? 'Not found, but older blocks are not stored here' : TITLES.not_found,
    words,
    [lookedUp, inBlocks(network, first), ' · ', proof(false, chain)],
    whoWasAsked(network),
    lacksBlocks && firstKept(context),
  );
}

/** Says on every page that the nodes have no recent block. @type {(last: { height: number, time: number } | undefined) => Content} */
export const oldChain = (last) =>
  last &&
  oldAge(last.time) &&
  h('p', { class: 'alarm old' }, `The newest block that this page has seen, ${count(last.height)}, is ${oldAge(last.time)} old by this computer’s clock. It knows nothing of later changes.`);

/** @type {(reset: import('../network/network.js').Reset, dismiss: () => void) => Content} */
export const wentBack = ({ from, isNewChain }, dismiss) =>
  h(
    'p',
    { class: 'notice', role: 'status' },
    h('strong', null, isNewChain ? 'A new chain has begun.' : 'The chain went back.'),
    ` This page had seen block ${count(from)}, which the nodes do not have any more, as after `,
    command(isNewChain ? 'tintype testnet --fresh' : 'tintype testnet load'),
    '. It has read everything again. ',
    h('button', { onclick: dismiss }, 'Dismiss'),
  );

/** @type {(chain: Chain, named: string | undefined) => Content} */
export const otherChain = (chain, named) => [
  heading(h('span', { class: 'bad' }, 'This node belongs to another chain')),
  h('p', null, 'You opened this page for the chain ', hash(named ?? ''), ', and the node serves ', hash(chain.id), '.'),
  h('p', null, 'After ', command('tintype testnet --fresh'), ', open the new address that it prints. Otherwise do not trust this node.'),
  h('p', null, h('a', { href: location.pathname }, 'Show this chain anyway')),
];
