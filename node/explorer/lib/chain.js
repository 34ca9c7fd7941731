// Reads the chain for the pages, and knows what "verified" means here.
//
// All answers are checked from the genesis on. The genesis comes from a node, so this proves only as much as one knows about the genesis.
// The id of the chain is its hash. If the address of the page named this id (`/#chain=ID`), a lying node cannot deceive the checks. It can
// still deceive the person, because the page itself comes from a node.

import { hasCryptography } from '../../clients/javascript/src/hash.js';
import { invalid } from '../../clients/javascript/src/error.js';
import * as forms from '../../clients/javascript/src/identity.js';
import { headerHash, LightClient, trustBlock, trustGenesis } from '../../clients/javascript/src/light.js';
import { request, stringifyExactly } from '../../clients/javascript/src/http.js';
import { PageClient, withToken } from '../network/page-client.js';
import { Names } from './names.js';

/**
 * - `verified`: answers are checked, from a genesis with the id that the address named
 * - `trusting`: answers are checked, from the genesis that the node named
 * - `unverified`: the browser allows no cryptography here
 * - `other`: the node has another chain than the one that the address named
 * @typedef {'verified' | 'trusting' | 'unverified' | 'other'} Trust
 */

const ANSWER_MAX_MS = 3000;
/** How often a node is asked for new names, and a chain without a unit whether it has got one. */
const POLL_MS = 5000;
/** Where the ids are remembered that came in addresses. */
const REMEMBERED = 'tintype-chains';

export class Chain {
  /**
   * @param {Client} client
   * @param {Trust} trust
   * @param {string} id
   * @param {any} genesis
   * @param {LightClient | null} light
   */
  constructor(client, trust, id, genesis, light) {
    this.client = client;
    this.trust = trust;
    this.id = id;
    this.genesis = genesis;
    this.names = new Names(forms);
    this.names.add([...genesis.accounts, ...genesis.validators]);
    this.#light = light;
  }

  #light;
  #nextUnitPoll = 0;
  #nextNamesPoll = 0;
  #fetchBlock = (/** @type {number} */ height, query = '') => this.client.get(`/v1/light/${height}${query}`);

  /**
   * Opens the chain of these nodes. `named` is the id in the address of the page.
   * @type {(nodes: string[], named?: string) => Promise<Chain>}
   */
  static async open(nodes, named) {
    const reader = new PageClient(nodes);
    const genesis = await reader.get('/v1/genesis');
    if (!hasCryptography()) {
      const { chain_id } = await reader.get('/v1/status');
      return new Chain(reader, named && named !== chain_id ? 'other' : 'unverified', chain_id, genesis, null);
    }
    const start = await trustGenesis(genesis);
    const id = start.header.chain;
    const trust = named ? (named === id ? 'verified' : 'other') : remembered().includes(id) ? 'verified' : 'trusting';
    if (named && trust === 'verified') remember(id);
    const chain = new Chain(new PageClient(nodes, { trust: stringifyExactly(genesis) }), trust, id, genesis, new LightClient(start));
    // The genesis has only the keys of the validators, and not their addresses.
    chain.names.add(start.validators.map((one) => ({ ...one, name: chain.names.ofKey(one.public_key) })));
    return chain;
  }

  /** Reads the unit, unless it is known: it is set only once. A failure is left to a later call. */
  async readUnit() {
    if (this.names.unit || Date.now() < this.#nextUnitPoll) return;
    this.#nextUnitPoll = Infinity;
    const read = async () => {
      this.names.unit = await this.client.unit().catch(() => null);
      this.#nextUnitPoll = Date.now() + POLL_MS;
    };
    await Promise.race([read(), new Promise((resolve) => setTimeout(resolve, ANSWER_MAX_MS))]);
  }

  /** Reads the names of a testnet's keys. They cannot replace a name that is known already. */
  async readNames(isUrgent = false) {
    if (!isUrgent && Date.now() < this.#nextNamesPoll) return;
    this.#nextNamesPoll = Date.now() + POLL_MS;
    const signal = AbortSignal.timeout(ANSWER_MAX_MS);
    const { accounts = {} } = await request(withToken(this.client.nodes[0]), '/v1/network', undefined, signal).catch(() => ({}));
    this.names.add(Object.entries(accounts).map(([name, address]) => ({ name, address: `${address}` })));
  }

  /**
   * The header of a height, and the validators whose votes its certificate has.
   * @type {(height: number) => Promise<{ header: any, signers: string[], verified: boolean }>}
   */
  async certified(height) {
    const [header, verified] = [await this.header(height), this.#light !== null];
    const { signatures } = await this.certificate({ height, hash: verified ? await headerHash(header) : '', verified });
    return { header, signers: signatures.map(({ validator }) => validator), verified };
  }

  /**
   * Checks a header and its votes, and returns it. Null if nothing can be verified here. A false header is an error.
   * @type {(header: any, certificate: any) => Promise<import('../../clients/javascript/src/light.js').Header | null>}
   */
  async verified(header, certificate) {
    return this.#light && this.#light.verify(header, certificate, this.#fetchBlock);
  }

  /** The header of a height, verified where this is possible. @type {(height: number) => Promise<any>} */
  header(height) {
    return this.client.ask(async (node) => {
      const { header, certificate } = await request(withToken(node), `/v1/light/${height}`);
      const verified = (await this.#light?.verifyWithPast(header, certificate, this.#fetchBlock)) ?? header;
      if (verified.height !== height) throw invalid('it is for another height than requested');
      return verified;
    });
  }

  /**
   * The certificate of a block: the validators that voted for it, and the round. It is checked if the hash of the block is verified.
   * @type {(block: { height: number, hash: string, verified: boolean }) => Promise<{ round: number, signatures: { validator: string }[] }>}
   */
  certificate({ height, hash, verified }) {
    return this.client.ask(async (node) => {
      const block = await request(withToken(node), `/v1/light/${height}`);
      if (verified) await trustBlock(hash, block);
      return block.certificate;
    });
  }
}

/** @type {() => string[]} */
function remembered() {
  try {
    return JSON.parse(localStorage.getItem(REMEMBERED) ?? '[]');
  } catch {
    return [];
  }
}

/** @type {(id: string) => void} */
function remember(id) {
  try {
    localStorage.setItem(REMEMBERED, JSON.stringify([id, ...remembered().filter((one) => one !== id)].slice(0, 20)));
  } catch {
    // The browser keeps nothing for this page. Then the address must name the chain each time.
  }
}
