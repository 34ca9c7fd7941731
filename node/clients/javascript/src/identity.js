// Addresses and public keys as people see them: bech32m (BIP 350) with the prefixes `tt` and
// `ttpub`. Both are 32 bytes, so their hex forms look alike and have no checksum.

import { fromBytes, plainHex, toBytes } from './hex.js';
import { malformed, typeOf } from './input.js';

/** @typedef {'an address' | 'a public key' | 'a secret key'} Kind */

/** @type {Record<string, Kind>} */
const KINDS = { tt: 'an address', ttpub: 'a public key' };
const ALPHABET = 'qpzry9x8gf2tvdw0s3jn54khce6mua7l';
const GENERATOR = [0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3];
const BECH32M = 0x2bc830a3;
/** 32 bytes take 52 characters, and the checksum takes 6. */
const DATA_LENGTH = 52;
const CHECKSUM_LENGTH = 6;

/** What the hex texts of this program's keys are. @type {Map<string, Set<{ kind: Kind }>>} */
const known = new Map();
/** @type {FinalizationRegistry<() => void>} */
const owners = new FinalizationRegistry((forget) => forget());

/**
 * Remembers what a hex text is, for as long as its owner exists.
 * @type {(owner: object, hex: string, kind: Kind) => void}
 */
export function remember(owner, hex, kind) {
  const note = { kind };
  const notes = known.get(hex) ?? new Set();
  known.set(hex, notes.add(note));
  owners.register(owner, () => notes.delete(note) && notes.size === 0 && known.delete(hex));
}

/** Hex that has no typo, oldest first. Unlike `known`, it outlasts a `Key`, so that no result depends on the garbage collector. @type {Set<string>} */
const vouched = new Set();
const VOUCHED_MAX = 100_000;

/** Notes hex that comes from a key or from a text with a checksum. @type {(hex: string) => string} */
export function vouchFor(hex) {
  if (vouched.add(hex).size <= VOUCHED_MAX) return hex;
  // Finding the oldest again for each new one would be slow.
  for (const oldest of [...vouched].slice(0, VOUCHED_MAX / 10)) vouched.delete(oldest);
  return hex;
}

/** @type {(hex: string) => boolean} */
export const isVouchedFor = (hex) => vouched.has(hex);

/**
 * What a text is, if its prefix or a key of this program says so.
 * @type {(text: string) => Kind | undefined}
 */
export function kindOf(text) {
  const plain = plainHex(text);
  return KINDS[/^(tt|ttpub)1/.exec(plain)?.[1] ?? ''] ?? known.get(plain)?.values().next().value?.kind;
}

/**
 * Cuts numbers of `from` bits into those of `to` bits, filled up with zeros.
 * @type {(values: Iterable<number>, from: number, to: number) => number[]}
 */
function regroup(values, from, to) {
  const groups = [];
  let [held, bits] = [0, 0];
  for (const value of values) {
    held = (held << from) | value;
    for (bits += from; bits >= to; bits -= to) groups.push((held >> (bits - to)) & (2 ** to - 1));
  }
  return bits > 0 ? [...groups, (held << (to - bits)) & (2 ** to - 1)] : groups;
}

/** The bech32m text of 5-bit values. @type {(prefix: string, values: number[]) => string} */
export function bech32m(prefix, values) {
  const codes = Array.from(prefix, (character) => character.charCodeAt(0));
  const covered = [...codes.map((code) => code >> 5), 0, ...codes.map((code) => code & 31), ...values];
  let rest = 1;
  for (const value of [...covered, ...Array(CHECKSUM_LENGTH).fill(0)]) {
    const top = rest >> 25;
    rest = GENERATOR.reduce((sum, term, bit) => ((top >> bit) & 1 ? sum ^ term : sum), ((rest & 0x1ffffff) << 5) ^ value);
  }
  const checksum = [25, 20, 15, 10, 5, 0].map((shift) => ((rest ^ BECH32M) >> shift) & 31);
  return `${prefix}1${[...values, ...checksum].map((value) => ALPHABET[value]).join('')}`;
}

/** @type {(prefix: string, hex: string) => string} */
const encode = (prefix, hex) => bech32m(prefix, regroup(toBytes(hex), 8, 5));

/**
 * The hex of an address or public key in any form. `what` names it in errors.
 * @type {(prefix: 'tt' | 'ttpub', text: unknown, what: string) => string}
 */
export function readIdentity(prefix, text, what) {
  const wanted = KINDS[prefix];
  const help = `give ${wanted} as ${prefix}1..., or as 64 hex digits`;
  if (typeof text !== 'string') throw malformed(`${what} must be ${wanted}, not ${typeOf(text)}`, help);
  const [given, plain, kind] = [text.trim(), plainHex(text), kindOf(text)];
  if (kind && kind !== wanted) throw malformed(`${what} is ${kind}, not ${wanted}`, help);
  if (/^[0-9a-f]{64}$/.test(plain)) return plain;
  if (!plain.startsWith(`${prefix}1`)) throw malformed(`${what} is not ${wanted}`, help);
  const values = Array.from(plain.slice(prefix.length + 1, prefix.length + 1 + DATA_LENGTH), (character) => ALPHABET.indexOf(character));
  const hex = fromBytes(Uint8Array.from(regroup(values, 5, 8).slice(0, 32)));
  // Encoding it again checks the checksum, the length, the padding and the alphabet.
  const expected = encode(prefix, hex.padEnd(64, '0'));
  if (given === expected || given === expected.toUpperCase()) return hex;
  if (plain === expected) throw malformed(`${what} mixes upper and lower case`, 'write it in lower case');
  throw malformed(`${what} has a wrong checksum: a character is mistyped or missing`, 'copy it again');
}

/** @type {(prefix: 'tt' | 'ttpub', text: string) => string} */
function parse(prefix, text) {
  const hex = readIdentity(prefix, text, 'the text');
  return hex === plainHex(text) ? hex : vouchFor(hex);
}

/** The hex of an address, which is `tt1...` or hex. @type {(address: string) => string} */
export const parseAddress = (address) => parse('tt', address);

/** The hex of a public key, which is `ttpub1...` or hex. @type {(publicKey: string) => string} */
export const parsePublicKey = (publicKey) => parse('ttpub', publicKey);

/** An address as `tt1...` (bech32m, BIP 350). @type {(address: string) => string} */
export const formatAddress = (address) => encode('tt', parseAddress(address));

/** A public key as `ttpub1...`. @type {(publicKey: string) => string} */
export const formatPublicKey = (publicKey) => encode('ttpub', parsePublicKey(publicKey));
