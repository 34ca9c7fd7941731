import { Freshness } from './freshness.js';
import { Verifier } from './verifier.js';
import type { AtHeight, ClientOptions, Fresh, PageOptions } from './answers.js';
import type { Client } from './client.js';
import type { Endpoint, Target } from './endpoint.js';
import type { CheckedNode } from './entries.js';
import type { SeenBlock } from './position.js';
/** @import { AtHeight, ClientOptions, Fresh, PageOptions } from './answers.js' */
/** @import { Client } from './client.js' */
/** @import { Endpoint, Target } from './endpoint.js' */
/** @import { CheckedNode } from './entries.js' */
/** @import { SeenBlock } from './position.js' */
export declare const FRESH: string[];
export declare class Reads {
    #private;
    allowsUnverified: boolean;
    minHeight: number;
    /** @type {Verifier | undefined} */
    verifier: Verifier | undefined;
    /** @type {Freshness} */
    freshness: Freshness;
    /**
     * @param {Client} client
     * @param {ClientOptions} options
     */
    constructor(client: Client, { trust, unverified, spaceFollowers, minHeight, maxAge }: ClientOptions);
    /** The reads of the senders' client. They always verify, accept any age, and know the same writes. @type {(reader: Client) => Reads} */
    forSenders(reader: Client): Reads;
    /**
     * Like the client's `ask`, but takes no answer from before `minHeight` or the client's last write.
     * @template T
     * @param {AtHeight} options
     * @param {(node: Endpoint) => Promise<T>} attempt
     * @param {(answer: any) => number | null} [heightOf]
     * @returns {Promise<T>}
     */
    askFresh<T>({ height, minHeight }: AtHeight, attempt: (node: Endpoint) => Promise<T>, heightOf?: (answer: any) => number | null): Promise<T>;
    /**
     * Like `askFresh`, for a read that is verified unless the caller has chosen otherwise.
     * @template T
     * @param {AtHeight} options
     * @param {(from: CheckedNode) => Promise<T>} read
     * @param {(answer: any) => number | null} [heightOf]
     * @returns {Promise<T>}
     */
    read<T>(options: AtHeight, read: (from: CheckedNode) => Promise<T>, heightOf?: (answer: any) => number | null): Promise<T>;
    /** Throws unless answers are verified, or the caller has chosen otherwise. */
    requireTrust(): void;
    /**
     * Checks the age of a node's block, for an answer that has no header of its own.
     * @type {(from: CheckedNode, options: Fresh, height: number) => Promise<void>}
     */
    checkAgeAt({ node, verifyHeader }: CheckedNode, options: Fresh, height: number): Promise<void>;
    /**
     * Throws a node's error, or `behind` if it says that something does not exist, and its block is old.
     * @type {(from: CheckedNode, options: Fresh, error: any) => Promise<never>}
     */
    failIfCurrent(from: CheckedNode, options: Fresh, error: any): Promise<never>;
    /** The verifier, if there is a root of trust and the page may use cryptography. */
    verifying(): Verifier | undefined;
    /** The trusted genesis, unless the client trusts a block or nothing. */
    genesis(): any;
    /**
     * @param {Target} node
     * @param {number} max_ms limits the age of a header for which no height was requested
     * @returns {CheckedNode}
     */
    checked(node: Target, max_ms: number, verifier?: Verifier | undefined): CheckedNode;
    /** The newest block, read like any other fact of the present. @type {(options: Fresh, lifetime: import('./closing.js').Lifetime) => Promise<SeenBlock>} */
    present(options: Fresh, lifetime: import("./closing.js").Lifetime): Promise<SeenBlock>;
    /** Reads an answer about the present that no proof covers. @type {(options: Fresh, path: string) => Promise<any>} */
    readUnproven({ minHeight, maxAge }: Fresh, path: string): Promise<any>;
    /** @type {(id: string, options: Fresh, read: (from: CheckedNode, id: string, verify: boolean) => Promise<any>) => Promise<any>} */
    lookUp(id: string, options: Fresh, read: (from: CheckedNode, id: string, verify: boolean) => Promise<any>): Promise<any>;
    /** @type {(path: string | null, name: import('./state.js').Name, at: AtHeight) => Promise<any>} */
    entry(path: string | null, name: import("./state.js").Name, at: AtHeight): Promise<any>;
    /**
     * An entry that is missing in the latest state of one node is read again from the nodes that are ahead, the newest first.
     * @template T
     * @param {AtHeight} at
     * @param {(ask: import('./references.js').AskState) => Promise<T>} read
     * @returns {Promise<T>}
     */
    readState<T>(at: AtHeight, read: (ask: import('./references.js').AskState) => Promise<T>): Promise<T>;
    /** @type {(at: AtHeight) => import('./references.js').AskState} */
    askState(at: AtHeight): import("./references.js").AskState;
    /**
     * @type {(path: string | null, list: 'accounts' | 'spaces' | 'records', space: string, page:
     *   PageOptions) => Promise<any>}
     */
    page(path: string | null, list: "accounts" | "records" | "spaces", space: string, page: PageOptions): Promise<any>;
}
