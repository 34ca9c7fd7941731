// An account: its balance, and what it sent and received.

import { formatAddress, formatPublicKey } from '../../clients/javascript/src/identity.js';
import { h } from '../lib/element.js';
import { link, text } from '../lib/routes.js';
import { count } from '../lib/text.js';
import { history } from './history.js';
import { movementsOfAccount } from './movements.js';
import { card, facts, hash, heading, nodeLink, source } from './parts.js';
import { pending } from './pending.js';
import { referenceForm } from './reference.js';

/** @type {View} */
export const account = {
  async load(context) {
    const { route, chain, local } = context;
    const found = await chain.client.account(text(route.names[0]), { height: route.at });
    const [past, movements, waiting] = await Promise.all([
      history.load(chain, { account: found.address }, local, route.at),
      movementsOfAccount.load(chain, found, local),
      route.at === undefined && pending.load(context, found.address),
    ]);
    return { found, past, movements, waiting };
  },

  show(context, { found, past, movements, waiting }) {
    const { chain, names, network, route } = context;
    const { address, balance, nonce, entries, deposit } = found;
    const node = network.nodes.find((one) => one.address === address);
    const key = node?.public_key;
    const about = facts([
      ['balance', names.amount(balance)],
      ['transactions made', count(nonce)],
      ['spaces and records', count(entries)],
      ['deposit', deposit > 0 ? names.amount(deposit) : null],
      ['address', hash(formatAddress(address))],
      ['address in hex', hash(address)],
      ['node', node && nodeLink(node)],
      ['public key', key ? hash(formatPublicKey(key)) : null],
    ]);
    return [
      heading(names.of(address), source(link('account', address), route.at, found, chain)),
      h('div', { class: 'column aside' }, card('list', 'Account', null, about, referenceForm({ account: address }))),
      h(
        'div',
        { class: 'column two-thirds' },
        waiting && pending.show(context, waiting),
        history.show(context, past, 'What it sent and received'),
        movementsOfAccount.show(context, address, movements),
      ),
    ];
  },
};
