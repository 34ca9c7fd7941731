// Checks the operations that a caller wants signed, and copies them into their one exact form.

import { TintypeError } from './error.js';
import { fromText, hex, plainHex, toHex, toLossyText } from './hex.js';
import { isVouchedFor, kindOf, readIdentity } from './identity.js';
import { checkFields, flag, malformed, quoted, spaceName, typeOf, unicode, whole } from './input.js';
import { accessPut, notePut, withNotes } from './meaning.js';
import { asPut, PROGRAM_FIELDS, programName } from './programs.js';
import { noteText } from './references.js';

/** @typedef {import('./formats.js').Operation} Operation */
/**
 * Hex in operation `index` that may be of either kind. Unless it `mayBeNew`, the chain must know it.
 * Only a writer has a `space`.
 * @typedef {{ hex: string, isAddress: boolean, what: string, index: number, mayBeNew: boolean, space?: string }} Bare
 */
/**
 * @typedef {(what: string, value: any, note: (hex: string, isAddress: boolean, what: string) =>
 *   void) => unknown} Check
 */

/** @type {(prefix: 'tt' | 'ttpub') => Check} */
const identity = (prefix) => (what, value, note) => {
  const read = readIdentity(prefix, value, what);
  if (!kindOf(value)) note(read, prefix === 'tt', what);
  return read;
};
const address = identity('tt');

/** @type {Check} */
const u64 = (what, value) => whole(what, value);
/** @type {Check} */
const u32 = (what, value) => whole(what, value, 32);
/** @type {Check} */
const if_version = (what, value) => (value == null ? null : whole(what, value));

/** @type {Check} */
function writers(what, value, note) {
  if (!Array.isArray(value)) throw malformed(`${what} must be an array, not ${typeOf(value)}`, 'give [] if only the owner may write');
  return Array.from(value, (one, index) => address(`${what}[${index}]`, one, note));
}

const PARAMETERS = {
  block_bytes_max: u64,
  transaction_bytes_max: u64,
  operations_max: u32,
  key_bytes_max: u32,
  value_bytes_max: u32,
  entries_per_account_max: u64,
  chunk_bytes_max: u64,
  snapshot_interval: u64,
  entry_deposit: u64,
};

/** @type {Check} */
function parameters(what, value, note) {
  checkFields(what, value, Object.keys(PARAMETERS));
  return Object.fromEntries(Object.entries(PARAMETERS).map(([name, check]) => [name, check(name, value[name], note)]));
}

/**
 * The fields of each kind. Those in `bytes` are given as they are, or as hex.
 * @type {Record<string, { fields: Record<string, Check>, bytes?: string[], unused?: string[] }>}
 */
const KINDS = {
  transfer: { fields: { to: address, amount: u64, memo: (_, text) => (text == null ? null : noteText('memo', text)) } },
  memo: { fields: { text: (_, text) => noteText('memo', text) } },
  create_space: { fields: { space: spaceName, writers } },
  set_writers: { fields: { space: spaceName, writers } },
  put: { fields: { space: spaceName, if_version }, bytes: ['key', 'value'] },
  // A put, with another `kind`, names what to delete.
  delete: { fields: { space: spaceName, if_version }, bytes: ['key'], unused: ['value'] },
  approve_validator: { fields: { public_key: identity('ttpub'), power: u64 } },
  approve_parameters: { fields: { parameters } },
  take_snapshot: { fields: {} },
  act_as: { fields: { account: address } },
  replace_key: { fields: { public_key: identity('ttpub') } },
  set_space_owner: { fields: { space: spaceName, owner: address } },
  set_program_owner: { fields: { program: (_, name) => programName(name), owner: address } },
};

/**
 * The hex of a key or value. An operation from the chain has both forms, and an edit of one must
 * not lose against the other.
 * @type {(operation: any, name: string) => string}
 */
function bytesOf(operation, name) {
  const [plain, digits] = [operation[name], operation[`${name}_hex`]];
  if (digits == null) return toHex(plain, name);
  const given = hex(plainHex(unicode(`${name}_hex`, digits)), undefined, `${name}_hex`);
  if (plain == null || toHex(plain, name) === given) return given;
  // Nodes show a key that is not UTF-8 with replacement characters.
  if (name === 'key' && plain === toLossyText(given)) return given;
  throw malformed(`${name} and ${name}_hex differ`, 'remove the one that you did not change');
}

