// Verifies Ed25519 signatures by the rules of ZIP 215. WebCrypto refuses some signatures that the chain accepts, so `keys.js` checks here
// what it refuses. This code is slow, and its time depends on its input: it must never see a secret key.

import { digest } from './hash.js';
import { fromBytes, toBytes } from './hex.js';

/** @typedef {[x: bigint, y: bigint, z: bigint, t: bigint]} Point in extended coordinates: x/z and y/z, with t = xy/z */

const P = 2n ** 255n - 19n;
/** The order of the base point. */
export const ORDER = 2n ** 252n + 27742317777372353535851937790883648493n;

const mod = (/** @type {bigint} */ number, modulus = P) => ((number % modulus) + modulus) % modulus;

/** @type {(base: bigint, exponent: bigint) => bigint} */
function power(base, exponent) {
  let result = 1n;
  for (; exponent > 0n; exponent >>= 1n, base = (base * base) % P) {
    if (exponent & 1n) result = (result * base) % P;
  }
  return result;
}

const D = mod(-121665n * power(121666n, P - 2n));
const SQRT_MINUS_1 = power(2n, (P - 1n) / 4n);

/** Reads a little-endian number. @type {(bytes: Uint8Array) => bigint} */
export const toNumber = (bytes) => BigInt(`0x${fromBytes(bytes.toReversed())}`);

/** The SHA-512 of hex, as a little-endian number. @type {(content: string) => Promise<bigint>} */
export const hashToNumber = async (content) => toNumber(toBytes(await digest('SHA-512', content)));

/** The point with this encoding, or null. The encoding need not be canonical. @type {(bytes: Uint8Array) => Point | null} */
export function toPoint(bytes) {
  const encoded = toNumber(bytes);
  const y = mod(encoded & (2n ** 255n - 1n));
  const [u, v] = [mod(y * y - 1n), mod(D * y * y + 1n)];
  // The square root of u/v, as in RFC 8032.
  let x = mod(u * v ** 3n * power(mod(u * v ** 7n), (P - 5n) / 8n));
  if (mod(v * x * x) !== u) x = mod(x * SQRT_MINUS_1);
  if (mod(v * x * x) !== u) return null;
  if ((x & 1n) !== encoded >> 255n) x = mod(-x);
  return [x, y, 1n, mod(x * y)];
}

export const BASE = /** @type {Point} */ (toPoint(Uint8Array.from({ length: 32 }, (_, index) => (index ? 0x66 : 0x58))));

/** @type {(p: Point, q: Point) => Point} */
export function add([x1, y1, z1, t1], [x2, y2, z2, t2]) {
  const a = (y1 - x1) * (y2 - x2);
  const b = (y1 + x1) * (y2 + x2);
  const c = mod(2n * D * t1) * t2;
  const d = 2n * z1 * z2;
  const [e, f, g, h] = [mod(b - a), mod(d - c), mod(d + c), mod(b + a)];
  return [mod(e * f), mod(g * h), mod(f * g), mod(e * h)];
}

/** @type {(factor: bigint, point: Point) => Point} */
export function multiply(factor, point) {
  /** @type {Point} */
  let result = [0n, 1n, 1n, 0n];
  for (; factor > 0n; factor >>= 1n, point = add(point, point)) {
    if (factor & 1n) result = add(result, point);
  }
  return result;
}

/** Whether 8 (s B - R - k A) = 0. @type {(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array) => Promise<boolean>} */
export async function verify(publicKey, message, signature) {
  const encodedR = signature.subarray(0, 32);
  const s = toNumber(signature.subarray(32));
  const [a, r] = [toPoint(publicKey), toPoint(encodedR)];
  if (!a || !r || s >= ORDER) return false;
  const k = mod(await hashToNumber([encodedR, publicKey, message].map(fromBytes).join('')), ORDER);
  const [x, y, z, t] = add(r, multiply(k, a));
  const difference = multiply(8n, add(multiply(s, BASE), [-x, y, z, -t]));
  return difference[0] === 0n && difference[1] === difference[2];
}
