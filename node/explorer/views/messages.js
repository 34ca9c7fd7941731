// What the page says if it cannot show what was asked for.

import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { asSentence, count } from '../lib/text.js';
import { command, firstKept, hash, heading, notCurrent, oldAge, proof, withCommands } from './parts.js';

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

/** @type {(error: any, context: Context) => Content} */
export function failure({ code, message, help, details }, context) {
  const { chain } = context;
  if (details?.protocol) {
    return heading(`This page does not know protocol ${details.protocol}`, 'Reload it from a node whose binary supports this protocol.');
  }
  // A node can prove that something does not exist.
  const isProven = code === 'not_found' && Boolean(details?.verified);
  const title = isProven ? 'Not found' : (TITLES[code] ?? 'This did not work');
  return heading(
    h('span', { class: code === 'verification_failed' ? 'bad' : null }, title),
    withCommands(`${asSentence(`${message}`)} ${asSentence(`${help ?? ''}`)}`),
    (code === 'pruned' || (code === 'not_found' && !isProven)) && firstKept(context),
    code === 'not_found' && chain && [context.route.at === undefined && notCurrent(details?.time), proof(isProven, chain)],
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
