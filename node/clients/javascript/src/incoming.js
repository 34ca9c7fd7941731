// Picks the payments to an account out of its events.
//
// A transfer is read from the signed transaction. A receipt proves that a program has paid the account, but not how much, so a
// payout is never `verified`.

import { invalid, TintypeError } from './error.js';
import { follow } from './events.js';
import { readIdentity } from './identity.js';
import { asRequest, checkFields, malformed } from './input.js';
import { hasUnrecognized, meaningOf, usesPrograms } from './meaning.js';
import { readPosition } from './position.js';
import { programAddress } from './programs.js';

/** @import { TransactionDetail } from './answers.js' */
/** @import { DetailedBlockEvent } from './block-event.js' */
/** @import { After, Position } from './position.js' */

/**
 * Money that an account has received. A `payout` comes from a program, and its amount is the word of a node. `id`, `index` and
 * `reference` are those of the transaction, which may have several payments.
 * @typedef {{ kind: 'transfer' | 'payout', from: string, to: string, amount: bigint, reference: string | null, memo: string | null,
 *   id: string, height: number, index: number, time: number, position: Position, verified: boolean }} Payment
 */
/**
 * @typedef {object} PaymentOptions
 * @property {number} [from] the height at which to begin if there is no position yet
 * @property {(position: Position) => unknown} [onPosition] gets positions while no payment comes. Save them, so that the stream can resume on
 *   a chain that prunes its blocks. The stream waits for a promise that it returns
 * @property {import('./age.js').Duration} [maxAge] how old the newest block may be, for a stream that begins now
 * @property {AbortSignal} [signal] ends the stream
 */
/** @typedef {Pick<Payment, 'kind' | 'from' | 'amount' | 'memo'>} Part */

/**
 * @param {import('./client.js').Client} client
 * @param {import('./reads.js').Reads} reads
 * @param {{ account: string, after: After | null | undefined, options: PaymentOptions }} wanted
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<Payment, void>}
 */
export async function* followPayments(client, reads, { account, after, options }, signal) {
  const { address, start } = asRequest(() => {
    checkFields('the options', options, ['from', 'onPosition', 'maxAge', 'signal']);
    if (options.onPosition != null && typeof options.onPosition !== 'function') throw malformed('onPosition must be a function');
    return { address: readIdentity('tt', account, 'the account'), start: after === null ? null : readPosition(after) };
  });
  reads.requireTrust();
  const { from, maxAge, onPosition } = options;
  const derive = async (/** @type {any} */ event) => {
    const handled = event.height === start?.block.height ? start?.payment : undefined;
    return { position: handled ? null : event.position, payments: await paymentsIn(event, address, handled) };
  };
  const selection = { account: address, maxAge, ...(start ? { after } : { from }) };
  // `onPosition` also gets the start, so that an app which fails at its first payment does not begin after it the next time.
  for await (const { position, payments } of follow(client, reads, selection, signal, derive, onPosition)) {
    if (payments.length === 0 && position && !signal.aborted) await onPosition?.(position);
    yield* payments;
  }
}

/**
 * The payments of a block that come after `handled`.
 * @type {(event: DetailedBlockEvent, to: string, handled?: { index: number, number: number }) => Promise<Payment[]>}
 */
async function paymentsIn({ details, receipts, height, time, position, verified }, to, handled = { index: -1, number: 0 }) {
  const payments = [];
  const receiptOf = new Map(receipts.map((receipt) => [receipt.id, receipt]));
  for (const one of details) {
    const { id, index, outcome, operations, reference = null } = one;
    if (outcome !== 'applied' || index < handled.index) continue;
    if (hasUnrecognized(operations)) {
      throw new TintypeError('unsupported_protocol', `transaction ${id} has an operation of a newer protocol, which may be a payment`, 'update the tintype library');
    }
    const parts = [...(await transfersIn(one, to)), ...(usesPrograms(operations) ? await payoutsIn(one, receiptOf.get(id), to) : [])];
    for (const [number, part] of parts.entries()) {
      if (part.amount === 0n || (index === handled.index && number <= handled.number)) continue;
      const place = { id, height, index, time, position: `${position}:${index}:${number}` };
      payments.push({ ...part, to, reference, ...place, verified: verified && part.kind === 'transfer' });
    }
  }
  return payments;
}

/** Transfers, and calls that pay a program. @type {(transaction: TransactionDetail, to: string) => Promise<Part[]>} */
async function transfersIn({ sender, operations }, to) {
  /** @type {Part[]} */
  const found = [];
  const meant = operations.map(meaningOf);
  let from = sender;
  for (const [at, one] of meant.entries()) {
    if (one.kind === 'act_as') from = one.account;
    if (!(one.amount > 0) || from === to || (one.kind === 'call' ? await programAddress(one.program) : one.to) !== to) continue;
    found.push({ kind: 'transfer', from, amount: BigInt(one.amount), memo: meant[at + 1]?.kind === 'memo' ? meant[at + 1].text : null });
  }
  return found;
}

/** One for each program that has paid. @type {(transaction: TransactionDetail, receipt: import('./programs.js').Receipt | undefined, to: string) => Promise<Part[]>} */
async function payoutsIn({ id, movements }, receipt, to) {
  if (!receipt) throw invalid('it lacks the receipt of a transaction');
  const payers = await Promise.all([...new Set(receipt.calls.filter(({ paid }) => paid.includes(to)).map(({ program }) => program))].map(programAddress));
  return payers.filter((from) => from !== to).map((from) => {
    if (!movements) throw new TintypeError('incomplete', `the node does not know how much transaction ${id} has paid out`, 'add a node that has executed its block');
    const own = movements.filter((one) => one.kind === 'payout' && one.from === from && one.to === to);
    return { kind: 'payout', from, amount: own.reduce((sum, { amount }) => sum + amount, 0n), memo: null };
  });
}
