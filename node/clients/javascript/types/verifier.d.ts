export declare class Verifier {
    #private;
    trust: string | undefined;
    /**
     * @param {Pick<import('./client.js').Client, 'ask' | 'endpoint'>} client
     * @param {string} [trust] a genesis or `HEIGHT:HASH`. By default the genesis that a node sends first
     */
    constructor(client: Pick<import('./client.js').Client, 'ask' | 'endpoint'>, trust?: string);
    /** The trusted block or genesis. */
    start(): Promise<import("./light.js").Trusted>;
    /** A verifier with the same root of trust that follows the chain on its own. @param {ConstructorParameters<typeof Verifier>[0]} client */
    fork(client: ConstructorParameters<typeof Verifier>[0]): Verifier;
    /** Forgets the verified headers, which a chain that went back may have lost. */
    reset(): void;
    /**
     * The verified header of an answer. `past` also accepts those from before a restore.
     * @type {(node: import('./endpoint.js').Target, answer: any, height?: number, past?: boolean) => Promise<import('./light.js').Header>}
     */
    verifyHeader(node: import("./endpoint.js").Target, { header, certificate }: any, height: number | undefined, past: boolean | undefined): Promise<{
        protocol_version: number;
        chain: string;
        height: number;
        round: number;
        parent: string;
        parent_certificate: string;
        time: number;
        proposer: string;
        transaction_ids: string;
        transactions_root: string;
        state_root: string;
        validators: string;
        next_validators: string;
    }>;
}
