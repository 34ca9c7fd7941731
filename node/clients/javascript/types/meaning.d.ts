import * as codec from './codec.js';
export type Action = {
    kind: 'deploy';
    program: string;
    code_bytes: number;
    code_hash?: string;
} | {
    kind: 'call';
    program: string;
    method: string;
    amount: bigint;
    arguments: any;
} | {
    kind: 'renounce';
    program: string;
} | {
    kind: 'approve_validator';
    public_key: string;
    power: number;
    name: string | null;
    replaces: string | null;
} | {
    kind: 'approve_fees';
    per_kib: number;
    per_million_fuel: number;
    collector: string;
} | {
    kind: 'approve_protocol';
    version: number;
} | {
    kind: 'approve_network';
    private: boolean;
} | {
    kind: 'approve_member';
    public_key: string;
    member: boolean;
} | {
    kind: 'replace_key';
    public_key: string;
} | {
    kind: 'sign_for';
    account: string;
} | {
    kind: 'set_space_owner';
    space: string;
    owner: string;
} | {
    kind: 'set_program_owner';
    program: string;
    owner: string;
} | {
    kind: 'reference';
    text: string;
} | {
    kind: 'memo';
    text: string;
} | {
    kind: 'salt';
} | {
    kind: 'approve_unit';
    symbol: string;
    decimals: number;
} | {
    kind: 'step';
    id: string;
} | {
    kind: 'receipts';
} | {
    kind: 'unrecognized';
};
export type Role = 'user' | 'report' | 'receipts' | 'step' | 'upgrade';
export type Facts = {
    role: Role;
    actions: (Action & {
        operation: number;
    })[];
    failure?: string;
    reference?: string;
    memo?: string;
};
/**
 * An operation on a program, a key or an owner, a note, or an approval. `arguments` is null if there are
 * none, or if they are not JSON. An operation of a later protocol is `unrecognized`. Later versions of
 * this library may add kinds.
 * @typedef {{ kind: 'deploy', program: string, code_bytes: number, code_hash?: string }
 *   | { kind: 'call', program: string, method: string, amount: bigint, arguments: any }
 *   | { kind: 'renounce', program: string }
 *   | { kind: 'approve_validator', public_key: string, power: number, name: string | null, replaces: string | null }
 *   | { kind: 'approve_fees', per_kib: number, per_million_fuel: number, collector: string }
 *   | { kind: 'approve_protocol', version: number }
 *   | { kind: 'approve_network', private: boolean }
 *   | { kind: 'approve_member', public_key: string, member: boolean }
 *   | { kind: 'replace_key', public_key: string }
 *   | { kind: 'sign_for', account: string }
 *   | { kind: 'set_space_owner', space: string, owner: string }
 *   | { kind: 'set_program_owner', program: string, owner: string }
 *   | { kind: 'reference', text: string }
 *   | { kind: 'memo', text: string }
 *   | { kind: 'salt' }
 *   | { kind: 'approve_unit', symbol: string, decimals: number }
 *   | { kind: 'step', id: string }
 *   | { kind: 'receipts' }
 *   | { kind: 'unrecognized' }} Action
 */
/** @typedef {'user' | 'report' | 'receipts' | 'step' | 'upgrade'} Role */
/**
 * `operation` is the position of an action among the operations. Only a transaction that has failed
 * has `failure`, its error code. Only one with a single payment has `memo`.
 * @typedef {{ role: Role, actions: (Action & { operation: number })[], failure?: string, reference?: string, memo?: string }} Facts
 */
export declare const PROGRAM_FAILED = "program_failed";
export declare const REFERENCE_USED = "reference_used";
export declare const REFERENCES_PROTOCOL = 11;
export declare const REFERENCES_SPACE = "references-and-the-unit-which-only-the-rules-of-the-chain-can-write";
export declare const UNIT_KEY = "unit";
/** The action of an operation from the chain. Null for transfers, records and the like. @type {(operation: any) => Action | null} */
export declare function actionOf(operation: any): Action | null;
/** Whether an operation is from a later protocol, and so may have any effect. @type {(operations: any[]) => boolean} */
export declare const hasUnrecognized: (operations: any[]) => boolean;
/** Reads an approval, or the unit's record. @type {(json: string) => { symbol: string, decimals: number } | null} */
export declare function unitIn(json: string): {
    symbol: string;
    decimals: number;
} | null;
/** The put for a checked action on a key or an owner. Null for other kinds. @type {(action: any) => any} */
export declare function accessPut(action: any): any;
/** The account that the last operation names, if a replacing key has signed. @type {(operations: any[]) => string | null} */
export declare function signsFor(operations: any[]): string | null;
/** What the sender pays with an operation, apart from fees and deposits. @type {(operation: any) => bigint} */
export declare const paidBy: (operation: any) => bigint;
/** Whether an action deploys, calls or renounces a program. @type {(action: Action | null) => boolean} */
export declare const isOnProgram: (action: Action | null) => boolean;
/** The put for an action on a program, whose names are checked. @type {(action: any, value: string | Uint8Array) => any} */
export declare const programPut: (action: any, value: string | Uint8Array) => any;
/**
 * The call that an operation from the chain is, or null. `arguments` is null if there are none, or if they are no text.
 * @type {(operation: any) => { program: string, method?: string, arguments: any, amount: bigint } | null}
 */
