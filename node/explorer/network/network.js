// What is known about the network. The watcher reports facts here, and `summary` says what they mean. Nothing here asks a node or the
// clock.

import { Blocks } from './blocks.js';
import { Certificates } from './certificates.js';
import { describeNodes } from './nodes.js';
import { failuresToBear, validatorsNeeded } from './quorum.js';
import { Roots } from './roots.js';

/**
 * A node whose API this page can use. `status` is its last answer, and `failed` the time at which it stopped answering. `votesSince` is the
 * time since which it says that it votes. `isConnected` is what another node says, and `null` if none has said it.
 * @typedef {{ name: string, url: string, public_key: string | null, address: string | null, isConnected: boolean | null }} Listed
 * @typedef {Listed & { isNew: boolean, status: any, failed: number | null, isSlow: boolean, behind: number, votesSince: number | null }} Endpoint
 * @typedef {{ name: string | null, address: string, public_key: string, power: number }} Validator
 * @typedef {{ count: number, from: number, isNewChain: boolean }} Reset the last of `count` times
 *   that the chain went back from a height
 * @typedef {ReturnType<Network['summary']> & { isHeld?: boolean }} Summary `isHeld` means that the lists do not move
 */

/** The transactions that are shown as they come. */
const TRANSACTIONS = 30;
/** After this time, the page describes the network also if it does not know much. */
const START_MAX_MS = 5000;
/** Sentences stay this long, so that one can read them. */
const READING_MS = 1000;

/**
 * Whether this is a node's report about waiting transactions. Each node sends one at each snapshot height.
 * @type {(transaction: any) => boolean}
 */
export const isReport = ({ operations }) => operations[0]?.kind === 'report_waiting';

export class Network {
  /** @type {{ id: string, name: string } | null} */
  chain = null;
  /** @type {Endpoint[]} */
  endpoints = [];
  /** @type {Validator[]} */
  validators = [];
  blocks = new Blocks();
  certificates = new Certificates();
  roots = new Roots();
  /** The newest transactions, or a sample of them. @type {any[]} */
  #transactions = [];
  /** Transactions that wait while no block comes. @type {any[]} */
  pending = [];
  /** The newest block that this browser has verified, and the id of its chain. @type {{ height: number, chain: string } | null} */
  verified = null;
  /**
   * What is shown in sentences.
   * @type {{ since: number, blocks: import('./blocks.js').Block[], certificate: import('./certificates.js').Certificate | null }}
   */
  #readable = { since: 0, blocks: [], certificate: null };
  /** Why an answer is not verified. @type {string | null} */
  problem = null;
  /** @type {Reset | null} */
  reset = null;

  /** When the first summary was made. */
  #start = 0;
  /** Whether a node has named the others. */
  #hasList = false;
  /** Other URLs of nodes in the list. */
  #aliases = new Set();

