// Asks the chain whether bare hex is a public key in place of an address, or the reverse.
//
// An address is the hash of a public key. So if hex has no account and its hash has one, it is a
// public key, and in the opposite case an address. The answers are not verified: a node that lies
// here refuses a transaction, which it can do anyway.

import { hash, Tag } from './hash.js';
import { request } from './http.js';
import { malformed } from './input.js';

/** @typedef {import('./operations.js').Bare} Bare */

/** Texts that are looked up for one round of signing. More would slow down mass payments. */
const LOOKUPS_MAX = 32;
/** Texts that have passed, and are not looked up again. */
const PASSED_MAX = 10_000;

/** @type {(bare: Bare) => string} */
const nameOf = ({ hex, isAddress }) => `${hex} ${isAddress}`;

export class MixUps {
  /** @type {Set<string>} */
  passed = new Set();

  /** @param {import('./client.js').Client} client */
  constructor(client) {
    this.client = client;
  }

  /**
   * Those that are of the wrong kind, with their errors.
   * @type {(all: Bare[]) => Promise<Map<Bare, import('./error.js').TintypeError>>}
   */
  async find(all) {
    if (this.passed.size > PASSED_MAX) this.passed.clear();
    const open = new Map(all.filter((bare) => !this.passed.has(nameOf(bare))).map((bare) => [nameOf(bare), bare]));
    const wrong = new Set();
    const lookUp = async (/** @type {Bare} */ bare) => ((await this.isWrong(bare)) ? wrong : this.passed).add(nameOf(bare));
    await Promise.all([...open.values()].slice(0, LOOKUPS_MAX).map(lookUp));
    return new Map(all.filter((bare) => wrong.has(nameOf(bare))).map((bare) => [bare, errorOf(bare)]));
  }

  /** @type {(bare: Bare) => Promise<boolean>} */
  async isWrong({ hex, isAddress }) {
    const hashed = await hash(Tag.address, hex);
    const [meant, other] = isAddress ? [hex, hashed] : [hashed, hex];
    // Anybody can create the other account, so that alone proves nothing.
    return (await this.exists(other)) && !(await this.exists(meant));
  }

  /** @type {(address: string) => Promise<boolean>} */
  exists(address) {
    return this.client.ask(async (node) => {
      try {
        return (await request(this.client.endpoint(node), `/v1/accounts/${address}`)).address === address;
      } catch (/** @type {any} */ error) {
        if (error.code === 'not_found') return false;
        throw error;
      }
    });
  }
}

/** @param {Bare} bare */
const errorOf = ({ what, isAddress }) =>
  isAddress
    ? malformed(`${what} is the public key of an account, not an address`, 'give its address, which begins with tt1')
    : malformed(`${what} is the address of an account, not a public key`, 'give its public key, which begins with ttpub1');
