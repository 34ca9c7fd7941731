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
    kind: 'step';
    id: string;
} | {
    kind: 'receipts';
};
export type Role = 'user' | 'report' | 'receipts' | 'step' | 'upgrade';
export type Facts = {
    role: Role;
    actions: (Action & {
        operation: number;
    })[];
    failure?: string;
};
/**
 * An operation on a program, a key or an owner, or an approval. `arguments` is null if there are
 * none, or if they are not JSON. Later versions may add kinds.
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
 *   | { kind: 'step', id: string }
 *   | { kind: 'receipts' }} Action
 */
/** @typedef {'user' | 'report' | 'receipts' | 'step' | 'upgrade'} Role */
/**
 * `operation` is the position of an action among the operations. Only a transaction that has failed
 * has `failure`, its error code.
 * @typedef {{ role: Role, actions: (Action & { operation: number })[], failure?: string }} Facts
 */
export declare const PROGRAM_FAILED = "program_failed";
/** The action of an operation from the chain. Null for transfers, records and the like. @type {(operation: any) => Action | null} */
export declare function actionOf(operation: any): Action | null;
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
/** @type {(transaction: { operations: any[] }) => Role} */
export declare function roleOf({ operations }: {
    operations: any[];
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
export declare const failureOf: (outcome: string, operations?: any[]) => string;
/**
 * Replaces what a node says about the meaning of a transaction by what follows from its operations
 * and its outcome.
 * @type {(one: any) => Promise<any>}
 */
export declare function withFacts({ role: _role, actions: _actions, failure: _failure, receipt: _receipt, ...one }: any): Promise<any>;
