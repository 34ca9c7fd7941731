export type Check = import('./saved-proof.js').Check;
export type Checked = import('./saved-proof.js').Checked;
export type Trust = import('./trust-path.js').Trust;
export declare const checkAccount: import("./saved-proof.js").Check;
export declare const checkSpace: import("./saved-proof.js").Check;
export declare const checkRecord: import("./saved-proof.js").Check;
export declare const checkParameters: import("./saved-proof.js").Check;
/** @type {Check} */
export declare function checkValidators(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
/** @type {Check} */
export declare function checkReference(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
/** @type {Check} */
export declare function checkAbsence(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
/** Verifies that a transaction was pending at some nodes at a snapshot height. @type {Check} */
export declare function checkPending(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
