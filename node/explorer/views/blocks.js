// The newest blocks as sentences, or 50 blocks up to a height.

import { h } from '../lib/element.js';
import { link, text } from '../lib/routes.js';
import { account } from '../lib/sentences.js';
import { clock, count, counted } from '../lib/text.js';
import { noNews } from '../network/news.js';
import { PageClient } from '../network/page-client.js';
import { block as blockLink, card, firstKept, heading, rows } from './parts.js';

const LENGTH = 50;

/** Newest first. @type {(client: Client, from: number, to: number) => Promise<any[]>} */
async function read(client, from, to) {
  const found = [];
  // The list is a node's word. The page of a block verifies it.
  for await (const event of new PageClient(client.nodes).blocksFrom(from)) {
    if (event.event !== 'block') continue;
    found.unshift({ ...event, sent: event.sent_transactions });
    if (event.height >= to) break;
  }
  return found;
}

/** @type {View} */
export const blocks = {
  newsOf: noNews,

  /** Older blocks. The newest ones are known. */
  async load({ route, chain, network: { earliest, height } }) {
    const to = Number(text(route.names[0]));
    if (!(Number.isInteger(to) && to > 0)) return [];
    // The stream would wait for it. The summary may be a moment older than the link.
    const newest = to > height ? (await chain.client.get('/v1/status')).height : height;
    if (to > newest) throw { code: 'future_height', message: `the newest block is ${count(newest)}` };
    for (let from = Math.max(to - LENGTH + 1, earliest); from <= to; ) {
      try {
        return await read(chain.client, from, to);
      } catch (/** @type {any} */ error) {
        if (error.code !== 'pruned') throw error;
        // The nodes have pruned since they were last asked.
        from = Math.max(from + 1, (await chain.client.get('/v1/status')).earliest_block ?? 0);
      }
    }
    throw { code: 'pruned', message: `block ${count(to)} is older than those of the nodes` };
  },

  show(context, older) {
    const { network, names } = context;
    const shown = older.length > 0 ? older : network.blocks;
    const [first, last] = [shown[0], shown[shown.length - 1]];
    if (!first) return heading('There are no blocks yet');
    const isLive = older.length === 0;
    const range = `Blocks ${count(last.height)} to ${count(first.height)}`;
    return [
      heading(
        isLive ? 'The newest blocks' : range,
        isLive && (network.isHeld ? 'Paused while you read' : 'They appear here as the validators agree on them'),
      ),
      card(
        isLive ? 'live' : 'list',
        'Blocks',
        'newest first',
        blockTable(shown, names),
        h(
          'p',
          { class: 'pager' },
          !isLive && h('a', { href: link('blocks') }, '← newest'),
          last.height > network.earliest
            ? h('a', { href: link('blocks', last.height - 1) }, 'older →')
            : h('span', { class: 'soft' }, firstKept(context)),
        ),
      ),
    ];
  },
};

/** Blocks as sentences. @type {(blocks: any[], names: Names) => Content} */
export const blockTable = (blocks, names) =>
  rows(
    'Blocks',
    blocks.map((block) => row(block, names)),
  );

/** @type {(block: any, names: Names) => Content} */
function row({ height, proposer, round, time, sent }, names) {
  const content =
    sent > 0
      ? [' proposed ', h('a', { href: link('block', height) }, counted(sent, 'transaction'))]
      : ' proposed an empty block';
  return h(
    'tr',
    { key: height },
    h('td', { class: 'height' }, blockLink(height)),
    h('td', { class: 'what' }, account(proposer, names), content, round > 0 && `, after ${counted(round, 'failed round')}`),
    h('td', { class: 'number when' }, clock(time)),
  );
}
