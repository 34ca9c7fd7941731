// Watches the network, and publishes a summary of it. One watcher serves all tabs of a browser (`worker.js`).
//
// It must cost the nodes little, whatever the load. It asks for the status of each node some times a second, follows the blocks of one of
// them, and opens a few blocks in a second at most.

import { open, parseJson, request } from '../../clients/javascript/src/http.js';
import { findBarrier, HOME, isLoopback } from './access.js';
import { BlockReader } from './block-reader.js';
import { LINKED_MAX } from './links.js';
import { Network } from './network.js';
import { PageClient, withToken } from './page-client.js';
import { Repeater } from './repeater.js';
import { RootReader } from './root-reader.js';
import { askNode, REQUEST_MS } from './survey.js';
import { onTokens, tokenOf } from './tokens.js';

const STATUS_MS = 400;
/** A node that takes longer does not answer. */
const ANSWER_MAX_MS = 2500;
/** A node that the page may not ask is tried again only after this time. */
const BARRED_MS = 3000;
const NODES_MS = 1000;
/** An idle chain pauses for a second between its blocks. */
const PAUSE_MS = 1500;
const PENDING = 12;
const ROOTS_MS = 1000;
/** A node's peers are read when their number changes, and otherwise this often. */
const PEERS_MS = 5000;
/** The summary is published at most this often, and at least once a second, because it has times in it. */
const PUBLISH_MIN_MS = 150;
const PUBLISH_MAX_MS = 1000;

export class Watcher {
  #network = new Network();
  #client = new PageClient([]);
  #repeater = new Repeater();
  #roots = new RootReader(this.#network.roots);
  #blocks;
  #publish;
  #published = 0;
  /** @type {WeakMap<object, { count: number, nodes: number, at: number }>} */
  #peersRead = new WeakMap();
  /** @type {any} */
  #timer = null;

  /** @param {(summary: Summary) => void} publish */
  constructor(publish) {
    this.#publish = publish;
    this.#blocks = new BlockReader(this.#network, this.#client, this.#repeater, () => this.#changed());
    this.#addNodes([{ name: '', url: HOME, public_key: null, address: null, isConnected: null }]);
    this.#repeater.repeat(NODES_MS, () => this.#readNodes());
    this.#repeater.repeat(PUBLISH_MIN_MS, () => this.#readRoots());
    this.#repeater.repeat(PUBLISH_MAX_MS, async () => this.#changed());
    this.#blocks.follow();
    onTokens(() => this.#repeater.wake());
  }

  /** Whether a page is visible. Otherwise the nodes are asked rarely. @param {boolean} isWatched */
  set isWatched(isWatched) {
    this.#repeater.isWatched = isWatched;
  }

  get summary() {
    return this.#network.summary(Date.now());
  }

  /** Publishes the summary soon. */
  #changed() {
    const publish = () => {
      this.#timer = null;
      // The first summary with content is not delayed.
      if (this.#network.chain) this.#published = Date.now();
      this.#publish(this.summary);
    };
    this.#timer ??= setTimeout(publish, Math.max(this.#published + PUBLISH_MIN_MS - Date.now(), 0));
  }

  /** Reads the other nodes and the names of the validators, and these until they are verified. */
  async #readNodes() {
    if (this.#network.founders.length === 0) this.#network.founders = (await this.#client.get('/v1/genesis')).validators.map(({ name }) => `${name}`);
    this.#network.nameValidators((await this.#client.get('/v1/validators')).validators);
    const [source] = this.#network.urls;
    // Another host has its own names and addresses for the nodes. Those of a testnet have one list.
    if (source === HOME || isLoopback(source)) {
      const { nodes } = await request(withToken(source), '/v1/network');
      const listed = nodes.map(({ name, http, public_key = null, address = null, connected = null, sentry = null }) => {
        return { name: `${name}`, url: http, public_key, address, isConnected: connected, sentry };
      });
      if (source === HOME) this.#network.keepOnly(listed);
      this.#addNodes(listed.filter(({ url }) => /^https?:/i.test(url)));
    }
    await this.#readPending();
  }

  async #readRoots() {
    const { roots, chain } = this.#network;
    if (!chain) return;
    if (this.#roots.roots !== roots) this.#roots = new RootReader(roots);
    const requests = await this.#roots.read(this.summary, this.#client).catch(() => 0);
    this.#changed();
    await this.#repeater.pause(Math.max(ROOTS_MS, REQUEST_MS * requests));
  }

  /** Reads what waits, if no block comes that could contain it. */
  async #readPending() {
    const { endpoints, blocks } = this.#network;
    const hasPaused = Date.now() > blocks.arrived + PAUSE_MS;
    const isWaiting = hasPaused && endpoints.some(({ status, failed }) => failed === null && status?.mempool > 0);
    this.#network.pending = isWaiting ? (await this.#client.get(`/v1/transactions?limit=${PENDING}`)).transactions : [];
  }

