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
 * other, and take effect in their order.
 *
 * After the error `timeout` with `details.id`, the transaction may still be applied until the height
 * `details.last_valid`. An identical call within ten minutes takes it over, and returns its result
 * with `repeated`. A later one fails with `already_sent`, unless it has `again`.
 *
 * The chain applies a `reference` once for the account, also across processes. After any error or crash, send it again: a repeat returns
 * the first result. With other operations, the error is `reference_used`.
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
     * Calls a method of a program, like `send`, and returns its receipt. If the program fails, the error has the code `program_failed`.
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
