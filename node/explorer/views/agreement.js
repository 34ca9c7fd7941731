// The card that compares the states of the nodes. It names each state that differs, because nobody can read a color aloud.

import { agreementGrid, areEqual, differences } from '../drawings/agreement.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { count, counted } from '../lib/text.js';
import { card, empty } from './parts.js';

const LINKS_MAX = 6;

/** @type {(network: Summary) => Content} */
export function agreement(network) {
  const wrong = differences(network);
  const links = wrong
    .slice(0, LINKS_MAX)
    .map(({ node, height }) =>
      h(
        'a',
        { key: `${node.name} ${height}`, href: link('difference', height, node.name), class: 'bad whole' },
        `${node.name} differs at block ${count(height)} →`,
      ),
    );
  const more = wrong.length - links.length;
  const unasked = network.nodes.length - network.agreement.rows.length;
  const extent = unasked > 0 ? `, but ${counted(unasked, 'node')} could not be asked` : ': no node has another state';
  return card(
    'agreement',
    'Agreement on the state',
    'every node at every snapshot height',
    network.agreement.heights.length > 0
      ? agreementGrid(network)
      : empty('Nodes compare their states at snapshot heights. The first snapshot does not exist yet.'),
    areEqual(network) && h('p', { class: 'caption' }, `All state roots are equal${extent}.`),
    links.length > 0 && h('p', { class: 'pager' }, links, more > 0 && h('span', null, `and ${count(more)} more`)),
  );
}
