// Ed25519 keys and signatures.

import { hash, signedBytes, signedHex, subtle, Tag } from './hash.js';
import { fromBase64, fromBytes, fromText, toBytes } from './hex.js';
import { readIdentity, remember, vouchFor } from './identity.js';
import { damaged, openKeyFile, PKCS8_HEAD } from './key-file.js';
import { hashToNumber, ORDER, toNumber, verify } from './zip215.js';

const SALT_PREFIX = fromText('salt');

/** @type {(prefix: 'tt' | 'ttpub', named: unknown, wanted: string) => boolean} */
function isAbsentOr(prefix, named, wanted) {
  try {
    return named == null || readIdentity(prefix, named, 'it') === wanted;
  } catch {
    return false;
  }
}

/** @type {(named: unknown) => string} */
function accountIn(named) {
  try {
    return readIdentity('tt', named, 'it');
  } catch {
    throw damaged();
  }
}

/** A key that signs transactions. `Key.create` and `Key.import` return one. */
export class Key {
  #key;
  #seed;
  #ownAddress;
  /** The secret scalar of RFC 8032. @type {bigint | undefined} */
  #scalar;

  /**
   * @param {CryptoKey} key
   * @param {string} seed
   * @param {string} publicKey
   * @param {string} address the address of the public key
   * @param {string} [account] the account that the key controls
   */
  constructor(key, seed, publicKey, address, account = address) {
    this.#key = key;
    this.#seed = seed;
    this.publicKey = publicKey;
    this.#ownAddress = address;
    this.address = account;
    /** The account, if this key has replaced its first one. @type {string | null | undefined} */
    this.signsFor = account === address ? null : account;
    remember(this, seed, 'a secret key');
    remember(this, vouchFor(publicKey), 'a public key');
    remember(this, vouchFor(address), 'an address');
    if (this.signsFor) remember(this, account, 'an address');
  }

  /**
   * The same key, for an account whose key it has replaced. Its transactions and its `address` are then that account's. Each ends with a put
   * that names the account. Of all key files, only the JSON of `tintype keys export` has the account.
   * @type {(account: string) => Key}
   */
  forAccount(account) {
    return new Key(this.#key, this.#seed, this.publicKey, this.#ownAddress, readIdentity('tt', account, 'the account'));
  }

  /** The secret, to be saved. `Key.import` takes it again. */
  get seed() {
    return this.#seed;
  }

  static create() {
    return Key.import(fromBytes(crypto.getRandomValues(new Uint8Array(32))));
  }

  /**
   * @param {string | Uint8Array} text the content of a key file: the seed as 64 hex digits, the
   *   JSON of `tintype keys export`, or an Ed25519 key of OpenSSL or OpenSSH
   * @param {{ passphrase?: string } | number} [options] `passphrase` opens a file of `tintype keys protect`, or of OpenSSL with PBKDF2 and
   *   AES-256-CBC, but not of OpenSSH. A number is the index of `Array.map`
   */
  static async import(text, options) {
    const { seed, ...named } = await openKeyFile(text, typeof options === 'object' ? options?.passphrase : undefined);
    const key = await subtle().importKey('pkcs8', toBytes(PKCS8_HEAD + seed), 'Ed25519', true, ['sign']);
    const { x = '' } = await subtle().exportKey('jwk', key);
    const publicKey = fromBase64(x.replace(/-/g, '+').replace(/_/g, '/'));
    const address = await hash(Tag.address, publicKey);
    const account = named.account == null ? address : accountIn(named.account);
    if (!isAbsentOr('tt', named.address, account) || !isAbsentOr('ttpub', named.public_key, publicKey)) throw damaged();
    return new Key(key, seed, publicKey, address, account);
  }

  /** @type {(tag: string, content: string) => Promise<string>} */
  async sign(tag, content) {
    return fromBytes(new Uint8Array(await subtle().sign('Ed25519', this.#key, signedBytes(tag, content))));
  }

  /**
   * Like `sign`, but each call gives another signature.
   *
   * WebCrypto takes no salt. So it signs the message behind a salt, which gives (R, r + k'a) with a
   * secret nonce r that belongs to this message and salt alone. Adding (k - k')a makes that a
   * signature of the message. Neither the first signature nor k' may leave this method: with the
   * result, they reveal the key a.
   * @type {(tag: string, content: string) => Promise<string>}
   */
  async signSalted(tag, content) {
    const message = signedHex(tag, content);
    const salted = SALT_PREFIX + fromBytes(crypto.getRandomValues(new Uint8Array(32))) + message;
    const first = new Uint8Array(await subtle().sign('Ed25519', this.#key, toBytes(salted)));
    const r = fromBytes(first.subarray(0, 32));
    const [k, other] = await Promise.all([message, salted].map((signed) => hashToNumber(r + this.publicKey + signed)));
    const secret = (this.#scalar ??= ((await hashToNumber(this.#seed)) & (2n ** 254n - 8n)) | (2n ** 254n));
    const s = (toNumber(first.subarray(32)) + ((k + ORDER - (other % ORDER)) % ORDER) * secret) % ORDER;
    return r + fromBytes(toBytes(s.toString(16).padStart(64, '0')).reverse());
  }
}

/**
 * Whether a signature is valid by ZIP 215, the rule of the chain.
 * @type {(publicKey: string, message: Uint8Array, signature: string) => Promise<boolean>}
 */
export async function isValidSignature(publicKey, message, signature) {
  const [key, signed] = [toBytes(publicKey), toBytes(signature)];
  try {
    if (await subtle().verify('Ed25519', await subtle().importKey('raw', key, 'Ed25519', false, ['verify']), signed, message)) return true;
  } catch {
    // The platform refuses the key, or does not know Ed25519.
  }
  return verify(key, message, signed);
}
