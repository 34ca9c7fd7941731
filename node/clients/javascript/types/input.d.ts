import { TintypeError } from './error.js';
export type Whole = number | bigint | string;
/** @type {(message: string, help?: string) => TintypeError} */
export declare const malformed: (message: string, help?: string) => TintypeError;
/** The type of a value, for a message. @type {(value: unknown) => string} */
export declare function typeOf(value: unknown): string;
/** @type {(name: string) => string} */
export declare const quoted: (name: string) => string;
/**
 * Runs the checks of a read. Their errors get the code that a node has for a wrong request.
 * @type {<T>(check: () => T) => T}
 */
export declare function asRequest<T>(check: () => T): T;
/**
 * Refuses all but an object with only these fields.
 * @type {(what: string, value: unknown, names: string[]) => void}
 */
export declare function checkFields(what: string, value: unknown, names: string[]): void;
/**
 * Whether options have all of these, so that another field is not a misspelling of one.
 * @type {(options: any, names: string[]) => boolean}
 */
export declare const hasAll: (options: any, names: string[]) => boolean;
/** An option that is true, or else false. The text 'false' must not count as true. @type {(name: string, value: unknown) => boolean} */
export declare function flag(name: string, value: unknown): boolean;
/**
 * Whether a call has the index and the array of `map` or `forEach` in place of its options.
 * @type {(all: IArguments, at?: number) => boolean}
 */
export declare const isMapped: (all: IArguments, at?: number) => boolean;
/**
 * Checks the options of a read. An earlier answer has more fields, and may stand for its `height`.
 * @type {(options: any, names: string[]) => void}
 */
export declare const checkOptions: (options: any, names: string[]) => void;
/**
 * Reads an unsigned integer exactly. A text may group its digits, `1_000` or `1,000`, or name its
 * base, `0x10`.
 * @type {(what: string, value: unknown, bits?: number) => bigint}
 */
export declare function whole(what: string, value: unknown, bits?: number | undefined): bigint;
/**
 * Refuses all but a text that UTF-8 can encode.
 * @type {(what: string, value: unknown) => string}
 */
export declare function unicode(what: string, value: unknown): string;
/**
 * The name of a space. A whole number stands for its digits.
 * @type {(what: string, value: unknown) => string}
 */
export declare const spaceName: (what: string, value: unknown) => string;
/**
 * The URL below which a node has its API. It may lack the scheme, or be that of the explorer.
 * @type {(node: string | URL) => string}
 */
export declare const nodeUrl: (node: string | URL) => string;
/**
 * Like `nodeUrl`, and also returns the `USER:PASSWORD` that it takes out, with a character for each byte.
 * @type {(node: string | URL) => { url: string, login?: string }}
 */
export declare function splitLogin(node: string | URL): {
    url: string;
    login?: string;
};
