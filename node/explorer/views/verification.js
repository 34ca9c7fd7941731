// What this page verifies, and what one must know to rely on it.

import { h } from '../lib/element.js';
import { chainIn, link } from '../lib/routes.js';
import { count } from '../lib/text.js';
import { HOME } from '../network/access.js';
import { card, command, facts, hash, heading } from './parts.js';

/** The note at the top of every page. @type {(chain: Chain | null, network: any) => Content} */
export function trustNote(chain, network) {
  const note = (className, text) => h('a', { class: className, href: link('verification') }, text);
  if (!chain || !network) return null;
  if (network.problem || chain.trust === 'other') return note('bad', '✗ wrong answer');
  if (chain.trust === 'unverified') return note(null, 'not verified');
  const height = network.verified?.chain === chain.id ? network.verified.height : null;
  if (chain.trust === 'trusting' || height === null) return note(null, 'trusts this node');
  return note('good', `✓ block ${count(height)} verified`);
}

/** @type {Record<import('../lib/chain.js').Trust, string>} */
const TITLES = {
  verified: 'This page verifies what it shows',
  trusting: 'This page trusts the genesis of this node',
  unverified: 'This page verifies nothing',
  other: 'This node belongs to another chain',
};

/** @type {View} */
export const verification = {
  show({ chain, network }) {
    if (!chain) return heading('Nothing is verified yet');
    const { verified, problem } = network;
    return [
      heading(TITLES[/** @type {import('../lib/chain.js').Trust} */ (chain.trust)]),
      problem && h('p', { class: 'bad' }, problem),
      card(
        'text',
        'What was checked',
        null,
        facts([
          ['chain', hash(chain.id)],
          ['newest verified block', verified ? count(verified.height) : 'none'],
        ]),
        explanations[/** @type {import('../lib/chain.js').Trust} */ (chain.trust)](),
      ),
      card(
        'text',
        'What this means',
        null,
        h(
          'p',
          null,
          'A page with “✓ verified here” has checked the votes of the validators and the proofs in this browser. No node could have changed its blocks, transactions, balances or records.',
        ),
        h(
          'p',
          null,
          'Nothing proves that a list of past transactions is complete. It is marked “as reported by a node”: the node could leave some out. Open a transaction to verify it. No proof covers movements, so they are marked “not verified”.',
        ),
        h(
          'p',
          null,
          'The first page shows what nodes say about themselves and what they send as it happens. Of this, only certificates and attestations are checked. A state root from a node’s API is that node’s claim.',
        ),
        h(
          'p',
          null,
          'This page itself comes from a node. It cannot expose the node that served it. For that, use ',
          command('tintype verify chain'),
          ' with a genesis file from a source that you trust.',
        ),
      ),
    ];
  },
};

/** @type {Record<import('../lib/chain.js').Trust, () => Content>} */
const explanations = {
  verified: () => h('p', null, 'The id of the chain came in the address that you opened, and not from the node.'),
  trusting: () => [
    h('p', null, 'The address that you opened does not name a chain. So all checks begin with a genesis that this node has sent.'),
    h(
      'p',
      null,
      'To change this, open the address that ',
      command('tintype testnet'),
      ' prints, or add the id of the chain to the address: ',
      command(`${HOME}/#chain=ID`),
    ),
  ],
  unverified: () => [
    h(
      'p',
      null,
      'Browsers allow cryptography only over HTTPS and from this machine. Connect to the node through SSH, and open the page again:',
    ),
    h('p', null, command(`ssh -L ${location.port || 80}:127.0.0.1:${location.port || 80} ${location.hostname}`)),
    h('p', null, command(`http://127.0.0.1:${location.port || 80}${location.pathname}#chain=${chainIn(location.hash) ?? 'ID'}`)),
    !chainIn(location.hash) && h('p', null, 'ID is the id of the chain. Take it from somebody whom you trust, and not from this page.'),
  ],
  other: () => null,
};
