export type Source = import('./client.js').Source;
/** A space or a record. @type {(node: string, state: Source, name: any) => Promise<any>} */
export declare function entryByPlace(node: string, state: import("./client.js").Source, name: any): Promise<any>;
/**
 * A page of a space.
 * @type {(node: string, state: Source, space: string, page: import('./client.js').PageOptions) =>
 *   Promise<any>}
 */
export declare function recordsByPlace(node: string, state: import("./client.js").Source, space: string, { after, limit }: import("./client.js").PageOptions): Promise<any>;
