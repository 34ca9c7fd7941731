import { TintypeError } from './error.js';
export type Endpoint = import('./endpoint.js').Endpoint;
/** @typedef {import('./endpoint.js').Endpoint} Endpoint */
/** The codes of transactions that no node accepts. */
export declare const INVALID: RegExp;
/**
 * Submits transactions, and returns a verdict for each.
 * @type {(node: Endpoint, items: { signed?: import('./transaction.js').Signed }[]) => Promise<{ answers: any[], redirected: boolean }>}
 */
export declare function post(node: import("./endpoint.js").Endpoint, items: {
    signed?: import('./transaction.js').Signed;
}[]): Promise<{
    answers: any[];
    redirected: boolean;
}>;
/**
 * Whether this is what a node says about the transaction with this id.
 * @type {(answer: any, id?: string) => boolean}
 */
export declare function isVerdict(answer: any, id: string | undefined): boolean;
/** @type {(node: string | Endpoint) => TintypeError} */
export declare const unclear: (node: string | Endpoint) => TintypeError;
/**
 * The error for a node's verdict.
 * @type {(answer: any, code: string, details?: object) => TintypeError}
 */
export declare function errorOf({ message, help, failed_operation }: any, code: string, details: object | undefined): TintypeError;
