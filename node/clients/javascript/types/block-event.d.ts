import type { TransactionDetail } from './answers.js';
import type { Target } from './endpoint.js';
import type { CheckedNode } from './entries.js';
import type { Header } from './light.js';
import type { Receipt } from './programs.js';
export type BlockEvent = {
    event: 'block';
    position: import('./position.js').Position;
    verified: boolean;
    height: number;
    round: number;
    hash: string;
    state_root: string;
    proposer: string;
    time: number;
    transactions: number;
    reports: number;
    sent_transactions: number;
    transaction_ids: string[];
    details?: (TransactionDetail & {
        verified: boolean;
    })[];
    receipts?: Receipt[];
};
export type DetailedBlockEvent = BlockEvent & Required<Pick<BlockEvent, 'details' | 'receipts'>>;
export type NodeEvent = {
    verified: false;
} & ({
    event: 'snapshot';
    height: number;
    root: string;
    manifest: string;
    entries: number;
    chunks: number;
    bytes: number;
    new_bytes: number;
} | {
    event: 'sync';
    mode: string;
    height: number;
    chunks_done: number;
    chunks_total: number;
    bytes_done: number;
    bytes_total: number;
    bytes_per_second: number;
    seconds_left: number | null;
    peers: number;
} | {
    event: 'alarm';
    alarm: string;
    height: number;
    message: string;
    subject: string;
    here: string | null;
    theirs: string | null;
} | {
    event: 'lagged';
    missed: number;
});
export type Asked = {
    account: string | null;
    isFiltered: boolean;
    hasDetails: boolean;
    hasProofs: boolean;
    allowsUnverified: boolean;
};
/** @type {(node: Target, event: any) => void} */
export declare function checkForm(node: Target, event: any): void;
/** Reads a block event of the right form. A verified one comes with its header. @type {(from: CheckedNode, given: any, asked: Asked) => Promise<{ event: BlockEvent, header?: Header }>} */
export declare function readBlockEvent(from: CheckedNode, given: any, asked: Asked): Promise<{
    event: BlockEvent;
    header?: Header;
}>;
