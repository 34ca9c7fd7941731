export type Bare = import('./operations.js').Bare;
export declare class MixUps {
    client: import("./client.js").Client;
    /** @type {Set<string>} */
    passed: Set<string>;
    /** @param {import('./client.js').Client} client */
    constructor(client: import('./client.js').Client);
    /**
     * Those that are of the wrong kind, with their errors.
     * @type {(all: Bare[]) => Promise<Map<Bare, import('./error.js').TintypeError>>}
     */
    find(all: import("./operations.js").Bare[]): Promise<Map<import("./operations.js").Bare, import("./error.js").TintypeError>>;
    /** @type {(bare: Bare) => Promise<boolean>} */
    isWrong({ hex, isAddress }: import("./operations.js").Bare): Promise<boolean>;
    /** @type {(address: string) => Promise<boolean>} */
    exists(address: string): Promise<boolean>;
}
