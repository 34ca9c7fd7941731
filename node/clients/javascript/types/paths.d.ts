export type Target = import('./endpoint.js').Target;
export type HistoryQuery = {
    before?: string | null;
    limit?: number;
    past?: boolean | null;
    failed?: boolean | null;
    proof?: true | null;
};
/** Whether this is only the first digits of an address. @type {(address: unknown) => boolean} */
export declare const isPrefix: (address: unknown) => boolean;
/** The hex of an address, or its first digits. @type {(address: string) => string} */
export declare const addressOrPrefix: (address: string) => string;
/** @type {(what: string, text: string, pattern: RegExp) => string} */
export declare const digitsOf: (what: string, text: string, pattern: RegExp) => string;
/**
 * The path of a space or record, or null if no URL can name it.
 * @type {(space: string, key?: string | Uint8Array) => string | null}
 */
export declare const pathOf: (space: string, key?: string | Uint8Array) => string | null;
/**
 * Checks the subject of a history, and says how to read a page of it.
 * @type {(of: any) => { subject: object, read: (node: Target, page: HistoryQuery,
 *   signal?: AbortSignal) => Promise<any> }}
 */
export declare function historyOf(of: any): {
    subject: object;
    read: (node: Target, page: HistoryQuery, signal?: AbortSignal) => Promise<any>;
};
