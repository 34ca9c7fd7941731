export type Value<C> = import('./codec.js').Value<C>;
export type Whole = import('./input.js').Whole;
export type Bytes = string | Uint8Array;
export type Operation = {
    kind: 'transfer';
    to: string;
    amount: number | bigint;
} | {
    kind: 'create_space' | 'set_writers';
    space: string;
    writers: string[];
} | {
    kind: 'put';
    space: string;
    key?: Bytes;
    key_hex?: string;
    value?: Bytes | null;
    value_hex?: string;
    if_version?: number | null;
} | {
    kind: 'delete';
    space: string;
    key?: Bytes;
    key_hex?: string;
    if_version?: number | null;
} | {
    kind: 'approve_validator';
    public_key: string;
    power: number;
} | {
    kind: 'approve_parameters';
    parameters: Value<typeof parameters>;
} | {
    kind: 'report_waiting';
    height: number;
    transactions: number;
} | {
    kind: 'take_snapshot';
} | {
    kind: 'act_as';
    account: string;
};
export type GivenOperation = Operation | {
    kind: 'transfer';
    to: string;
    amount: Whole;
    memo?: string | null;
} | {
    kind: 'memo';
    text: string;
} | {
    kind: 'approve_validator';
    public_key: string;
    power: Whole;
} | {
    kind: 'deploy';
    program: string;
    code: Uint8Array;
} | {
    kind: 'call';
    program: string;
    method: string;
    arguments?: unknown;
    amount?: Whole;
} | {
    kind: 'renounce';
    program: string;
} | {
    kind: 'replace_key';
    public_key: string;
} | {
    kind: 'set_space_owner';
    space: string;
    owner: string;
} | {
    kind: 'set_program_owner';
    program: string;
    owner: string;
} | (Omit<Extract<Operation, {
    kind: 'put';
}>, 'if_version'> & {
    if_version: Whole;
}) | (Omit<Extract<Operation, {
    kind: 'delete';
}>, 'if_version'> & {
    if_version: Whole;
});
/** @template C @typedef {import('./codec.js').Value<C>} Value */
/** @typedef {import('./input.js').Whole} Whole */
/** @typedef {string | Uint8Array} Bytes text, or any other bytes */
/**
 * What a transaction does. Keys and values are text or bytes, or else hex. `if_version` is the version that the record must have; 0 means
 * that there must be none.
 * @typedef {{ kind: 'transfer', to: string, amount: number | bigint }
 *   | { kind: 'create_space' | 'set_writers', space: string, writers: string[] }
 *   | { kind: 'put', space: string, key?: Bytes, key_hex?: string, value?: Bytes | null, value_hex?: string, if_version?: number | null }
 *   | { kind: 'delete', space: string, key?: Bytes, key_hex?: string, if_version?: number | null }
 *   | { kind: 'approve_validator', public_key: string, power: number }
 *   | { kind: 'approve_parameters', parameters: Value<typeof parameters> }
 *   | { kind: 'report_waiting', height: number, transactions: number }
 *   | { kind: 'take_snapshot' }
 *   | { kind: 'act_as', account: string }} Operation
 */
/**
 * What `send` takes: an operation whose numbers may also be bigints or texts of digits.
 * @typedef {Operation | { kind: 'transfer', to: string, amount: Whole, memo?: string | null }
 *   | { kind: 'memo', text: string }
 *   | { kind: 'approve_validator', public_key: string, power: Whole }
 *   | { kind: 'deploy', program: string, code: Uint8Array }
 *   | { kind: 'call', program: string, method: string, arguments?: unknown, amount?: Whole }
 *   | { kind: 'renounce', program: string }
 *   | { kind: 'replace_key', public_key: string }
 *   | { kind: 'set_space_owner', space: string, owner: string }
 *   | { kind: 'set_program_owner', program: string, owner: string }
 *   | (Omit<Extract<Operation, { kind: 'put' }>, 'if_version'> & { if_version: Whole })
 *   | (Omit<Extract<Operation, { kind: 'delete' }>, 'if_version'> & { if_version: Whole })}
 *   GivenOperation
 */
