// A space: a named set of records.

import { isCity, trafficMap } from '../drawings/traffic-map.js';
import { h } from '../lib/element.js';
import { spelled } from '../lib/keys.js';
import { atHeight, link, text } from '../lib/routes.js';
import { account, bytesOf, foreign, program, value } from '../lib/sentences.js';
import { count, listed, shortened } from '../lib/text.js';
import { history } from './history.js';
import { keyOrder } from './key-order.js';
import { list } from './list.js';
import { accounts, card, facts, heading, source } from './parts.js';
import { hasProgram } from './program.js';

/** @type {View} */
export const space = {
  async load({ route, chain, local }) {
    const { client } = chain;
    const name = text(route.names[0]);
    const found = await client.space(name, { height: route.at });
    const page = await client.records(name, { height: found.height, limit: list.part(local, 'Records').limit });
    const ordered = await keyOrder.load(client, name, page, local);
    return { found, page, ordered, past: await history.load(chain, { space: name }, local, route.at), isProgram: await hasProgram(found) };
  },

  show(context, { found, page, ordered, past, isProgram }) {
    const { chain, names, route } = context;
    const { space: name, owner, writers, records, changes } = found;
    const row = (item) =>
      h(
        'tr',
        { key: item.key_hex },
        h(
          'td',
          { class: 'key' },
          h('a', { href: atHeight(link('record', name, bytesOf(item.key_hex)), route.at) }, foreign(shortened(spelled(item.key_hex), 60))),
        ),
        h('td', { class: 'what' }, value(item.value, item.value_hex)),
        h('td', { class: 'number' }, account(item.writer, names, route.at)),
      );
    const about = facts([
      ['owner', isProgram ? ['the program ', program(name, route.at)] : account(owner, names, route.at)],
      ['others who may write', writers.length > 0 ? listed(accounts(writers, names, route.at)) : 'none'],
      // The page proves its own records, but not how many others there are.
      ['records', page.next_after === null ? count(page.records.length) : records && `${count(records)}, as counted by a node`],
      ['changes so far', count(changes)],
    ]);
    return [
      heading(
        foreign(name),
        source(link('space', name), route.at, { ...page, verified: found.verified && page.verified }, chain),
      ),
      h('div', { class: 'column aside' }, card('list', 'Space', null, about)),
      h(
        'div',
        { class: 'column two-thirds' },
        isCity(page.records) &&
          card('city', 'The lights of the city', `at block ${count(page.height)}`, trafficMap(page.records, page.height)),
        keyOrder.show(context),
        list.show(context, 'Records', ordered.records.map(row), ordered.listed, ordered.nothing ?? 'There are none.', ordered.remark),
        history.show(context, past, 'What happened in it'),
      ),
    ];
  },
};
