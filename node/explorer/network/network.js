// What is known about the network. The watcher reports facts here, and `summary` says what they mean. Nothing here asks a node or the
// clock.

import { isSent } from '../../clients/javascript/src/meaning.js';
import { Blocks } from './blocks.js';
import { Certificates } from './certificates.js';
import { activeFaults } from './faults.js';
import { blameSentries, findLinks } from './links.js';
import { addSides, addVerdicts, describeNodes, findWitness, isLeftBehind } from './nodes.js';
import { validatorsNeeded } from './quorum.js';
import { Roots } from './roots.js';

/**
 * A node whose API this page can use. `status` is its last answer, and `failed` the time at which it stopped answering. `isConnected` is
 * what another node says, and `null` if none has said it.
 * @typedef {{ name: string, url: string, public_key: string | null, address: string | null, isConnected: boolean | null,
 *   sentry?: string | null }} Listed
 * @typedef {Listed & { isNew: boolean, status: any, failed: number | null, behind: number,
 *   barrier: import('./access.js').Barrier | null, refusal?: string, isHanging?: boolean,
 *   peerKeys?: string[], formerPeerKeys?: string[] }} Endpoint `refusal` is why a `locked` node refuses the page
 * @typedef {{ address: string, public_key: string, power: number }} Validator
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
/** A `Date` header has whole seconds and takes time to arrive, so a smaller difference is noise. */
const CLOCK_NOISE_MS = 3000;

export class Network {
  /** @type {{ id: string, name: string } | null} */
  chain = null;
  /** @type {Endpoint[]} */
  endpoints = [];
  /** @type {Validator[]} */
  validators = [];
  /** By their public keys. @type {Map<string, string | null>} */
  validatorNames = new Map();
  /** The names of the validators in the genesis. @type {string[]} */
  founders = [];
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
  /** How far the node's clock is ahead of the browser's. */
  #clockOffsetMs = 0;
  /** The highest block that a node has reported, and when. */
  #highest = { height: 0, at: 0 };
  /** When a node has last answered. */
  #answeredAt = 0;

