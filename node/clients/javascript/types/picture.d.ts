/** Reports list the transactions of other validators by the first 16 bytes of their ids. */
export declare const PREFIX_DIGITS = 32;
/** A transaction whose only operation is a report. */
export declare const reporting: import("./codec.js").Codec<{
    chain: string;
    key: string;
    nonce: number;
    last_valid: number;
    operations: number;
    kind: number;
    report: {
        height: number;
        page: number;
        is_last: boolean;
        from_clients: string[];
        from_other_nodes: string[];
        from_validators: string[];
    };
    signature: string;
}>;
/** Whether the state's entry certifies a picture. @type {(pictures: any, shown: any) => Promise<boolean>} */
export declare function certifies({ newest, earlier }: any, shown: any): Promise<boolean>;