export declare function callOf(operation: any): {
    program: string;
    method?: string;
    arguments: any;
    amount: bigint;
} | null;
/** The deployments, calls and renunciations among operations. @type {(operations: any[]) => any[]} */
export declare const programActions: (operations: any[]) => any[];
/** Whether a transaction with these operations has a receipt. @type {(operations: any[]) => boolean} */
export declare const usesPrograms: (operations: any[]) => boolean;
/** @type {(transaction: { operations: any[], nonce?: number }) => Role} */
export declare function roleOf({ operations, nonce }: {
    operations: any[];
    nonce?: number;
}): Role;
/** Whether somebody has sent a transaction, and no node has made it. @type {(transaction: { operations: any[] }) => boolean} */
export declare const isSent: (transaction: {
    operations: any[];
}) => boolean;
/** The receipts that a transaction lists, as its block has them. @type {(page: { operations: any[] }) => any[]} */
export declare const receiptsOf: (page: {
    operations: any[];
}) => any[];
/**
 * The error code for a failed outcome. It is exact, unless a validator has put an unsound change
 * into one transaction with an operation on a program. Only the receipt tells these apart.
 * @type {(outcome: string, operations?: any[]) => string}
 */
export declare function failureOf(outcome: string, operations?: any[] | undefined): string;
/** Whether an error code can stand for a failed outcome, whatever the operations are. @type {(outcome: string, code: unknown) => boolean} */
export declare const isCodeOf: (outcome: string, code: unknown) => boolean;
/**
 * Replaces what a node says about the meaning of a transaction by what follows from its operations
 * and its outcome.
 * @type {(one: any) => Promise<any>}
 */
export declare function withFacts({ role: _role, actions: _actions, failure: _failure, receipt: _receipt, reference: _reference, memo: _memo, ...one }: any): Promise<any>;
/** The action of an operation, or else the operation. A checked one has only hex. @type {(operation: any) => any} */
export declare const meaningOf: (operation: any) => any;
/** @type {(kind: 'reference' | 'memo' | 'salt', value: string | Uint8Array) => any} */
export declare const notePut: (kind: 'reference' | 'memo' | 'salt', value: string | Uint8Array) => any;
/** The operations without those that end a transaction. @type {(operations: any[]) => any[]} */
export declare const ownOperations: (operations: any[]) => any[];
/** Inserts the puts of a memo and a reference. @type {(operations: any[], notes: any[]) => any[]} */
export declare function withNotes(operations: any[], notes: any[]): any[];
/** Adds a random salt, in place of an earlier one. @type {(operations: any[]) => any[]} */
export declare function withSalt(operations: any[]): any[];
/** @type {(operations: any[]) => string | undefined} */
export declare const referenceIn: (operations: any[]) => string | undefined;
/**
 * Covers the operations before the reference. A first `act_as` is left out, so that a fork recognises a repeat.
 * @type {(operations: any[]) => Promise<string>}
 */
export declare function operationsHash(operations: any[]): Promise<string>;
/** The key of a reference's record in `REFERENCES_SPACE`. @type {(account: string, text: string) => string} */
export declare const referenceKey: (account: string, text: string) => string;
/** The value of that record. */
export declare const referenceValue: codec.Codec<{
    id: string;
    operations_hash: string;
    paid: bigint;
}>;
/**
 * Decodes the record of a reference, or of a validator's open approvals of a unit. Null for other records.
 * @type {(record: { space: string, key: string | null, value_hex: string }) => { reference?: { id: string, paid: bigint },
 *   units?: { symbol: string, decimals: number, last_valid: number }[] } | null}
 */
export declare function reservedValue({ space, key, value_hex }: {
    space: string;
    key: string | null;
    value_hex: string;
}): {
    reference?: {
        id: string;
        paid: bigint;
    };
    units?: {
        symbol: string;
        decimals: number;
        last_valid: number;
    }[];
} | null;
/**
 * Whose reference or approval of a unit a record is. Only a reference has `text`.
 * @type {(space: string, key: string | null) => { account?: string, text?: string }}
 */
export declare function reservedName(space: string, key: string | null): {
    account?: string;
    text?: string;
};
