// What several pages have in common.

import { MAX_AGE_MS } from '../../clients/javascript/src/age.js';
import { colorOf } from '../drawings/drawing.js';
import { h } from '../lib/element.js';
import { atHeight, link } from '../lib/routes.js';
import { account, foreign, sentence } from '../lib/sentences.js';
import { count, duration, listed, moment, short } from '../lib/text.js';
import { hasShutOut } from '../network/nodes.js';

/** The first lines of a page. @type {(title: Content, ...below: Content[]) => Content} */
export const heading = (title, ...below) =>
  h(
    'header',
    { class: 'title' },
    h('h1', { tabindex: -1 }, title),
    below.map((line) => line && h('p', null, line)),
  );

/** @type {(className: string, title: Content, note: Content, ...content: Content[]) => import('../lib/element.js').Element} */
export const card = (className, title, note, ...content) =>
  h('section', { class: `card ${className}` }, h('h2', null, h('span', null, title), note && h('span', { class: 'note' }, note)), content);

/** Names and values. Those that are null are left out. @type {(pairs: [string, Content][]) => Content} */
export const facts = (pairs) =>
  h(
    'dl',
    null,
    pairs.map(
      ([name, value]) => value !== null && value !== undefined && h('div', { key: name }, h('dt', null, name), h('dd', null, value)),
    ),
  );

/** @type {(hash: string) => Content} */
export const hash = (hash) => h('code', { title: hash }, hash);

/** @type {(height: number) => Content} */
export const block = (height) => h('a', { href: link('block', height) }, count(height));

/** @type {(text: string) => Content} */
export const command = (text) => h('code', { class: 'command' }, text);

