// Movements: the reasons for which balances change. No proof covers them, so only their form is checked.

import { invalid } from './error.js';
import { query, request } from './http.js';

/** @typedef {import('./endpoint.js').Target} Target */

/**
 * `kind` is `transfer`, `fee`, `deposit`, `refund` or `payout`, and later nodes may add kinds. `from` is null for a refund, and `to` for a
 * deposit, which its entry keeps.
 * @typedef {{ kind: string, from: string | null, to: string | null, amount: bigint, verified?: false }} Movement
 */
/**
 * Each change of a balance in order, and what the sender paid for bytes and fuel. Both are the word of the node, also where `verified` is
 * true. They are null if it does not know them. As in a receipt, the fee is a bigint only if it is too large for a number.
 * @typedef {{ movements: Movement[] | null, fee: number | bigint | null }} MovementFacts
 */
/** @typedef {Movement & { id: string, height: number, index: number, time: number, memo?: string, reference?: string }} PlacedMovement a movement, and its transaction */
/**
 * The movements of an account from the height `since` to `until`, newest first. Of the heights in `missing`, it has at most the transfers.
 * @typedef {{ movements: PlacedMovement[], next: string | null, since: number, until: number, missing: import('./history.js').Heights[] }}
 *   MovementsPage
 */

/** @type {(number: unknown) => boolean} */
export const isAmount = (number) => typeof number === 'bigint' && BigInt.asUintN(64, number) === number;

/** @type {(text: unknown) => boolean} */
export const isHash = (text) => typeof text === 'string' && /^[0-9a-f]{64}$/.test(text);

/** @type {(number: any) => boolean} */
export const isCount = (number) => Number.isSafeInteger(number) && number >= 0;

/** @type {(given: any) => Movement} */
function movementOf({ kind, from = null, to = null, amount }) {
  const hasAccounts = [from, to].every((side) => side === null || isHash(side));
  if (typeof kind !== 'string' || !hasAccounts || !isAmount(amount)) throw invalid('a movement is malformed');
  return { kind, from, to, amount };
}

/** Gives a node's description of a transaction both fields, with exact amounts. @type {(one: any) => any} */
export const withMovements = (one) => ({
  ...one,
  movements: one.movements == null ? null : printable(one.movements.map(movementOf)),
  fee: one.fee ?? null,
});

/**
 * `JSON.stringify` throws for a bigint, and released programs call it on transactions that had none. It gets the amounts as digits.
 * @type {(movements: Movement[]) => Movement[]}
 */
const printable = (movements) =>
  Object.defineProperty(movements, 'toJSON', { value: () => movements.map((one) => ({ ...one, amount: `${one.amount}` })) });

/** What a movement adds to the balance of an account. @type {(movement: Movement, address: string) => bigint} */
export const changeOf = ({ from, to, amount }, address) => (to === address ? amount : 0n) - (from === address ? amount : 0n);

/**
 * @type {(node: Target, address: string, wanted: { since?: number | string, until?: number | string, before?: string },
 *   signal?: AbortSignal) => Promise<MovementsPage>}
 */
export async function readMovements(node, address, wanted, signal) {
  const page = await request(node, `/v1/accounts/${address}/movements${query(wanted)}`, undefined, signal);
  const { since, until, next = null } = page;
  const missing = page.missing.map((/** @type {any} */ { from, to }) => ({ from, to }));
  if (![since, until, ...missing.flatMap(Object.values)].every(isCount)) throw invalid('its heights are malformed');
  const movements = page.movements.map((/** @type {any} */ { id, height, index, time, memo, reference, ...movement }) => {
    if (!isHash(id) || ![height, index, time].every(isCount)) throw invalid('a movement is malformed');
    if (![memo, reference].every((text) => typeof (text ?? '') === 'string')) throw invalid('a memo or reference is malformed');
    return { id, height, index, time, ...movementOf(movement), ...(memo && { memo }), ...(reference && { reference }) };
  });
  return { movements, next, since, until, missing };
}
