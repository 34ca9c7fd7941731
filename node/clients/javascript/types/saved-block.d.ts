export type Check = import('./saved-proof.js').Check;
/** @type {Check} */
export declare function checkBlock(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
/** @type {Check} */
export declare function checkTransaction(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
