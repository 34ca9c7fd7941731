// The names of accounts and nodes. They belong to addresses and public keys.
//
// The genesis names some accounts and validators. A node chooses its own name, so it cannot take one that somebody else has.
// Only a validator can take over a name, from a node that is no validator: it has replaced that one.

import { count, short } from './text.js';

/** @typedef {{ name: string | null, address?: string | null, public_key?: string | null, isValidator?: boolean }} Named */
/** @typedef {Record<'formatAddress' | 'formatPublicKey', (hex: string) => string>} Forms */

export class Names {
  /** The names by address and public key. @type {Map<string, string>} */
  #names = new Map();
  /** Who has a name. @type {Map<string, Named>} */
  #owners = new Map();
  /** The unit of the chain's amounts, once it is known. @type {{ symbol: string, decimals: number } | null} */
  unit = null;

  /**
   * @param {Forms} [forms] the client's functions, which only a browser can import by their path.
   *   Without them, hex stays hex
   */
  constructor(forms = { formatAddress: String, formatPublicKey: String }) {
    this.forms = forms;
  }

  /** Adds names. Those that come first count. @param {Named[]} all */
  add(all) {
    for (const named of all) {
      const { name, address, public_key } = named;
      if (!name) continue;
      const before = this.#owners.get(name);
      const hasLeft = before?.public_key && !all.some((one) => one.isValidator && one.public_key === before.public_key);
      const owner = !before || (named.isValidator && hasLeft) ? named : before;
      const isSame = owner === named || (address && owner.address === address) || (public_key && owner.public_key === public_key);
      if (!isSame) continue;
      this.#owners.set(name, { ...named, ...owner });
      for (const id of [address, public_key]) if (id && !this.#names.has(id)) this.#names.set(id, name);
    }
  }

  /** The name of an address, or its beginning. @type {(address: string) => string} */
  of(address) {
    return this.#names.get(address) ?? short(this.forms.formatAddress(address));
  }

  /** The name of a public key, or its beginning. @type {(publicKey: string) => string} */
  ofKey(publicKey) {
    return this.#names.get(publicKey) ?? short(this.forms.formatPublicKey(publicKey));
  }

  /** An amount or a change, exactly: -1,200.50 EUR. @type {(amount: number | bigint) => string} */
  amount(amount) {
    if (!this.unit) return count(amount);
    const { symbol, decimals } = this.unit;
    const [size, one] = [BigInt(amount < 0 ? -amount : amount), 10n ** BigInt(decimals)];
    const fraction = decimals > 0 ? `.${`${size % one}`.padStart(decimals, '0')}` : '';
    return `${amount < 0 ? '-' : ''}${count(size / one)}${fraction} ${symbol}`;
  }

  /** @type {(id: string) => boolean} */
  has(id) {
    return this.#names.has(id);
  }

  /**
   * The accounts whose names contain a text. Those with the shortest names come first.
   * @type {(text: string) => { name: string, address: string }[]}
   */
  find(text) {
    const wanted = text.toLowerCase();
    const found = [...this.#owners].filter(([name, { address }]) => address && name.toLowerCase().includes(wanted));
    return found.map(([name, { address }]) => ({ name, address: address ?? '' })).sort((a, b) => a.name.length - b.name.length);
  }
}
