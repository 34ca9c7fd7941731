import { TintypeError } from './error.js';
export type Lifetime = {
    readonly signal: AbortSignal;
};
export type Stream<T> = AsyncGenerator<T, void> & {
    close(): void;
};
/** @type {(what: string, details?: object) => TintypeError} */
export declare const closed: (what: string, details?: object) => TintypeError;
/** @type {(given: any) => AbortSignal | undefined} */
export declare function checkSignal(given: any): AbortSignal | undefined;
/**
 * Calls `react` when one of the signals is aborted, and returns a function that stops watching. Unlike `AbortSignal.any`, it leaves
 * nothing behind in a signal that lives long.
 * @type {(signals: (AbortSignal | null | undefined)[], react: (reason: unknown) => void) => () => void}
 */
export declare function onAbort(signals: (AbortSignal | null | undefined)[], react: (reason: unknown) => void): () => void;
/** Waits for some time, or until `signal` is aborted. @type {(ms: number, signal: AbortSignal) => Promise<void>} */
export declare function pause(ms: number, signal: AbortSignal): Promise<void>;
/**
 * Makes a stream of a generator that returns soon after its signal is aborted. A generator's own `return` would wait for the next item.
 * @type {<T>(signals: (AbortSignal | undefined)[], generate: (signal: AbortSignal) => AsyncGenerator<T, void>) => Stream<T>}
 */
export declare function streamOf<T>(signals: (AbortSignal | undefined)[], generate: (signal: AbortSignal) => AsyncGenerator<T, void>): Stream<T>;
/** The lifetime of requests that are of use only while a call waits. After a time without a call, its signal is aborted and then replaced. */
export declare class Demand {
    #private;
    /** @param {AbortSignal} owner ends the lifetime for good */
    constructor(owner: AbortSignal);
    get signal(): AbortSignal;
    /**
     * @template T
     * @param {() => Promise<T>} call
     * @returns {Promise<T>}
     */
    during<T>(call: () => Promise<T>): Promise<T>;
}
