import { TintypeError } from './error.js';
import { FirstResult } from './once.js';
export type CommittedOnce = import('./once.js').CommittedOnce;
export type SendOptions = {
    timeout_ms?: number | string;
    reference?: string | null;
    memo?: string | null;
};
export type Operation = import('./formats.js').Operation;
export type GivenOperation = import('./formats.js').GivenOperation;
export type Committed = {
    id: string;
    height: number;
    index: number;
    block_hash: string;
    verified: boolean;
    repeated: boolean;
};
export type Pending = {
    operations: Operation[];
    bare: import('./operations.js').Bare[];
    resolve: (committed: Committed) => void;
    reject: (error: TintypeError) => void;
    nonce: number;
    signed?: import('./transaction.js').Signed;
    sent: boolean;
    bytes?: number;
    holders?: Set<string>;
    waits?: number;
    isLate?: boolean;
    lacking?: Set<string>;
    first?: FirstResult;
    failure?: TintypeError;
    last_valid?: number;
    unpaid?: number;
    isFiller?: boolean;
    isAwaited?: boolean;
};
/**
 * `send` sends a transaction, and waits until it is in a block. Either all of its operations are applied, or none. Calls need not wait for each
 * other, and take effect in their order.
 *
 * After an error, nothing was applied. An error with the code `timeout` and `details.id` is the
 * exception: the transaction may still be applied until the height `details.last_valid`. The
 * sender goes on with it, unless `details.reason` says why the nodes do not have it.
 *
 * The chain applies a `reference` once for the account. After any error or crash, send it again: a repeat returns the first result.
 * With other operations, the error is `reference_used`. After any `timeout`, the reference may be applied.
 */
export declare class Sender {
    #private;
    /**
     * @param {import('./client.js').Client} client
     * @param {import('./keys.js').Key} key
     */
    constructor(client: import('./client.js').Client, key: import('./keys.js').Key);
    send(operations: GivenOperation | GivenOperation[], options: SendOptions & {
        reference: string | null | undefined;
    }): Promise<CommittedOnce>;
    send(operations: GivenOperation | GivenOperation[], options?: {
        timeout_ms?: number | string;
        memo?: string | null;
    }): Promise<Committed>;
    /**
     * Calls a method of a program, like `send`, and returns its receipt. If the program fails, the error has the code `program_failed`.
     * @param {string} program
     * @param {string} method
     * @param {unknown} [given] the arguments
     * @param {SendOptions & { amount?: number | bigint | string }} [options] `amount` is paid to the program
     */
    call(program: string, method: string, given?: unknown, { amount, ...options }?: SendOptions & {
        amount?: number | bigint | string;
    }): Promise<{
        id: string;
        fuel: number;
        fee: number;
        result: any;
        events: import("./programs.js").ProgramEvent[];
        calls: {
            program: string;
            result: any;
            paid: string[];
            written: string[];
        }[];
        error: {
            kind: string;
            message: string;
        } | null;
        repeated?: boolean | undefined;
        height: number;
        verified: boolean;
    }>;
}
/** Refuses all but a key, or something that signs like one. @type {(key: any) => void} */
export declare function checkKey(key: any): void;
