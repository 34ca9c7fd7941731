export type Check = import('./saved-proof.js').Check;
export type Header = import('./light.js').Header;
export type Placement = {
    header: Header;
    trust_path: any;
    index: number;
    outcome: string;
    page?: any;
    evidence: any;
};
export type Place = (trust: import('./trust-path.js').Trust, document: any, path: any, id: string) => Promise<Placement>;
/** @type {Check} */
export declare function checkBlock(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
/** @type {Check} */
export declare function checkTransaction(trust: import("./trust-path.js").Trust, document: any, path: any): Promise<import("./saved-proof.js").Checked>;
