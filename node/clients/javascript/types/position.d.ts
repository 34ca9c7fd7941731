import { TintypeError } from './error.js';
export type Position = {
    height: number;
    hash: string;
    time: number;
    chain?: string;
};
/** The newest block of a node. @type {(node: string, signal?: AbortSignal) => Promise<Position>} */
export declare function headOf(node: string, signal: AbortSignal | undefined): Promise<Position>;
/**
 * The block of a node at a height.
 * @type {(node: string, height: number, signal?: AbortSignal) => Promise<Position>}
 */
export declare function positionAt(node: string, height: number, signal: AbortSignal | undefined): Promise<Position>;
/** @type {(node: string, height: number, needed: number) => TintypeError} */
export declare function behind(node: string, height: number, needed: number): TintypeError;
/**
 * Whether a node's newest block proves that `seen` is not in its chain. The times of blocks rise
 * with their heights, so a node that is only behind has an earlier one.
 * @type {(seen: Position, head: Position) => boolean}
 */
export declare function contradicts(seen: Position, head: Position): boolean;
/**
 * Returns the newest block of a node whose chain has `seen`. Otherwise it throws `chain_went_back`,
 * or `behind` if this is not known yet. A restored chain has the blocks that it continues.
 * @type {(node: string, seen: Position | undefined, signal?: AbortSignal) => Promise<Position>}
 */
export declare function headAfter(node: string, seen: Position | undefined, signal: AbortSignal | undefined): Promise<Position>;
