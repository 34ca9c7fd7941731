import { TintypeError } from './error.js';
export type Header = import('./light.js').Header;
export type Inclusion = {
    index: number;
    count: number;
    outcome: string;
    path: string;
    receipt_page?: {
        transaction: string;
        index: number;
        outcome: string;
        path: string;
    };
};
export type Included = {
    id: string;
    outcome: string;
    index: number;
    count: number;
    block_hash: string;
    header: Header;
};
export type LastNodes = {
    left: string;
    right: string;
    parent: Promise<string>;
}[];
/**
 * The inner node that was hashed last on each level of a tree. The paths of neighbouring transactions share most of their nodes.
 * @typedef {{ left: string, right: string, parent: Promise<string> }[]} LastNodes
 */
/**
 * Throws unless the path leads from this transaction to `root`. `last` only saves hashing the same bytes again.
 * @type {(root: string, id: string, inclusion: Inclusion, last?: LastNodes) => Promise<void>}
 */
export declare function verifyPath(root: string, id: string, { index, count, outcome, path }: Inclusion, last?: LastNodes | undefined): Promise<void>;
/** @type {(node: import('./endpoint.js').Target) => TintypeError} */
export declare const lacksPath: (node: import('./endpoint.js').Target) => TintypeError;
/** The path of a lookup in the API. @type {(id: string, options: { proof?: boolean | null, wait?: number }) => string} */
export declare const lookupPath: (id: string, options: {
    proof?: boolean | null;
    wait?: number;
}) => string;
/**
 * Verifies the answer to a lookup, and that it says what its proof says. `past` also accepts the
 * blocks from before a restore.
 * @type {(from: import('./entries.js').CheckedNode, answer: any, past?: boolean) => Promise<Included>}
 */
export declare function verifyLookup({ node, verifyHeader }: import("./entries.js").CheckedNode, answer: any, past: boolean | undefined): Promise<Included>;
/** The page of receipts that an inclusion proves, with its content. @type {(header: Header, inclusion: Inclusion) => Promise<any>} */
export declare function receiptPageOf(header: {
    protocol_version: number;
    chain: string;
    height: number;
    round: number;
    parent: string;
    parent_certificate: string;
    time: number;
    proposer: string;
    transaction_ids: string;
    transactions_root: string;
    state_root: string;
    validators: string;
    next_validators: string;
}, { count, receipt_page: page }: Inclusion): Promise<any>;
