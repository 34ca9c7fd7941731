import type { After, Position } from './position.js';
export type Payment = {
    kind: 'transfer' | 'payout';
    from: string;
    to: string;
    amount: bigint;
    reference: string | null;
    memo: string | null;
    id: string;
    height: number;
    index: number;
    time: number;
    position: Position;
    verified: boolean;
};
export type PaymentOptions = {
    /**
     * the height at which to begin if there is no position yet
     */
    from?: number;
    /**
     * gets positions while no payment comes. Save them, so that the stream can resume on
     * a chain that prunes its blocks. The stream waits for a promise that it returns
     */
    onPosition?: (position: Position) => unknown;
    /**
     * how old the newest block may be, for a stream that begins now
     */
    maxAge?: import('./age.js').Duration;
    /**
     * ends the stream
     */
    signal?: AbortSignal;
};
export type Part = Pick<Payment, 'kind' | 'from' | 'amount' | 'memo'>;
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
export declare function followPayments(client: import('./client.js').Client, reads: import('./reads.js').Reads, { account, after, options }: {
    account: string;
    after: After | null | undefined;
    options: PaymentOptions;
}, signal: AbortSignal): AsyncGenerator<Payment, void>;
