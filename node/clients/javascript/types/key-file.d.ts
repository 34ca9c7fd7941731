/** What precedes the seed of a key in PKCS #8 (RFC 8410). */
export declare const PKCS8_HEAD = "302e020100300506032b657004220420";
/**
 * The seed in hex, and what a JSON document says that it belongs to.
 * @type {(content: unknown) => { seed: string, address?: string, public_key?: string }}
 */
export declare function readKeyFile(content: unknown): {
    seed: string;
    address?: string;
    public_key?: string;
};
