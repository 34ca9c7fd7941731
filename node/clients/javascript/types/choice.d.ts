import { TintypeError } from './error.js';
export type Endpoint = import('./endpoint.js').Endpoint;
/**
 * How long a choice lasts. An idle chain makes a block each second, so a node whose newest block is
 * older than this may be behind.
 */
export declare const CURRENT_MS = 5000;
/**
 * The first node if it follows the whole chain and gets new blocks, or else the one with the newest block.
 * @type {(nodes: Endpoint[]) => Promise<Endpoint>}
 */
export declare function newestNode([first, ...others]: import("./endpoint.js").Endpoint[]): Promise<import("./endpoint.js").Endpoint>;
/** Of several nodes' errors, the one that tells most, with the codes of all. @type {(failures: TintypeError[]) => TintypeError} */
export declare function mostTelling(failures: TintypeError[]): TintypeError;
