export type Input = {
    text: string;
    at: number;
    protocol?: number;
};
export type Codec<T> = {
    write: (value: T) => string;
    read: (input: Input) => T;
};
export type Value<C> = C extends Codec<infer T> ? T : never;
/** @typedef {{ text: string, at: number, protocol?: number }} Input hex, the number of digits that were read, and its protocol version */
/** @template T @typedef {{ write: (value: T) => string, read: (input: Input) => T }} Codec */
/** @template C @typedef {C extends Codec<infer T> ? T : never} Value */
/** Reads a value, which must take the whole text. @type {<T>(codec: Codec<T>, text: string, protocol?: number) => T} */
export declare function decode<T>(codec: Codec<T>, text: string, protocol: number | undefined): T;
/**
 * The same value with exactly the fields and types of its codec. The JSON of a dishonest node may have text in place of numbers.
 * @type {<T>(codec: Codec<T>, value: T) => T}
 */
export declare const normalize: <T>(codec: Codec<T>, value: T) => T;
export declare const u16: Codec<number>;
export declare const u32: Codec<number>;
/** Heights, nonces, times and counts, which stay far below 2^53. */
export declare const u64: Codec<number>;
/** The number if it is exact, and otherwise the bigint. @type {(digits: string) => number} */
export declare const exact: (digits: string) => number;
/** Numbers that people choose. They are nearly always small, but may need all 64 bits. */
export declare const chosen: Codec<number>;
/** Amounts, which may need all 64 bits. */
export declare const amount: Codec<bigint>;
/** A fixed number of bytes. @type {(length: number) => Codec<string>} */
export declare const fixed: (length: number) => Codec<string>;
export declare const hash: Codec<string>;
/** @type {Codec<string>} */
export declare const bytes: Codec<string>;
/** @type {Codec<string>} */
export declare const text: Codec<string>;
/** @type {Codec<boolean>} */
export declare const bool: Codec<boolean>;
/** @type {<T>(codec: Codec<T>) => Codec<T | null | undefined>} */
export declare const option: <T>(codec: Codec<T>) => Codec<T | null | undefined>;
/** @type {<T>(item: Codec<T>) => Codec<T[]>} */
export declare const list: <T>(item: Codec<T>) => Codec<T[]>;
/** @type {<F extends Record<string, Codec<any>>>(fields: F) => Codec<{ [K in keyof F]: Value<F[K]> }>} */
export declare const struct: <F extends Record<string, Codec<any>>>(fields: F) => Codec<{ [K in keyof F]: Value<F[K]>; }>;
/**
 * One of several objects, which the field `kind` tells apart.
 * @type {<V extends Record<string, Codec<any>>>(variants: V) => Codec<{ [K in keyof V]: { kind: K } & Value<V[K]> }[keyof V]>}
 */
export declare const oneOf: <V extends Record<string, Codec<any>>>(variants: V) => Codec<{ [K in keyof V]: {
    kind: K;
} & Value<V[K]>; }[keyof V]>;
