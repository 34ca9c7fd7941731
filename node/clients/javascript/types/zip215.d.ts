export type Point = [x: bigint, y: bigint, z: bigint, t: bigint];
/** The order of the base point. */
export declare const ORDER: bigint;
/** Reads a little-endian number. @type {(bytes: Uint8Array) => bigint} */
export declare const toNumber: (bytes: Uint8Array) => bigint;
/** The SHA-512 of hex, as a little-endian number. @type {(content: string) => Promise<bigint>} */
export declare const hashToNumber: (content: string) => Promise<bigint>;
/** The point with this encoding, or null. The encoding need not be canonical. @type {(bytes: Uint8Array) => Point | null} */
export declare function toPoint(bytes: Uint8Array<ArrayBufferLike>): Point | null;
export declare const BASE: Point;
/** @type {(p: Point, q: Point) => Point} */
export declare function add([x1, y1, z1, t1]: Point, [x2, y2, z2, t2]: Point): Point;
/** @type {(factor: bigint, point: Point) => Point} */
export declare function multiply(factor: bigint, point: Point): Point;
/** Whether 8 (s B - R - k A) = 0. @type {(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array) => Promise<boolean>} */
export declare function verify(publicKey: Uint8Array<ArrayBufferLike>, message: Uint8Array<ArrayBufferLike>, signature: Uint8Array<ArrayBufferLike>): Promise<boolean>;
