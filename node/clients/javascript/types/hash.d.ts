export declare const Tag: {
    emptyTree: string;
    leaf: string;
    innerNode: string;
    value: string;
    place: string;
    genesis: string;
    address: string;
    signedTransaction: string;
    transactionId: string;
    outcome: string;
    outcomes: string;
    header: string;
    validators: string;
    transactionIds: string;
    generated: string;
    vote: string;
    attestation: string;
    picture: string;
};
/** Whether the page may use cryptography. Browsers allow it only over HTTPS and from localhost. */
export declare const hasCryptography: () => boolean;
/** Typed as `any`, because its own types refuse bytes that may be in shared memory. @type {() => any} */
export declare function subtle(): any;
/** @type {(algorithm: 'SHA-256' | 'SHA-512', content: string) => Promise<string>} */
export declare function digest(algorithm: "SHA-256" | "SHA-512", content: string): Promise<string>;
/** @type {(tag: string, content: string) => Promise<string>} */
export declare const hash: (tag: string, content: string) => Promise<string>;
/** What a signature covers. @type {(tag: string, content: string) => string} */
export declare const signedHex: (tag: string, content: string) => string;
/** @type {(tag: string, content: string) => Uint8Array} */
export declare const signedBytes: (tag: string, content: string) => Uint8Array;
