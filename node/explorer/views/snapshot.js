// The whole system at a snapshot height: what waited where, and what became of it.

import { paidBy } from '../../clients/javascript/src/meaning.js';
import { caption, drawPicture, legend } from '../drawings/picture.js';
import { timeline } from '../drawings/timeline.js';
import { conflicts, isCity, trafficMap } from '../drawings/traffic-map.js';
import { h } from '../lib/element.js';
import { unless } from '../lib/errors.js';
import { holders, readPicture } from '../lib/picture.js';
import { atHeight, link, text } from '../lib/routes.js';
import { firstSupply, moneyAt } from '../lib/supply.js';
import { count, counted, listed, size } from '../lib/text.js';
import { readSnapshots } from '../network/root-reader.js';
import { snapshotFacts } from './snapshot-facts.js';
import { accounts, block, card, command, empty, facts, heading, proof, time, transactions } from './parts.js';

/** Waiting transactions that are shown with their contents. More are shown on demand. */
const [SHOWN, MORE] = [30, 100];
/** The space of the demos, which can be drawn. */
const DEMO = 'demo';
const HELP = 'choose another height under “Snapshots”';

/** @type {View} */
export const snapshot = {
  /** A picture grows for some blocks after its height. */
  isLive: (data) => Boolean(data && !data.picture?.complete && data.heights.at(-1) === data.height),

  async load({ route, chain, network, local }) {
    const { client } = chain;
    const height = Number(text(route.names[0]));
    const [{ heights, kept: states }, picture, header] = await Promise.all([
      readSnapshots(client, network.earliest),
      readPicture(chain, height).catch(unless('not_found')),
      chain.header(height),
    ]);
    // Nodes keep the whole state of a height only for some time.
    const kept = states.find((one) => one.height === height);
    if (!picture && !kept) throw { code: 'not_found', message: `there is no snapshot of block ${count(height)}`, help: HELP };
    const read = (picture?.waiting ?? []).slice(0, local.shown ?? SHOWN);
    const waited = await Promise.all(read.map((id) => client.transaction(id).catch(() => ({ id }))));
    const { spaces } = kept ? await client.get(`/v1/spaces?height=${height}`).catch(() => ({ spaces: [] })) : { spaces: [] };
    const city = spaces.some(({ name }) => name === DEMO) ? await client.records(DEMO, { height }).catch(() => null) : null;
    const money = kept ? await client.ask((node) => moneyAt(node, height, kept.entries)).catch(() => null) : null;
    return { height, picture, heights, time: header.time, waited, city, kept, money };
  },

  show(context, { height, picture, heights, time: taken, waited, city, kept, money }) {
    const { chain, redraw } = context;
    return [
      heading(
        `The whole system at block ${count(height)}`,
        picture ? summary(picture, context) : 'There is no picture of what was waiting then.',
        [time(taken), picture && [' · ', proof(picture.verified, chain)]],
      ),
      card('timeline-card', 'Pictures', 'the higher, the more was waiting', timeline(heights, snapshotFacts(chain, heights, redraw), height)),
      picture &&
        card(
          'two-thirds',
          'What was waiting where',
          legend(picture),
          drawPicture(picture, context.network.nodes, context.names),
          caption(picture),
        ),
      h('div', { class: 'column third' }, sums(money, chain, picture?.waiting ?? [], waited), details(height, kept, heights)),
      city && isCity(city.records) && card('city', 'The lights of the city', conflicts(city.records, height), trafficMap(city.records, height)),
      picture && list(picture, waited, context),
    ];
  },
};

/** @type {(picture: import('../lib/picture.js').Picture, context: Context) => Content} */
function summary({ waiting, complete, missing }, { names }) {
  const number = waiting.length;
  const unknown = !complete && [' There is no report of ', listed(missing.map((node) => names.of(node))), ', so there may be more.'];
  if (number === 0) return ['No transaction was waiting for a block.', unknown];
  const copies = number > 1 && ' Each node keeps a copy of those that it knows.';
  return [`${counted(number, 'transaction')} ${number === 1 ? 'was' : 'were'} waiting for a block.`, copies, unknown];
}

/** The transactions that waited, and what became of them. @type {(picture: import('../lib/picture.js').Picture, waited: any[], context: Context) => Content} */
function list(picture, waited, { names, local, reload }) {
  const all = picture.waiting.length;
  const more = () => {
    local.shown = waited.length + MORE;
    reload();
  };
  const rows = waited.map((one) => {
    const { having, lacking } = holders(picture, one.id);
    const [where, nodes] = having.length > lacking.length ? ['not yet at ', lacking] : ['only at ', having];
    return { ...one, outcome: one.code, remark: lacking.length > 0 && [where, listed(accounts(nodes, names))] };
  });
  return card(
    'list',
    'What was waiting',
    'with the block that it is in now',
    all > 0 ? transactions(rows, names) : empty('All accepted transactions were in blocks already.'),
    waited.length < all && h('button', { onclick: more }, `Show more of ${count(all)}`),
  );
}

/** @type {(height: number, kept: any, heights: number[]) => Content} */
function details(height, kept, heights) {
  const before = heights[heights.indexOf(height) - 1];
  return card(
    'text',
    'The state',
    'as this node says',
    facts([
      ['block', block(height)],
      ['entries', kept ? count(kept.entries) : null],
      ['size', kept ? size(kept.bytes) : null],
    ]),
    kept
      ? [
          h(
            'p',
            null,
            h('a', { href: atHeight(link('state'), height) }, 'Look into the state'),
            before !== undefined && [' · ', h('a', { href: link('changes', before, height) }, `what changed since ${count(before)}`)],
          ),
          h('p', { class: 'soft' }, 'Export this snapshot, and restore a new chain from it:'),
          h('p', null, command(`tintype snapshot export ${height} state.tintype`)),
          h('p', null, command('tintype restore state.tintype --dir new')),
        ]
      : h('p', { class: 'soft' }, 'No node has this snapshot: old ones are deleted, and a busy node leaves some out. Its picture is kept.'),
  );
}

/**
 * Shows that no money was lost, and what became of the transactions that were waiting.
 * @type {(money: import('../lib/supply.js').Money | null, chain: Chain, waiting: string[], waited: any[]) => Content}
 */
function sums(money, { genesis, names }, waiting, waited) {
  const first = firstSupply(genesis);
  const total = money && money.balances + money.deposits;
  const isSame = total === first;
  const isKnown = waited.length > 0 && waited.length === waiting.length && waited.every(({ height }) => height);
  const transfers = waited.filter(({ code }) => !code).flatMap(({ operations = [] }) => operations.filter(paidBy));
  const moved = transfers.reduce((sum, operation) => sum + paidBy(operation), 0n);
  if (total === null && !isKnown) return null;
  return card(
    'text',
    'It adds up',
    'as a node says',
    facts([
      ['all balances', money && names.amount(money.balances)],
      ['all deposits', money && names.amount(money.deposits)],
      ['together', total !== null && first === null ? names.amount(total) : null],
      [
        'as in the first block',
        total !== null && first !== null ? h('span', { class: isSame ? 'good' : 'bad' }, names.amount(total), isSame ? ' ✓' : `, not ${names.amount(first)}`) : null,
      ],
      ['sent later by what was waiting', isKnown ? names.amount(moved) : null],
      ['failed later', isKnown ? counted(waited.filter(({ code }) => code).length, 'transaction') : null],
    ]),
  );
}
