import { TintypeError } from './error.js';
export type Target = import('./endpoint.js').Target;
export type Heights = {
    from: number;
    to: number;
};
export type HistoryPage = {
    transactions: (import('./answers.js').TransactionDetail & {
        verified: boolean;
    })[];
    next: string | null;
    from_height: number;
    to_height: number;
    complete: boolean;
    missing: Heights[];
};
/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {{ from: number, to: number }} Heights both belong to them */
/**
 * `missing` are the blocks that no node has searched, also for the following pages. `complete`
 * says that there are none.
 * @typedef {{ transactions: (import('./answers.js').TransactionDetail & { verified: boolean })[], next: string | null,
 *   from_height: number, to_height: number, complete: boolean, missing: Heights[] }} HistoryPage
 */
/** As in the nodes: the transactions on a page by default. */
export declare const TRANSACTIONS = 20;
/** A further node may be paused, and the caller has an answer without it. */
export declare const FURTHER_NODE_MS = 3000;
/** How long to wait for the index of a history, which lags behind the blocks under load. */
export declare const INDEX_WAIT_MS = 5000;
export declare const INDEX_POLL_MS = 200;
/**
 * A node can prune a block after it has listed it. Its next page then leaves that block out.
 * @param {Parameters<typeof joinPages>[3]} read
 * @returns {Parameters<typeof joinPages>[3]}
 */
export declare function despitePruning(read: Parameters<typeof joinPages>[3]): Parameters<typeof joinPages>[3];
/** @type {(missing: Heights[]) => string} */
export declare const gapsText: (missing: Heights[]) => string;
/** @type {(message: string, remedy: string, missing: Heights[]) => TintypeError} */
export declare const incomplete: (message: string, remedy: string, missing: Heights[]) => TintypeError;
/**
 * Reads a page, and fails if blocks are missing between its start and its end. It waits a while for an index that has not reached `head`.
 * @type {(read: () => Promise<HistoryPage>, wanted: { limit?: number, head: number }) => Promise<HistoryPage>}
 */
export declare function withoutGaps(read: () => Promise<HistoryPage>, { limit, head }: {
    limit?: number;
    head: number;
}): Promise<HistoryPage>;
/**
 * Asks `others` for the blocks that the page `first` lacks, below the position `before`, or else up
 * to the height `head`.
 * @param {any} first
 * @param {{ before?: string | null, limit?: number, head: number }} wanted
 * @param {Target[]} others
 * @param {(node: Target, before?: string | null, signal?: AbortSignal) => Promise<any>} read
 * @returns {Promise<HistoryPage>}
 */
export declare function joinPages(first: any, { before, limit, head }: {
    before?: string | null;
    limit?: number;
    head: number;
}, others: Target[], read: (node: Target, before?: string | null, signal?: AbortSignal) => Promise<any>): Promise<HistoryPage>;
