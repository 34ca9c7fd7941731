import { TintypeError } from './error.js';
export type Operation = import('./formats.js').Operation;
export type Bare = {
    hex: string;
    isAddress: boolean;
    what: string;
    index: number;
    mayBeNew: boolean;
    space?: string;
};
export type Check = (what: string, value: any, note: (hex: string, isAddress: boolean, what: string) => void) => unknown;
/**
 * Names the operation in its error, as nodes do.
 * @type {(error: TintypeError, index: number, count: number) => TintypeError}
 */
export declare function inOperation({ code, message, help }: TintypeError, index: number, count: number): TintypeError;
/** @type {(given: unknown, seed?: string, options?: { memo?: unknown, reference?: unknown, newAddress?: unknown }) => { operations: Operation[], bare: Bare[] }} */
export declare function checkOperations(given: unknown, seed: string | undefined, options: {
    memo?: unknown;
    reference?: unknown;
    newAddress?: unknown;
} | undefined): {
    operations: Operation[];
    bare: Bare[];
};
