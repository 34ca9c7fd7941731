export type Target = import('./endpoint.js').Target;
export type Heights = {
    from: number;
    to: number;
};
export type HistoryPage = {
    transactions: (import('./client.js').TransactionDetail & {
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
 * @typedef {{ transactions: (import('./client.js').TransactionDetail & { verified: boolean })[], next: string | null,
 *   from_height: number, to_height: number, complete: boolean, missing: Heights[] }} HistoryPage
 */
/** As in the nodes: the transactions on a page by default. */
export declare const TRANSACTIONS = 20;
/** A further node may be paused, and the caller has an answer without it. */
export declare const FURTHER_NODE_MS = 3000;
/**
 * A node can prune a block after it has listed it. Its next page then leaves that block out.
 * @param {Parameters<typeof joinPages>[3]} read
 * @returns {Parameters<typeof joinPages>[3]}
 */
export declare function despitePruning(read: Parameters<typeof joinPages>[3]): Parameters<typeof joinPages>[3];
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
