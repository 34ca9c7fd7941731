import { TintypeError } from './error.js';
export type CommittedOnce = {
    id: string;
    height: number;
    index: number | null;
    block_hash: string | null;
    verified: boolean;
    repeated: boolean;
};
export declare class FirstResult {
    #private;
    /**
     * @param {import('./evidence.js').SenderAccess} access
     * @param {string} sender
     * @param {any[]} operations they have a reference
     */
    constructor({ reader, isTrusted }: import('./evidence.js').SenderAccess, sender: string, operations: any[]);
    /** Null while the reference is free. Throws if no node says. */
    find(isAfterFailure?: boolean): Promise<import("./references.js").AppliedReference | null>;
    /**
     * Throws the error of an attempt, unless the reference was applied or may have been.
     * @type {(error: TintypeError, chain?: string) => Promise<CommittedOnce>}
     */
    after(error: TintypeError, chain: string | undefined): Promise<CommittedOnce>;
}
/** To call it failed could make the caller pay in another way. @type {(error: TintypeError) => TintypeError} */
export declare function unknownResult({ code, message, details }: TintypeError): TintypeError;
