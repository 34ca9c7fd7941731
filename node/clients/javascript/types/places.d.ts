export type Target = import('./endpoint.js').Target;
export type Source = import('./answers.js').Source;
/** A space or a record. @type {(node: Target, state: Source, name: any) => Promise<any>} */
export declare function entryByPlace(node: import("./endpoint.js").Target, state: import("./answers.js").Source, name: any): Promise<any>;
/**
 * A page of a space.
 * @type {(node: Target, state: Source, space: string, page: import('./answers.js').PageOptions) =>
 *   Promise<any>}
 */
export declare function recordsByPlace(node: import("./endpoint.js").Target, state: import("./answers.js").Source, space: string, { after, limit }: import("./answers.js").PageOptions): Promise<any>;
