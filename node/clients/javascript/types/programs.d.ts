import { TintypeError } from './error.js';
export type ProgramEvent = {
    program: string;
    name: string;
    data: any;
};
export type Receipt = {
    id: string;
    fuel: number;
    fee: number;
    result: any;
    events: ProgramEvent[];
    calls: {
        program: string;
        result: any;
        paid: string[];
        written: string[];
    }[];
    error: {
        kind: string;
        message: string;
    } | null;
};
/** @typedef {{ program: string, name: string, data: any }} ProgramEvent */
/**
 * What the programs in a transaction did. `result` is that of the last call. `calls` is empty if the transaction failed.
 * @typedef {{ id: string, fuel: number, fee: number, result: any, events: ProgramEvent[], calls: { program: string, result: any,
 *   paid: string[], written: string[] }[], error: { kind: string, message: string } | null }} Receipt
 */
/** The outcome that a block has for a transaction whose program failed. */
export declare const FAILED_OUTCOME = "unsound_change";
export declare const programName: (name: string) => string;
export declare const methodName: (name: string) => string;
/** The account of a program. No key has this address. @type {(program: string) => Promise<string>} */
export declare const programAddress: (program: string) => Promise<string>;
/** JSON in which bigints are numbers. Empty if there are no arguments. @type {(given: unknown) => string} */
export declare function argumentsJson(given: unknown): string;
/** @type {(given: unknown) => string} */
export declare function queryArguments(given: unknown): string;
/** @type {Record<string, string[]>} */
export declare const PROGRAM_FIELDS: Record<string, string[]>;
/** The put for a deployment, a call or a renunciation. @type {(operation: any) => any} */
export declare function asPut(operation: any): any;
/**
 * What an operation from the chain does with a program, or null.
 * @type {(operation: any) => { kind: string, program: string, method?: string, amount: bigint } | null}
 */
export declare function programAction({ kind, space, key }: any): {
    kind: string;
    program: string;
    method?: string;
    amount: bigint;
} | null;
/**
 * The call that an operation from the chain is, or null. `arguments` is null if there are none, or if they are no text.
 * @type {(operation: any) => { program: string, method?: string, arguments: any, amount: bigint } | null}
 */
export declare function callOf(operation: any): {
    program: string;
    method?: string;
    arguments: any;
    amount: bigint;
} | null;
/** Whether a transaction is a page with the receipts of its block. @type {(transaction: any) => boolean} */
export declare const isPage: (transaction: any) => boolean;
/**
 * A receipt or the answer to a query. A node shows an integer beyond 64 bits as a string, and then
 * adds the program's own text.
 * @type {(shown: any) => any}
 */
export declare function withExactJson({ exact, ...shown }: any): any;
/** The receipt of a transaction, in a page of the block with these ids. @type {(page: any, ids: string[], id: string) => Receipt} */
export declare function receiptIn(page: any, ids: string[], id: string): Receipt;
/**
 * Whether the programs of an applied transaction make it part of a history.
 * @type {(one: any, of: any, receipt: () => Promise<Receipt>) => Promise<boolean>}
 */
export declare function concernsByProgram({ outcome, operations }: any, { account, space, key }: any, receipt: () => Promise<Receipt>): Promise<boolean>;
/** @type {(receipt: Pick<Receipt, 'error' | 'fuel'>, details: object) => TintypeError} */
export declare const programFailure: (receipt: Pick<Receipt, 'error' | 'fuel'>, details: object) => TintypeError;
