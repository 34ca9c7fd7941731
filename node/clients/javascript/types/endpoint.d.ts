export type Target = string | Endpoint;
export type Tokens = string | Record<string, string | null | undefined>;
/** @typedef {string | Endpoint} Target a node to ask. A plain URL gets no secrets */
/** @typedef {string | Record<string, string | null | undefined>} Tokens that of the only node, or one for each URL */
export declare class Endpoint {
    #private;
    url: string;
    /**
     * @param {string} url
     * @param {Record<string, string>} [headers]
     * @param {import('./closing.js').Lifetime} [lifetime]
     */
    constructor(url: string, headers?: Record<string, string>, lifetime?: import('./closing.js').Lifetime);
    /** Ends the requests to this node. */
    get signal(): AbortSignal | undefined;
    /** The same node, for requests with another lifetime. @type {(lifetime: import('./closing.js').Lifetime) => Endpoint} */
    during(lifetime: import("./closing.js").Lifetime): Endpoint;
    /** A method, so that no logger prints them. */
    headers(): {
        [x: string]: string;
    };
    toString(): string;
}
/** Whether a node or its proxy has refused the caller. Asking again does not help. @type {(code: string) => boolean} */
export declare const isDenied: (code: string) => boolean;
/** @type {(nodes: (string | URL)[], token?: Tokens | null) => Endpoint[]} */
export declare function endpointsOf(nodes: (string | URL)[], token: Tokens | null | undefined): Endpoint[];
/** Whether requests to a URL leave this host without TLS. A page may name a path of its own server. @type {(url: string) => boolean} */
export declare function isPlainHttp(url: string): boolean;
/** @type {(url: string) => boolean} */
export declare function isOnLoopback(url: string): boolean;
/** Throws if a token or a password would cross the network in clear. @type {(endpoints: Endpoint[]) => void} */
export declare function checkPlainHttp(endpoints: Endpoint[]): void;
