// Checks what callers pass. JavaScript converts nearly everything to a number or a text, so a slip
// would otherwise become a valid request. No error repeats a value, because it may be a secret.

import { TintypeError } from './error.js';

/** @typedef {number | bigint | string} Whole a whole number; from 2^53 on a bigint or digits */

/** A name that is longer may be a secret. */
const NAME_LENGTH_MAX = 24;
/** The longest label of a host name (RFC 1035). A seed has one character more. */
const LABEL_LENGTH_MAX = 63;

/** @type {(message: string, help?: string) => TintypeError} */
export const malformed = (message, help) => new TintypeError('malformed', message, help);

/** The type of a value, for a message. @type {(value: unknown) => string} */
export function typeOf(value) {
  if (value == null) return `${value}`;
  if (typeof value !== 'object') return `a ${typeof value}`;
  return Array.isArray(value) ? 'an array' : value instanceof Promise ? 'a promise' : 'an object';
}

/** @type {(name: string) => string} */
export const quoted = (name) => (name.length <= NAME_LENGTH_MAX ? JSON.stringify(name) : 'of this name');

/**
 * Runs the checks of a read. Their errors get the code that a node has for a wrong request.
 * @type {<T>(check: () => T) => T}
 */
export function asRequest(check) {
  try {
    return check();
  } catch (error) {
    if (error instanceof TintypeError) error.code = 'bad_request';
    throw error;
  }
}

/**
 * Refuses all but an object with only these fields.
 * @type {(what: string, value: unknown, names: string[]) => void}
 */
export function checkFields(what, value, names) {
  const help = () => `the fields are: ${names.join(', ')}`;
  if (typeOf(value) !== 'an object') throw malformed(`${what} must be an object, not ${typeOf(value)}`, help());
  const unknown = Object.keys(/** @type {object} */ (value)).find((name) => !names.includes(name));
  if (unknown !== undefined) throw malformed(`there is no field ${quoted(unknown)} in ${what}`, help());
}

/**
 * Whether options have all of these, so that another field is not a misspelling of one.
 * @type {(options: any, names: string[]) => boolean}
 */
export const hasAll = (options, names) =>
  typeOf(options) === 'an object' &&
  !('min_height' in options || 'max_age' in options) &&
  names.every((name) => name === 'minHeight' || name === 'maxAge' || name in options);

/** An option that is true, or else false. The text 'false' must not count as true. @type {(name: string, value: unknown) => boolean} */
export function flag(name, value) {
  if (value == null || typeof value === 'boolean') return value ?? false;
  throw malformed(`${name} must be true or false, not ${typeOf(value)}`);
}

/**
 * Whether a call has the index and the array of `map` or `forEach` in place of its options.
 * @type {(all: IArguments, at?: number) => boolean}
 */
export const isMapped = (all, at = 1) => typeof all[at] === 'number' && Array.isArray(all[at + 1]);

/**
 * Checks the options of a read. An earlier answer has more fields, and may stand for its `height`.
 * @type {(options: any, names: string[]) => void}
 */
export const checkOptions = (options, names) =>
  asRequest(() => {
    if (typeof options?.verified !== 'boolean' && !hasAll(options, names)) checkFields('the options', options, names);
    for (const name of ['height', 'minHeight', 'from', 'limit']) {
      const value = names.includes(name) ? options[name] : null;
      // These go into URLs as they are, so their digits cannot be grouped.
      if (value != null && whole(name, value) !== BigInt(Number(value) || 0)) throw malformed(`${name} must be a plain number`);
    }
  });

/**
 * Reads an unsigned integer exactly. A text may group its digits, `1_000` or `1,000`, or name its
 * base, `0x10`.
 * @type {(what: string, value: unknown, bits?: number) => bigint}
 */
export function whole(what, value, bits = 64) {
  if (typeof value === 'string') {
    if (!/^(\+?\d+(_\d+)*|\+?[1-9]\d{0,2}(,\d{3})+|0x[\da-f]+|0o[0-7]+|0b[01]+)$/i.test(value.trim())) {
      throw malformed(`${what} is a text that is not a whole number`, 'write it as 1000, 1_000 or 1,000; there are no fractions');
    }
  } else if (typeof value === 'number') {
    if (!Number.isInteger(value)) throw malformed(`${what} is ${value}, which is not a whole number`, 'there are no fractions');
    if (value > Number.MAX_SAFE_INTEGER) {
      throw malformed(`${what} is 2^53 or more, so JavaScript may have rounded it`, 'give it as a bigint, or as a text of digits');
    }
  } else if (typeof value !== 'bigint') {
    throw malformed(`${what} must be a whole number, not ${typeOf(value)}`, 'give a number, a bigint or a text of digits');
  }
  const number = BigInt(typeof value === 'string' ? value.replace(/[_,]/g, '') : value);
  if (BigInt.asUintN(bits, number) === number) return number;
  throw new TintypeError('out_of_bounds', `${what} is negative or too large`, `give a number from 0 to 2^${bits} - 1`);
}

/**
 * Refuses all but a text that UTF-8 can encode.
 * @type {(what: string, value: unknown) => string}
 */
export function unicode(what, value) {
  if (typeof value !== 'string') throw malformed(`${what} must be a text, not ${typeOf(value)}`, 'give a string');
  if (!/\p{Surrogate}/u.test(value)) return value;
  throw malformed(`${what} has half of a character (a lone surrogate)`, 'cut texts only between characters');
}

/**
 * The name of a space. A whole number stands for its digits.
 * @type {(what: string, value: unknown) => string}
 */
export const spaceName = (what, value) => unicode(what, Number.isSafeInteger(value) || typeof value === 'bigint' ? `${value}` : value);

/**
 * The URL below which a node has its API. It may lack the scheme, or be that of the explorer.
 * @type {(node: string | URL) => string}
 */
export const nodeUrl = (node) => splitLogin(node).url;

/**
 * Like `nodeUrl`, and also returns the `USER:PASSWORD` that it takes out, with a character for each byte.
 * @type {(node: string | URL) => { url: string, login?: string }}
 */
export function splitLogin(node) {
  const text = unicode('the address of a node', node instanceof URL ? node.href : node).trim();
  const base = text.replace(/[#?].*/s, '').replace(/(\/explorer)?\/index\.html$|\/+$/, '');
  // A page may name a path of its own server.
  if (/^($|[./])/.test(base) || (globalThis.location && !base.includes(':'))) return { url: base };
  const url = /^[a-z]+:\//i.test(base) ? base : `http://${base}`;
  if (/^https?:\/\//i.test(url) && URL.canParse(url)) {
    const { username, password, hostname } = new URL(url);
    const login = `${username}:${password}`.replace(/%([0-9a-f]{2})/gi, (_, byte) => String.fromCharCode(parseInt(byte, 16)));
    if (hostname.split('.').every(({ length }) => length <= LABEL_LENGTH_MAX)) {
      return login === ':' ? { url } : { url: url.replace(/\/\/+[^/\\]*@/, '//'), login };
    }
  }
  throw malformed('the address of a node is not an HTTP URL', "write it as http://127.0.0.1:26001; in a proxy's password, escape / ? # as %2F %3F %23");
}
