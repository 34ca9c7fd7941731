/**
 * Requests a block with its transactions, in pages if they are too large for one answer. The answer is not verified.
 * @type {(node: import('./endpoint.js').Target, name: string) => Promise<any>}
 */
export declare function requestDetailedBlock(node: import("./endpoint.js").Target, name: string): Promise<any>;
/**
 * `name` and `details` say what was requested. Without a `header`, nothing is verified.
 * @type {(answer: any, header: import('./light.js').Header | null, name: number | string, details?: boolean) =>
 *   Promise<import('./answers.js').Block>}
 */
export declare function checkedBlock(answer: any, header: {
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
} | null, name: string | number, details: boolean | undefined): Promise<import("./answers.js").Block>;
