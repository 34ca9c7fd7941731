export type Target = import('./endpoint.js').Target;
export type Duration = number | string;
/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {number | string} Duration milliseconds, `Infinity`, or a text such as `'90s'`, `'5m'`, `'2h'` or `'7d'` */
export declare const MAX_AGE_MS = 60000;
/** @type {(given: Duration | null | undefined, otherwise: number) => number} */
export declare const maxAgeOf: (given: Duration | null | undefined, otherwise: number) => number;
/**
 * Throws `behind` if a block is too old. A state without a header is that of the genesis.
 * @type {(node: Target, header: { height: number, time: number } | null | undefined, max_ms: number) => Promise<void>}
 */
export declare function checkAge(node: import("./endpoint.js").Target, header: {
    height: number;
    time: number;
} | null | undefined, max_ms: number): Promise<void>;
