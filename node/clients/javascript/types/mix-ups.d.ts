import { TintypeError } from './error.js';
export type Bare = import('./operations.js').Bare;
export declare class MixUps {
    #private;
    /** @param {import('./client.js').Client} client */
    constructor(client: import('./client.js').Client);
    /**
     * The errors of those that are unknown or of the wrong kind. `queued` are those of later rounds.
     * @type {(all: Bare[], queued: () => Bare[]) => Promise<Map<Bare, TintypeError>>}
     */
    find(all: import("./operations.js").Bare[], queued: () => Bare[]): Promise<Map<import("./operations.js").Bare, TintypeError>>;
}
