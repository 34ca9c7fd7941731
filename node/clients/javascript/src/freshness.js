// Keeps reads from answering with a state that is older than the client's own writes.
//
// The client compares the heights itself, so this needs nothing from the nodes.

import { CURRENT_MS, newestNode } from './choice.js';
import { behind, contradicts, headOf } from './position.js';

/** @typedef {import('./endpoint.js').Endpoint} Endpoint */
/** @typedef {import('./position.js').SeenBlock} SeenBlock */
/**
 * `heightOf` is the height of an answer's state: `Infinity` if it holds at any later one, and null
 * if it does not say. `isPast` marks a read of a given height: an entry that is missing there stays so.
 * @typedef {{ minHeight?: number | null, heightOf: (answer: any) => number | null, isPast?: boolean }} Wanted
 */

/** How long a read waits for a node to catch up. A chain that went back has a new block by then. */
const WAIT_MS = 5000;
const PAUSE_MIN_MS = 10;
const PAUSE_MAX_MS = 250;
/** The errors that a node may have only because it is behind. */
export const ABSENT = /^(not_found|future_height)$/;

/**
 * Repeats a read while a node lacks a height. A node whose block is too old will not catch up that soon.
 * @type {<T>(read: (watch: (error: any) => never) => Promise<T>) => Promise<T>}
 */
async function repeatWhileBehind(read) {
  const deadline = Date.now() + WAIT_MS;
  for (let pause_ms = PAUSE_MIN_MS; ; pause_ms = Math.min(2 * pause_ms, PAUSE_MAX_MS)) {
    let isLagging = false;
    try {
      return await read((error) => {
        isLagging ||= error?.code === 'behind' && error.details.age_ms === undefined;
        throw error;
      });
    } catch (/** @type {any} */ error) {
      if (ABSENT.test(error.code) || !isLagging || Date.now() > deadline) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, pause_ms));
  }
}

export class Freshness {
  /** The newest block with a transaction of this client. @type {SeenBlock | undefined} */
  written;
  /** The node that was last found to be current, and until when that holds. */
  #current = { node: '', until: 0 };
  /** @type {Promise<void> | undefined} */
  #choosing;

  /**
   * @param {Pick<import('./client.js').Client, 'ask' | 'nodes' | 'endpoint'>} client
   * @param {(node: Endpoint, head: SeenBlock, written: SeenBlock) => Promise<boolean>} confirm whether
   *   to believe that the chain went back
   */
  constructor(client, confirm) {
    this.client = client;
    this.confirm = confirm;
  }

  /** @type {(block: SeenBlock) => void} */
  wrote(block) {
    if (!this.written || block.height > this.written.height || block.time > this.written.time) this.written = block;
  }

  /** Puts a node first that is not behind the others. */
  async #choose() {
    const { url: node } = await newestNode(this.client.nodes.map((url) => this.client.endpoint(url)));
    // The list may have been replaced meanwhile.
    this.client.nodes = [...this.client.nodes].sort((a, b) => Number(b === node) - Number(a === node));
    this.#current = { node, until: Date.now() + CURRENT_MS };
    this.#choosing = undefined;
  }

  /**
   * Like `ask` of a client with the same nodes, but only a node that is new enough counts.
   * @template T
   * @param {Freshness['client']} client
   * @param {Wanted} wanted
   * @param {(node: Endpoint) => Promise<T>} attempt
   * @returns {Promise<T>}
   */
  async ask(client, wanted, attempt) {
    const written = this.written;
    const { nodes } = this.client;
    if (nodes.length > 1 && (nodes[0] !== this.#current.node || Date.now() > this.#current.until)) await (this.#choosing ??= this.#choose());
    // Writes that end during a read do not count for it, or a busy client might never get an answer.
    return repeatWhileBehind((watch) => client.ask((node) => this.#read(client.endpoint(node), this.written && written, wanted, attempt).catch(watch)));
  }

  /**
   * Waits for this node to reach `wanted.minHeight`, and asks no other.
   * @template T
   * @param {Endpoint} node
   * @param {Wanted} wanted
   * @param {(node: Endpoint) => Promise<T>} attempt
   * @returns {Promise<T>}
   */
  askOne(node, wanted, attempt) {
    return repeatWhileBehind((watch) => this.#read(node, undefined, wanted, attempt).catch(watch));
  }

  /**
   * @type {<T>(node: Endpoint, written: SeenBlock | undefined, wanted: Wanted, attempt: (node: Endpoint)
   *   => Promise<T>) => Promise<T>}
   */
  async #read(node, written, wanted, attempt) {
    const needed = Math.max(Number(wanted.minHeight ?? 0), written?.height ?? 0);
    const answer = attempt(node);
    if (needed === 0) return answer;
    const height = await answer.then(wanted.heightOf, ({ code, details }) =>
      ABSENT.test(code) && !(wanted.isPast && code === 'not_found') ? (details.height ?? details.absence?.height) : Infinity,
    );
    if (height >= needed) return answer;
    const head = await headOf(node);
    if (written && contradicts(written, head) && (await this.confirm(node, head, written))) {
      if (this.written === written) this.written = undefined;
      return this.#read(node, undefined, wanted, attempt);
    }
    // The node may have caught up only after its answer.
    if (height == null && head.height >= needed) return attempt(node);
    throw behind(node, height ?? head.height, needed);
  }
}
