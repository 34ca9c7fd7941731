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

/** @typedef {Awaited<ReturnType<Client['history']>> & { isLong?: boolean, error?: any }} Past `isLong` means that older ones were added */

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
      const newest = await read({ limit: local.past?.isLong ? OLDER : LENGTH, before });
      local.past = update(local.past, newest);
      const { next } = local.past;
      if (local.wantsOlder && next) {
        local.past.isLong = true;
        const older = await read({ limit: OLDER, before: next });
        // The list is also loaded after each block. So another load may have added these in the meantime.
        if (local.past.next === next) {
          const all = [...local.past.transactions, ...older.transactions];
          local.past = { ...local.past, transactions: all, next: older.next, from_height: older.from_height, missing: withOlder(local.past.missing, older.missing) };
        }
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

/** Nodes may have pruned more since the newer page. @type {(known: Past['missing'], older: Past['missing']) => Past['missing']} */
const withOlder = (known, older) => [...older, ...known.filter(({ to }) => to > (older.at(-1)?.to ?? 0))];

/** Adds the newest transactions to those that are known. @type {(known: Past | undefined, newest: Past) => Past} */
function update(known, newest) {
  // Once the known ones are pruned, the new ones cannot be joined to them.
  if (!known?.isLong || known.transactions[0].height < newest.from_height) return newest;
  const fresh = newest.transactions.findIndex(({ id }) => id === known.transactions[0].id);
  // With too many new ones, some would be missing in between. Then the list stays as it is.
  if (fresh < 0) return { ...known, error: undefined };
  const transactions = [...newest.transactions.slice(0, fresh), ...known.transactions];
  return { ...known, transactions, to_height: newest.to_height, error: undefined };
}
