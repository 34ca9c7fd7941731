export type Included = import('./inclusion.js').Included;
export type Payment = import('./payment.js').Payment;
export type SenderAccess = {
    reader: import('./client.js').Client;
    checked: (url: string) => import('./entries.js').CheckedNode;
    isTrusted: boolean;
    demand: import('./closing.js').Demand;
    closing: AbortSignal;
};
/** @typedef {import('./inclusion.js').Included} Included */
/** @typedef {import('./payment.js').Payment} Payment */
/**
 * What a client gives its senders. `reader` is a client with the same nodes that always verifies, if
 * need be against a node's genesis, and has no limit on the age of blocks. `isTrusted` says whether
 * the caller has supplied the root of trust. The reader's requests last as long as `demand`. `closing` is aborted when the client is closed.
 * @typedef {{ reader: import('./client.js').Client, checked: (url: string) => import('./entries.js').CheckedNode, isTrusted: boolean,
 *   demand: import('./closing.js').Demand, closing: AbortSignal }} SenderAccess
 */
/** The method of a client that returns its `SenderAccess`. */
export declare const FOR_SENDERS: unique symbol;
/** Whether a verified account shows that no block has a transaction, or ever will. @type {(payment: Payment, account: { nonce: number, height: number }) => boolean} */
export declare const hasExpired: (payment: Payment, account: {
    nonce: number;
    height: number;
}) => boolean;
export declare class Evidence {
    #private;
    /** The id of the chain, which never changes, even if a URL leads to a node of another one. @type {string | undefined} */
    chain: string | undefined;
    /**
     * @param {SenderAccess} access
     * @param {string} address
     */
    constructor(access: SenderAccess, address: string);
    /** The client reads its own writes, so the nonce is after those of all settled transactions. */
    account(): Promise<import("./answers.js").Account & import("./answers.js").Source & {
        next_nonce: number;
    }>;
    /**
     * Waits for the block of a transaction. `included` is missing if it has none.
     * @type {(url: string, id: string, wait: number) => Promise<{ answer: any, included?: Included }>}
     */
    waitFor(url: string, id: string, wait: number): Promise<{
        answer: any;
        included?: Included;
    }>;
    /** Those of these transactions that are in a block, by its list. @type {(height: number, ids: Set<string | undefined>) => Promise<Included[]>} */
    inBlock(height: number, ids: Set<string | undefined>): Promise<import("./inclusion.js").Included[]>;
    /** The transaction that has used a nonce of the account. Null if no node proves one. @type {(nonce: number) => Promise<Included | null>} */
    userOf(nonce: number): Promise<import("./inclusion.js").Included | null>;
    /**
     * Whether the transaction of a payment is `dead` (it was not applied, and never will be), or its
     * nonce is still `unused`. Sets the payment's `result` if a block has it.
     * @type {(payment: Payment) => Promise<'dead' | 'unused' | 'applied' | 'unknown'>}
     */
    fateOf(payment: import("./payment.js").Payment): Promise<"applied" | "dead" | "unknown" | "unused">;
    /** The receipt of a committed transaction. @param {string} id */
    receipt(id: string): Promise<import("./programs.js").Receipt & {
        height: number;
        verified: boolean;
    }>;
}