  /**
   * Reads the node's clock from the `Date` header of an answer. Browsers hide that header for other origins.
   * @type {(date: string | null, now: number) => void}
   */
  readClock(date, now) {
    if (!date) return;
    const offset = Date.parse(date) - now;
    if (Math.abs(offset - this.#clockOffsetMs) > CLOCK_NOISE_MS) this.#clockOffsetMs = offset;
  }

  /**
   * Adds nodes that the page may use, first of all the one that it comes from. Returns those that are new.
   * @type {(nodes: Listed[]) => Endpoint[]}
   */
  add(nodes) {
    for (const endpoint of this.endpoints) {
      // The page may know its own node by another URL than the list does.
      const alias = nodes.find(({ public_key }) => public_key === endpoint.status?.public_key);
      Object.assign(endpoint, alias && { sentry: alias.sentry, address: alias.address }, nodes.find(({ url }) => url === endpoint.url));
    }
    // The first list comes right after the page was opened. Nodes in later ones have just been added.
    const isNew = this.#hasList;
    this.#hasList ||= nodes.some(({ public_key }) => public_key !== null);
    const added = nodes.filter(({ url }) => !this.find(url) && !this.#aliases.has(url));
    const endpoints = added.map((node) => ({ ...node, isNew, status: null, failed: null, behind: 0, barrier: null }));
    this.endpoints.push(...endpoints);
    return endpoints;
  }

  /** Forgets the nodes that the page's own one has stopped listing. @param {Listed[]} nodes */
  keepOnly(nodes) {
    this.endpoints = this.endpoints.filter(({ url }, index) => index === 0 || nodes.some((node) => node.url === url));
  }

  /**
   * Takes the names from a node's list of validators, and the list itself until one is verified.
   * @param {(Validator & { name: string | null })[]} validators
   */
  nameValidators(validators) {
    this.validatorNames = new Map(validators.map(({ public_key, name }) => [public_key, name]));
    if (!this.verified) this.validators = validators;
  }

  /** @type {(url: string) => Endpoint | undefined} */
  find(url) {
    return this.endpoints.find((endpoint) => endpoint.url === url);
  }

  /** @type {(url: string) => boolean} */
  hasFailed(url) {
    return this.find(url)?.failed !== null;
  }

  get answering() {
    return this.endpoints.filter(({ status, failed }) => status && failed === null);
  }

  /**
   * The nodes to ask: those that answer, or else all. A client asks each of them for what the first
   * one lacks, and one behind a firewall would hold up every search. Nodes that are cut off come last.
   */
  get urls() {
    const { answering } = this;
    answering.sort((a, b) => Number(isLeftBehind(a, answering)) - Number(isLeftBehind(b, answering)));
    return (answering.length > 0 ? answering : this.endpoints).map(({ url }) => url);
  }

  /** @type {(url: string, status: any, now: number) => void} */
  answered(url, status, now) {
    const endpoint = this.find(url);
    if (!endpoint) return;
    if (this.chain && this.chain.id !== status.chain_id) {
      // A testnet can begin a new chain at the same address. But if the old one goes on, another program has taken the address of a dead node.
      const goesOn = this.answering.some((other) => other !== endpoint);
      if (goesOn || endpoint !== this.endpoints[0]) return this.failed(url, now, 'foreign');
      this.wentBack(true);
    }
    // The first height says nothing about when it was reached.
    if (status.height > this.#highest.height) this.#highest = { height: status.height, at: endpoint.status ? now : this.#highest.at };
    this.#answeredAt = now;
    const behind = Math.max(this.height - status.height, 0);
    Object.assign(endpoint, { status, failed: null, behind, barrier: null });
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
    if (isNewChain) [this.chain, this.founders] = [null, []];
    this.#highest = { height: 0, at: 0 };
    // A node that is down would keep its old height.
    for (const endpoint of this.endpoints) endpoint.status &&= { ...endpoint.status, height: 0, fault_tolerance: null };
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

  /** A node has listed its peers. Only the nodes that the page shows are kept. @type {(url: string, keys: string[]) => void} */
  listedPeers(url, keys) {
    const endpoint = this.find(url);
    if (!endpoint) return;
    const shown = [...this.validators, ...this.endpoints, ...this.endpoints.map(({ status }) => status)].map((one) => one?.public_key);
    endpoint.peerKeys = keys.filter((key) => shown.includes(key));
    endpoint.formerPeerKeys = [...new Set([...(endpoint.formerPeerKeys ?? []), ...endpoint.peerKeys])];
  }

  /** @type {(url: string, now: number, barrier?: Endpoint['barrier'], how?: { refusal?: string, isHanging?: boolean }) => void} */
  failed(url, now, barrier = null, { refusal = '', isHanging = false } = {}) {
    const endpoint = this.find(url);
    if (endpoint) Object.assign(endpoint, { failed: endpoint.failed ?? now, barrier, refusal, isHanging });
  }

  /** The node whose token the page needs, because no other one answers. */
  get locked() {
    const found = this.answering.length === 0 && this.endpoints.find(({ barrier }) => barrier === 'locked');
    return found ? { url: found.url, refusal: found.refusal ?? '' } : null;
  }

  /** A block became final. @type {(block: import('../../clients/javascript/src/block-event.js').BlockEvent, now: number) => void} */
  committed(block, now) {
    this.blocks.add(block, now);
  }

  /** Contents of transactions in a block. Reports are left out, because they are many. @type {(transactions: any[]) => void} */
  contains(transactions) {
    const sent = transactions.filter(isSent);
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
    const heights = this.answering.map(({ status }) => status.height);
    heights.sort((a, b) => b - a);
    return Math.max(this.blocks.last?.height ?? 0, heights[Math.floor((heights.length - 1) / 3)] ?? 0);
  }

  /** The first block that an answering node keeps. It rises while the nodes prune. */
  get earliest() {
    const heights = this.answering.flatMap(({ status }) => status.earliest_block ?? []);
    return heights.length > 0 ? Math.min(...heights) : 1;
  }

  /** What the pages show. It is small, because it is copied to each tab several times a second. @param {number} now */
  summary(now) {
    this.#start ||= now;
    const speed = this.blocks.speed(now);
    if (now >= this.#readable.since + READING_MS || speed.blocks < 2) {
      this.#readable = { since: now, blocks: this.blocks.newest(30), certificate: this.certificates.last };
    }
    const witness = findWitness(this.answering, speed.blocks);
    const faults = activeFaults(this.answering.map(({ status }) => status));
    const nodes = describeNodes(this, witness?.status.absent_validators, speed.blocks, now);
    addVerdicts(nodes, this.roots);
    blameSentries(nodes);
    addSides(nodes, faults);
    return {
      now,
      /** `now` on the node's clock, to compare with times that nodes report. */
      nodeNow: now + this.#clockOffsetMs,
      // Otherwise the page would say less than the node has written into it.
      isKnown: (this.blocks.last && this.validators.length > 0 && this.roots.hasHistory) || now > this.#start + START_MAX_MS || this.reset !== null,
      locked: this.locked,
      chain: this.chain,
      height: this.height,
      nodes,
      links: findLinks(nodes, faults),
      /** @type {import('./nodes.js').Tolerance | undefined} */
      tolerance: witness && { ...witness.status.fault_tolerance, url: witness.url },
      earliest: this.earliest,
      validatorsNeeded: validatorsNeeded(this.validators.map(({ power }) => power)),
      last: this.blocks.last && { ...this.blocks.last, arrived: this.blocks.arrived },
      /** For how long the nodes' answers have shown no new block. A page that was frozen, or whose stream hangs, has seen no stall. */
      stillMs: this.#answeredAt - Math.max(this.blocks.arrived, this.#highest.at),
      speed,
      bars: this.blocks.bars(now),
      blocks: this.#readable.blocks,
      certificate: this.#readable.certificate,
      movement: this.certificates.moving(now),
      problems: [...new Set(this.answering.flatMap(({ status }) => status.problems))],
      faults,
      urls: this.urls,
      transactions: [...this.pending.filter(({ id }) => !this.#transactions.some((one) => one.id === id)), ...this.#transactions],
      snapshots: this.roots.snapshots,
      columns: this.roots.columns(nodes),
      verified: this.verified,
      problem: this.problem,
      reset: this.reset,
    };
  }
}