/** The protocol of the blocks before a migration. It differs only in having no `entry_deposit`. */
export declare const MIGRATED_PROTOCOL = 2;
export declare const parameters: import("./codec.js").Codec<{
    block_bytes_max: number;
    transaction_bytes_max: number;
    operations_max: number;
    key_bytes_max: number;
    value_bytes_max: number;
    entries_per_account_max: number;
    chunk_bytes_max: number;
    snapshot_interval: number;
    entry_deposit: number;
}>;
export declare const validators: import("./codec.js").Codec<{
    address: string;
    public_key: string;
    power: number;
}[]>;
export declare const header: import("./codec.js").Codec<{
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
}>;
export declare const certificate: import("./codec.js").Codec<{
    height: number;
    round: number;
    block: string;
    signatures: {
        validator: string;
        signature: string;
    }[];
}>;
export declare const lightBlock: import("./codec.js").Codec<{
    header: {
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
    };
    certificate: {
        height: number;
        round: number;
        block: string;
        signatures: {
            validator: string;
            signature: string;
        }[];
    };
    validators: {
        address: string;
        public_key: string;
        power: number;
    }[];
}>;
export declare const report: import("./codec.js").Codec<{
    height: number;
    page: number;
    is_last: boolean;
    from_clients: string[];
    from_other_nodes: string[];
    from_validators: string[];
}>;
/** Reads operations as the nodes show them. @type {import('./codec.js').Codec<Operation>} */
export declare const operation: import('./codec.js').Codec<Operation>;
/** Adds the key and the value as text. Text that is not UTF-8 is null. @type {(value: any) => any} */
export declare function withText(value: any): any;
export declare const transaction: import("./codec.js").Codec<{
    chain: string;
    public_key: string;
    nonce: number;
    last_valid: number;
    operations: Operation[];
}>;
export declare const signedTransaction: import("./codec.js").Codec<{
    chain: string;
    public_key: string;
    nonce: number;
    last_valid: number;
    operations: Operation[];
    signature: string;
}>;
/** The keys of the state's entries. */
export declare const stateKey: import("./codec.js").Codec<({
    kind: "account";
} & {
    address: string;
}) | ({
    kind: "approvals";
} & {
    proposal: ({
        kind: "parameters";
    } & {
        parameters: {
            block_bytes_max: number;
            transaction_bytes_max: number;
            operations_max: number;
            key_bytes_max: number;
            value_bytes_max: number;
            entries_per_account_max: number;
            chunk_bytes_max: number;
            snapshot_interval: number;
            entry_deposit: number;
        };
    }) | ({
        kind: "validator";
    } & {
        public_key: string;
        power: number;
    });
}) | ({
    kind: "open_changes";
} & {
    address: string;
}) | ({
    kind: "parameters";
} & {}) | ({
    kind: "pictures";
} & {}) | ({
    kind: "record";
} & {
    space: string;
    key_hex: string;
}) | ({
    kind: "space";
} & {
    space: string;
}) | ({
    kind: "validators";
} & {})>;
export declare const account: import("./codec.js").Codec<{
    balance: bigint;
    nonce: number;
    entries: number;
    deposit: number;
}>;
export declare const space: import("./codec.js").Codec<{
    owner: string;
    writers: string[];
    changes: number;
    deposit: number;
}>;
export declare const record: import("./codec.js").Codec<{
    value_hex: string;
    version: number;
    writer: string;
    written_at: number;
    deposit: number;
}>;
export declare const validatorSets: import("./codec.js").Codec<{
    current: {
        address: string;
        public_key: string;
        power: number;
    }[];
    next: {
        address: string;
        public_key: string;
        power: number;
    }[];
    after_next: {
        address: string;
        public_key: string;
        power: number;
    }[];
}>;
export declare const picture: import("./codec.js").Codec<{
    height: number;
    reports: {
        node: string;
        is_validator: boolean;
        pages: string[];
        is_complete: boolean;
    }[];
}>;
export declare const pictures: import("./codec.js").Codec<{
    newest: {
        height: number;
        reports: {
            node: string;
            is_validator: boolean;
            pages: string[];
            is_complete: boolean;
        }[];
    };
    earlier: {
        height: number;
        hash: string;
        absent: string[];
    }[];
    is_requested: boolean;
}>;
