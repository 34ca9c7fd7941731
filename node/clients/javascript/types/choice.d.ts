import { TintypeError } from './error.js';
export type Endpoint = import('./endpoint.js').Endpoint;
/**
 * How long a choice lasts. An idle chain makes a block each second, so a node whose newest block is
 * older than this may be behind.
 */
export declare const CURRENT_MS = 5000;
export type Standing = {
    node: Endpoint;
    isWhole: boolean;
    height: number;
    isCurrent: boolean;
    chain?: string;
};
/**
 * The first node if it follows the whole chain and gets new blocks, or else the one with the newest block.
 * @type {(nodes: Endpoint[]) => Promise<Endpoint>}
 */
export declare function newestNode([first, ...others]: import("./endpoint.js").Endpoint[]): Promise<import("./endpoint.js").Endpoint>;
/**
 * The nodes of the first one's chain that have a block after this height, the newest first.
 * @type {(nodes: Endpoint[], height: number) => Promise<Endpoint[]>}
 */
export declare function newerNodes(nodes: import("./endpoint.js").Endpoint[], height: number): Promise<import("./endpoint.js").Endpoint[]>;
/**
 * Tells a node that gets no more blocks from a chain that makes none. A node is left behind if its height stays the same
 * while other nodes have a higher one. On a stalled or idle chain all heights are equal, so a stream stays where it is.
 */
export declare class LagWatch {
    #private;
    /**
     * Call this while the stream of `node` is quiet. Returns the nodes that have left it behind, the newest first.
     * @type {(node: Endpoint, others: Endpoint[], seen: { chain?: string, height: number }) => Promise<Endpoint[]>}
     */
    nodesAhead(node: import("./endpoint.js").Endpoint, others: import("./endpoint.js").Endpoint[], seen: {
        chain?: string;
        height: number;
    }): Promise<import("./endpoint.js").Endpoint[]>;
}
/** Of several nodes' errors, the one that tells most, with the codes of all. @type {(failures: TintypeError[]) => TintypeError} */
export declare function mostTelling(failures: TintypeError[]): TintypeError;
