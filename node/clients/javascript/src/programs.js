// The operations on programs, and their receipts (docs/internals/formats-programs.md).

import { invalid, TintypeError } from './error.js';
import { hash, Tag } from './hash.js';
import { fromText, toHex } from './hex.js';
import { parseExactly, parseJson } from './http.js';
import { checkFields, malformed, unicode, whole } from './input.js';
import { PROGRAM_FAILED, programActions, programPut, receiptsOf } from './meaning.js';

/** @typedef {{ program: string, name: string, data: any }} ProgramEvent */
/**
 * What the programs in a transaction did. `result` is that of the last call. `calls` is empty if the transaction failed.
 * @typedef {{ id: string, fuel: number, fee: number, result: any, events: ProgramEvent[], calls: { program: string, result: any,
 *   paid: string[], written: string[] }[], error: { kind: string, message: string } | null }} Receipt
 */

/** @type {(what: string, pattern: RegExp, rule: string) => (name: string) => string} */
const named = (what, pattern, rule) => (name) => {
  if (pattern.test(unicode(what, name))) return name;
  throw malformed(`${what} is no valid name`, `use 1 to 64 letters, digits${rule}`);
};
export const programName = named('program', /^[a-z\d][\w.-]{0,63}$/i, ", '-', '_' and '.', and begin with a letter or digit");
export const methodName = named('method', /^\w{1,64}$/, " and '_'");

/** The account of a program. No key has this address. @type {(program: string) => Promise<string>} */
export const programAddress = async (program) => hash(Tag.place, fromText(`program/${programName(program)}`));

/**
 * Whether a space is a program's. Nobody has the key of that owner, so only a deployment creates it.
 * @type {(space: { space: string, owner: string }) => Promise<boolean>}
 */
export const isProgram = async ({ space, owner }) => owner === (await hash(Tag.place, fromText(`program/${space}`)));

/** The programs among a page of spaces. @type {(client: import('./client.js').Client, page: any) => Promise<any>} */
export async function programsAmong(client, { spaces, ...page }) {
  const programs = [];
  for (const one of spaces) if (await isProgram(one)) programs.push(await client.program(one.space, { height: page.height }));
  return { ...page, programs };
}

/** JSON in which bigints are numbers. Empty if there are no arguments. @type {(given: unknown) => string} */
export function argumentsJson(given) {
  // No text of the caller can have a lone surrogate, so it marks a bigint.
  /** @type {(name: string, value: unknown) => unknown} */
  const exactly = (name, value) => {
    if (typeof value === 'bigint') return `\ud800${value}`;
    const isRounded = typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER);
    if (isRounded || value instanceof Map || value instanceof Set || typeof value === 'function') {
      throw malformed('arguments has a value that JSON would lose', 'give plain objects and arrays, and large numbers as bigints');
    }
    return typeof value === 'string' ? unicode('arguments', value) : value;
  };
  return given == null ? '' : JSON.stringify(given, exactly).replace(/"\\ud800(-?\d+)"/g, '$1');
}

/** The arguments of a query travel in the head of a request, with up to three bytes for each. */
const QUERY_ARGUMENTS_BYTES_MAX = 8192;

/** @type {(given: unknown) => string} */
export function queryArguments(given) {
  const text = argumentsJson(given);
  if (fromText(text).length / 2 <= QUERY_ARGUMENTS_BYTES_MAX) return text;
  throw malformed(`a query may have ${QUERY_ARGUMENTS_BYTES_MAX} bytes of arguments`, 'make a dry run of the call');
}

/** @type {Record<string, string[]>} */
export const PROGRAM_FIELDS = { deploy: ['code'], call: ['method', 'arguments', 'amount'], renounce: [] };

/** The put for a deployment, a call or a renunciation. @type {(operation: any) => any} */
export function asPut(operation) {
  const { kind, program, code, method, amount = 0 } = operation;
  checkFields(kind, operation, ['kind', 'program', ...PROGRAM_FIELDS[kind]]);
  const action = { kind, program: programName(program) };
  if (kind === 'renounce') return programPut(action, '');
  if (kind === 'call') return programPut({ ...action, method: methodName(method), amount: whole('amount', amount) }, argumentsJson(operation.arguments));
  if (code instanceof Uint8Array && toHex(code.subarray(0, 4)) === '0061736d') return programPut(action, code);
  throw malformed('code is no WebAssembly module', 'give the bytes of the file that `tintype program build` makes');
}

/** @type {(text: string | null, parse?: (text: string) => any) => any} */
function jsonOrText(text, parse = parseExactly) {
  try {
    return text === null ? null : parse(text);
  } catch {
    return text;
  }
}

/**
 * A receipt or the answer to a query. A node shows an integer beyond 64 bits as a string, and then
 * adds the program's own text.
 * @type {(shown: any) => any}
 */
export function withExactJson({ exact, ...shown }) {
  if (!exact) return shown;
  /** @type {(text: string | null | undefined, value: any) => any} */
  const read = (text, value) => (text == null ? value : jsonOrText(text, parseJson));
  shown.result = read(exact.results.at(-1), shown.result);
  for (const [at, event] of shown.events.entries()) event.data = read(exact.events[at], event.data);
  for (const [at, call] of shown.calls?.entries() ?? []) call.result = read(exact.results[at], call.result);
  return shown;
}

/** The receipt of a transaction, in a page of its block. @type {(page: any, transaction: { id: string, index: number }) => Receipt} */
export function receiptIn(page, { id, index }) {
  const found = receiptsOf(page).find((/** @type {any} */ one) => one.index === index);
  if (!found) throw invalid("it names no receipt that is in the transaction's block");
  /** @type {(Receipt['calls'][0] & { events: ProgramEvent[] })[]} */
  const raw = found.calls;
  const calls = raw.map(({ program, result, paid, written }) => ({ program, result: jsonOrText(result), paid, written }));
  const events = raw.flatMap(({ program, events: own }) => own.map(({ name, data }) => ({ program, name, data: jsonOrText(data) })));
  return { id, fuel: found.fuel, fee: found.fee, result: calls.at(-1)?.result ?? null, events, calls, error: found.error };
}

/**
 * Whether the programs of a transaction make it part of a history. One that has failed is only in that of their spaces, with `failed`.
 * @type {(one: any, of: any, receipt: () => Promise<Receipt>) => Promise<boolean>}
 */
export async function concernsByProgram({ outcome, operations }, { account, space, key, failed }, receipt) {
  const actions = outcome === 'applied' || (failed && !account && key === undefined) ? programActions(operations) : [];
  if (actions.length === 0 || (!account && key === undefined)) return actions.some((/** @type {any} */ { program }) => program === space);
  for (const { kind, program, amount } of actions) if ((amount || kind !== 'call') && (await programAddress(program)) === account) return true;
  for (const { program, paid, written } of (await receipt()).calls) {
    if (paid.length > 0 && [...paid, await programAddress(program)].includes(account)) return true;
    if (program === space && written.some((one) => fromText(one) === toHex(key))) return true;
  }
  return false;
}

/** @type {(receipt: Pick<Receipt, 'error' | 'fuel'>, details: object) => TintypeError} */
export const programFailure = ({ error, fuel }, details) =>
  new TintypeError(PROGRAM_FAILED, `${error?.message}`, 'nothing of it has taken effect', { ...details, kind: error?.kind, fuel });
