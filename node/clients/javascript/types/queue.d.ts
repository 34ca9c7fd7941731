import { Payment } from './payment.js';
/** In the order of the calls. @extends {Set<Payment>} */
export declare class PaymentQueue extends Set<Payment> {
    #private;
    /** Whether sent transactions may wait for a nonce that no transaction has. */
    mayHaveGap: boolean;
    /** Whether nodes should have its transaction. A refused one leaves its nonce to a transfer of nothing. @param {Payment} payment */
    isInFlight(payment: Payment): boolean;
    /** In the order of their nonces. */
    inFlight(): Payment[];
    /** The payments to sign next: those among the oldest `room` bytes, and those that have had a nonce. @param {number} room */
    unsigned(room: number): Payment[];
    /** Drops the transfers of nothing for which nobody waits any more. */
    dropIdleFillers(): void;
    /**
     * Gives the payments the lowest free nonces, and returns transfers of nothing for the gaps. A new
     * payment takes no gap, because it would overtake earlier calls.
     * @type {(unsigned: Payment[], account: { address: string, nonce: number }) => Payment[]}
     */
    assignNonces(unsigned: Payment[], { address, nonce: first }: {
        address: string;
        nonce: number;
    }): Payment[];
    /** Stops sending a payment that is in no block. @param {Payment} payment */
    withdraw(payment: Payment): void;
}
