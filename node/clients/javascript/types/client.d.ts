import { Endpoint } from './endpoint.js';
import { FOR_SENDERS } from './evidence.js';
import { readRange } from './key-range.js';
import { Sender } from './sender.js';
export type Target = import('./endpoint.js').Target;
export type CheckedNode = import('./entries.js').CheckedNode;
export type Duration = import('./age.js').Duration;
export type Source = {
    height: number;
    state_root: string;
    time: number | null;
    verified: boolean;
};
export type Account = {
    address: string;
    name: string | null;
    balance: bigint;
    nonce: number;
    entries: number;
    deposit: number;
};
export type Space = {
    space: string;
    owner: string;
    writers: string[];
    changes: number;
    deposit: number;
    records: number;
};
export type SpaceRecord = {
    space: string;
    key: string;
    key_hex: string;
    value: string | null;
    value_hex: string;
    version: number;
    writer: string;
    written_at: number;
    deposit: number;
};
export type Content = {
    sender: string;
    nonce: number;
    operations: import('./transaction.js').Operation[];
    transaction: string;
} & Partial<import('./meaning.js').Facts>;
export type TransactionDetail = Content & MovementFacts & {
    id: string;
    height: number;
    index: number;
    time: number;
    outcome: string;
};
export type Block = {
    height: number;
    hash: string;
    parent: string;
    time: number;
    proposer: string;
    state_root: string;
    transactions: string[];
    outcomes: string[];
    transactions_detail?: TransactionDetail[];
    sent_transactions?: number;
    protocol_version: number;
    verified: boolean;
};
export type TransactionStatus = Partial<Content> & MovementFacts & {
    id: string;
    status: 'committed' | 'failed' | 'pending' | 'unknown';
    code: string | null;
    message: string;
    help?: string;
    failed_operation?: number | null;
    height: number | null;
    index: number | null;
    last_valid?: number;
    verified: boolean;
};
export type Fresh = {
    minHeight?: number;
    maxAge?: Duration;
};
export type AtHeight = {
    height?: number;
    minHeight?: number;
    maxAge?: Duration;
};
export type PageOptions = AtHeight & {
    after?: string | null;
    limit?: number;
};
export type Receipt = import('./programs.js').Receipt;
export type Movement = import('./movements.js').Movement;
export type MovementFacts = Partial<import('./movements.js').MovementFacts>;
export type Statement = import('./statement.js').Statement;
export type StatementLine = import('./statement.js').StatementLine;
/** Reads one chain. If a node does not answer, lacks the data, or answers wrongly, the next one is asked. */
export declare class Client {
    #private;
    nodes: string[];
    /**
     * @param {string | URL | (string | URL)[]} [nodes] URLs of nodes. By default the one that the
     *   page comes from. A `USER:PASSWORD@` in one is for its proxy
     * @param {Fresh & { trust?: string, unverified?: boolean, spaceFollowers?: (string | URL)[],
     *   token?: import('./endpoint.js').Tokens | null, allowHttp?: boolean }} [options] `trust` is the text of the genesis
     *   file, or a block as `HEIGHT:HASH`. Answers are verified from there on. Without it, reads fail unless
     *   `unverified` is true. `token` is that of the only node, or an object with one for each URL.
     *   A token or a password for an `http://` URL of another host needs `allowHttp`.
     *   `spaceFollowers` are those of `nodes` that follow only some spaces. They are as old as their snapshots, so `maxAge` does not apply
     */
    constructor(nodes?: string | URL | (string | URL)[], options?: Fresh & {
        trust?: string;
        unverified?: boolean;
        spaceFollowers?: (string | URL)[];
        token?: import('./endpoint.js').Tokens | null;
        allowHttp?: boolean;
    });
    /** One of `nodes` with its token and password. A URL that was added later has none. @type {(url: string) => Endpoint} */
    endpoint(url: string): Endpoint;
    /**
     * Calls `attempt` for one node after the other, until it succeeds. Nodes that fail are asked last from then on. If all fail, the error
     * has the codes of all in `details.codes`.
     * @template T
     * @param {(node: string) => Promise<T>} attempt
     */
    ask<T>(attempt: (node: string) => Promise<T>): Promise<T>;
    /** Later reads answer from this block or a newer one. Senders call this. @type {(block: import('./position.js').Position) => void} */
    noteWrite(block: import("./position.js").Position): void;
    /** Requests a path of the API. Nothing is verified. @type {(path: string) => Promise<any>} */
    get(path: string): Promise<any>;
    /**
     * Whether the network is private, and the public keys and names of its members. This is the word of a node.
     * @returns {Promise<{ height: number, private: boolean, members: string[], names?: Record<string, string>, verified: boolean }>}
     */
    members(/** @type {Fresh} */ options?: Fresh): Promise<{
        height: number;
        private: boolean;
        members: string[];
        names?: Record<string, string>;
        verified: boolean;
    }>;
    /**
     * No proof covers `name` and `next_nonce`.
     * @param {string} address
     * @param {AtHeight} [at]
     * @returns {Promise<Account & Source & { next_nonce: number }>}
     */
    account(address: string, at?: AtHeight): Promise<Account & Source & {
        next_nonce: number;
    }>;
    /**
     * No proof covers `records`.
     * @param {string} name
     * @param {AtHeight} [at]
     * @returns {Promise<Space & Source>}
     */
    space(name: string, at?: AtHeight): Promise<Space & Source>;
    /**
     * @param {string} space
     * @param {string | Uint8Array} key
     * @param {AtHeight} [at]
     * @returns {Promise<SpaceRecord & Source>}
     */
    record(space: string, key: string | Uint8Array, at?: AtHeight): Promise<SpaceRecord & Source>;
    /**
     * The transaction that an account has applied under a reference. The error is `not_found` if there is none.
     */
    reference(/** @type {string} */ account: string, /** @type {string} */ text: string, /** @type {AtHeight} */ at?: AtHeight): Promise<import("./references.js").AppliedReference>;
    /** The unit in which people write the chain's amounts, or null. */
    unit(/** @type {AtHeight} */ at?: AtHeight): Promise<import("./references.js").Unit | null>;
    /** A page of all accounts. @returns {Promise<Source & { accounts: Account[], next_after: string | null }>} */
    accounts(/** @type {PageOptions} */ page?: PageOptions): Promise<Source & {
        accounts: Account[];
        next_after: string | null;
    }>;
    /**
     * A page of all spaces.
     * @param {PageOptions} [page]
     * @returns {Promise<Source & { spaces: Space[], next_after: string | null }>}
     */
    spaces(page?: PageOptions): Promise<Source & {
        spaces: Space[];
        next_after: string | null;
    }>;
    /**
     * A page of a space.
     * @param {string} space
     * @param {PageOptions} [page]
     * @returns {Promise<Source & { records: SpaceRecord[], next_after: string | null }>}
     */
    records(space: string, page?: PageOptions): Promise<Source & {
        records: SpaceRecord[];
        next_after: string | null;
    }>;
    /**
     * A page of a space in the order of the keys. `next` is the `fromKey` of the next page, or with `reverse` its `toKey`. `complete` is false:
     * only `records` proves that none is missing.
     * @param {string} space
     * @param {import('./key-range.js').RangeOptions} [options]
     * @returns {Promise<Source & Awaited<ReturnType<typeof readRange>>>}
     */
    range(space: string, options?: import('./key-range.js').RangeOptions): Promise<Source & Awaited<ReturnType<typeof readRange>>>;
    /**
     * The owner of a program, which is null if its code is final, and the SHA-256 of the code.
     * @param {string} name
     * @param {AtHeight} [at]
     * @returns {Promise<Source & { name: string, address: string, owner: string | null, code_hash: string, code_bytes: number }>}
     */
    program(name: string, at?: AtHeight): Promise<Source & {
        name: string;
        address: string;
        owner: string | null;
        code_hash: string;
        code_bytes: number;
    }>;
    /**
     * The programs among a page of all spaces. A page can have none, although `next_after` is set.
     * @returns {Promise<Source & { programs: Awaited<ReturnType<Client['program']>>[], next_after: string | null }>}
     */
    programs(/** @type {PageOptions} */ page?: PageOptions): Promise<Source & {
        programs: Awaited<ReturnType<Client['program']>>[];
        next_after: string | null;
    }>;
    /**
     * Has a node run a method that only reads. The result is that node's word.
     * @param {string} program
     * @param {string} method
     * @param {unknown} [given] the arguments
     * @param {Fresh & { caller?: string }} [options]
     * @returns {Promise<Omit<Source, 'time'> & Pick<Receipt, 'result' | 'fuel' | 'events'>>}
     */
    query(program: string, method: string, given?: unknown, options?: Fresh & {
        caller?: string;
    }): Promise<Omit<Source, 'time'> & Pick<Receipt, 'result' | 'fuel' | 'events'>>;
    /**
     * The result, events and fuel of a transaction with programs. Its block proves them.
     * @returns {Promise<Receipt & { height: number, verified: boolean }>}
     */
    receipt(/** @type {string} */ id: string, /** @type {Fresh} */ options?: Fresh): Promise<Receipt & {
        height: number;
        verified: boolean;
    }>;
    /**
     * A block by its height or hash.
     * @param {number | string} [name]
     * @param {Fresh & { details?: boolean }} [options]
     * @returns {Promise<Block>}
     */
    block(name?: number | string, options?: Fresh & {
        details?: boolean;
    }): Promise<Block>;
    /** @returns {Promise<TransactionStatus>} */
    transaction(/** @type {string} */ id: string, /** @type {Fresh} */ options?: Fresh): Promise<TransactionStatus>;
    /**
     * The transactions of an account, a space or a record, newest first. `before` is `next` of the page before. Each one is verified with its
     * path, unless `verify` is false. That none is missing is the word of the node. `past` includes the chains that this one continues,
     * and is true by default. What one node lacks comes from the others. A page that reaches blocks which no node has searched is the error
     * `incomplete`, unless `allowIncomplete` is set. With only `space`, `failed` adds the failed calls of its program.
     * @param {{ account: string } | { space: string, key?: string | Uint8Array }} of
     * @param {Fresh & { before?: string | null, limit?: number, verify?: boolean, past?: boolean, failed?: boolean,
     *   allowIncomplete?: boolean }} [page]
     * @returns {Promise<{ transactions: (TransactionDetail & { verified: boolean })[], next: string | null, from_height: number,
     *   to_height: number, complete: boolean, missing: import('./history.js').Heights[] }>}
     */
    history(of: {
        account: string;
    } | {
        space: string;
        key?: string | Uint8Array;
    }, page?: Fresh & {
        before?: string | null;
        limit?: number;
        verify?: boolean;
        past?: boolean;
        failed?: boolean;
        allowIncomplete?: boolean;
    }): Promise<{
        transactions: (TransactionDetail & {
            verified: boolean;
        })[];
        next: string | null;
        from_height: number;
        to_height: number;
        complete: boolean;
        missing: import('./history.js').Heights[];
    }>;
    /**
     * The balance of an account before and after a period, and each change. Both ends are included; by default they are the first and the
     * latest block. If a node lacks a part, the others are asked. If none has all of it, the error is `incomplete`, unless
     * `allowIncomplete` is set. Lines that contradict the balances are `verification_failed`, and more than a million are `too_large`.
     * @param {string} account
     * @param {import('./statement.js').Moment | null} [since]
     * @param {import('./statement.js').Moment | null} [until]
     * @param {Fresh & { allowIncomplete?: boolean }} [options]
     * @returns {Promise<Statement>}
     */
    statement(account: string, since?: import('./statement.js').Moment | null, until?: import('./statement.js').Moment | null, options?: Fresh & {
        allowIncomplete?: boolean;
    }): Promise<Statement>;
    /**
     * The text of a file that `verifyAnswer` and `tintype verify answer` verify without any node. For an entry that
     * does not exist, it proves the absence.
     * @param {import('./save-proof.js').ProofSubject} of
     * @param {AtHeight} [at] a transaction and a block take no `height`
     * @returns {Promise<string>}
     */
    saveProof(of: import('./save-proof.js').ProofSubject, at?: AtHeight): Promise<string>;
    /** Follows the events of the chain. @param {import('./events.js').EventOptions} [options] */
    events(options?: import('./events.js').EventOptions): AsyncGenerator<import("./events.js").BlockEvent | import("./events.js").NodeEvent, void, any>;
    /** The sender of a key and its account, always the same one. @type {(key: import('./keys.js').Key) => Sender} */
    sender(key: import("./keys.js").Key): Sender;
    /** The id of the chain: that of the trusted genesis or block, or else the one that a node names. @type {() => Promise<string>} */
    chain(): Promise<string>;
    /** @returns {import('./evidence.js').SenderAccess} */
    [FOR_SENDERS](): import('./evidence.js').SenderAccess;
}
