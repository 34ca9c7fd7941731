declare const subtree: import("./codec.js").Codec<{
    hash: string;
    entries: number;
    bytes: number;
}>;
declare const step: import("./codec.js").Codec<{
    bit: number;
    sibling: {
        hash: string;
        entries: number;
        bytes: number;
    };
}>;
declare const leaf: import("./codec.js").Codec<{
    place: string;
    key: string;
    value_length: number;
    value_hash: string;
}>;
export type Value<C> = import('./codec.js').Value<C>;
export type Subtree = Value<typeof subtree>;
export type Steps = Value<typeof step>[];
export type Leaf = Value<typeof leaf>;
export type Entry = {
    place: string;
    key: string;
    value: string;
};
/** @template C @typedef {import('./codec.js').Value<C>} Value */
/** @typedef {Value<typeof subtree>} Subtree its hash and size */
/** @typedef {Value<typeof step>[]} Steps the subtrees beside a path, and the bits at which they split off */
/** @typedef {Value<typeof leaf>} Leaf */
/** @typedef {{ place: string, key: string, value: string }} Entry */
/**
 * The entry at a place in the tree with this root, or null if there is none.
 * @type {(root: string, place: string, encoded: string) => Promise<Entry | null>}
 */
export declare function verifyProof(root: string, place: string, encoded: string): Promise<Entry | null>;
/**
 * All entries from one place to another, both included. If the proof has only the first ones, `next` is the place of the next one.
 * @type {(root: string, from: string, to: string, encoded: string) => Promise<{ entries: Entry[], next: string | null }>}
 */
export declare function verifyRangeProof(root: string, from: string, to: string, encoded: string): Promise<{
    entries: Entry[];
    next: string | null;
}>;
/** The root of the tree with exactly these entries. @type {(entries: Entry[]) => Promise<string>} */
export declare function rootOf(entries: Entry[]): Promise<string>;
export {};
