import { Endpoint } from './endpoint.js';
import { FOR_SENDERS } from './evidence.js';
import { readRange } from './key-range.js';
import { Sender } from './sender.js';
import type { Account, AtHeight, Block, ClientOptions, Fresh, PageOptions, Source, Space, SpaceRecord, TransactionStatus } from './answers.js';
import type { BlockEvent, DetailedBlockEvent, NodeEvent } from './block-event.js';
import type { Stream } from './closing.js';
import type { EventOptions } from './events.js';
import type { Payment, PaymentOptions } from './incoming.js';
import type { After } from './position.js';
import type { Receipt } from './programs.js';
import type { Statement } from './statement.js';
/**
 * Reads one chain. If a node does not answer, lacks the data, or answers wrongly, the next one is asked.
 *
 * An unknown option is `bad_request`, unless the object has every option of the method besides `minHeight` and `maxAge`. So you can pass an
 * answer or an event to read at its `height`. Reads and `send` can be passed to `Array.map`.
 *
 * No URL can name a key or space `.` or `..`, so it is read with a range proof, which needs cryptography. A page of such a key's history can
 * be short although `next` is set, and such a space has no `history`.
 */
export declare class Client {
    #private;
    nodes: string[];
    /**
     * @param {string | URL | (string | URL)[]} [nodes] URLs of nodes or their explorers, or `HOST:PORT`. By default the one that the
     *   page comes from. A path and a `USER:PASSWORD@` in one are for its proxy
     * @param {ClientOptions} [options]
     */
    constructor(nodes?: string | URL | (string | URL)[], options?: ClientOptions);
    /** Ends all reads with the error `closed`, and closes all senders and streams. */
    close(): void;
    [Symbol.asyncDispose](): Promise<void>;
    /** One of `nodes` with its token and password. A URL that was added later has none. @type {(url: string) => Endpoint} */
    endpoint(url: string): Endpoint;
    /**
     * Calls `attempt` for one node after the other, until it succeeds. Nodes that fail are asked last from then on. If all fail, the error
     * has the codes of all in `details.codes`.
     * @template T
     * @param {(node: string) => Promise<T>} attempt
     */
    ask<T>(attempt: (node: string) => Promise<T>): Promise<T>;
    /** Later reads answer from this block or a newer one. Senders call this. @type {(block: import('./position.js').SeenBlock) => void} */
    noteWrite(block: import("./position.js").SeenBlock): void;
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
    /** The transaction that an account has applied under a reference. The error is `not_found` if there is none. */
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
     * A block by its height or hash. `details` adds the contents of its transactions. Its `protocol_version` is the one in force.
     * @param {number | string} [name]
     * @param {Fresh & { details?: boolean }} [options]
     * @returns {Promise<Block>}
     */
    block(name?: number | string, options?: Fresh & {
        details?: boolean;
    }): Promise<Block>;
    /**
     * If its block may be pruned, `not_found` has `details.first_height_searched`, and `details.complete` is false.
     * @returns {Promise<TransactionStatus>}
     */
    transaction(/** @type {string} */ id: string, /** @type {Fresh} */ options?: Fresh): Promise<TransactionStatus>;
    /**
     * The transactions of an account, a space or a record, newest first. `before` is `next` of the page before. Each one is verified with its
     * path, unless `verify` is false or it is before the trusted block. That none is missing is the word of the node. `past` includes the chains
     * that this one continues, and is true by default. What one node lacks comes from the others. A page that reaches blocks which no node has
     * searched is the error `incomplete`, unless `allowIncomplete` is set. With only `space`, `failed` adds the failed calls of its program.
     * @param {{ account: string } | { space: string, key?: string | Uint8Array }} of
     * @param {Fresh & { before?: string | null, limit?: number, verify?: boolean, past?: boolean, failed?: boolean,
     *   allowIncomplete?: boolean }} [page]
     * @returns {Promise<import('./history.js').HistoryPage>}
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
    }): Promise<import('./history.js').HistoryPage>;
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
    /**
     * @overload
     * @param {EventOptions & ({ account: string } | { space: string })} options
     * @returns {Stream<DetailedBlockEvent>}
     */
    /**
     * @overload
     * @param {EventOptions & { details: true }} options
     * @returns {Stream<DetailedBlockEvent | NodeEvent>}
     */
    /**
     * @overload
     * @param {EventOptions} [options]
     * @returns {Stream<BlockEvent | NodeEvent>}
     */
    /**
     * Follows the events of the chain.
     * @param {EventOptions} [options]
     * @returns {Stream<BlockEvent | NodeEvent>}
     */
    events(options: EventOptions & ({
        account: string;
    } | {
        space: string;
    })): Stream<DetailedBlockEvent>;
    /**
     * @overload
     * @param {EventOptions & ({ account: string } | { space: string })} options
     * @returns {Stream<DetailedBlockEvent>}
     */
    /**
     * @overload
     * @param {EventOptions & { details: true }} options
     * @returns {Stream<DetailedBlockEvent | NodeEvent>}
     */
    /**
     * @overload
     * @param {EventOptions} [options]
     * @returns {Stream<BlockEvent | NodeEvent>}
     */
    /**
     * Follows the events of the chain.
     * @param {EventOptions} [options]
     * @returns {Stream<BlockEvent | NodeEvent>}
     */
    events(options: EventOptions & {
        details: true;
    }): Stream<DetailedBlockEvent | NodeEvent>;
    /**
     * @overload
     * @param {EventOptions & ({ account: string } | { space: string })} options
     * @returns {Stream<DetailedBlockEvent>}
     */
    /**
     * @overload
     * @param {EventOptions & { details: true }} options
     * @returns {Stream<DetailedBlockEvent | NodeEvent>}
     */
    /**
     * @overload
     * @param {EventOptions} [options]
     * @returns {Stream<BlockEvent | NodeEvent>}
     */
    /**
     * Follows the events of the chain.
     * @param {EventOptions} [options]
     * @returns {Stream<BlockEvent | NodeEvent>}
     */
    events(options?: EventOptions): Stream<BlockEvent | NodeEvent>;
    /**
     * Follows the payments to an account, each once and in order. `after` is the last saved position. Without one, or with null, the
     * stream begins at `options.from`, or else at its first read. `undefined` is `bad_request`, because it could skip payments.
     * A node could omit a payment, which a `statement` would show.
     * @param {string} account
     * @param {[] | [after: After | null, options?: PaymentOptions]} start
     * @returns {Stream<Payment>}
     */
    payments(account: string, ...start: [] | [after: After | null, options?: PaymentOptions]): Stream<Payment>;
    /** The sender of a key and its account: the same one, until it is closed. @type {(key: import('./keys.js').Key) => Sender} */
    sender(key: import("./keys.js").Key): Sender;
    /** The id of the chain: that of the trusted genesis or block, or else the one that a node names. @type {() => Promise<string>} */
    chain(): Promise<string>;
    /** @returns {import('./evidence.js').SenderAccess} */
    [FOR_SENDERS](): import('./evidence.js').SenderAccess;
}
