// The operations of a call of `send` on their way into a block, and the errors with which it can end without a result.

import { TintypeError } from './error.js';

/** @typedef {import('./formats.js').Operation} Operation */
/**
 * A call of `send`. If it times out while it has a `fallback`, it ends with that error.
 * @typedef {{ resolve: (result: any) => void, reject: (error: TintypeError) => void, payment: Payment, hasEnded: boolean,
 *   fallback?: () => TintypeError }} Call
 */

/** The bytes of a signed transaction without operations. */
const FRAME_BYTES = 152;

/**
 * A payment has at most one transaction that can be committed. It loses `signed` only if no node
 * has got it, or on proof that no block will ever contain it.
 */
export class Payment {
  /** Whoever waits for the result. @type {Call | undefined} */
  caller;
  /** @type {import('./transaction.js').Signed | undefined} */
  signed;
  nonce = -1;
  last_valid = 0;
  /** Whether a node may have got the signed bytes, even if it has refused them. */
  isSent = false;
  /** Whether a node has accepted them, has answered with less than a clear refusal, or a caller was told so. */
  isAccepted = false;
  /** The nodes that say that they have it. @type {Set<string>} */
  holders = new Set();
  /** The nodes without the block that used its nonce. @type {Set<string> | undefined} */
  lacking;
  /** The requests that have waited for its block in vain. */
  waits = 0;
  /** The refusals for its fee or its key. */
  unpaid = 0;
  /** A transfer of nothing, which only uses a nonce. */
  isFiller = false;
  /** Whether the caller has taken it over from an earlier call. */
  isRepeated = false;
  /** Whether the earlier call was refused, and no node has seen the transaction since. */
  wasRefused = false;
  /** The error for when another transaction has used its nonce. Until then it is not sent. @type {TintypeError | undefined} */
  refusal;
  /** Its block, once that is verified. @type {{ height: number, outcome: string } | undefined} */
  result;
  /** Hex whose checks are still to come. @type {import('./operations.js').Bare[]} */
  bare = [];
  /** Only a payment with a reference has this. @type {import('./once.js').FirstResult | undefined} */
  first;

  /**
   * @param {Operation[]} operations
   * @param {number} digits the length of their encoding in hex
   */
  constructor(operations, digits) {
    this.operations = operations;
    this.bytes = FRAME_BYTES + digits / 2;
  }

  /** Forgets a transaction that can never be committed. */
  unsign() {
    this.signed = this.lacking = undefined;
    this.isSent = this.isAccepted = this.isRepeated = this.wasRefused = false;
    this.holders.clear();
    this.waits = 0;
  }

  /**
   * The error for a transaction that may still be committed. Programs know such an error by its code,
   * so a node's code is its `reason`.
   * @param {string} why
   * @param {string} [reason]
   */
  undecided(why, reason) {
    const [id, last_valid] = [this.signed?.id, this.last_valid];
    const by = reason === 'closed' ? '`sender(key)` of this client, and no other,' : 'this sender';
    const help = `repeat the call with ${by} within ten minutes, which takes this transaction over; or look it up with \`client.transaction(id)\``;
    const details = { id, status: 'unknown', last_valid, ...(reason && { reason }) };
    return new TintypeError('timeout', `transaction ${id} may still be committed until height ${last_valid}: ${why}`, help, details);
  }

  /** The error for a call that may or may not mean this earlier payment. */
  alreadySent() {
    const { height = null, outcome } = this.result ?? {};
    const first = { id: this.signed?.id, status: outcome === 'applied' ? 'committed' : 'unknown', height };
    const fate = height ? `was committed at height ${height}` : 'may have been committed, or may still be';
    const message = `an identical call ended without a result over ten minutes ago, and its transaction ${first.id} ${fate}; nothing was signed now`;
    return new TintypeError('already_sent', message, 'if you mean a further payment, pass `again: true`', { first });
  }
}
