// The payments that a sender is working on, and their nonces.

import { Payment } from './payment.js';

/** Transactions on their way at the same time. Nodes accept 4096 of one account. */
const IN_FLIGHT_MAX = 2000;

/** In the order of the calls. @extends {Set<Payment>} */
export class PaymentQueue extends Set {
  /** The account's nonce when it was last read. */
  #accountNonce = 0;
  /** Whether sent transactions may wait for a nonce that no transaction has. */
  mayHaveGap = false;

  /** Whether nodes should have its transaction. A refused one leaves its nonce to a transfer of nothing. @param {Payment} payment */
  isInFlight(payment) {
    return this.has(payment) && payment.signed !== undefined && !(payment.refusal && payment.nonce >= this.#accountNonce);
  }

  /** In the order of their nonces. */
  inFlight() {
    return [...this].filter((payment) => this.isInFlight(payment)).sort((a, b) => a.nonce - b.nonce);
  }

  /** The payments to sign next: those among the oldest `room` bytes, and those that have had a nonce. @param {number} room */
  unsigned(room) {
    return [...this].slice(0, IN_FLIGHT_MAX).filter(({ nonce, bytes, signed }) => {
      const fits = room > 0 || nonce >= 0;
      room -= bytes;
      return fits && !signed;
    });
  }

  /** Drops the transfers of nothing for which nobody waits any more. */
  dropIdleFillers() {
    const needed = this.#neededNonces();
    for (const payment of this) if (payment.isFiller && !payment.isAccepted && payment.nonce >= needed) this.delete(payment);
    if (needed === 0) this.mayHaveGap = false;
  }

  /**
   * Gives the payments the lowest free nonces, and returns transfers of nothing for the gaps. A new
   * payment takes no gap, because it would overtake earlier calls.
   * @type {(unsigned: Payment[], account: { address: string, nonce: number }) => Payment[]}
   */
  assignNonces(unsigned, { address, nonce: first }) {
    this.#accountNonce = first;
    this.mayHaveGap = false;
    const taken = new Set(this.inFlight().map(({ nonce }) => nonce));
    const needed = this.#neededNonces();
    const others = [];
    for (const payment of unsigned) {
      // A payment that has expired keeps its place.
      if (payment.nonce >= first && payment.nonce < needed && !taken.has(payment.nonce)) taken.add(payment.nonce);
      else others.push(payment);
    }
    const fillers = [];
    let nonce = first;
    for (; nonce < needed && fillers.length < IN_FLIGHT_MAX; nonce++) {
      if (!taken.has(nonce)) fillers.push(Object.assign(new Payment([{ kind: 'transfer', to: address, amount: 0 }], 0), { nonce, isFiller: true }));
    }
    for (const payment of others) {
      while (taken.has(nonce)) nonce++;
      payment.nonce = nonce++;
    }
    return fillers;
  }

  /** Stops sending a payment that is in no block. @param {Payment} payment */
  withdraw(payment) {
    if (!this.delete(payment)) return;
    payment.holders.clear();
    payment.refusal = undefined;
    if (payment.nonce < 0) return;
    this.mayHaveGap = true;
    // Those that no node has got can close the gap without a fee.
    for (const other of this) if (other.signed && !other.isSent && !other.isFiller) other.unsign();
  }

  /** The nonces below this one must be used: later transactions wait for them, or a refusal is to be proven. */
  #neededNonces() {
    let end = 0;
    for (const { isSent, isFiller, refusal, nonce } of this) if (isSent && !isFiller) end = Math.max(end, nonce + (refusal ? 1 : 0));
    return end;
  }
}
