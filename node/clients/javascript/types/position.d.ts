import { TintypeError } from './error.js';
export type Target = import('./endpoint.js').Target;
export type SeenBlock = {
    height: number;
    hash: string;
    time: number;
    chain?: string;
};
export type Position = string;
export type After = Position | {
    position: Position;
} | SeenBlock;
/** @type {(block: SeenBlock) => Position} */
export declare const positionOf: (block: SeenBlock) => Position;
/**
 * The block of a position. After a payment, `payment` has the index of its transaction, and its number there.
 * @type {(after: any) => { block: SeenBlock, payment?: { index: number, number: number } }}
 */
export declare function readPosition(after: any): {
    block: SeenBlock;
    payment?: {
        index: number;
        number: number;
    };
};
/** The newest block of a node. @type {(node: Target, signal?: AbortSignal) => Promise<SeenBlock>} */
export declare function headOf(node: import("./endpoint.js").Target, signal: AbortSignal | undefined): Promise<SeenBlock>;
/** @type {(node: Target, height: number, needed: number) => TintypeError} */
export declare function behind(node: import("./endpoint.js").Target, height: number, needed: number): TintypeError;
/**
 * Whether a node's newest block proves that `seen` is not in its chain. The times of blocks rise
 * with their heights, so a node that is only behind has an earlier one.
 * @type {(seen: SeenBlock, head: SeenBlock) => boolean}
 */
export declare function contradicts(seen: SeenBlock, head: SeenBlock): boolean;
/**
 * Returns the newest block of a node whose chain has `seen`. Otherwise it throws `chain_went_back`,
 * or `behind` if this is not known yet. A restored chain has the blocks that it continues.
 * @type {(node: Target, seen: SeenBlock | undefined, signal?: AbortSignal) => Promise<SeenBlock>}
 */
export declare function headAfter(node: import("./endpoint.js").Target, seen: SeenBlock | undefined, signal: AbortSignal | undefined): Promise<SeenBlock>;
/** @type {(seen: SeenBlock, head: SeenBlock) => TintypeError} */
export declare function wentBack(seen: SeenBlock, { chain, height }: SeenBlock): TintypeError;
