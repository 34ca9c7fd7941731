// The rules that all reads of a client share: which answers are new enough, and which must be verified.

import { checkAge, MAX_AGE_MS, maxAgeOf } from './age.js';
import { newerNodes } from './choice.js';
import { readEntry, readPage } from './entries.js';
import { TintypeError } from './error.js';
import { ABSENT, Freshness } from './freshness.js';
import { hasCryptography } from './hash.js';
import { genesisIn, request } from './http.js';
import { asRequest, checkOptions, flag, nodeUrl, unicode } from './input.js';
import { checkpointIn, headerHash } from './light.js';
import { digitsOf } from './paths.js';
import { contradicts, headOf } from './position.js';
import { AT_ONE_NODE, isAbsence } from './references.js';
import { Verifier } from './verifier.js';

/** @import { AtHeight, ClientOptions, Fresh, PageOptions } from './answers.js' */
/** @import { Client } from './client.js' */
/** @import { Endpoint, Target } from './endpoint.js' */
/** @import { CheckedNode } from './entries.js' */
/** @import { SeenBlock } from './position.js' */

export const FRESH = ['minHeight', 'maxAge'];

export class Reads {
  #client;
  #maxAge_ms;
  /** The URLs of the nodes whose blocks may have any age. @type {string[]} */
  #spaceFollowers;
  /** @type {Verifier | undefined} */
  verifier;
  /** @type {Verifier | undefined} */
  #sendersVerifier;
  /** @type {Freshness} */
  freshness;

