import { TintypeError } from './error.js';
export type Target = import('./endpoint.js').Target;
/** Limits an answer or an event, after decompression. It is half of the longest string that V8 can hold. */
export declare const ANSWER_BYTES_MAX: number;
/**
 * Parses the JSON of a node, or a genesis file. Amounts become bigints, because they can be larger than the numbers of JavaScript.
 * Other integers become bigints only if they are that large.
 * @type {(text: string) => any}
 */
export declare const parseJson: (text: string) => any;
/**
 * Parses JSON, and rounds no integer. Those whose names match `amounts` always become bigints.
 * @type {(text: string, amounts?: RegExp) => any}
 */
export declare function parseExactly(text: string, amounts: RegExp | undefined): any;
/** Writes JSON in which bigints are numbers. @type {(value: unknown) => string} */
export declare const stringifyExactly: (value: unknown) => string;
/** @type {(text: string) => any} */
export declare function genesisIn(text: string): any;
/** The error for a node that does not answer. @type {(node: Target, cause: any) => TintypeError} */
export declare function unreachable(node: import("./endpoint.js").Target, cause: any): TintypeError;
/** Requests a path. The response is successful. @type {(node: Target, path: string, options?: RequestInit) => Promise<Response>} */
export declare function open(node: import("./endpoint.js").Target, path: string, options: RequestInit | undefined): Promise<Response>;
/**
 * @type {(node: Target, path: string, body: unknown, signal?: AbortSignal) => Promise<{ answer:
 *   any, redirected: boolean }>}
 */
export declare function exchange(node: import("./endpoint.js").Target, path: string, body: unknown, signal: AbortSignal | undefined): Promise<{
    answer: any;
    redirected: boolean;
}>;
/**
 * Requests a path, and returns the parsed answer. With a `body`, it is a POST. A `signal` replaces
 * the time limit.
 * @type {(node: Target, path: string, body?: unknown, signal?: AbortSignal) => Promise<any>}
 */
export declare function request(node: import("./endpoint.js").Target, path: string, body: unknown, signal: AbortSignal | undefined): Promise<any>;
/** The query string with the options that are given. @type {(options: Record<string, any>) => string} */
export declare function query(options: Record<string, any>): string;
/** Writes a name as a part of a path or query, also if it is no text. @type {(name: string | Uint8Array) => string} */
export declare const escape: (name: string | Uint8Array) => string;
/**
 * Whether a name can be a part of a path. URLs drop `.` and `..`, also if they are escaped.
 * @type {(name: string | Uint8Array) => boolean}
 */
export declare const fitsPath: (name: string | Uint8Array) => boolean;
