export type Target = import('./endpoint.js').Target;
export type Position = import('./position.js').Position;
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
    confirm: (node: Target, head: Position, written: Position) => Promise<boolean>;
    /** The newest block with a transaction of this client. @type {Position | undefined} */
    written: Position | undefined;
    /**
     * @param {Pick<import('./client.js').Client, 'ask' | 'nodes' | 'endpoint'>} client
     * @param {(node: Target, head: Position, written: Position) => Promise<boolean>} confirm whether
     *   to believe that the chain went back
     */
    constructor(client: Pick<import('./client.js').Client, 'ask' | 'nodes' | 'endpoint'>, confirm: (node: Target, head: Position, written: Position) => Promise<boolean>);
    /** @type {(block: Position) => void} */
    wrote(block: import("./position.js").Position): void;
    /**
     * Like `ask` of the client, but only a node that is new enough counts.
     * @type {<T>(wanted: Wanted, attempt: (node: Target) => Promise<T>) => Promise<T>}
     */
    ask(wanted: Wanted, attempt: (node: Target) => Promise<T>): Promise<T>;
    /**
     * Waits for this node to reach `wanted.minHeight`, and asks no other.
     * @type {<T>(node: Target, wanted: Wanted, attempt: (node: Target) => Promise<T>) => Promise<T>}
     */
    askOne(node: import("./endpoint.js").Target, wanted: Wanted, attempt: (node: Target) => Promise<T>): Promise<T>;
    /**
     * @type {<T>(node: Target, written: Position | undefined, wanted: Wanted, attempt: (node: Target)
     *   => Promise<T>) => Promise<T>}
     */
    read(node: import("./endpoint.js").Target, written: import("./position.js").Position | undefined, wanted: Wanted, attempt: (node: Target) => Promise<T>): Promise<T>;
}
