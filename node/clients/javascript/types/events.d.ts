export type Target = import('./endpoint.js').Target;
export type EventOptions = {
    /**
     * the height of the first block. By default the one after the newest block
     */
    from?: number;
    /**
     * the last block of an earlier stream. This one
     * continues after it, and fails if the chain does not have it any more
     */
    after?: Position;
    /**
     * only blocks with transactions that concern this account
     */
    account?: string;
    /**
     * only blocks with changes in this space
     */
    space?: string;
    /**
     * with `space`: only records whose keys begin with this
     */
    key?: string | Uint8Array;
    /**
     * includes the `details` of the transactions, as with a filter
     */
    details?: boolean;
    /**
     * with `space`: also the failed calls of its program
     */
    failed?: boolean;
    /**
     * ends the stream
     */
    signal?: AbortSignal;
};
export type BlockEvent = {
    event: 'block';
    height: number;
    round: number;
    hash: string;
    state_root: string;
    proposer: string;
    time: number;
    transactions: number;
    reports: number;
    sent_transactions?: number;
    transaction_ids: string[];
    details?: import('./client.js').TransactionDetail[];
    receipts?: import('./programs.js').Receipt[];
};
export type NodeEvent = {
    event: 'snapshot' | 'sync' | 'alarm' | 'lagged';
    [field: string]: any;
};
export type Position = import('./position.js').Position;
/**
 * Each block comes once, in order, and none is left out. The stream ends with `signal`, or with an error if no node has the blocks any
 * more or accepts its token, or if the chain went back.
 * @param {import('./client.js').Client} client
 * @param {EventOptions} [options]
 * @returns {AsyncGenerator<BlockEvent | NodeEvent, void>}
 */
export declare function follow(client: import('./client.js').Client, options?: EventOptions): AsyncGenerator<BlockEvent | NodeEvent, void>;
