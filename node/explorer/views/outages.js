// The times at which validators were absent, as one node has recorded them (`/v1/outages`).

import { request } from '../../clients/javascript/src/http.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { foreign } from '../lib/sentences.js';
import { count, duration } from '../lib/text.js';
import { withToken } from '../network/page-client.js';
import { card, columns, empty, time } from './parts.js';

/** More outages are shown on demand. */
const SHOWN = 10;
const TITLES = ['Validator', 'Began', 'Lasted', 'Blocks'].map((text) => ({ text }));

/** @typedef {{ url: string, outages?: any[], error?: any }} Outages the answer of the node at `url` */

export const outages = {
  /**
   * Asks the node whose word on absence the page shows, so that both agree.
   * @type {(network: Summary) => Promise<Outages>}
   */
  async load({ tolerance, urls }) {
    const url = tolerance?.url ?? urls[0];
    return { ...(await request(withToken(url), '/v1/outages').catch((error) => ({ error }))), url };
  },

  /** @type {(context: Context, past: Outages) => Content} */
  show({ network, names, local, redraw }, { url, outages: all, error }) {
    if (!all) return card('list', 'Outages', null, empty(`Unknown: ${error?.code === 'not_found' ? 'this node lists none' : error?.message}.`));
    const rows = all.slice(0, local.all ? undefined : SHOWN).map(({ name, address, from, to, from_height, to_height }) => ({
      key: `${address} ${from_height}`,
      cells: [
        h('a', { href: link('account', address) }, foreign(name ?? names.of(address))),
        time(from),
        to === null ? h('span', { class: 'bad' }, `${duration(network.nodeNow - from)} so far`) : duration(to - from),
        // No links, because an outage outlasts pruned blocks.
        to_height === null ? `from ${count(from_height)}` : `${count(from_height)} to ${count(to_height)}`,
      ],
    }));
    const showAll = () => {
      local.all = true;
      redraw();
    };
    return card(
      'list',
      'Outages',
      `as ${network.nodes.find((node) => node.url === url)?.name ?? 'a node'} recorded them, newest first`,
      rows.length > 0 ? columns('Outages', TITLES, rows) : empty('None was recorded.'),
      rows.length < all.length && h('button', { onclick: showAll }, `Show all ${count(all.length)}`),
    );
  },
};
