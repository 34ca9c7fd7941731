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
export declare const programName: (name: string) => string;
export declare const methodName: (name: string) => string;
/** The account of a program. No key has this address. @type {(program: string) => Promise<string>} */
export declare const programAddress: (program: string) => Promise<string>;
/**
 * Whether a space is a program's. Nobody has the key of that owner, so only a deployment creates it.
 * @type {(space: { space: string, owner: string }) => Promise<boolean>}
 */
export declare const isProgram: (space: {
    space: string;
    owner: string;
}) => Promise<boolean>;
/** The programs among a page of spaces. @type {(client: import('./client.js').Client, page: any) => Promise<any>} */
export declare function programsAmong(client: import("./client.js").Client, { spaces, ...page }: any): Promise<any>;
/** JSON in which bigints are numbers. Empty if there are no arguments. @type {(given: unknown) => string} */
export declare function argumentsJson(given: unknown): string;
/** @type {(given: unknown) => string} */
export declare function queryArguments(given: unknown): string;
/** @type {Record<string, string[]>} */
export declare const PROGRAM_FIELDS: Record<string, string[]>;
/** The put for a deployment, a call or a renunciation. @type {(operation: any) => any} */
export declare function asPut(operation: any): any;
/**
 * A receipt or the answer to a query. A node shows an integer beyond 64 bits as a string, and then
 * adds the program's own text.
 * @type {(shown: any) => any}
 */
export declare function withExactJson({ exact, ...shown }: any): any;
/** The receipt of a transaction, in a page of its block. @type {(page: any, transaction: { id: string, index: number }) => Receipt} */
export declare function receiptIn(page: any, { id, index }: {
    id: string;
    index: number;
}): Receipt;
/**
 * Whether the programs of a transaction make it part of a history. One that has failed is only in that of their spaces, with `failed`.
 * @type {(one: any, of: any, receipt: () => Promise<Receipt>) => Promise<boolean>}
 */
export declare function concernsByProgram({ outcome, operations }: any, { account, space, key, failed }: any, receipt: () => Promise<Receipt>): Promise<boolean>;
/** @type {(receipt: Pick<Receipt, 'error' | 'fuel'>, details: object) => TintypeError} */
export declare const programFailure: (receipt: Pick<Receipt, 'error' | 'fuel'>, details: object) => TintypeError;
