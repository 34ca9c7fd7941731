import { TintypeError } from './error.js';
export type Operation = import('./formats.js').Operation;
export type Call = {
    resolve: (result: any) => void;
    reject: (error: TintypeError) => void;
    payment: Payment;
    hasEnded: boolean;
    fallback?: () => TintypeError;
};
/**
 * A payment has at most one transaction that can be committed. It loses `signed` only if no node
 * has got it, or on proof that no block will ever contain it.
 */
export declare class Payment {
    operations: import("./formats.js").Operation[];
    bytes: number;
    /** Whoever waits for the result. @type {Call | undefined} */
    caller: Call | undefined;
    /** @type {import('./transaction.js').Signed | undefined} */
    signed: import('./transaction.js').Signed | undefined;
    nonce: number;
    last_valid: number;
    /** Whether a node may have got the signed bytes, even if it has refused them. */
    isSent: boolean;
    /** Whether a node has accepted them, has answered with less than a clear refusal, or a caller was told so. */
    isAccepted: boolean;
    /** The nodes that say that they have it. @type {Set<string>} */
    holders: Set<string>;
    /** The nodes without the block that used its nonce. @type {Set<string> | undefined} */
    lacking: Set<string> | undefined;
    /** The requests that have waited for its block in vain. */
    waits: number;
    /** The refusals for its fee or its key. */
    unpaid: number;
    /** A transfer of nothing, which only uses a nonce. */
    isFiller: boolean;
    /** Whether the caller has taken it over from an earlier call. */
    isRepeated: boolean;
    /** Whether the earlier call was refused, and no node has seen the transaction since. */
    wasRefused: boolean;
    /** The error for when another transaction has used its nonce. Until then it is not sent. @type {TintypeError | undefined} */
    refusal: TintypeError | undefined;
    /** Its block, once that is verified. @type {{ height: number, outcome: string } | undefined} */
    result: {
        height: number;
        outcome: string;
    } | undefined;
    /** Hex whose checks are still to come. @type {import('./operations.js').Bare[]} */
    bare: import('./operations.js').Bare[];
    /** Only a payment with a reference has this. @type {import('./once.js').FirstResult | undefined} */
    first: import('./once.js').FirstResult | undefined;
    /**
     * @param {Operation[]} operations
     * @param {number} digits the length of their encoding in hex
     */
    constructor(operations: Operation[], digits: number);
    /** Forgets a transaction that can never be committed. */
    unsign(): void;
    /**
     * The error for a transaction that may still be committed. Programs know such an error by its code,
     * so a node's code is its `reason`.
     * @param {string} why
     * @param {string} [reason]
     */
    undecided(why: string, reason?: string): TintypeError;
    /** The error for a call that may or may not mean this earlier payment. */
    alreadySent(): TintypeError;
}
