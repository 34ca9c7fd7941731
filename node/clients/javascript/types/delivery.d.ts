import { TintypeError } from './error.js';
import { Evidence } from './evidence.js';
import { Notes } from './notes.js';
export type Included = import('./inclusion.js').Included;
export type Payment = import('./payment.js').Payment;
export type Call = import('./payment.js').Call;
export type Failed = {
    payment: Payment;
    caller: Call;
    error: TintypeError;
};
/** The payments of a sender. It makes requests only while a call waits for one of them. */
export declare class Delivery {
    #private;
    evidence: Evidence;
    notes: Notes;
    /** When a transaction was last found in a block. */
    advancedAt: number;
    /**
     * @param {import('./client.js').Client} client
     * @param {import('./keys.js').Key} key
     */
    constructor(client: import('./client.js').Client, key: import('./keys.js').Key);
    /** Queues the payment of a call, or in its place that of an earlier identical call. @type {(call: Call, again: boolean) => Promise<void>} */
    begin(call: import("./payment.js").Call, again: boolean): Promise<void>;
    /** Ends a call that has waited long enough, or that is closed. @type {(call: Call, isClosed: boolean) => void} */
    giveUp(call: import("./payment.js").Call, isClosed: boolean): void;
}
