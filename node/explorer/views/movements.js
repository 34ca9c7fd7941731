// The changes of balances: those of a transaction, and the newest ones of an account. No proof covers them.

import { changeOf, readMovements } from '../../clients/javascript/src/movements.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { account, foreign, notes } from '../lib/sentences.js';
import { count, listed, short, shortened } from '../lib/text.js';
import { withToken } from '../network/page-client.js';
import { block, card, command, empty, rows, timeCell } from './parts.js';

/** @typedef {import('../../clients/javascript/src/movements.js').Movement} Movement */
/**
 * The newest movements of an account up to the block `until`. `hasOlder` says that there may be more.
 * @typedef {Pick<import('../../clients/javascript/src/movements.js').MovementsPage, 'movements' | 'until' | 'missing'> & { hasOlder: boolean }}
 *   Newest
 */

const LENGTH = 25;
const OLDER = 100;
const KIND_LENGTH_MAX = 40;

/** The words of the command line. */
const unproven = () => h('a', { href: link('verification') }, 'not verified');

/** "fee of 20 from alice to dave", as on the command line. @type {(movement: Movement, names: Names) => Content} */
const words = ({ kind, from, to, amount }, names) => [
  foreign(shortened(kind, KIND_LENGTH_MAX)),
  ` of ${names.amount(amount)}`,
  from && [' from ', account(from, names)],
  to && [' to ', account(to, names)],
];

/** The card for a transaction in a block. @type {(movements: Movement[] | null, names: Names) => Content} */
export function movementsOfTransaction(movements, names) {
  if (!movements) return card('half', 'Movements', null, empty('The node does not know the movements of this transaction.'));
  const items = movements.map((movement) => h('li', null, words(movement, names)));
  return card('half', 'Movements', unproven(), items.length > 0 ? h('ol', null, items) : empty('No balance has changed.'));
}

/**
 * The page is loaded after each block, and a node reads up to 100 blocks for one answer. So this asks only for the blocks that are new, or
 * that the node had not indexed yet.
 * @type {(client: Client, address: string, until: number, length: number, known?: Newest) => Promise<Newest>}
 */
async function extend(client, address, until, length, known = { movements: [], until: 0, missing: [], hasOlder: false }) {
  const gap = known.missing.at(-1);
  const since = gap?.to === known.until ? gap.from : known.until + 1;
  if (until < Math.max(since, known.until)) return known;
  const page = await client.ask((node) => readNewest(node, address, { since, until }, length));
  const older = page.next ? [] : known.movements.filter(({ height }) => height < since);
  const movements = [...page.movements, ...older];
  return {
    movements: movements.slice(0, length),
    until,
    missing: [...known.missing.filter(({ to }) => to < since), ...page.missing],
    hasOlder: known.hasOlder || page.next !== null || movements.length > length,
  };
}

/**
 * Joins pages until they have `length` movements. A page can be empty, so their number is bounded, too.
 * @type {(node: string, address: string, period: { since: number, until: number }, length: number) => ReturnType<typeof readMovements>}
 */
async function readNewest(node, address, period, length) {
  let all = await readMovements(withToken(node), address, period);
  for (let pages = 1; all.next && all.movements.length < length && pages < length / LENGTH; pages++) {
    const { movements, next } = await readMovements(withToken(node), address, { ...period, before: all.next });
    all = { ...all, movements: [...all.movements, ...movements], next };
  }
  return all;
}

export const movementsOfAccount = {
  /** Reads those up to the state that the page shows. @type {(chain: Chain, found: { address: string, height: number }, local: any) => Promise<any>} */
  async load({ client }, { address, height }, local) {
    try {
      const length = local.movementsWanted ?? LENGTH;
      const known = local.movements?.length === length ? local.movements : undefined;
      local.movements = { ...(await extend(client, address, height, length, known)), length };
      return { newest: local.movements };
    } catch (error) {
      // A node can keep no history. What was read before stays.
      return { newest: local.movements, error };
    }
  },

  /** @type {(context: Context, address: string, loaded: { newest?: Newest, error?: any }) => Content} */
  show({ names, local, reload }, address, { newest, error }) {
    if (!newest) return card('list', 'Movements', null, empty('The node cannot list them: ', foreign(error.message), '.'));
    const { movements, until, missing, hasOlder } = newest;
    const gaps = listed(missing.map(({ from, to }) => `${count(from)} to ${count(to)}`));
    const more = () => {
      local.movementsWanted = (local.movementsWanted ?? LENGTH) + OLDER;
      reload();
    };
    const row = (/** @type {Newest['movements'][0]} */ movement) => {
      const { id, height } = movement;
      const change = changeOf(movement, address);
      return h(
        'tr',
        null,
        h('td', { class: 'id' }, h('a', { href: link('transaction', id), title: id }, h('code', null, short(id)))),
        h('td', { class: 'what' }, words(movement, names), notes(movement)),
        h('td', { class: 'number' }, `${change > 0 ? '+' : ''}${names.amount(change)}`),
        timeCell(movement.time),
        h('td', { class: 'number' }, block(height)),
      );
    };
    return card(
      'list',
      'Movements',
      [`up to block ${count(until)} · `, unproven()],
      movements.length > 0 ? rows('Movements', movements.map(row)) : missing.length === 0 && empty(hasOlder ? 'There is none lately.' : 'There is none.'),
      missing.length > 0 && h('p', { class: 'caption' }, 'The node lacks the movements of the blocks ', gaps, '. Of these it lists at most the transfers.'),
      hasOlder && h('button', { onclick: more }, 'Show older movements'),
      hasOlder && h('p', { class: 'caption' }, 'For all at once, run ', command(`tintype query statement ${names.forms.formatAddress(address)}`)),
      error && h('p', { class: 'problem' }, 'The node did not list the newest ones: ', foreign(error.message), '.'),
    );
  },
};
