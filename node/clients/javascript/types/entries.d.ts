export type Target = import('./endpoint.js').Target;
export type Source = import('./answers.js').Source;
export type Header = import('./light.js').Header;
export type CheckedNode = {
    node: Target;
    verifyHeader: (answer: any, height?: number, past?: boolean) => Promise<Header | null>;
};
/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {import('./answers.js').Source} Source */
/** @typedef {import('./light.js').Header} Header */
/**
 * A node, and the check of its answers. `verifyHeader` returns null if there is nothing to verify with.
 * @typedef {{ node: Target, verifyHeader: (answer: any, height?: number, past?: boolean) => Promise<Header | null> }} CheckedNode
 */
/**
 * `path` is null if no URL can name the entry.
 * @type {(from: CheckedNode, path: string | null, name: import('./state.js').Name, height?: number) => Promise<any>}
 */
export declare function readEntry(from: CheckedNode, path: string | null, name: import("./state.js").Name, height: number | undefined): Promise<any>;
/**
 * @type {(from: CheckedNode, path: string | null, list: 'accounts' | 'spaces' | 'records', space: string,
 *   page: import('./answers.js').PageOptions) => Promise<any>}
 */
export declare function readPage(from: CheckedNode, path: string | null, list: "accounts" | "records" | "spaces", space: string, page: import("./answers.js").PageOptions): Promise<any>;
/** @type {(answer: any) => any} */
export declare const withoutProof: (answer: any) => any;
/** @type {(header: Header | null, answer: any) => Partial<Source> & Pick<Source, 'time' | 'verified'>} */
export declare const source: (header: Header | null, answer: any) => Partial<Source> & Pick<Source, 'time' | 'verified'>;
