export type Operation = import('./formats.js').Operation;
export type Signed = {
    id: string;
    transaction: string;
};
/** @typedef {import('./formats.js').Operation} Operation */
/** @typedef {{ id: string, transaction: string }} Signed a signed transaction in hex, and its id */
/**
 * Signs a transaction that can be in a block up to the height `last_valid`. A key that signs for another account adds the
 * operation that names it.
 * @type {(key: Pick<import('./keys.js').Key, 'publicKey' | 'sign'> & { signsFor?: string | null },
 *   content: { chain: string, nonce: number, last_valid: number, operations: Operation[] }) => Promise<Signed>}
 */
export declare function signTransaction(key: Pick<import("./keys.js").Key, "publicKey" | "sign"> & {
    signsFor?: string | null;
}, content: {
    chain: string;
    nonce: number;
    last_valid: number;
    operations: Operation[];
}): Promise<Signed>;
/**
 * Replaces what a node says about a transaction by what the signed transaction says. Its id covers all of it, but not its movements.
 * @type {(given: any) => Promise<any>}
 */
export declare function readContent(given: any): Promise<any>;
/**
 * Reads the operations as their block executed them. Crafted bytes are valid in both encodings.
 * @type {(one: any, block: { protocol_version: number }) => any}
 */
export declare function asExecuted(one: any, { protocol_version }: {
    protocol_version: number;
}): any;
/** An unknown outcome becomes 65535, which no transaction has. @type {(transaction: string, outcome: string) => Promise<string>} */
export declare const leafOf: (transaction: string, outcome: string) => Promise<string>;
/**
 * Checks that a block has exactly these transactions, with these outcomes.
 * @type {(header: import('./light.js').Header, ids: string[], outcomes: string[]) => Promise<void>}
 */
export declare function verifyTransactions(header: {
    protocol_version: number;
    chain: string;
    height: number;
    round: number;
    parent: string;
    parent_certificate: string;
    time: number;
    proposer: string;
    transaction_ids: string;
    transactions_root: string;
    state_root: string;
    validators: string;
    next_validators: string;
}, ids: string[], outcomes: string[]): Promise<void>;
/**
 * Whether a verified block has this transaction, at this position and with this outcome.
 * @type {(one: import('./answers.js').TransactionDetail, block: import('./answers.js').Block) => boolean}
 */
export declare const isInBlock: (one: import('./answers.js').TransactionDetail, block: import('./answers.js').Block) => boolean;
/** Whether a transaction belongs to a history. A failed one belongs only to its sender. @type {(one: any, of: any) => boolean} */
export declare function concerns({ sender, outcome, operations }: any, { account, space, key }: any): boolean;
