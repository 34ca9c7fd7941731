import { TintypeError } from './error.js';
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
     * exception: the transaction may still be applied, and the sender goes on with it. It also comes
     * if all nodes have pruned the block that decided it.
     * @param {GivenOperation | GivenOperation[]} operations
     * @param {{ timeout_ms?: number | string }} [options]
     * @returns {Promise<Committed>}
     */
    send(operations: GivenOperation | GivenOperation[], options?: {
        timeout_ms?: number | string;
    }): Promise<Committed>;
}
/** Refuses all but a key, or something that signs like one. @type {(key: any) => void} */
export declare function checkKey(key: any): void;
