// An account: its balance, and what it sent and received.

import { formatAddress, formatPublicKey } from '../../clients/javascript/src/identity.js';
import { h } from '../lib/element.js';
import { link, text } from '../lib/routes.js';
import { count } from '../lib/text.js';
import { history } from './history.js';
import { movementsOfAccount } from './movements.js';
import { card, command, facts, hash, heading, nodeLink, source, transactions } from './parts.js';
import { referenceForm } from './search-state.js';

/** @type {View} */
export const account = {
  isLive: () => true,

  async load({ route, chain, local }) {
    const address = text(route.names[0]);
    const found = await chain.client.account(address, { height: route.at });
    const [past, movements] = await Promise.all([
      history.load(chain, { account: found.address }, local, route.at),
      movementsOfAccount.load(chain, found, local),
    ]);
    if (route.at !== undefined) return { found, past, movements, waiting: [] };
    const pending = await chain.client.get(`/v1/transactions?account=${found.address}`);
    return { found, past, movements, waiting: pending.transactions, hasMore: Boolean(pending.next) };
  },

  show(context, { found, past, movements, waiting, hasMore }) {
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
        (waiting.length > 0 || hasMore) &&
          card(
            'list',
            'Pending',
            'oldest first',
            waiting.length > 0 && transactions(waiting, names),
            hasMore && h('p', { class: 'caption' }, 'More may be pending. To list all, run ', command('tintype query pending --csv')),
          ),
        history.show(context, past, 'What it sent and received'),
        movementsOfAccount.show(context, address, movements),
      ),
    ];
  },
};
