// The pending transactions of an account. Each node has a mempool of its own, so all are asked.

import { withText } from '../../clients/javascript/src/formats.js';
import { query } from '../../clients/javascript/src/http.js';
import { h } from '../lib/element.js';
import { counted, firstOf, listed, named } from '../lib/text.js';
import { askNode, survey } from '../network/survey.js';
import { card, transactions } from './parts.js';

const LENGTH = 25;
/** The most that a node returns at once. It also ends a page after it has searched 1,000 transactions. */
const PAGE_MAX = 100;
const NAMED_MAX = 3;

/** @typedef {Map<string, { found: any[], hasMore: boolean }>} Pending by the names of the nodes that have answered */

/** Reads at most as many pages as transactions. @type {(node: NetworkNode, account: string, length: number) => Promise<{ found: any[], hasMore: boolean }>} */
async function read(node, account, length) {
  const found = [];
  let after;
  if (node.waiting === 0) return { found, hasMore: false };
  for (let pages = 0; pages < length && found.length < length; pages++) {
    const page = await askNode(node, `/v1/transactions${query({ account, after, limit: Math.min(length - found.length, PAGE_MAX) })}`);
    found.push(...(page?.transactions ?? []).map((one) => ({ ...one, operations: one.operations?.map(withText) })));
    after = page?.next;
    if (!after) break;
  }
  return { found, hasMore: Boolean(after) };
}

export const pending = {
  /** @type {(context: Context, address: string) => Promise<Pending>} */
  load: (context, address) => survey(context, (node) => read(node, address, context.local.pending ?? LENGTH)),

  /** @type {(context: Context, answers: Pending) => Content} */
  show({ network, names, local, reload }, answers) {
    const hasMore = [...answers.values()].some((answer) => answer.hasMore);
    /** @type {Map<string, { transaction: any, holders: Set<string> }>} */
    const all = new Map();
    for (const [name, { found }] of answers) {
      for (const transaction of found) all.set(transaction.id, { transaction, holders: new Set(all.get(transaction.id)?.holders).add(name) });
    }
    const silent = network.nodes.filter(({ name, since, barrier }) => !answers.has(name) && since !== null && !barrier);
    if (all.size === 0 && !hasMore && silent.length === 0) return null;
    const rows = [...all.values()].map(({ transaction, holders }) => {
      const where = firstOf([...holders].sort(), NAMED_MAX);
      return { ...transaction, remark: !hasMore && holders.size < answers.size && ['only at ', listed(where)] };
    });
    const more = () => {
      Object.assign(local, { pending: (local.pending ?? LENGTH) + PAGE_MAX, survey: undefined });
      reload();
    };
    return card(
      'list pending',
      'Pending',
      `at the ${counted(answers.size, 'node')} that this page can ask`,
      rows.length > 0 && transactions(rows, names),
      silent.length > 0 && h('p', { class: 'caption' }, `${named(silent, 'does', 'do')} not answer, and may hold pending transactions of this account.`),
      hasMore && h('button', { onclick: more }, 'Show more'),
    );
  },
};
