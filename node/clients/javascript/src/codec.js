// The canonical encoding of everything that is hashed, signed or sent (docs/internals/formats.md). A codec writes and reads values of one type.

import { invalid, TintypeError } from './error.js';
import { fromText, hex, toText } from './hex.js';

/** @typedef {{ text: string, at: number, protocol?: number }} Input hex, the number of digits that were read, and its protocol version */
/** @template T @typedef {{ write: (value: T) => string, read: (input: Input) => T }} Codec */
/** @template C @typedef {C extends Codec<infer T> ? T : never} Value */

/** Reads a value, which must take the whole text. @type {<T>(codec: Codec<T>, text: string, protocol?: number) => T} */
export function decode(codec, text, protocol) {
  const input = { text: hex(text), at: 0, protocol };
  const value = codec.read(input);
  if (input.at !== text.length) throw invalid('bytes are left over');
  return value;
}

/**
 * The same value with exactly the fields and types of its codec. The JSON of a dishonest node may have text in place of numbers.
 * @type {<T>(codec: Codec<T>, value: T) => T}
 */
export const normalize = (codec, value) => decode(codec, codec.write(value));

/** @type {(input: Input, bytes: number) => string} */
function take(input, bytes) {
  const taken = input.text.slice(input.at, input.at + 2 * bytes);
  if (taken.length !== 2 * bytes) throw invalid('it ends too early');
  input.at += taken.length;
  return taken;
}

/** @type {<T extends number | bigint>(bytes: number, convert: (digits: string) => T) => Codec<T>} */
const integer = (bytes, convert) => ({
  write(value) {
    const digits = (Number.isSafeInteger(value) ? value : BigInt(value)).toString(16).padStart(2 * bytes, '0');
    if (value < 0 || digits.length > 2 * bytes) throw new TintypeError('out_of_bounds', `${value} is negative or too large`);
    return digits;
  },
  read: (input) => convert(`0x${take(input, bytes)}`),
});

export const u16 = integer(2, Number);
export const u32 = integer(4, Number);
/** Heights, nonces, times and counts, which stay far below 2^53. */
export const u64 = integer(8, Number);
/** The number if it is exact, and otherwise the bigint. @type {(digits: string) => number} */
export const exact = (digits) => (Number.isSafeInteger(Number(digits)) ? Number(digits) : /** @type {any} */ (BigInt(digits)));
/** Numbers that people choose. They are nearly always small, but may need all 64 bits. */
export const chosen = integer(8, exact);
/** Amounts, which may need all 64 bits. */
export const amount = integer(8, BigInt);

/** A fixed number of bytes. @type {(length: number) => Codec<string>} */
export const fixed = (length) => ({ write: (value) => hex(value, length), read: (input) => take(input, length) });
export const hash = fixed(32);

/** @type {Codec<string>} */
export const bytes = {
  write: (value) => u64.write(value.length / 2) + hex(value),
  read: (input) => take(input, u64.read(input)),
};

/** @type {Codec<string>} */
export const text = {
  write: (value) => bytes.write(fromText(value)),
  read(input) {
    const value = toText(bytes.read(input));
    if (value === null) throw invalid('a text is not UTF-8');
    return value;
  },
};

/** @type {Codec<boolean>} */
export const bool = {
  write: (value) => (value ? '01' : '00'),
  read(input) {
    const byte = take(input, 1);
    if (byte !== '00' && byte !== '01') throw invalid('a flag is neither 0 nor 1');
    return byte === '01';
  },
};

/** @type {<T>(codec: Codec<T>) => Codec<T | null | undefined>} */
export const option = (codec) => ({
  write: (value) => (value == null ? '00' : `01${codec.write(value)}`),
  read: (input) => (bool.read(input) ? codec.read(input) : null),
});

/** @type {<T>(item: Codec<T>) => Codec<T[]>} */
export const list = (item) => ({
  write: (values) => u64.write(values.length) + values.map(item.write).join(''),
  read(input) {
    const values = [];
    for (let left = u64.read(input); left > 0; left--) values.push(item.read(input));
    return values;
  },
});

/** @type {<F extends Record<string, Codec<any>>>(fields: F) => Codec<{ [K in keyof F]: Value<F[K]> }>} */
export const struct = (fields) => ({
  write: (value) =>
    Object.keys(fields)
      .map((name) => fields[name].write(value[name]))
      .join(''),
  read(input) {
    const value = /** @type {any} */ ({});
    for (const name in fields) value[name] = fields[name].read(input);
    return value;
  },
});

/**
 * One of several objects, which the field `kind` tells apart.
 * @type {<V extends Record<string, Codec<any>>>(variants: V) => Codec<{ [K in keyof V]: { kind: K } & Value<V[K]> }[keyof V]>}
 */
export const oneOf = (variants) => ({
  write(value) {
    const kinds = Object.keys(variants);
    const index = kinds.indexOf(String(value.kind));
    if (index < 0) throw new TintypeError('malformed', `unknown kind ${String(value.kind)}`, `use one of ${kinds.join(', ')}`);
    return u32.write(index) + variants[value.kind].write(value);
  },
  read(input) {
    const kind = Object.keys(variants)[u32.read(input)];
    if (!kind) throw invalid('it has an unknown kind; this client may be older than the chain');
    return { kind, ...variants[kind].read(input) };
  },
});