/** A node's message has commands between backticks. @type {(text: string) => Content} */
export const withCommands = (text) => text.split(/`([^`]+)`/).map((part, index) => (index % 2 ? command(part) : part));

/** What the page says if there is nothing. @type {(...content: Content[]) => Content} */
export const empty = (...content) => h('p', { class: 'empty' }, content);

/** @type {(ms: number) => Content} */
export const time = (ms) => h('time', { datetime: new Date(ms).toISOString() }, moment(ms));

/**
 * Whether the blocks before a height are not kept, as opposed to the chain beginning there.
 * @type {(first: number, chain: Chain) => boolean}
 */
export const isCutOff = (first, { genesis }) => first > Number(genesis.continues?.height ?? 0) + 1;

/**
 * Says where the blocks of the nodes begin, if they lack older ones.
 * @type {(context: Context) => Content}
 */
export const firstKept = ({ network: { earliest }, chain }) =>
  chain && isCutOff(earliest, chain) && ['The nodes keep the blocks from ', block(earliest), ' on, and know nothing of older ones.'];

/** Whether an answer was verified in this browser, and against what. @type {(isVerified: boolean, chain: Chain) => Content} */
export function proof(isVerified, { trust }) {
  if (isVerified && trust === 'verified') return h('span', { class: 'good' }, '✓ verified here');
  return h('a', { href: link('verification') }, isVerified ? 'proven, if the genesis of this node is right' : 'not verified');
}

/** The age of a block that is too old to stand for the present. @type {(time: number | null | undefined) => string | null} */
export const oldAge = (time) => (time && Date.now() - time > MAX_AGE_MS ? duration(Date.now() - time) : null);

/** Marks an answer about the present that comes from an old block. @type {(time: number | null | undefined) => Content} */
export const notCurrent = (time) => oldAge(time) && [h('span', { class: 'bad' }, `${oldAge(time)} old, not current`), ' · '];

/**
 * Which state a page shows, and whether it is verified.
 * @type {(address: string, at: number | undefined, state: { height: number, time: number | null, verified: boolean }, chain: Chain) => Content}
 */
export const source = (address, at, { height, time, verified }, chain) => [
  ['As of block ', block(height), ' · '],
  at === undefined ? notCurrent(time) : [h('a', { href: atHeight(address) }, 'show it now'), ' · '],
  proof(verified, chain),
];

/** A table without titles above its columns. The label says what it lists. @type {(label: string, rows: Content) => Content} */
export const rows = (label, rows) => h('table', { 'aria-label': label }, h('tbody', null, rows));

/**
 * A table with a title above each column. On a phone, a row takes several lines, and each value has its title beside it. `problem` is a
 * line below the row.
 * @typedef {{ key: string | number, cells: Content[], problem?: Content }} Row
 * @type {(label: string, titles: { text: string, isNumber?: boolean }[], rows: Row[]) => Content}
 */
export const columns = (label, titles, rows) =>
  h(
    'table',
    { 'aria-label': label, class: 'columns' },
    h(
      'thead',
      null,
      h(
        'tr',
        null,
        titles.map(({ text, isNumber }) => h('th', { scope: 'col', class: isNumber ? 'number' : null }, text)),
      ),
    ),
    h(
      'tbody',
      null,
      rows.map(({ key, cells, problem }) => [
        h(
          'tr',
          { key },
          cells.map((cell, index) => h('td', { class: titles[index].isNumber ? 'number' : null, 'data-title': titles[index].text }, cell)),
        ),
        problem && h('tr', { key: `${key} problem` }, h('td', { colspan: titles.length, class: 'problem' }, problem)),
      ]),
    ),
  );

/** The time is unverified, so it may be no valid date. @type {(ms: number) => Content} */
export const timeCell = (ms) => h('td', { class: 'number moment' }, !Number.isNaN(new Date(ms).getTime()) && time(ms));

/**
 * A list of transactions as sentences, which can have a `remark`.
 * @type {(transactions: any[], names: Names, options?: { hasTimes?: boolean }) => Content}
 */
export const transactions = (transactions, names, { hasTimes = false } = {}) =>
  rows(
    'Transactions',
    transactions.map((transaction) => row(transaction, names, hasTimes)),
  );

/** Where a transaction is that is in no block, by its status. @type {Record<string, string>} */
const PLACES = { pending: 'pending', failed: 'no block' };

/** @type {(transaction: any, names: Names, hasTime: boolean) => Content} */
function row(transaction, names, hasTime) {
  const { id, height, outcome, operations, status, remark } = transaction;
  const hasFailed = outcome && outcome !== 'applied';
  return h(
    'tr',
    { key: id, class: hasFailed ? 'failed' : null },
    h('td', { class: 'id' }, h('a', { href: link('transaction', id), title: id }, h('code', null, short(id)))),
    h(
      'td',
      { class: 'what' },
      operations ? sentence(transaction, names) : h('span', { class: 'soft' }, 'content unknown'),
      remark && h('span', { class: 'soft' }, ' · ', remark),
    ),
    hasTime && timeCell(transaction.time),
    h('td', { class: 'number' }, height ? block(height) : (PLACES[status] ?? 'unknown')),
  );
}

/** A link to the page of a node, with its color. @type {(node: NetworkNode) => Content} */
export const nodeLink = ({ name, number }) =>
  h('a', { class: 'node-link', href: link('node', name) }, h('span', { class: `dot ${colorOf(number)}` }), foreign(name));

/** A link to the page of a node that runs, but no longer allows this one. @type {(network: Summary) => Content} */
export function otherPage({ nodes }) {
  const node = nodes.find(hasShutOut);
  return node && h('a', { href: `${node.url}/${link('')}` }, 'Open the page of ', foreign(node.name), ' →');
}

/** Null if there are none. @type {(nodes: NetworkNode[]) => Content} */
export const nodeLinks = (nodes) => (nodes.length > 0 ? listed(nodes.map(nodeLink)) : null);

/** The validators whose votes a certificate has. One that has left has only its account. @type {(signers: string[], context: Context) => Content} */
export function certifiers(signers, { network, names }) {
  const nodes = network.nodes.filter(({ address }) => signers.includes(`${address}`));
  const others = signers.filter((signer) => !nodes.some(({ address }) => address === signer));
  return listed([...nodes.map(nodeLink), ...accounts(others, names)]);
}

/** Accounts in the order of their names. @type {(addresses: string[], names: Names, at?: number) => Content[]} */
export function accounts(addresses, names, at) {
  const sorted = [...addresses].sort((a, b) => names.of(a).localeCompare(names.of(b), 'en', { numeric: true }));
  return sorted.map((address) => account(address, names, at));
}
