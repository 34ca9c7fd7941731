import { connect } from './event-source.js';
import type { BlockEvent, NodeEvent } from './block-event.js';
import type { Client } from './client.js';
import type { Endpoint } from './endpoint.js';
import type { After, Position, SeenBlock } from './position.js';
import type { Reads } from './reads.js';
export type EventOptions = {
    /**
     * the height of the first block. By default the one after the newest block
     */
    from?: number;
    /**
     * the last `position` of an earlier stream. This one continues after it, and fails if the chain does not
     * have its block any more
     */
    after?: After | null;
    /**
     * only transactions that concern this account
     */
    account?: string;
    /**
     * only transactions with changes in this space
     */
    space?: string;
    /**
     * with `space`: only records whose keys begin with this
     */
    key?: string | Uint8Array;
    /**
     * includes the `details` of the transactions, as with a filter
     */
    details?: boolean;
    /**
     * with `space`: also the failed calls of its program
     */
    failed?: boolean;
    /**
     * how old the newest block may be, for a stream that begins now
     */
    maxAge?: import('./age.js').Duration;
    /**
     * ends the stream
     */
    signal?: AbortSignal;
};
export type Connection = {
    node: Endpoint;
    head: SeenBlock;
} & Awaited<ReturnType<typeof connect>>;
/** @import { Asked, BlockEvent, NodeEvent } from './block-event.js' */
/** @import { Client } from './client.js' */
/** @import { Endpoint } from './endpoint.js' */
/** @import { After, Position, SeenBlock } from './position.js' */
/** @import { Reads } from './reads.js' */
/**
 * A stream reads only as fast as your loop takes its events, and throws when all nodes have failed for good. With only `from`, it notices an
 * earlier restore, but no other rollback, so save positions.
 * @typedef {object} EventOptions
 * @property {number} [from] the height of the first block. By default the one after the newest block
 * @property {After | null} [after] the last `position` of an earlier stream. This one continues after it, and fails if the chain does not
 *   have its block any more
 * @property {string} [account] only transactions that concern this account
 * @property {string} [space] only transactions with changes in this space
 * @property {string | Uint8Array} [key] with `space`: only records whose keys begin with this
 * @property {boolean} [details] includes the `details` of the transactions, as with a filter
 * @property {boolean} [failed] with `space`: also the failed calls of its program
 * @property {import('./age.js').Duration} [maxAge] how old the newest block may be, for a stream that begins now
 * @property {AbortSignal} [signal] ends the stream
 */
/** @typedef {{ node: Endpoint, head: SeenBlock } & Awaited<ReturnType<typeof connect>>} Connection */
/** The option of a caller that has seen nothing before `from`, so that blocks which a restore has undone there do not matter. */
export declare const SEEN_NOTHING: unique symbol;
/**
 * Yields what `derive` makes of each event. Each block comes once and in order. The stream ends with `signal`, or with an error if the
 * chain went back, or if all nodes have failed for good. An error of `derive` is one of the node.
 * @template T
 * @param {Client} client
 * @param {Reads} reads
 * @param {EventOptions} options
 * @param {AbortSignal} signal
 * @param {(event: BlockEvent | NodeEvent) => Promise<T>} derive
 * @param {(position: Position) => unknown} [onStart] gets the position of a stream that begins now
 * @returns {AsyncGenerator<T, void>}
 */
export declare function follow<T>(client: Client, reads: Reads, options: EventOptions, signal: AbortSignal, derive: (event: BlockEvent | NodeEvent) => Promise<T>, onStart?: (position: Position) => unknown): AsyncGenerator<T, void>;
