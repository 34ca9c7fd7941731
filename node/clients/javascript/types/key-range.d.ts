export type RangeOptions = import('./answers.js').AtHeight & {
    prefix?: string | Uint8Array;
    fromKey?: string | Uint8Array;
    toKey?: string | Uint8Array;
    reverse?: boolean;
    limit?: number;
};
/**
 * `fromKey` and `toKey` belong to the range.
 * @typedef {import('./answers.js').AtHeight & { prefix?: string | Uint8Array, fromKey?: string | Uint8Array, toKey?: string | Uint8Array,
 *   reverse?: boolean, limit?: number }} RangeOptions
 */
/** @type {(options: RangeOptions) => string} */
export declare function rangeQuery(options: RangeOptions): string;
/**
 * Checks the order of an answer, and with a `root` its proofs.
 * @type {(answer: any, root: string | undefined, space: string, options: RangeOptions) => Promise<{
 *   records: import('./answers.js').SpaceRecord[], next: Uint8Array | null, complete: boolean }>}
 */
export declare function readRange({ records: listed, next_hex }: any, root: string | undefined, space: string, { prefix, fromKey: from, toKey: to, reverse }: RangeOptions): Promise<{
    records: import('./answers.js').SpaceRecord[];
    next: Uint8Array | null;
    complete: boolean;
}>;
