/** A key that signs transactions. `Key.create` and `Key.import` return one. */
export declare class Key {
    #private;
    publicKey: string;
    address: string;
    /** The account, if this key has replaced its first one. @type {string | null | undefined} */
    signsFor: string | null | undefined;
    /**
     * @param {CryptoKey} key
     * @param {string} seed
     * @param {string} publicKey
     * @param {string} address the address of the public key
     * @param {string} [account] the account that the key controls
     */
    constructor(key: CryptoKey, seed: string, publicKey: string, address: string, account?: string);
    /**
     * The same key, for an account whose key it has replaced. Its transactions and its `address` are then that account's. Each ends with a put
     * that names the account. Of all key files, only the JSON of `tintype keys export` has the account.
     * @type {(account: string) => Key}
     */
    forAccount(account: string): Key;
    /** The secret, to be saved. `Key.import` takes it again. */
    get seed(): string;
    static create(): Promise<Key>;
    /**
     * @param {string | Uint8Array} text the content of a key file: the seed as 64 hex digits, the
     *   JSON of `tintype keys export`, or an Ed25519 key of OpenSSL or OpenSSH
     * @param {{ passphrase?: string } | number} [options] `passphrase` opens a file of `tintype keys protect`, or of OpenSSL with PBKDF2 and
     *   AES-256-CBC, but not of OpenSSH. A number is the index of `Array.map`
     */
    static import(text: string | Uint8Array, options?: {
        passphrase?: string;
    } | number): Promise<Key>;
    /** @type {(tag: string, content: string) => Promise<string>} */
    sign(tag: string, content: string): Promise<string>;
    /**
     * Like `sign`, but each call gives another signature.
     *
     * WebCrypto takes no salt. So it signs the message behind a salt, which gives (R, r + k'a) with a
     * secret nonce r that belongs to this message and salt alone. Adding (k - k')a makes that a
     * signature of the message. Neither the first signature nor k' may leave this method: with the
     * result, they reveal the key a.
     * @type {(tag: string, content: string) => Promise<string>}
     */
    signSalted(tag: string, content: string): Promise<string>;
}
/**
 * Whether a signature is valid by ZIP 215, the rule of the chain.
 * @type {(publicKey: string, message: Uint8Array, signature: string) => Promise<boolean>}
 */
export declare function isValidSignature(publicKey: string, message: Uint8Array<ArrayBufferLike>, signature: string): Promise<boolean>;
