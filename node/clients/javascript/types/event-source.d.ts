import { TintypeError } from './error.js';
import type { Endpoint, Target } from './endpoint.js';
/** @import { Endpoint, Target } from './endpoint.js' */
export declare const ANSWER_MAX_MS = 5000;
/** What a connection yields after each `QUIET_MS` without data. */
export declare const QUIET: unique symbol;
/** Unlike a proxy's error page, such an answer does not get better by asking again. @type {(node: Target, why: unknown) => TintypeError} */
export declare const unreadable: (node: Target, why: unknown) => TintypeError;
/**
 * Opens a stream, and returns the JSON of its events. They end if the connection ends, breaks off or falls silent. `close` frees it.
 * @type {(node: Endpoint, path: string) => Promise<{ events: AsyncGenerator<any, void>, close: () => void }>}
 */
export declare function connect(node: Endpoint, path: string): Promise<{
    events: AsyncGenerator<any, void>;
    close: () => void;
}>;
