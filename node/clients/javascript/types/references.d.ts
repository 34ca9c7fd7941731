export type AppliedReference = {
    id: string;
    height: number;
    operations_hash: string;
    paid: bigint;
    verified: boolean;
};
export type Unit = {
    symbol: string;
    decimals: number;
    verified: boolean;
};
export type AskState = (read: (from: import('./entries.js').CheckedNode, height?: number) => Promise<any>) => Promise<any>;
/** @type {(kind: 'reference' | 'memo', given: unknown) => string} */
export declare function noteText(kind: "memo" | "reference", given: unknown): string;
/** The option with which a sender takes one node's word that a reference is free. A mistake only costs a fee. */
export declare const AT_ONE_NODE: unique symbol;
/** Whether the state lacks the entry. A proxy can say `not_found`, too. @type {(error: any) => boolean} */
export declare const isAbsence: (error: any) => boolean;
/** @type {(ask: AskState, account: string, text: string) => Promise<AppliedReference>} */
export declare function readReference(ask: AskState, account: string, text: string): Promise<AppliedReference>;
/** @type {(ask: AskState) => Promise<Unit | null>} */
export declare function readUnit(ask: AskState): Promise<Unit | null>;
