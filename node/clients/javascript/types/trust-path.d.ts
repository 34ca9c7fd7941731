export type Trusted = import('./light.js').Trusted;
export type TrustPath = {
    chain_id: string;
    light_blocks: import('./light.js').LightBlock[];
    validators: import('./light.js').Validators;
};
export type Trust = {
    genesis: any;
    start: Trusted;
    block?: undefined;
} | {
    genesis?: undefined;
    start?: undefined;
    block: {
        height: number;
        hash: string;
    };
};
export type Certified = {
    header: import('./light.js').Header;
    certificate: import('./light.js').Certificate | null;
    trust_path: TrustPath | null;
};
/** @type {(start: Trusted, answer: any, fetchBlock: import('./light.js').FetchBlock) => Promise<TrustPath>} */
export declare function recordPath(start: import("./light.js").Trusted, { header, certificate }: any, fetchBlock: import("./light.js").FetchBlock): Promise<TrustPath>;
/** Verifies the header of a saved answer. @type {(trust: Trust, answer: any, savedPath: any) => Promise<Certified>} */
export declare function verifySavedHeader({ start, block }: Trust, answer: any, savedPath: any): Promise<Certified>;
