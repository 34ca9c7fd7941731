export type Endpoint = import('./endpoint.js').Endpoint;
export type SeenBlock = import('./position.js').SeenBlock;
export type Wanted = {
    minHeight?: number | null;
    heightOf: (answer: any) => number | null;
    isPast?: boolean;
};
/** The errors that a node may have only because it is behind. */
export declare const ABSENT: RegExp;
export declare class Freshness {
    #private;
    client: Pick<import("./client.js").Client, "ask" | "endpoint" | "nodes">;
    confirm: (node: Endpoint, head: SeenBlock, written: SeenBlock) => Promise<boolean>;
    /** The newest block with a transaction of this client. @type {SeenBlock | undefined} */
    written: SeenBlock | undefined;
    /**
     * @param {Pick<import('./client.js').Client, 'ask' | 'nodes' | 'endpoint'>} client
     * @param {(node: Endpoint, head: SeenBlock, written: SeenBlock) => Promise<boolean>} confirm whether
     *   to believe that the chain went back
     */
    constructor(client: Pick<import('./client.js').Client, 'ask' | 'nodes' | 'endpoint'>, confirm: (node: Endpoint, head: SeenBlock, written: SeenBlock) => Promise<boolean>);
    /** @type {(block: SeenBlock) => void} */
    wrote(block: import("./position.js").SeenBlock): void;
    /**
     * Like `ask` of a client with the same nodes, but only a node that is new enough counts.
     * @template T
     * @param {Freshness['client']} client
     * @param {Wanted} wanted
     * @param {(node: Endpoint) => Promise<T>} attempt
     * @returns {Promise<T>}
     */
    ask<T>(client: Freshness['client'], wanted: Wanted, attempt: (node: Endpoint) => Promise<T>): Promise<T>;
    /**
     * Waits for this node to reach `wanted.minHeight`, and asks no other.
     * @template T
     * @param {Endpoint} node
     * @param {Wanted} wanted
     * @param {(node: Endpoint) => Promise<T>} attempt
     * @returns {Promise<T>}
     */
    askOne<T>(node: Endpoint, wanted: Wanted, attempt: (node: Endpoint) => Promise<T>): Promise<T>;
}
