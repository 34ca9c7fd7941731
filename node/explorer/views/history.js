// The transactions that concerned an account, a space or a record. More of them are loaded on demand.
//
// They come from the histories of the nodes. No proof shows whether the list is complete, so it never counts as verified.

import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { count, listed } from '../lib/text.js';
import { card, empty, transactions } from './parts.js';

const LENGTH = 25;
/** The most that a node returns at once. */
const OLDER = 100;
/** While somebody reads older transactions, the list takes this many new ones before it drops its oldest. */
const NEWER_MAX = 1000;

/** @typedef {Awaited<ReturnType<Client['history']>> & { length?: number, error?: any }} Past `length` is how many there were when older ones were last added */

export const history = {
  /**
   * Reads the newest transactions, or those up to the block `at`. With `local.wantsOlder`, also reads those before the ones that are known.
   * `failed` adds the failed calls of a program.
   * @type {(chain: Chain, of: Parameters<Client['history']>[0], local: any, at?: number, failed?: boolean) => Promise<any>}
   */
  async load({ client }, of, local, at, failed = false) {
    const read = (page) => client.history(of, { ...page, verify: false, failed, allowIncomplete: true });
    try {
      // Each transaction links to its page, which verifies it.
      const before = at === undefined ? undefined : `${at + 1}-0`;
      const known = local.past?.length ? local.past : undefined;
      let newest = await read({ limit: known ? OLDER : LENGTH, before });
      for (let pages = 1; known && newest.next && pages < NEWER_MAX / OLDER && overlapAt(newest, known) < 0; pages++) {
        newest = withPage(newest, await read({ limit: OLDER, before: newest.next }));
      }
      // The list is also loaded after each block. So another load may have added older ones in the meantime.
      local.past = update(local.past, newest);
      const { next } = local.past;
      if (local.wantsOlder && next) {
        local.past.length = local.past.transactions.length;
        const older = await read({ limit: OLDER, before: next });
        if (local.past.next === next) local.past = { ...withPage(local.past, older), length: local.past.transactions.length + OLDER };
      }
      local.wantsOlder = false;
    } catch (/** @type {any} */ error) {
      // A node can be configured to keep no history. What was read before stays.
      local.past = { ...local.past, error };
    }
    return local.past;
  },

  /** @type {(context: Context, past: any, title: string) => Content} */
  show({ names, local, reload, route }, { error, transactions: found, next, missing, from_height, to_height }, title) {
    if (!found) return card('list', title, null, empty(`The node cannot provide this history: ${error.message}.`));
    const more = () => {
      local.wantsOlder = true;
      reload();
    };
    const last = route.at === undefined ? to_height : Math.min(route.at, to_height);
    const isCut = missing.length > 0;
    const gaps = listed(missing.map(({ from, to }) => `${count(from)} to ${count(to)}`)).join('');
    const begins = from_height > 1 ? `begins at block ${count(from_height)}` : 'is incomplete';
    const note = [`up to block ${count(last)} · `, h('a', { href: link('verification') }, 'as reported by a node')];
    return card(
      'list',
      title,
      note,
      found.length > 0 ? transactions(found, names, { hasTimes: true }) : !isCut && !next && empty('There is none.'),
      isCut && h('p', { class: 'caption' }, `This history ${begins}. No node that was asked has searched the blocks ${gaps}.`),
      next && h('button', { onclick: more }, 'Show older ones'),
      error && h('p', { class: 'problem' }, `The node did not answer this: ${error.message}.`),
    );
  },
};

/** Appends the next older page. @type {(known: Past, older: Past) => Past} */
function withPage(known, { transactions: older, next, from_height, missing }) {
  // Nodes may have pruned more since the newer page.
  const above = known.missing.filter(({ to }) => to > (missing.at(-1)?.to ?? 0));
  return { ...known, transactions: [...known.transactions, ...older], next, from_height, missing: [...missing, ...above] };
}

/** The position of the first known transaction among the newest ones, or -1. @type {(newest: Past, known: Past) => number} */
const overlapAt = (newest, known) => newest.transactions.findIndex(({ id }) => id === known.transactions[0]?.id);

/** Adds the newest transactions to those that are known. @type {(known: Past | undefined, newest: Past) => Past} */
function update(known, newest) {
  if (!known?.length) return newest;
  const fresh = overlapAt(newest, known);
  // The known ones are pruned, or too far back to be joined to the new ones.
  if (fresh < 0) return { ...newest, length: newest.transactions.length };
  const all = [...newest.transactions.slice(0, fresh), ...known.transactions];
  const kept = all.slice(0, known.length + NEWER_MAX);
  const { height, index } = kept[kept.length - 1];
  const next = kept.length < all.length ? `${height}-${index}` : known.next;
  return { ...known, transactions: kept, next, to_height: newest.to_height, error: undefined };
}