  /**
   * Adds nodes that the page may use, first of all the one that it comes from. Returns those that are new.
   * @type {(nodes: Listed[]) => Endpoint[]}
   */
  add(nodes) {
    for (const endpoint of this.endpoints) Object.assign(endpoint, nodes.find(({ url }) => url === endpoint.url));
    // The first list comes right after the page was opened. Nodes in later ones have just been added.
    const isNew = this.#hasList;
    this.#hasList ||= nodes.some(({ public_key }) => public_key !== null);
    const added = nodes.filter(({ url }) => !this.has(url) && !this.#aliases.has(url));
    const endpoints = added.map((node) => ({ ...node, isNew, status: null, failed: null, isSlow: false, behind: 0, votesSince: null }));
    this.endpoints.push(...endpoints);
    return endpoints;
  }

  /** @type {(url: string) => boolean} */
  has(url) {
    return this.endpoints.some((endpoint) => endpoint.url === url);
  }

  /** @type {(url: string) => boolean} */
  hasFailed(url) {
    return this.endpoints.some((endpoint) => endpoint.url === url && endpoint.failed !== null);
  }

  /** The URLs of all nodes. Those that answer come first. */
  get urls() {
    const failing = this.endpoints.filter(({ failed }) => failed !== null);
    return [...this.endpoints.filter(({ failed }) => failed === null), ...failing].map(({ url }) => url);
  }

  /** @type {(url: string, status: any, now: number) => void} */
  answered(url, status, now) {
    const endpoint = this.endpoints.find((one) => one.url === url);
    if (!endpoint) return;
    if (this.chain && this.chain.id !== status.chain_id) {
      // A testnet can begin a new chain at the same address. But if the old one goes on, another program has taken the address of a dead node.
      const goesOn = this.endpoints.some((other) => other !== endpoint && other.status && other.failed === null);
      if (goesOn || endpoint !== this.endpoints[0]) return this.failed(url, false, now);
      this.wentBack(true);
    }
    const behind = Math.max(this.height - status.height, 0);
    const votesSince = status.voting && !status.sync ? (endpoint.votesSince ?? now) : null;
    Object.assign(endpoint, { name: status.name, status, failed: null, isSlow: false, behind, votesSince });
    // The page may have been opened by another name of the same node, such as `localhost`.
    const first = this.endpoints.find((one) => one.status?.public_key === status.public_key);
    if (first !== endpoint) {
      this.endpoints = this.endpoints.filter((one) => one !== endpoint);
      this.#aliases.add(url);
    }
    this.chain ??= { id: status.chain_id, name: status.chain_name };
  }

  /**
   * Forgets all that was read from blocks which the nodes do not have any more.
   * @param {boolean} isNewChain
   */
  wentBack(isNewChain, from = this.height) {
    this.reset = { count: (this.reset?.count ?? 0) + 1, from, isNewChain };
    if (isNewChain) this.chain = null;
    // A node that is down would keep its old height.
    for (const endpoint of this.endpoints) endpoint.status &&= { ...endpoint.status, height: 0 };
    this.pending = [];
    this.problem = null;
    this.#readable = { since: 0, blocks: [], certificate: null };
    this.validators = [];
    this.blocks = new Blocks();
    this.certificates = new Certificates();
    this.roots = new Roots();
    this.#transactions = [];
    this.verified = null;
  }

  /**
   * `isSlow` means that nothing refused the request, but that no answer came in time.
   * @type {(url: string, isSlow: boolean, now: number) => void}
   */
  failed(url, isSlow, now) {
    const endpoint = this.endpoints.find((one) => one.url === url);
    if (endpoint) Object.assign(endpoint, { failed: endpoint.failed ?? now, isSlow, votesSince: null });
  }

  /** A block became final. @type {(block: import('/client/events.js').BlockEvent, now: number) => void} */
  committed(block, now) {
    this.blocks.add(block, now);
  }

  /** Contents of transactions in a block. Reports are left out, because they are many. @type {(transactions: any[]) => void} */
  contains(transactions) {
    const sent = transactions.filter((transaction) => !isReport(transaction));
    const ids = new Set(sent.map(({ id }) => id));
    const others = this.#transactions.filter(({ id }) => !ids.has(id));
    const all = [...sent, ...others].sort((a, b) => b.height - a.height || b.index - a.index);
    this.#transactions = all.slice(0, TRANSACTIONS);
  }

  /** Whether there is room in the list of transactions. */
  get lacksTransactions() {
    return this.#transactions.length < TRANSACTIONS / 2;
  }

  /**
   * The height of the newest block. More than a third of the nodes have reached it, so a single false answer does not make all others look
   * as if they were behind.
   */
  get height() {
    const heights = this.endpoints.flatMap(({ status, failed }) => (status && failed === null ? [status.height] : []));
    heights.sort((a, b) => b - a);
    return Math.max(this.blocks.last?.height ?? 0, heights[Math.floor((heights.length - 1) / 3)] ?? 0);
  }

  /** What the pages show. It is small, because it is copied to each tab several times a second. @param {number} now */
  summary(now) {
    this.#start ||= now;
    const speed = this.blocks.speed(now);
    if (now >= this.#readable.since + READING_MS || speed.blocks < 2) {
      this.#readable = { since: now, blocks: this.blocks.newest(30), certificate: this.certificates.last };
    }
    const nodes = describeNodes(this, speed.blocks, now);
    const total = this.validators.reduce((sum, { power }) => sum + power, 0);
    const voting = nodes.filter(({ isVoting }) => isVoting).map(({ power }) => power);
    return {
      now,
      // Otherwise the page would say less than the node has written into it.
      isKnown: (this.blocks.last && total > 0 && this.roots.hasHistory) || now > this.#start + START_MAX_MS || this.reset !== null,
      chain: this.chain,
      height: this.height,
      nodes,
      failuresToBear: total > 0 ? failuresToBear(voting, total) : null,
      validatorsNeeded: validatorsNeeded(this.validators.map(({ power }) => power)),
      last: this.blocks.last && { ...this.blocks.last, arrived: this.blocks.arrived },
      speed,
      bars: this.blocks.bars(now),
      blocks: this.#readable.blocks,
      certificate: this.#readable.certificate,
      movement: this.certificates.moving(now),
      problems: [...new Set(this.endpoints.flatMap(({ status, failed }) => (failed === null ? (status?.problems ?? []) : [])))],
      urls: this.urls,
      transactions: [...this.pending.filter(({ id }) => !this.#transactions.some((one) => one.id === id)), ...this.#transactions],
      agreement: this.roots.compare(nodes),
      verified: this.verified,
      problem: this.problem,
      reset: this.reset,
    };
  }
}