  /** @param {import('./network.js').Listed[]} nodes */
  #addNodes(nodes) {
    for (const { url } of this.#network.add(nodes)) this.#repeater.repeat(STATUS_MS, () => this.#readStatus(url));
    this.#client.nodes = this.#network.urls;
  }

  /** @type {(url: string, isHanging: boolean) => Promise<import('./access.js').Barrier | null>} */
  async #barrierOf(url, isHanging) {
    if (!this.#network.find(url)?.status) return findBarrier(url);
    // Nodes stop allowing a page when its node is removed. Otherwise a node that has answered has failed.
    const mayBeRemoved = url !== HOME && !isHanging && this.#network.hasFailed(HOME);
    return mayBeRemoved && (await findBarrier(url)) === 'refused' ? 'refused' : null;
  }

  /** Of a large network, only a node with a single peer matters: that may be its sentry. @param {string} url */
  async #readPeers(url) {
    const { endpoints, validators } = this.#network;
    const endpoint = this.#network.find(url);
    if (!endpoint?.status || endpoint.failed !== null || (endpoints.length > LINKED_MAX && endpoint.status.peers !== 1)) return;
    const [last, count, nodes] = [this.#peersRead.get(endpoint), endpoint.status.peers, endpoints.length + validators.length];
    if (last && last.count === count && last.nodes === nodes && Date.now() < last.at + PEERS_MS) return;
    this.#peersRead.set(endpoint, { count, nodes, at: Date.now() });
    const { peers } = await askNode(endpoint, '/v1/peers');
    this.#network.listedPeers(url, peers.map(({ validator, public_key }) => validator ?? public_key));
  }

  /** Returns false once the node is removed, or known by another URL. @type {(url: string) => Promise<boolean>} */
  async #readStatus(url) {
    const [before, chain, token] = [this.#network.urls.join(), this.#network.chain?.id, tokenOf(url)];
    const askedAt = Date.now();
    try {
      const response = await open(withToken(url), '/v1/status', { signal: AbortSignal.timeout(ANSWER_MAX_MS) });
      this.#network.readClock(response.headers.get('date'), Date.now());
      const status = parseJson(await response.text());
      if (!Array.isArray(status.problem_details)) throw new Error('the answer is no status');
      this.#network.answered(url, status, Date.now());
    } catch (/** @type {any} */ error) {
      // A request that outlasts its limit by far has failed because the browser froze this page.
      if (token !== tokenOf(url) || Date.now() > askedAt + 2 * ANSWER_MAX_MS) return this.#readStatus(url);
      // A page of another origin may not use an admin token.
      const isLocked = (error.code === 'unauthorized' && !error.details.proxy) || (error.code === 'forbidden' && token);
      const isHanging = Date.now() >= askedAt + ANSWER_MAX_MS;
      if (isLocked) this.#network.failed(url, Date.now(), 'locked', { refusal: token && error.message });
      // An error with a status of HTTP has reached the page, so nothing is in the way.
      else this.#network.failed(url, Date.now(), error.code === 'unreachable' ? await this.#barrierOf(url, isHanging) : null, { isHanging });
    }
    if (chain && chain !== this.#network.chain?.id) this.#blocks.startAgain();
    if (!chain) this.#changed();
    this.#readPeers(url).catch(() => {});
    this.#blocks.checkStream();
    if (this.#network.urls.join() !== before) {
      this.#client.nodes = this.#network.urls;
      this.#blocks.useOtherNode();
      this.#changed();
    }
    if (this.#network.find(url)?.barrier) await this.#repeater.pause(BARRED_MS);
    const extraMs = REQUEST_MS * this.#network.endpoints.length - STATUS_MS;
    if (extraMs > 0 && url !== HOME) await this.#repeater.pause(extraMs);
    return this.#network.find(url) !== undefined;
  }
}