  /**
   * @param {Client} client
   * @param {ClientOptions} options
   */
  constructor(client, { trust, unverified, spaceFollowers, minHeight, maxAge }) {
    this.#client = client;
    if (trust != null) this.verifier = new Verifier(client, asRequest(() => unicode('trust', trust).trim()));
    this.allowsUnverified = asRequest(() => flag('unverified', unverified));
    this.#maxAge_ms = maxAgeOf(maxAge, MAX_AGE_MS);
    this.#spaceFollowers = asRequest(() => [spaceFollowers ?? []].flat().map(nodeUrl));
    if (this.#spaceFollowers.some((url) => !client.nodes.includes(url))) {
      throw new TintypeError('bad_request', 'spaceFollowers has a URL that is not among the nodes', 'give it in both lists');
    }
    this.minHeight = Number(minHeight ?? 0);
    this.freshness = new Freshness(client, (node, head, written) => this.#hasGoneBack(node, head, written));
  }

  /** The reads of the senders' client. They always verify, accept any age, and know the same writes. @type {(reader: Client) => Reads} */
  forSenders(reader) {
    const reads = new Reads(reader, { maxAge: Infinity, minHeight: this.minHeight });
    reads.freshness = this.freshness;
    reads.verifier = this.#sendersVerifier = this.verifier?.fork(reader) ?? new Verifier(reader);
    return reads;
  }

  /**
   * Like the client's `ask`, but takes no answer from before `minHeight` or the client's last write.
   * @template T
   * @param {AtHeight} options
   * @param {(node: Endpoint) => Promise<T>} attempt
   * @param {(answer: any) => number | null} [heightOf]
   * @returns {Promise<T>}
   */
  askFresh({ height, minHeight }, attempt, heightOf = (/** @type {any} */ answer) => answer.to_height ?? answer.height) {
    if (height != null && Number(height) < Number(minHeight ?? 0)) throw new TintypeError('bad_request', 'height is below minHeight', 'give only one of them');
    const least = Math.max(Number(minHeight ?? 0), this.minHeight);
    const wanted = height == null ? { minHeight: least, heightOf } : { minHeight: least, heightOf: () => Infinity, isPast: true };
    return this.freshness.ask(this.#client, wanted, attempt);
  }

  /**
   * Like `askFresh`, for a read that is verified unless the caller has chosen otherwise.
   * @template T
   * @param {AtHeight} options
   * @param {(from: CheckedNode) => Promise<T>} read
   * @param {(answer: any) => number | null} [heightOf]
   * @returns {Promise<T>}
   */
  read(options, read, heightOf) {
    const max_ms = this.#maxAgeIn(options);
    this.requireTrust();
    return this.askFresh(options, (node) => read(this.checked(node, max_ms)), heightOf);
  }

  /** Throws unless answers are verified, or the caller has chosen otherwise. */
  requireTrust() {
    if (this.verifying() || this.allowsUnverified) return;
    const [why, remedy] = this.verifier
      ? ['this page may not use cryptography', 'open it over HTTPS, or from localhost']
      : ['the client has no root of trust', "pass the text of the chain's genesis.json as `trust`; get that file from somebody whom you trust"];
    throw new TintypeError('unverified', `cannot verify the answer: ${why}`, `${remedy}. To take the word of the nodes, pass \`unverified: true\` to the client`);
  }

  /** @type {(options: Fresh) => number} */
  #maxAgeIn({ maxAge }) {
    return maxAgeOf(maxAge, this.#maxAge_ms);
  }

  /**
   * Checks the age of a node's block, for an answer that has no header of its own.
   * @type {(from: CheckedNode, options: Fresh, height: number) => Promise<void>}
   */
  async checkAgeAt({ node, verifyHeader }, options, height) {
    const max_ms = this.#maxAgeIn(options);
    if (max_ms === Infinity || this.#spaceFollowers.includes(`${node}`)) return;
    const block = height > 0 ? await request(node, `/v1/light/${Number(height)}`) : null;
    await checkAge(node, block && ((await verifyHeader(block, height, true)) ?? block.header), max_ms);
  }

  /**
   * Throws a node's error, or `behind` if it says that something does not exist, and its block is old.
   * @type {(from: CheckedNode, options: Fresh, error: any) => Promise<never>}
   */
  async failIfCurrent(from, options, error) {
    if (ABSENT.test(error.code) && this.#maxAgeIn(options) < Infinity) await this.checkAgeAt(from, options, (await headOf(from.node)).height);
    throw error;
  }

  /**
   * Checks a node's claim that the chain went back, as far as this client verifies anything.
   * @type {(node: Target, head: SeenBlock, written:
   *   SeenBlock) => Promise<boolean>}
   */
  async #hasGoneBack(node, { height }, written) {
    const verifier = this.verifying();
    // The newest verified header may be one of the lost blocks.
    verifier?.reset();
    this.#sendersVerifier?.reset();
    if (!verifier) return true;
    const header = await verifier.verifyHeader(node, await request(node, `/v1/light/${height}`), height);
    return contradicts(written, { ...header, hash: await headerHash(header) });
  }

  /** The verifier, if there is a root of trust and the page may use cryptography. */
  verifying() {
    return hasCryptography() ? this.verifier : undefined;
  }

  /** The trusted genesis, unless the client trusts a block or nothing. */
  genesis() {
    const trust = this.verifier?.trust;
    return trust === undefined || checkpointIn(trust) ? undefined : genesisIn(trust);
  }

  /**
   * @param {Target} node
   * @param {number} max_ms limits the age of a header for which no height was requested
   * @returns {CheckedNode}
   */
  checked(node, max_ms, verifier = this.verifying()) {
    /** @type {CheckedNode['verifyHeader']} */
    const verifyHeader = async (answer, height, past) => {
      const header = (await verifier?.verifyHeader(node, answer, height, past)) ?? null;
      if (height == null && !this.#spaceFollowers.includes(`${node}`)) await checkAge(node, header ?? answer.header, max_ms);
      return header;
    };
    return { node, verifyHeader };
  }

  /** The newest block, read like any other fact of the present. @type {(options: Fresh, lifetime: import('./closing.js').Lifetime) => Promise<SeenBlock>} */
  present(options, lifetime) {
    const max_ms = this.#maxAgeIn(options);
    return this.askFresh({}, async (endpoint) => {
      const { node, verifyHeader } = this.checked(endpoint.during(lifetime), max_ms);
      const head = await headOf(node);
      if (head.height === 0) return checkAge(node, null, max_ms).then(() => head);
      const header = await verifyHeader(this.verifying() ? await request(node, `/v1/light/${head.height}`) : { header: head }, undefined, true);
      return header ? { chain: header.chain, height: header.height, hash: await headerHash(header), time: header.time } : head;
    });
  }

  /** Reads an answer about the present that no proof covers. @type {(options: Fresh, path: string) => Promise<any>} */
  readUnproven({ minHeight, maxAge }, path) {
    return this.read({ minHeight }, async (from) => {
      const answer = await request(from.node, path);
      await this.checkAgeAt(from, { maxAge }, answer.height);
      return answer;
    });
  }

  /** @type {(id: string, options: Fresh, read: (from: CheckedNode, id: string, verify: boolean) => Promise<any>) => Promise<any>} */
  lookUp(id, options, read) {
    checkOptions(options, FRESH);
    const { minHeight, maxAge } = options;
    const digits = digitsOf('the id of a transaction', id, /^[0-9a-f]{8,64}$/);
    const readFrom = (/** @type {CheckedNode} */ from) =>
      read(from, digits, this.verifying() !== undefined).catch((error) => this.failIfCurrent(from, options, error));
    return this.read({ minHeight, maxAge }, readFrom, ({ height }) => (height ? Infinity : null));
  }

  /** @type {(path: string | null, name: import('./state.js').Name, at: AtHeight) => Promise<any>} */
  entry(path, name, at) {
    return this.readState(at, (ask) => ask((from, height) => readEntry(from, path, name, height)));
  }

  /**
   * An entry that is missing in the latest state of one node is read again from the nodes that are ahead, the newest first.
   * @template T
   * @param {AtHeight} at
   * @param {(ask: import('./references.js').AskState) => Promise<T>} read
   * @returns {Promise<T>}
   */
  readState(at, read) {
    return read(this.askState(at)).catch(async (error) => {
      if (at.height != null || AT_ONE_NODE in Object(at) || this.#client.nodes.length === 1 || !isAbsence(error)) throw error;
      const { height } = error.details;
      const wanted = { minHeight: height + 1, heightOf: (/** @type {any} */ answer) => answer.height };
      for (const node of await newerNodes(this.#client.nodes.map((url) => this.#client.endpoint(url)), height)) {
        try {
          return await read((ask) => this.freshness.askOne(node, wanted, () => ask(this.checked(node, this.#maxAgeIn(at)))));
        } catch (other) {
          if (other instanceof TintypeError && isAbsence(other)) throw other;
        }
      }
      throw error;
    });
  }

  /** @type {(at: AtHeight) => import('./references.js').AskState} */
  askState(at) {
    checkOptions(at, ['height', ...FRESH]);
    const { height } = at;
    return (read) => this.read(at, (from) => read(from, height));
  }

  /**
   * @type {(path: string | null, list: 'accounts' | 'spaces' | 'records', space: string, page:
   *   PageOptions) => Promise<any>}
   */
  async page(path, list, space, page) {
    checkOptions(page, ['height', ...FRESH, 'after', 'limit']);
    const { height, after, limit } = page;
    return this.read(page, (from) => readPage(from, path, list, space, { height, after, limit }));
  }
}
