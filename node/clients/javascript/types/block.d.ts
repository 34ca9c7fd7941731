/**
 * `name` and `details` say what was requested. Without a `header`, nothing is verified.
 * @type {(answer: any, header: import('./light.js').Header | null, name: number | string, details?: boolean) =>
 *   Promise<import('./client.js').Block>}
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
} | null, name: string | number, details: boolean | undefined): Promise<import("./client.js").Block>;
