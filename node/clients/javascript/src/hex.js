// Bytes are hex text in this client, as in the JSON of the nodes.

import { invalid } from './error.js';
import { malformed, typeOf, unicode } from './input.js';

/** @type {(text: string) => boolean} */
export const isHex = (text) => /^[0-9a-f]*$/i.test(text);

/**
 * Checks that a text is hex, of `length` bytes if given, and returns it in lower case.
 * The error does not repeat the text, which may be a secret.
 * @type {(text: string, length?: number, what?: string) => string}
 */
export function hex(text, length, what = 'a text') {
  if (typeof text === 'string' && text.length === (length ? 2 * length : text.length & ~1) && isHex(text))
    return text.toLowerCase();
  throw malformed(`${what} is not hex${length ? ` of ${length} bytes` : ''}`, 'give two digits for each byte');
}

/**
 * Hex as people write it, without spaces around it, `0x` and upper case.
 * @type {(text: string) => string}
 */
export const plainHex = (text) => text.trim().toLowerCase().replace(/^0x/, '');

/** @type {(text: string) => string} */
export const fromBase64 = (text) => fromBytes(Uint8Array.from(atob(text), (character) => character.charCodeAt(0)));

/** @type {(text: string) => Uint8Array} */
export function toBytes(text) {
  const bytes = new Uint8Array(text.length / 2);
  // The last four bits of a digit are its value, and for a letter nine less. Parsing each pair as a number takes ten times as long.
  const digit = (/** @type {number} */ at) => (text.charCodeAt(at) & 15) + 9 * (text.charCodeAt(at) >> 6);
  for (let i = 0; i < bytes.length; i++) bytes[i] = 16 * digit(2 * i) + digit(2 * i + 1);
  return bytes;
}

const NodeBuffer = /** @type {any} */ (globalThis).process?.getBuiltinModule?.('node:buffer').Buffer;

/**
 * Like `toBytes`, and several times as fast in Node.js. There the bytes share their memory with other buffers, so they must not reach the app.
 * @type {(text: string) => Uint8Array}
 */
export function toPooledBytes(text) {
  const bytes = NodeBuffer?.from(text, 'hex') ?? toBytes(text);
  // A buffer ends before the first wrong digit, so its hash would not cover the rest.
  if (2 * bytes.length !== text.length) throw invalid('a text is not hex');
  return bytes;
}

/** Browsers from before 2025 lack `toHex`. @type {(bytes: Uint8Array & { toHex?: () => string }) => string} */
export const fromBytes = (bytes) => bytes.toHex?.() ?? Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('');

const encoder = new TextEncoder();
const strictDecoder = new TextDecoder('utf-8', { ignoreBOM: true, fatal: true });
const lossyDecoder = new TextDecoder('utf-8', { ignoreBOM: true });

/** The UTF-8 bytes of a text. @type {(text: string) => string} */
export const fromText = (text) => fromBytes(encoder.encode(text));

/** @type {(value: string | Uint8Array, what?: string) => string} */
export function toHex(value, what = 'a name') {
  if (typeof value === 'string') return fromText(unicode(what, value));
  // `instanceof` fails for the arrays of another frame or test context.
  if (ArrayBuffer.isView(value) && value[Symbol.toStringTag] === 'Uint8Array') return fromBytes(value);
  throw malformed(`${what} must be a text or a Uint8Array, not ${typeOf(value)}`, "convert it; '' is the empty text");
}

/** The text of UTF-8 bytes, or null if they are something else. @type {(text: string) => string | null} */
export function toText(text) {
  try {
    return strictDecoder.decode(toPooledBytes(text));
  } catch {
    return null;
  }
}

/** Like `toText`, but replaces what is not UTF-8, as nodes do in keys. @type {(text: string) => string} */
export const toLossyText = (text) => lossyDecoder.decode(toBytes(text));
