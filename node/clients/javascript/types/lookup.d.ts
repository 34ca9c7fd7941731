export type CheckedNode = import('./entries.js').CheckedNode;
export type Header = import('./light.js').Header;
/** @typedef {import('./entries.js').CheckedNode} CheckedNode */
/** @typedef {import('./light.js').Header} Header */
/**
 * `id` may be a prefix. `readReceipt` is for a transaction that uses programs.
 * @type {(from: CheckedNode, id: string, verify: boolean) => Promise<{ found: any, readReceipt: () => Promise<import('./programs.js').Receipt> }>}
 */
export declare function lookUp(from: import("./entries.js").CheckedNode, id: string, verify: boolean): Promise<{
    found: any;
    readReceipt: () => Promise<import('./programs.js').Receipt>;
}>;
/** @type {(from: CheckedNode, id: string, verify: boolean) => Promise<any>} */
export declare function lookUpReceipt(from: import("./entries.js").CheckedNode, id: string, verify: boolean): Promise<any>;
/**
 * Checks that the transactions of a page are in their blocks, and belong to this history. Those
 * below the height `start` are not verified.
 * @type {(from: CheckedNode, page: any, subject: object, start: number) => Promise<any>}
 */
export declare function checkedHistory(from: import("./entries.js").CheckedNode, { headers, ...page }: any, subject: object, start: number): Promise<any>;
/**
 * Checks a transaction whose content has been read against its block, and that it belongs to the history of `subject`, if there is one.
 * @type {(header: Header, given: any, inclusion: import('./inclusion.js').Inclusion, subject: object | null,
 *   receipt: () => Promise<import('./programs.js').Receipt>, last?: import('./inclusion.js').LastNodes) => Promise<any>}
 */
export declare function provenInBlock(header: {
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
}, given: any, inclusion: import("./inclusion.js").Inclusion, subject: object | null, receipt: () => Promise<import('./programs.js').Receipt>, last: import("./inclusion.js").LastNodes | undefined): Promise<any>;
