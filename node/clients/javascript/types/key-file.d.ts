export type KeyFile = {
    seed: string;
    address?: string;
    account?: string;
    public_key?: string;
};
/**
 * The seed in hex, and what the file says that it belongs to.
 * @typedef {{ seed: string, address?: string, account?: string, public_key?: string }} KeyFile
 */
/** What precedes the seed of a key in PKCS #8 (RFC 8410). */
export declare const PKCS8_HEAD = "302e020100300506032b657004220420";
export declare const damaged: () => import("./error.js").TintypeError;
/** @type {(content: unknown) => KeyFile} */
export declare function readKeyFile(content: unknown): KeyFile;
/** Like `readKeyFile`, but also opens encrypted PKCS #8 in PEM. @type {(content: unknown, passphrase?: string) => Promise<KeyFile>} */
export declare function openKeyFile(content: unknown, passphrase: string | undefined): Promise<KeyFile>;
