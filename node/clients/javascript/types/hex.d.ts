/** @type {(text: string) => boolean} */
export declare const isHex: (text: string) => boolean;
/**
 * Checks that a text is hex, of `length` bytes if given, and returns it in lower case.
 * The error does not repeat the text, which may be a secret.
 * @type {(text: string, length?: number, what?: string) => string}
 */
export declare function hex(text: string, length: number | undefined, what?: string | undefined): string;
/**
 * Hex as people write it, without spaces around it, `0x` and upper case.
 * @type {(text: string) => string}
 */
export declare const plainHex: (text: string) => string;
/** @type {(text: string) => string} */
export declare const fromBase64: (text: string) => string;
/** @type {(text: string) => Uint8Array} */
export declare function toBytes(text: string): Uint8Array<ArrayBufferLike>;
/**
 * Like `toBytes`, and several times as fast in Node.js. There the bytes share their memory with other buffers, so they must not reach the app.
 * @type {(text: string) => Uint8Array}
 */
export declare function toPooledBytes(text: string): Uint8Array<ArrayBufferLike>;
/** Browsers from before 2025 lack `toHex`. @type {(bytes: Uint8Array & { toHex?: () => string }) => string} */
export declare const fromBytes: (bytes: Uint8Array & {
    toHex?: () => string;
}) => string;
/** The UTF-8 bytes of a text. @type {(text: string) => string} */
export declare const fromText: (text: string) => string;
/** @type {(value: string | Uint8Array, what?: string) => string} */
export declare function toHex(value: string | Uint8Array<ArrayBufferLike>, what?: string | undefined): string;
/** The text of UTF-8 bytes, or null if they are something else. @type {(text: string) => string | null} */
export declare function toText(text: string): string | null;
/** Like `toText`, but replaces what is not UTF-8, as nodes do in keys. @type {(text: string) => string} */
export declare const toLossyText: (text: string) => string;
