// What differs between two states: those of two heights (`#/changes/100/120`), or those of a node and the chain (`#/difference/120/node3`).

import { h } from '../lib/element.js';
import { differences } from '../lib/differences.js';
import { spelled } from '../lib/keys.js';
import { reservedContent, reservedTitle } from '../lib/reserved.js';
import { text } from '../lib/routes.js';
import { account, record, space, value, VALUE_LENGTH_MAX } from '../lib/sentences.js';
import { count, shortened } from '../lib/text.js';
import { toText } from '../../clients/javascript/src/hex.js';
import { request } from '../../clients/javascript/src/http.js';
import { isName } from '../network/faults.js';
import { noNews, whoDiffers } from '../network/news.js';
import { withToken } from '../network/page-client.js';
import { block, card, columns, command, empty, heading, proof } from './parts.js';

/** The first differences. More are searched on demand. */
const SHOWN = 200;
/** How many nodes are asked for the certified state. */
const SOURCES_MAX = 3;

/** @typedef {{ found: import('../lib/differences.js').Difference[], hasMore: boolean }} Found */

/** @type {(a: import('../lib/differences.js').State, b: import('../lib/differences.js').State, local: any) => Promise<Found>} */
async function find(a, b, { max = SHOWN }) {
  const found = await differences(a, b, max);
  return { found, hasMore: found.length >= max };
}

/** @type {View} */
export const changes = {
  newsOf: noNews,

  async load({ route, chain, local }) {
    const [from, to] = route.names.map((name) => Number(text(name)));
    return chain.client.ask((node) => find({ node, height: from }, { node, height: to }, local));
  },

  show(context, { found, hasMore }) {
    const { route, chain } = context;
    const [from, to] = route.names.map((name) => Number(text(name)));
    return [
      heading(`What changed between blocks ${count(from)} and ${count(to)}`, [
        hasMore
          ? `At least ${count(found.length)} entries of the state`
          : found.length === 1
            ? 'One entry of the state'
            : `${count(found.length)} entries of the state`,
        ' · ',
        proof(false, chain),
      ]),
      table(context, { found, hasMore }, ['Entry', `Block ${count(from)}`, `Block ${count(to)}`]),
    ];
  },
};

/** Whether a node agrees with the chain at this height or a later one. @type {(node: NetworkNode, height: number) => boolean} */
const agreesFrom = ({ verdict }, height) => verdict.result === 'agrees' && verdict.height >= height;

/** @type {View} */
export const difference = {
  // A comparison takes many requests, and changes only with a repair.
  newsOf: (summary, { wrong, height }) => `${whoDiffers(summary)} ${summary.nodes.some((node) => node.name === wrong.name && agreesFrom(node, height))}`,

  async load({ route, network, chain, local }) {
    const [height, name] = [Number(text(route.names[0])), text(route.names[1])];
    const answering = network.nodes.filter(({ answers }) => answers);
    const wrong = answering.find((node) => node.name === name);
    if (!wrong) throw { message: `this page cannot ask ${name}`, help: 'run `tintype diff` on a host that can. A restart repairs a diverged node' };
    if (agreesFrom(wrong, height)) return { height, wrong, agreed: wrong.verdict };
    const others = answering.filter((node) => node !== wrong && node.height >= height).slice(0, SOURCES_MAX);
    let failure;
    // The others keep a disputed state only for a validator. A follower still has its own state before that.
    for (const right of [...others, wrong]) {
      const state = { node: `${right.url}`, height: right === wrong ? height - 1 : height };
      try {
        const { root } = await request(withToken(state.node), `/v1/roots/${state.height}`);
        if (root !== (await chain.header(state.height)).state_root) continue;
        return { height, right, wrong, ...(await find(state, { node: `${wrong.url}`, height }, local)) };
      } catch (error) {
        failure ??= error;
      }
    }
    throw failure ?? { code: 'not_found', message: 'no node has the certified state' };
  },

  show(context, { height, right, wrong, agreed, ...found }) {
    if (agreed) return heading(`${wrong.name} agrees with the chain`, ['Its state root is the certified one at block ', block(agreed.height), '.']);
    const { name, isTestnet, verdict } = context.network.nodes.find((node) => node.name === wrong.name) ?? wrong;
    const source =
      right === wrong
        ? ['No other node served that state. These are all entries that changed since block ', block(height - 1)]
        : [`Compared with ${right.name}, which agrees with block `, block(height)];
    const restart = isTestnet && isName(name) ? ['run ', command(`tintype testnet restart ${name}`)] : 'restart it.';
    return [
      heading(`The state of ${name} at block ${count(height)}`, [source, ' · ', proof(false, context.chain)]),
      table(context, found, ['Entry', right === wrong ? `Block ${count(height - 1)}` : right.name, name]),
      verdict.result === 'differs' && h('p', { class: 'caption' }, `To repair ${name}, `, restart),
    ];
  },
};

