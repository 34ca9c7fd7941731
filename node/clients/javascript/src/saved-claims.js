// Checks what a saved answer repeats from a node against the proven transaction
// (docs/internals/formats.md, "Files of earlier releases, and answers of the HTTP API").
//
// A claim that passes is still not proven. It only does not contradict the proof.

import { invalid } from './error.js';
import { meaningOf, REFERENCES_PROTOCOL } from './meaning.js';
import { programAddress } from './programs.js';

/**
 * `isDescribed` is false if this library or the writer of the file does not know all its operations.
 * @typedef {{ sender: string, operations: any[], outcome: string, receipt: any, protocol: number, isDescribed: boolean }} Proven
 */

/** @type {(field: string) => Error} */
const contradiction = (field) => invalid(`its field \`${field}\` does not match its proof`);

/** @type {(number: unknown) => boolean} */
const isWhole = (number) => (typeof number === 'bigint' || Number.isSafeInteger(number)) && Number(number) >= 0;

/** @type {(saved: any, proven: Proven) => Promise<void>} */
export async function checkClaims({ message, failed_operation, fee, movements }, proven) {
  const { operations, outcome, receipt } = proven;
  const isApplied = outcome === 'applied';
  if (message != null && (message === 'applied') !== isApplied && receipt?.error?.message !== message) throw contradiction('message');
  if (failed_operation != null && (isApplied || !isWhole(failed_operation) || failed_operation >= operations.length)) throw contradiction('failed_operation');
  if (movements != null && !(await arePossible(movements, proven))) throw contradiction('movements');
  const known = receipt?.fee ?? (movements && feeIn(movements));
  if (fee != null && known != null && (!isWhole(fee) || BigInt(fee) !== BigInt(known))) throw contradiction('fee');
}

/** @type {(movements: any[]) => bigint} */
const feeIn = (movements) => BigInt(movements.find(({ kind }) => kind === 'fee')?.amount ?? 0);

/** @type {(movements: any, proven: Proven) => Promise<boolean>} */
async function arePossible(movements, proven) {
  const { sender, outcome, receipt, protocol, isDescribed } = proven;
  if (!Array.isArray(movements) || !movements.every((one) => typeof one?.kind === 'string' && isWhole(one.amount))) return false;
  const ofKind = (/** @type {string} */ wanted) => movements.filter(({ kind }) => kind === wanted);
  const transfers = ofKind('transfer').map(({ from, to, amount }) => `${from} ${to} ${amount}`);
  if (isDescribed && `${transfers}` !== `${await paymentsOf(proven)}`) return false;
  if (ofKind('fee').length > 1 || (receipt && feeIn(movements) !== BigInt(receipt.fee))) return false;
  const payouts = new Set();
  for (const { program, paid } of receipt?.calls ?? []) for (const to of paid) payouts.add(`${await programAddress(program)} ${to}`);
  return movements.every(({ kind, from, to }) => {
    if (kind === 'fee') return from === sender;
    if (kind === 'deposit') return outcome === 'applied' && to == null;
    if (kind === 'refund') return outcome === 'applied' && from == null;
    if (kind === 'payout') return payouts.has(`${from} ${to}`);
    return kind === 'transfer' || protocol > REFERENCES_PROTOCOL;
  });
}

/** @type {(proven: Proven) => Promise<string[]>} */
async function paymentsOf({ sender, operations, outcome }) {
  const payments = [];
  let from = sender;
  for (const { kind, account, to, program, amount } of outcome === 'applied' ? operations.map(meaningOf) : []) {
    if (kind === 'act_as') from = account;
    if ((kind === 'transfer' || kind === 'call') && amount > 0) payments.push(`${from} ${to ?? (await programAddress(program))} ${amount}`);
  }
  return payments;
}
