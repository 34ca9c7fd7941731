// Checks bare hex against the chain before it is signed. Hex has no checksum, so a typo is a valid
// address or key that nobody has.
//
// An address is the hash of a public key. So if hex has no account and its hash has one, it is a
// public key, and in the opposite case an address. That an account exists is a node's word: this
// guards against the caller's slips, which a node cannot cause.

import { TintypeError } from './error.js';
import { hash, Tag } from './hash.js';
import { query, request } from './http.js';
import { malformed } from './input.js';

/** @typedef {import('./operations.js').Bare} Bare */

/** Texts that are looked up at the same time. Of those that may be new, no more are checked in one round of signing. */
const LOOKUPS_MAX = 32;
/** Accounts that are known to exist, and are not looked up again. */
const KNOWN_MAX = 100_000;
const PAGE_ACCOUNTS = 1000;
/** A page of accounts costs about as much as this many lookups. */
const LOOKUPS_PER_PAGE = 16;

/** @type {(bare: Bare) => string} */
const nameOf = ({ hex, isAddress, mayBeNew, space }) => `${hex} ${isAddress} ${mayBeNew} ${space}`;

export class MixUps {
  #client;
  /** An account is never deleted. @type {Set<string>} */
  #accounts = new Set();
  /** Addresses that may be new, and are not public keys. @type {Set<string>} */
  #passed = new Set();

  /** @param {import('./client.js').Client} client */
  constructor(client) {
    this.#client = client;
  }

  /**
   * The errors of those that are unknown or of the wrong kind. `queued` are those of later rounds.
   * @type {(all: Bare[], queued: () => Bare[]) => Promise<Map<Bare, TintypeError>>}
   */
  async find(all, queued) {
    for (const set of [this.#accounts, this.#passed]) if (set.size > KNOWN_MAX) set.clear();
    const isOpen = (/** @type {Bare} */ { hex, isAddress, mayBeNew }) => !isAddress || !(this.#accounts.has(hex) || (mayBeNew && this.#passed.has(hex)));
    const distinct = [...new Map(all.filter(isOpen).map((bare) => [nameOf(bare), bare])).values()];
    const unconfirmed = distinct.filter(({ mayBeNew }) => !mayBeNew);
    if (unconfirmed.length > LOOKUPS_MAX) await this.#readPages(new Set(queued().filter(isOpen).map(({ hex }) => hex)));
    const open = [...unconfirmed, ...distinct.filter(({ mayBeNew }) => mayBeNew).slice(0, LOOKUPS_MAX)].filter(isOpen);
    /** @type {Map<string, ((bare: Bare) => TintypeError) | null>} */
    const faults = new Map();
    const work = async () => {
      for (let bare; (bare = open.pop());) faults.set(nameOf(bare), await this.#faultOf(bare));
    };
    await Promise.all(open.slice(0, LOOKUPS_MAX).map(work));
    const errors = new Map();
    for (const bare of faults.size > 0 ? all : []) {
      const fault = faults.get(nameOf(bare));
      if (fault) errors.set(bare, fault(bare));
    }
    return errors;
  }

  /** Finds many addresses in the list of accounts, for as long as that is cheaper than lookups. @type {(wanted: Set<string>) => Promise<void>} */
  async #readPages(wanted) {
    for (let after; wanted.size > LOOKUPS_PER_PAGE;) {
      const page = await this.#client.get(`/v1/accounts${query({ limit: PAGE_ACCOUNTS, after })}`);
      const found = page.accounts.filter((/** @type {any} */ { address }) => wanted.delete(address));
      for (const { address } of found) this.#accounts.add(address);
      /** @type {string | null} */
      const next = page.next_after;
      if (!next || found.length < LOOKUPS_PER_PAGE) return;
      after = next;
    }
  }

  /** @type {(bare: Bare) => Promise<((bare: Bare) => TintypeError) | null>} */
  async #faultOf({ hex, isAddress, mayBeNew, space }) {
    const hashed = await hash(Tag.address, hex);
    const [meant, other] = isAddress ? [hex, hashed] : [hashed, hex];
    if (mayBeNew && !(await this.#exists(other))) {
      if (isAddress) this.#passed.add(hex);
      return null;
    }
    // Anybody can create the other account, so that alone proves nothing.
    if (await this.#exists(meant)) return null;
    // That node may be behind, so a refusal takes a verified read from the newest one.
    if (await unlessAbsent(this.#client.account(meant))) return null;
    if (await this.#exists(other)) return wrongKind;
    // A writer needs no account.
    return space && (await unlessAbsent(this.#client.space(space)))?.writers.includes(hex) ? null : unknown;
  }

  /** @type {(address: string) => Promise<boolean>} */
  async #exists(address) {
    const read = (/** @type {string} */ node) => unlessAbsent(request(this.#client.endpoint(node), `/v1/accounts/${address}`));
    if (!this.#accounts.has(address) && (await this.#client.ask(read))?.address === address) this.#accounts.add(address);
    return this.#accounts.has(address);
  }
}

/** @type {(read: Promise<any>) => Promise<any>} */
const unlessAbsent = (read) => read.catch((error) => (error.code === 'not_found' ? null : Promise.reject(error)));

/** @param {Bare} bare */
const wrongKind = ({ what, isAddress }) =>
  isAddress
    ? malformed(`${what} is the public key of an account, not an address`, 'give its address, which begins with tt1')
    : malformed(`${what} is the address of an account, not a public key`, 'give its public key, which begins with ttpub1');

/** @param {Bare} bare */
const unknown = ({ what, isAddress }) =>
  new TintypeError(
    'new_address',
    `${what} is hex that neither the chain nor this program's keys know, so it may have a typo`,
    `ask its owner for the form ${isAddress ? 'tt1' : 'ttpub1'}..., which has a checksum. If you are sure of the hex, pass \`newAddress: true\``,
  );
