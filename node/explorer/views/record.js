// A record of a space: its value, and who wrote it.

import { h } from '../lib/element.js';
import { reservedContent, reservedTitle } from '../lib/reserved.js';
import { link, text } from '../lib/routes.js';
import { account, foreign, space as spaceLink } from '../lib/sentences.js';
import { count, size } from '../lib/text.js';
import { history } from './history.js';
import { block, card, facts, heading, source } from './parts.js';

/** Longer values are cut off. */
const VALUE_LENGTH_MAX = 20_000;

/** @type {View} */
export const record = {
  isLive: () => true,

  async load({ route, chain, local }) {
    const [space, key] = [text(route.names[0]), route.names[1] ?? new Uint8Array()];
    const found = await chain.client.record(space, key, { height: route.at });
    return { found, past: await history.load(chain, { space, key }, local, route.at) };
  },

  show(context, { found, past }) {
    const { chain, names, route } = context;
    const { space, key, value, value_hex, version, writer, written_at } = found;
    const address = link('record', space, route.names[1]);
    const bytes = value_hex.length / 2;
    const about = facts([
      ['meaning', reservedContent(found, names)],
      ['written by', account(writer, names, route.at)],
      ['in block', block(written_at)],
      ['version', count(version)],
    ]);
    const shown = (value ?? value_hex.replace(/../g, '$& ')).slice(0, VALUE_LENGTH_MAX);
    const title = reservedTitle(space, key, names) ?? [spaceLink(space, route.at), ' / ', foreign(key ?? size(route.names[1].length))];
    return [
      heading(title, source(address, route.at, found, chain)),
      h('div', { class: 'column aside' }, card('list', 'Record', null, about)),
      h(
        'div',
        { class: 'column two-thirds' },
        card('list', 'Value', value === null ? `${size(bytes)} of binary data` : size(bytes), h('pre', { dir: 'auto' }, shown)),
        history.show(context, past, 'Who wrote it'),
      ),
    ];
  },
};
