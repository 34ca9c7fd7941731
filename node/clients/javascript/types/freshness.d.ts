export type Position = import('./position.js').Position;
export type Wanted = {
    minHeight?: number | null;
    heightOf: (answer: any) => number | null;
    isPast?: boolean;
};
export declare class Freshness {
    #private;
    client: Pick<import("./client.js").Client, "ask" | "nodes">;
    confirm: (node: string, head: Position, written: Position) => Promise<boolean>;
    /** The newest block with a transaction of this client. @type {Position | undefined} */
    written: Position | undefined;
    /**
     * @param {Pick<import('./client.js').Client, 'ask' | 'nodes'>} client
     * @param {(node: string, head: Position, written: Position) => Promise<boolean>} confirm whether
     *   to believe that the chain went back
     */
    constructor(client: Pick<import('./client.js').Client, 'ask' | 'nodes'>, confirm: (node: string, head: Position, written: Position) => Promise<boolean>);
    /** @type {(block: Position) => void} */
    wrote(block: import("./position.js").Position): void;
    /**
     * Like `ask` of the client, but only a node that is new enough counts.
     * @type {<T>(wanted: Wanted, attempt: (node: string) => Promise<T>) => Promise<T>}
     */
    ask(wanted: Wanted, attempt: (node: string) => Promise<T>): Promise<T>;
    /**
     * @type {<T>(node: string, written: Position | undefined, wanted: Wanted, attempt: (node: string)
     *   => Promise<T>) => Promise<T>}
     */
    read(node: string, written: import("./position.js").Position | undefined, wanted: Wanted, attempt: (node: string) => Promise<T>): Promise<T>;
}
