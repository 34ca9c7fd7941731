// A snapshot: its root and who agrees with it, its chunks, and the picture of what was pending.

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
import { anyNews, whoDiffers } from '../network/news.js';
import { readSnapshots } from '../network/root-reader.js';
import { snapshotFacts } from './snapshot-facts.js';
import { chunksCard, holdersCard, readChunks, readHolders } from './snapshot-holders.js';
import { accounts, block, card, certifiers, command, facts, hash, heading, proof, time, transactions } from './parts.js';

/** Pending transactions that are shown with their contents. More are shown on demand. */
const [SHOWN, MORE] = [30, 100];
/** The space of the demos, which can be drawn. */
const DEMO = 'demo';
/** Until then, nodes still write the snapshot and report for its picture. */
const SETTLED_BLOCKS = 10;
const HELP = 'choose another height under “Snapshots”';

/** @type {View} */
export const snapshot = {
  // This page takes many requests. Once it has settled, only its holders change, as nodes delete old snapshots.
  newsOf: (summary, { isRecent }) => (isRecent ? anyNews(summary) : `${summary.snapshots.at(-1)} ${whoDiffers(summary)}`),

  async load(context) {
    const { route, chain, network, local } = context;
    const { client } = chain;
    const height = Number(text(route.names[0]));
    const [{ heights }, picture, certified, holding] = await Promise.all([
      readSnapshots(client, network.earliest),
      readPicture(chain, height, network.nodes).catch(unless('not_found')),
      chain.certified(height),
      readHolders(context, height),
    ]);
    // Nodes keep the whole state of a height only for some time.
    const kept = [...holding.values()].find((one) => one.kept?.root === certified.header.state_root)?.kept;
    if (!picture && !kept) throw { code: 'not_found', message: `there is no snapshot of block ${count(height)}`, help: HELP };
    local.chunks ??= await readChunks(context, certified.header, holding).catch(() => null);
    const read = (picture?.waiting ?? []).slice(0, local.shown ?? SHOWN);
    const waited = await Promise.all(read.map((id) => client.transaction(id).catch(() => ({ id }))));
    const { spaces } = kept ? await client.get(`/v1/spaces?height=${height}`).catch(() => ({ spaces: [] })) : { spaces: [] };
    const city = spaces.some(({ name }) => name === DEMO) ? await client.records(DEMO, { height }).catch(() => null) : null;
    const money = kept ? await client.ask((node) => moneyAt(node, height, kept.entries)).catch(() => null) : null;
    const mayGrow = heights.at(-1) === height && !picture?.complete;
    const isRecent = network.height < height + SETTLED_BLOCKS || mayGrow || waited.some((/** @type {any} */ one) => one.status === 'pending');
    return { height, picture, heights, certified, holding, waited, city, kept, money, isRecent };
  },

  show(context, { height, picture, heights, certified, holding, waited, city, kept, money }) {
    const { chain, redraw, local } = context;
    const { header, signers, verified } = certified;
    const hasPending = picture?.waiting.length > 0;
    return [
      heading(`Snapshot of block ${count(height)}`, [time(header.time), ' · ', proof(verified, chain)]),
      card(
        'half root',
        'The state',
        null,
        facts([
          ['height', block(height)],
          ['state root', hash(header.state_root)],
          ['certified by', certifiers(signers, context)],
          ['size', kept ? `${count(kept.entries)} entries, ${size(kept.bytes)}` : null],
        ]),
      ),
      holdersCard(context, header, holding),
      local.chunks && chunksCard(height, local.chunks),
      hasPending
        ? card(
            'picture-card',
            'What was pending where',
            [legend(picture), ' · ', proof(picture.verified, chain)],
            h('p', null, summary(picture, context)),
            drawPicture(picture, context.network.nodes, context.names),
            caption(picture),
          )
        : h('p', { class: 'card' }, picture ? [summary(picture, context), ' ', proof(picture.verified, chain)] : 'There is no picture of what was pending then.'),
      hasPending && list(picture, waited, context),
      city && isCity(city.records) && card('city', 'The lights of the city', conflicts(city.records, height), trafficMap(city.records, height)),
      sums(money, chain, picture?.waiting ?? [], waited),
      uses(height, kept && local.chunks?.node, context),
      heights.length > 1 && card('timeline-card', 'All snapshots', 'the higher, the more was pending', timeline(heights, snapshotFacts(chain, heights, redraw), height)),
    ];
  },
};

/** @type {(picture: import('../lib/picture.js').Picture, context: Context) => Content} */
function summary({ waiting, complete, missing, gone }, { names }) {
  const number = waiting.length;
  const named = (/** @type {string[]} */ nodes) => listed(nodes.map((node) => names.of(node)));
  const unknown = [
    !complete && [' There is no report of ', named(missing), ', so there may be more.'],
    gone.length > 0 && h('span', { class: 'soft' }, ' This is without followers that have left: ', named(gone), '.'),
  ];
  if (number === 0) return ['No transaction was pending.', unknown];
  const copies = number > 1 && ' Each node keeps a copy of those that it knows.';
  return [`${counted(number, 'transaction')} ${number === 1 ? 'was' : 'were'} pending.`, copies, unknown];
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
    'What was pending',
    'with the block that it is in now',
    transactions(rows, names),
    waited.length < all && h('button', { onclick: more }, `Show more of ${count(all)}`),
  );
}

/** `holder` names a node that has the snapshot. @type {(height: number, holder: string | undefined, context: Context) => Content} */
function uses(height, holder, { network }) {
  if (!holder) {
    const gone = 'No node that answers has this snapshot: old ones are deleted, and a busy node leaves some out. Its picture is kept.';
    return card('text half', 'Use it', null, h('p', { class: 'soft' }, gone));
  }
  const node = network.nodes.find(({ name }) => name === holder);
  const option = node?.isTestnet && node.index > 0 && /^[\w.-]+$/.test(holder) ? ` --node ${holder}` : '';
  return card(
    'text half',
    'Use it',
    h('a', { href: atHeight(link('state'), height) }, 'Look into the state →'),
    h('p', { class: 'soft' }, 'Export this snapshot, and restore a new chain from it:'),
    h('p', null, command(`tintype snapshot export ${height} state.tintype${option}`)),
    h('p', null, command('tintype restore state.tintype --dir new')),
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
    'text half',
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
      ['sent later by what was pending', isKnown ? names.amount(moved) : null],
      ['failed later', isKnown ? counted(waited.filter(({ code }) => code).length, 'transaction') : null],
    ]),
  );
}