const KINDS_HELP = `give an object whose kind is one of: ${Object.keys({ ...KINDS, ...PROGRAM_FIELDS }).join(', ')}`;

/** @type {(operation: any, note: Parameters<Check>[2]) => Operation & { memo?: string }} */
function checkOperation(operation, note) {
  if (typeOf(operation) !== 'an object') throw malformed(`an operation must be an object, not ${typeOf(operation)}`, KINDS_HELP);
  const { kind } = operation;
  if (typeof kind !== 'string') throw malformed(`kind must be a text, not ${typeOf(kind)}`, KINDS_HELP);
  if (Object.hasOwn(PROGRAM_FIELDS, kind)) return checkOperation(asPut(operation), note);
  if (!Object.hasOwn(KINDS, kind)) throw malformed(`there is no kind ${quoted(kind)} to send`, KINDS_HELP);
  const { fields, bytes = [], unused = [] } = KINDS[kind];
  checkFields(kind, operation, ['kind', ...Object.keys(fields), ...[...bytes, ...unused].flatMap((name) => [name, `${name}_hex`])]);
  const checked = Object.fromEntries([
    ['kind', kind],
    ...Object.entries(fields).map(([name, check]) => [name, check(name, operation[name], note)]),
    ...bytes.map((name) => [`${name}_hex`, bytesOf(operation, name)]),
  ]);
  return kind === 'memo' ? notePut(kind, checked.text) : (accessPut(checked) ?? checked);
}

/**
 * Refuses a space, key or value that is the seed, or contains its hex.
 * @type {(operation: any, seed: string) => void}
 */
function refuseSeed({ space = '', key_hex = '', value_hex = '' }, seed) {
  for (const [name, digits] of Object.entries({ space: fromText(space), key: key_hex, value: value_hex })) {
    if (digits.length < seed.length) continue;
    if (digits === seed || toLossyText(digits).toLowerCase().includes(seed)) {
      throw malformed(`${name} has the sender's secret key`, 'everybody can read the chain');
    }
  }
}

/** Whether an operation hands nothing to the address or key that it names. @type {(operation: any) => boolean} */
const givesNothing = ({ kind, power }) => kind === 'act_as' || (kind === 'approve_validator' && Number(power) === 0);

/**
 * Names the operation in its error, as nodes do.
 * @type {(error: TintypeError, index: number, count: number) => TintypeError}
 */
export function inOperation({ code, message, help }, index, count) {
  return new TintypeError(code, count > 1 ? `operation ${index + 1} of ${count}: ${message}` : message, help, { failed_operation: index });
}

/** @type {(given: unknown, seed?: string, options?: { memo?: unknown, reference?: unknown, newAddress?: unknown }) => { operations: Operation[], bare: Bare[] }} */
export function checkOperations(given, seed, options) {
  const all = Array.isArray(given) ? given : [given];
  /** @type {Bare[]} */
  const bare = [];
  const newAddress = flag('newAddress', options?.newAddress);
  if (options && Object(options).reference == null && 'reference' in Object(options)) {
    throw malformed(`reference is ${options.reference}, so a repeat would be applied again`, 'give a text; to send without a reference, leave the option out');
  }
  const operations = Array.from(all, (operation, index) => {
    try {
      /** @type {Parameters<Check>[2]} */
      const note = (hex, isAddress, what) => {
        const mayBeNew = newAddress || isVouchedFor(hex) || givesNothing(operation);
        bare.push({ hex, isAddress, what, index, mayBeNew, space: operation.kind === 'set_writers' ? `${operation.space}` : undefined });
      };
      const { memo, ...own } = checkOperation(operation, note);
      const checked = memo ? [own, notePut('memo', memo)] : [own];
      if (seed) for (const one of checked) refuseSeed(one, seed);
      return checked;
    } catch (error) {
      throw error instanceof TintypeError ? inOperation(error, index, all.length) : error;
    }
  });
  const kinds = /** @type {const} */ (['memo', 'reference']).filter((kind) => options?.[kind] != null);
  const notes = kinds.map((kind) => notePut(kind, noteText(kind, options?.[kind])));
  if (seed) for (const one of notes) refuseSeed(one, seed);
  return { operations: withNotes(operations.flat(), notes), bare };
}
