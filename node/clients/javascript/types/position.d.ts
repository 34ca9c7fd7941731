import { TintypeError } from './error.js';
export type Target = import('./endpoint.js').Target;
export type Position = {
    height: number;
    hash: string;
    time: number;
    chain?: string;
};
/** The newest block of a node. @type {(node: Target, signal?: AbortSignal) => Promise<Position>} */
export declare function headOf(node: import("./endpoint.js").Target, signal: AbortSignal | undefined): Promise<Position>;
/**
 * The block of a node at a height.
 * @type {(node: Target, height: number, signal?: AbortSignal) => Promise<Position>}
 */
export declare function positionAt(node: import("./endpoint.js").Target, height: number, signal: AbortSignal | undefined): Promise<Position>;
/** @type {(node: Target, height: number, needed: number) => TintypeError} */
export declare function behind(node: import("./endpoint.js").Target, height: number, needed: number): TintypeError;
/**
 * Whether a node's newest block proves that `seen` is not in its chain. The times of blocks rise
 * with their heights, so a node that is only behind has an earlier one.
 * @type {(seen: Position, head: Position) => boolean}
 */
export declare function contradicts(seen: Position, head: Position): boolean;
/**
 * Returns the newest block of a node whose chain has `seen`. Otherwise it throws `chain_went_back`,
 * or `behind` if this is not known yet. A restored chain has the blocks that it continues.
 * @type {(node: Target, seen: Position | undefined, signal?: AbortSignal) => Promise<Position>}
 */
export declare function headAfter(node: import("./endpoint.js").Target, seen: Position | undefined, signal: AbortSignal | undefined): Promise<Position>;