/** @type {(context: Context, found: Found, titles: string[]) => Content} */
function table({ names, local, reload }, { found, hasMore }, titles) {
  const more = () => {
    local.max = 5 * found.length;
    reload();
  };
  // What has a name is what people look for. Most of the rest are accounts that only have made transactions.
  const isNamed = ({ kind, name }) => kind !== 'account' || names.has(name.address);
  const sorted = [...found.filter(isNamed), ...found.filter((one) => !isNamed(one))];
  const rows = sorted.map((one, key) => ({
    key,
    cells: [nameOf(one, names), content(one.name, one.before, one.after, names), content(one.name, one.after, one.before, names)],
  }));
  return card(
    'list',
    'Entries',
    hasMore && 'the first ones',
    found.length > 0
      ? columns(
          'Entries',
          titles.map((text) => ({ text })),
          rows,
        )
      : empty('Nothing differs.'),
    hasMore && h('button', { onclick: more }, 'Show more'),
  );
}

/** @type {(difference: any, names: Names) => Content} */
function nameOf({ kind, name }, names) {
  if (kind === 'account') return account(name.address, names);
  if (kind === 'space') return ['space ', space(name.space)];
  if (kind === 'record') {
    const key = spelled(name.key_hex);
    return reservedTitle(name.space, key, names) ?? record(name.space, key, name.key_hex);
  }
  return kind === 'pictures' ? 'the list of pictures' : kind;
}

/** Fields that have other names on the other pages. @type {Record<string, string>} */
const FIELDS = { nonce: 'transactions made', entries: 'spaces and records', written_at: 'written at block' };

/** The fields that differ from the other side. @type {(name: any, entry: any, other: any, names: Names) => Content} */
function content(name, entry, other, names) {
  if (!entry) return h('span', { class: 'soft' }, 'none');
  if ('value_hex' in entry && entry.value_hex !== other?.value_hex) {
    return reservedContent({ ...name, ...entry, key: toText(name.key_hex) }, names) ?? changedValue(entry, other);
  }
  const fields = Object.keys(entry).filter((field) => field !== 'value' && `${entry[field]}` !== `${other?.[field]}`);
  if (fields.length === 0) return h('span', { class: 'soft' }, 'changed');
  return fields.map((field, index) => [
    index > 0 && ', ',
    h('span', { class: 'soft' }, FIELDS[field] ?? field.replaceAll('_', ' ')),
    ' ',
    typeof entry[field] === 'object' ? `${entry[field].length}` : ['balance', 'deposit'].includes(field) ? names.amount(entry[field]) : count(entry[field]),
  ]);
}

/** Shows a value from shortly before the first place at which the other side differs. @type {(entry: any, other: any) => Content} */
function changedValue(entry, other) {
  const [own, theirs] = [entry, other ?? { value: '' }].map((one) => one.value ?? `0x${one.value_hex}`);
  let same = 0;
  while (same < own.length && own[same] === theirs[same]) same++;
  const shown = same < VALUE_LENGTH_MAX / 2 ? own : `…${own.slice(same - VALUE_LENGTH_MAX / 4).toWellFormed()}`;
  return entry.value === null ? h('code', null, shortened(shown, VALUE_LENGTH_MAX)) : value(shown);
}
