export type Proven = {
    sender: string;
    operations: any[];
    outcome: string;
    receipt: any;
    protocol: number;
    isDescribed: boolean;
};
/** @type {(saved: any, proven: Proven) => Promise<void>} */
export declare function checkClaims({ message, failed_operation, fee, movements }: any, proven: Proven): Promise<void>;
