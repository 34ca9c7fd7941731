// Follows the events of the chain. When a node fails, lags or sends a wrong event, another one continues after the last block that arrived.

import { checkForm, readBlockEvent } from './block-event.js';
import { LagWatch, mostTelling } from './choice.js';
import { pause } from './closing.js';
import { isDenied } from './endpoint.js';
import { invalid, TintypeError } from './error.js';
import { ANSWER_MAX_MS, connect, QUIET, unreadable } from './event-source.js';
import { escape, query } from './http.js';
import { readIdentity } from './identity.js';
import { asRequest, checkOptions, spaceName } from './input.js';
import { headAfter, positionOf, readPosition, wentBack } from './position.js';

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
export const SEEN_NOTHING = Symbol('seen nothing');

const RETRY_MS = 500;
/** Attempts until nodes that do not answer no longer count, if all others have failed for good. */
const REFUSALS_MAX = 60;
const LASTING = /^(pruned|not_followed|verification_failed|unverified|incomplete|unsupported_protocol|no_cryptography)$/;

/** Whether asking this node again would not help. @type {(error: TintypeError) => boolean} */
const isLasting = ({ code, details }) => LASTING.test(code) || isDenied(code) || details.unreadable === true;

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
export async function* follow(client, reads, options, signal, derive, onStart) {
  checkOptions(options, ['from', 'after', 'account', 'space', 'key', 'details', 'failed', 'maxAge', 'signal']);
  const follower = asRequest(() => new Follower(client, reads, options, signal));
  try {
    const start = await follower.begin(options);
    if (start?.height && !signal.aborted) await onStart?.(positionOf(start));
    while (!signal.aborted) {
      const connection = await follower.connect();
      if (!connection || !(yield* follower.read(connection, derive))) await pause(RETRY_MS, signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

class Follower {
  #client;
  #reads;
  #lifetime;
  /** A verifier of its own goes forward block by block, however far ahead the client's reads are. */
  #verifier;
  #filter;
  /** @type {Omit<Asked, 'hasProofs'>} */
  #asked;
  /** The newest block that the caller has. @type {SeenBlock | undefined} */
  #seen;
  #next;
  /** Whether nothing but a height says where the caller was. */
  #hasOnlyHeight;
  /** The nodes that have failed for good at the next block. @type {Map<string, TintypeError>} */
  #faulty = new Map();
  #refusals = 0;

  /**
   * @param {Client} client
   * @param {Reads} reads
   * @param {EventOptions} options
   * @param {AbortSignal} signal
   */
  constructor(client, reads, options, signal) {
    const { from, after, key, details, failed } = options;
    const account = options.account == null ? null : readIdentity('tt', options.account, 'account');
    const space = options.space == null ? null : spaceName('space', options.space);
    const isFiltered = account !== null || space !== null;
    this.#client = client;
    this.#reads = reads;
    this.#lifetime = { signal };
    this.#verifier = reads.verifying()?.fork(client);
    this.#filter = query({ account, space, details, failed: failed || null }).replace('?', '&') + (key === undefined ? '' : `&key=${escape(key)}`);
    this.#asked = { account, isFiltered, hasDetails: isFiltered || `${details}` === 'true', allowsUnverified: reads.allowsUnverified };
    const isGiven = after != null || (after === undefined && 'after' in options && from == null);
    const start = isGiven ? readPosition(after) : undefined;
    this.#seen = start?.block;
    // The block of a payment may have further payments.
    const continued = start && start.block.height + (start.payment ? 0 : 1);
    this.#next = Math.max(Number(from ?? continued ?? 0), 1);
    this.#hasOnlyHeight = from != null && this.#next !== continued && !(SEEN_NOTHING in options);
  }

  /** Finds the start of a stream that begins now, and returns the block before it. @param {EventOptions} options */
  async begin({ from, maxAge }) {
    if (from != null || this.#seen) return undefined;
    const newest = await this.#reads.present({ maxAge }, this.#lifetime);
    [this.#seen, this.#next] = [newest, newest.height + 1];
    return newest;
  }

  /** Connects to the first node that can continue. Null if it is worth trying again. @returns {Promise<Connection | null>} */
  async connect() {
    /** @type {TintypeError[]} */
    const errors = [];
    const attempt = (/** @type {string} */ url) =>
      this.#open(url).catch((error) => {
        if (error instanceof TintypeError) errors.push(error);
        throw error;
      });
    try {
      return await this.#client.ask(attempt);
    } catch (/** @type {any} */ error) {
      const fatal = errors.find(({ code }) => code === 'chain_went_back' || code === 'bad_request');
      if (fatal) throw fatal;
      const lasting = errors.filter(isLasting);
      if (lasting.length === 0) return null;
      // A node with another error may still have the blocks.
      if (lasting.length === error.details.codes?.length || ++this.#refusals >= REFUSALS_MAX) throw mostTelling(lasting);
      return null;
    }
  }

  /** Opens the stream of a node whose chain has the caller's last block. @type {(url: string) => Promise<Connection>} */
  async #open(url) {
    if (this.#faulty.has(url)) throw this.#faulty.get(url);
    const node = this.#client.endpoint(url).during(this.#lifetime);
    const head = await headAfter(node, this.#seen, AbortSignal.timeout(ANSWER_MAX_MS));
    const path = `/v1/events?from=${this.#next}${this.#filter}${this.#verifier ? '&proof=true' : ''}`;
    return { node, head, ...(await connect(node, path)) };
  }

  /**
   * Yields the events of a connection until it ends. Returns whether to connect again at once.
   * @type {<T>(connection: Connection, derive: (event: BlockEvent | NodeEvent) => Promise<T>) => AsyncGenerator<T, boolean>}
   */
  async *read(connection, derive) {
    const { node, head, events } = connection;
    const [first, watch] = [this.#next, new LagWatch()];
    try {
      for await (const given of events) {
        if (given === QUIET) {
          if (await this.#preferNodesAhead(node.url, watch, { ...head, height: Math.max(head.height, this.#seen?.height ?? 0) })) return true;
          continue;
        }
        checkForm(node, given);
        if (given.event === 'block') {
          if (given.height >= this.#next) yield await this.#takeBlock(connection, given, derive);
        } else if (given.alarm === 'blocks_undone') {
          if (this.#hasOnlyHeight) throw undone(given, this.#next - 1, head);
        } else if (!this.#asked.isFiltered) {
          yield await derive({ ...given, verified: false });
        }
      }
    } catch (thrown) {
      const error = thrown instanceof TintypeError ? thrown : unreadable(node, thrown);
      if (error.code === 'chain_went_back') throw error;
      if (isLasting(error)) this.#faulty.set(node.url, error);
    } finally {
      connection.close();
    }
    // A node whose streams break off before their first block is no better than one that does not answer.
    if (this.#next === first) this.#client.nodes = [...this.#client.nodes].sort((a, b) => Number(a === node.url) - Number(b === node.url));
    return this.#next > first || this.#faulty.has(node.url);
  }

  /** Checks a block, and moves on only if all of it can be used. @type {<T>(connection: Connection, given: any, derive: (event: BlockEvent) => Promise<T>) => Promise<T>} */
  async #takeBlock({ node, head }, given, derive) {
    const { event, header } = await readBlockEvent(this.#reads.checked(node, Infinity, this.#verifier), given, { ...this.#asked, hasProofs: Boolean(this.#verifier) });
    const [{ height, hash, time }, seen] = [event, this.#seen];
    if (header && !this.#asked.isFiltered && height !== this.#next) throw invalid(`its events leave out block ${this.#next}`);
    // The node's status has no proof, but this header has one.
    if (header && seen?.height && (height === seen.height ? hash !== seen.hash : height === seen.height + 1 && header.parent !== seen.hash)) {
      throw wentBack(seen, head);
    }
    const derived = await derive(event);
    if (height >= (seen?.height ?? 0)) this.#seen = { chain: header?.chain ?? head.chain, height, hash, time };
    this.#next = height + 1;
    this.#hasOnlyHeight = false;
    this.#refusals = 0;
    this.#faulty.clear();
    return derived;
  }

  /**
   * Puts the nodes first that have left `url` behind, and returns whether there are any.
   * @type {(url: string, watch: LagWatch, known: SeenBlock) => Promise<boolean>}
   */
  async #preferNodesAhead(url, watch, known) {
    const client = this.#client;
    const others = client.nodes.filter((other) => other !== url && !this.#faulty.has(other)).map((other) => client.endpoint(other));
    const ahead = (await watch.nodesAhead(client.endpoint(url), others, known)).map((node) => node.url);
    if (ahead.length === 0) return false;
    // The list may have been replaced meanwhile.
    client.nodes = [...new Set([...ahead.filter((other) => client.nodes.includes(other)), ...client.nodes])];
    return true;
  }
}

/** The error for the alarm `blocks_undone`. @type {(alarm: { message: string, subject: string }, seen_height: number, head: SeenBlock) => TintypeError} */
function undone({ message, subject }, seen_height, { height, chain }) {
  const help = `discard what you derived from the undone blocks, and start again with \`from: ${subject}\`; or pass a position as \`after\``;
  return new TintypeError('chain_went_back', message, help, { seen_height, height, chain });
}
