export type CommittedOnce = import('./once.js').CommittedOnce;
export type PlainSendOptions = {
    timeout_ms?: number | string;
    signal?: AbortSignal;
    memo?: string | null;
    again?: boolean;
    newAddress?: boolean;
};
export type SendOptions = PlainSendOptions & {
    reference?: string | null;
};
export type GivenOperation = import('./formats.js').GivenOperation;
export type Committed = {
    id: string;
    height: number;
    index: number;
    block_hash: string;
    verified: boolean;
    repeated: boolean;
};
export type CallResult = import('./programs.js').Receipt & {
    height: number;
    verified: boolean;
    repeated?: boolean;
};
export type Call = import('./payment.js').Call;
/**
 * `send` sends a transaction, and waits until it is in a block. Either all of its operations are applied, or none. Calls need not wait for each
 * other, and take effect in their order. The sender keeps about two seconds of the chain's work in flight, and signs each further transaction
 * when its turn comes. A refused one does not block later ones, because a transfer of 0 fills its nonce. A key with a custom `sign` method
 * gets a `salt` operation, so that identical payments have different ids.
 *
 * These mistakes are `malformed`, and nothing is signed: an unknown or missing field; operations as several arguments; a wrong type or
 * checksum; a fraction, or a number that may have been rounded; a lone surrogate; a space, key or value that contains the sender's seed; a
 * `key` or `value` that differs from the hex beside it; a public key in place of an address, or the reverse.
 * `details.failed_operation` is the index of the operation that caused an error, from 0. Each memo counts as an operation.
 *
 * After the error `timeout` with `details.id`, the transaction may still be applied until the height
 * `details.last_valid`. An identical call within ten minutes takes it over, and returns its result
 * with `repeated`. A later one fails with `already_sent` and `details.first`, unless it has `again`. The sender remembers up to 10,000
 * such transactions, or 64 MiB. `details.reason` of a `timeout` is the code with which nodes refused or dropped the transaction, or
 * `not_found` if all have pruned the block that used its nonce.
 *
 * The chain applies a `reference` once for the account, also across processes. After any error or crash, send it again: a repeat returns
 * the first result. With other operations or memos, the error is `reference_used`, with `details.first`. With a reference, the result is
 * unknown even after a `timeout` without `details.id`.
 *
 * `close()`, `await using` and a `signal` end a call like a timeout, with `details.reason` set to `closed`.
 */
export declare class Sender {
    #private;
    /**
     * @param {import('./client.js').Client} client
     * @param {import('./keys.js').Key} key
     * @param {Sender} [earlier] a closed sender of this client and key, whose undecided payments this one remembers
     */
    constructor(client: import('./client.js').Client, key: import('./keys.js').Key, earlier?: Sender);
    /** Whether this sender or its client is closed. */
    get closed(): boolean;
    /** Ends the calls that wait, and refuses further ones. To repeat one of them, get a new sender from `client.sender(key)`. */
    close(): void;
    [Symbol.asyncDispose](): Promise<void>;
    send(operations: GivenOperation | GivenOperation[], options: PlainSendOptions & {
        reference: string | null | undefined;
    }): Promise<CommittedOnce>;
    send(operations: GivenOperation | GivenOperation[], options?: PlainSendOptions): Promise<Committed>;
    /**
     * Calls a method of a program, like `send`, and returns its receipt. If the program fails, the error has the code `program_failed`,
     * and `kind` and `fuel` in its details. If no node has the block of a repeated call, the error has its `id`, and the `status` `committed`.
     * Integers from 2^53 on are bigints. In queries and events, so is any integer that is named `amount`, `balance` or `seed`.
     * @param {string} program
     * @param {string} method
     * @param {unknown} [given] the arguments
     * @param {SendOptions & { amount?: number | bigint | string }} [options] `amount` is paid to the program
     * @returns {Promise<CallResult>}
     */
    call(program: string, method: string, given?: unknown, { amount, ...options }?: SendOptions & {
        amount?: number | bigint | string;
    }): Promise<CallResult>;
}
/** Refuses all but a key, or something that signs like one, and a seeded key for other hosts. @type {(key: any, nodes: string[]) => void} */
export declare function checkKey(key: any, nodes: string[]): void;
