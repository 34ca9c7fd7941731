export type CheckedNode = import('./entries.js').CheckedNode;
export type ProofSubject = {
    transaction: string;
} | {
    block: number | string;
} | {
    account: string;
    reference?: string;
} | {
    space: string;
    key?: string | Uint8Array;
} | {
    validators: true;
} | {
    parameters: true;
};
export type PathTo = (answer: any) => Promise<import('./trust-path.js').TrustPath>;
export type Read = (from: CheckedNode, height: number | undefined, pathTo: PathTo) => Promise<any>;
/** @typedef {import('./entries.js').CheckedNode} CheckedNode */
/**
 * @typedef {{ transaction: string } | { block: number | string } | { account: string, reference?: string }
 *   | { space: string, key?: string | Uint8Array } | { validators: true } | { parameters: true }} ProofSubject
 */
/** @typedef {(answer: any) => Promise<import('./trust-path.js').TrustPath>} PathTo */
/** Reads a document without its own `trust_path`. @typedef {(from: CheckedNode, height: number | undefined, pathTo: PathTo) => Promise<any>} Read */
/** Checks the subject of a proof, and says how to read it. @type {(of: any) => Read} */
export declare function readerOf(of: any): Read;
/**
 * Returns the text, and the height of its state. Without the trusted genesis, the node's own only selects the headers.
 * @type {(from: CheckedNode, read: Read, height: number | undefined, genesis?: any) => Promise<{ text: string, height: number }>}
 */
export declare function saveProof(from: import("./entries.js").CheckedNode, read: Read, height: number | undefined, genesis: any): Promise<{
    text: string;
    height: number;
}>;
