import { TintypeError } from './error.js';
export type Endpoint = import('./endpoint.js').Endpoint;
export type Operation = import('./formats.js').Operation;
export type GivenOperation = import('./formats.js').GivenOperation;
export type Committed = {
    id: string;
    height: number;
    index: number;
    block_hash: string;
    verified: boolean;
};
export type Pending = {
    operations: Operation[];
    bare: import('./operations.js').Bare[];
    resolve: (committed: Committed) => void;
    reject: (error: Error) => void;
    nonce: number;
    signed?: import('./transaction.js').Signed;
    sent: boolean;
    node?: string;
    isLate?: boolean;
    lacking?: Set<string>;
    failure?: TintypeError;
    last_valid?: number;
    unpaid?: number;
    isFiller?: boolean;
    isAwaited?: boolean;
};
export declare class Sender {
    #private;
    /**
     * @param {import('./client.js').Client} client
     * @param {import('./keys.js').Key} key
     */
    constructor(client: import('./client.js').Client, key: import('./keys.js').Key);
    /**
     * Sends a transaction, and waits until it is in a block. Either all of its operations are applied, or none. Calls need not wait for each
     * other, and take effect in their order.
     *
     * After an error, nothing was applied. An error with the code `timeout` and `details.id` is the
     * exception: the transaction may still be applied until the height `details.last_valid`. The
     * sender goes on with it, unless `details.reason` says why the nodes do not have it.
     * @param {GivenOperation | GivenOperation[]} operations
     * @param {{ timeout_ms?: number | string }} [options]
     * @returns {Promise<Committed>}
     */
    send(operations: GivenOperation | GivenOperation[], options?: {
        timeout_ms?: number | string;
    }): Promise<Committed>;
    /**
     * Calls a method of a program, like `send`, and returns its receipt. If the program fails, the error has the code `program_failed`.
     * @param {string} program
     * @param {string} method
     * @param {unknown} [given] the arguments
     * @param {{ amount?: number | bigint | string, timeout_ms?: number | string }} [options] `amount` is paid to the program
     */
    call(program: string, method: string, given?: unknown, { amount, ...options }?: {
        amount?: number | bigint | string;
        timeout_ms?: number | string;
    }): Promise<import("./programs.js").Receipt & {
        height: number;
        verified: boolean;
    }>;
}
/** Refuses all but a key, or something that signs like one. @type {(key: any) => void} */
export declare function checkKey(key: any): void;
