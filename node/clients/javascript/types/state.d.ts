export type Name = {
    kind: 'account';
    address: string;
} | {
    kind: 'space';
    space: string;
} | {
    kind: 'record';
    space: string;
    key_hex: string;
} | {
    kind: 'parameters' | 'validators' | 'pictures';
};
/**
 * @typedef {{ kind: 'account', address: string } | { kind: 'space', space: string } | { kind: 'record', space: string, key_hex: string }
 *   | { kind: 'parameters' | 'validators' | 'pictures' }} Name
 */
/** @type {Record<string, import('./codec.js').Codec<any>>} */
export declare const entries: Record<string, import('./codec.js').Codec<any>>;
/**
 * The entry with this name in the state with this root, or null if there is none.
 * @type {(root: string, name: Name, proof: string) => Promise<any>}
 */
export declare function provenEntry(root: string, name: Name, proof: string): Promise<any>;
/**
 * The first and last place of a page of a list.
 * @type {(list: string, space: string, after?: string | null) => Promise<[string, string]>}
 */
export declare function rangeOfPage(list: string, space: string, after: string | null | undefined): Promise<[string, string]>;
/** @type {(name: Name) => Promise<string>} */
export declare const placeOfName: (name: Name) => Promise<string>;
/** @type {(place: string, distance: bigint) => string} */
export declare const beside: (place: string, distance: bigint) => string;
/**
 * A page of all accounts, of all spaces, or of the records of a space: those after the place `after`. `next_after` is null on the last
 * page.
 * @type {(root: string, list: string, space: string, after: string | null | undefined, proof: string) => Promise<{ entries: any[],
 *   next_after: string | null }>}
 */
export declare function provenPage(root: string, list: string, space: string, after: string | null | undefined, proof: string): Promise<{
    entries: any[];
    next_after: string | null;
}>;
/**
 * The first entries of a range of places.
 * @type {(root: string, range: [string, string], proof: string, limit?: number) => Promise<{
 *   entries: any[], next_after: string | null }>}
 */
export declare function provenRange(root: string, [from, to]: [string, string], proof: string, limit?: number | undefined): Promise<{
    entries: any[];
    next_after: string | null;
}>;
