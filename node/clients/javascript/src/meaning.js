// What an operation means, which role a transaction has, and why one has failed.
//
// In a block, operations on programs, keys and owners, references, memos, salts and newer approvals are
// puts without a space. A failed program has the outcome of an unsound change, and a used reference
// that of a repeated approval (docs/internals/formats-programs.md). Only this file knows that.

import * as codec from './codec.js';
import { operation as operationCodec, withText } from './formats.js';
import { hash } from './hash.js';
import { toHex } from './hex.js';
import { parseExactly } from './http.js';

/**
 * An operation on a program, a key or an owner, a note, or an approval. `arguments` is null if there are
 * none, or if they are not JSON. An operation of a later protocol is `unrecognized`. Later versions of
 * this library may add kinds.
 * @typedef {{ kind: 'deploy', program: string, code_bytes: number, code_hash?: string }
 *   | { kind: 'call', program: string, method: string, amount: bigint, arguments: any }
 *   | { kind: 'renounce', program: string }
 *   | { kind: 'approve_validator', public_key: string, power: number, name: string | null, replaces: string | null }
 *   | { kind: 'approve_fees', per_kib: number, per_million_fuel: number, collector: string }
 *   | { kind: 'approve_protocol', version: number }
 *   | { kind: 'approve_network', private: boolean }
 *   | { kind: 'approve_member', public_key: string, member: boolean }
 *   | { kind: 'replace_key', public_key: string }
 *   | { kind: 'sign_for', account: string }
 *   | { kind: 'set_space_owner', space: string, owner: string }
 *   | { kind: 'set_program_owner', program: string, owner: string }
 *   | { kind: 'reference', text: string }
 *   | { kind: 'memo', text: string }
 *   | { kind: 'salt' }
 *   | { kind: 'approve_unit', symbol: string, decimals: number }
 *   | { kind: 'step', id: string }
 *   | { kind: 'receipts' }
 *   | { kind: 'unrecognized' }} Action
 */
/** @typedef {'user' | 'report' | 'receipts' | 'step' | 'upgrade'} Role */
/**
 * `operation` is the position of an action among the operations. Only a transaction that has failed
 * has `failure`, its error code. Only one with a single payment has `memo`.
 * @typedef {{ role: Role, actions: (Action & { operation: number })[], failure?: string, reference?: string, memo?: string }} Facts
 */

export const PROGRAM_FAILED = 'program_failed';
export const REFERENCE_USED = 'reference_used';
export const REFERENCES_PROTOCOL = 11;
export const REFERENCES_SPACE = 'references-and-the-unit-which-only-the-rules-of-the-chain-can-write';
export const UNIT_KEY = 'unit';

const PROGRAM_KEY = /^(?:(deploy|renounce)\/([\w.-]+)|call\/([\w.-]+)\/(\w+)\/(\d+))$/;
const ACCESS_KEY = /^(?:(key|for)\/([0-9a-f]{64})|(space|program)-owner\/([0-9a-f]{64})\/(.+))$/s;
const NETWORK_CHANGE = /^(?:"(private|open)"|\{"(add|remove)_member":"([0-9a-f]{64})"\})$/;
const UNIT = /^\{"symbol":"([A-Z]{1,12})","decimals":(\d|1[0-8])\}$/;
const SALT_BYTES = 16;
const NAME_BYTES_MAX = 64;

/** @type {(text: string | null, otherwise?: unknown) => any} */
function jsonOr(text, otherwise = null) {
  try {
    return text ? parseExactly(text) : null;
  } catch {
    return otherwise;
  }
}

const isKey = (/** @type {unknown} */ text) => typeof text === 'string' && /^[0-9a-f]{64}$/.test(text);
const isWhole = (/** @type {unknown} */ number) => Number.isInteger(number) || typeof number === 'bigint';

/** The action of an operation from the chain. Null for transfers, records and the like. @type {(operation: any) => Action | null} */
export function actionOf(operation) {
  const { kind, space } = operation;
  if (kind === 'approve_validator') return { kind, public_key: operation.public_key, power: operation.power, name: null, replaces: null };
  if (kind !== 'put' || space !== '') return null;
  return knownAction(operation) ?? { kind: 'unrecognized' };
}

/** Whether an operation is from a later protocol, and so may have any effect. @type {(operations: any[]) => boolean} */
export const hasUnrecognized = (operations) => operations.some((one) => meaningOf(one).kind === 'unrecognized');

/** Decodes a put without a space. @type {(operation: any) => Action | null} */
function knownAction(operation) {
  const { key, value, value_hex = '' } = operation;
  if (key === 'receipts') return { kind: 'receipts' };
  if (/^step\/[0-9a-f]{64}$/.test(key)) return { kind: 'step', id: key.slice('step/'.length) };
  if (key === 'upgrade') return /^\d{1,10}$/.test(value) ? { kind: 'approve_protocol', version: Number(value) } : null;
  if (key === 'validator') {
    const { public_key, power, name, replaces = null } = jsonOr(value) ?? {};
    const isValid = isKey(public_key) && isKey(replaces ?? public_key) && isWhole(power);
    return isValid ? { kind: 'approve_validator', public_key, power, name: name == null ? null : `${name}`, replaces } : null;
  }
  if (key === 'fees') {
    const { per_kib, per_million_fuel, collector } = jsonOr(value) ?? {};
    return isWhole(per_kib) && isWhole(per_million_fuel) && isKey(collector) ? { kind: 'approve_fees', per_kib, per_million_fuel, collector } : null;
  }
  const [, verb, program, called, method, amount] = PROGRAM_KEY.exec(key) ?? [];
  if (called) return { kind: 'call', program: called, method, amount: BigInt(amount), arguments: jsonOr(value) };
  if (verb === 'deploy') return { kind: verb, program, code_bytes: value_hex.length / 2 };
  return verb === 'renounce' ? { kind: verb, program } : (accessOf(operation) ?? noteOf(operation));
}

/** @type {(put: any) => Action | null} */
function noteOf({ key, value, value_hex, if_version }) {
  if (if_version != null) return null;
  if (key === 'reference' || key === 'memo') return typeof value === 'string' ? { kind: key, text: value } : null;
  if (key === 'salt') return value_hex?.length === 2 * SALT_BYTES ? { kind: key } : null;
  const unit = key === 'unit' && unitIn(value);
  return unit ? { kind: 'approve_unit', ...unit } : null;
}

/** Reads an approval, or the unit's record. @type {(json: string) => { symbol: string, decimals: number } | null} */
export function unitIn(json) {
  const [, symbol, decimals] = UNIT.exec(json) ?? [];
  return symbol ? { symbol, decimals: Number(decimals) } : null;
}

/** These have only one spelling. Another one must not name a sender. @type {(put: any) => Action | null} */
function accessOf({ key, value, if_version }) {
  if (if_version != null) return null;
  if (key === 'network') {
    const [, state, change, public_key] = NETWORK_CHANGE.exec(value) ?? [];
    if (state) return { kind: 'approve_network', private: state === 'private' };
    return change ? { kind: 'approve_member', public_key, member: change === 'add' } : null;
  }
  const [, verb, digits, owned, owner, name] = (value === '' && ACCESS_KEY.exec(key)) || [];
  if (verb) return verb === 'key' ? { kind: 'replace_key', public_key: digits } : { kind: 'sign_for', account: digits };
  if (!owned || toHex(name).length > 2 * NAME_BYTES_MAX) return null;
  return owned === 'space' ? { kind: 'set_space_owner', space: name, owner } : { kind: 'set_program_owner', program: name, owner };
}

/** @type {Record<string, (action: any) => string>} */
const ACCESS_KEYS = {
  replace_key: ({ public_key }) => `key/${public_key}`,
  sign_for: ({ account }) => `for/${account}`,
  set_space_owner: ({ space, owner }) => `space-owner/${owner}/${space}`,
  set_program_owner: ({ program, owner }) => `program-owner/${owner}/${program}`,
};

/** The put for a checked action on a key or an owner. Null for other kinds. @type {(action: any) => any} */
export function accessPut(action) {
  const key = ACCESS_KEYS[action.kind]?.(action);
  return key ? { kind: 'put', space: '', key_hex: toHex(key), value_hex: '', if_version: null } : null;
}

/** The account that the last operation names, if a replacing key has signed. @type {(operations: any[]) => string | null} */
export function signsFor(operations) {
  const last = operations.at(-1);
  const action = last?.kind === 'put' ? actionOf(last) : null;
  return action?.kind === 'sign_for' ? action.account : null;
}

/** What the sender pays with an operation, apart from fees and deposits. @type {(operation: any) => bigint} */
export const paidBy = (operation) => BigInt((actionOf(operation) ?? operation).amount ?? 0);

/** Whether an action deploys, calls or renounces a program. @type {(action: Action | null) => boolean} */
export const isOnProgram = (action) => ['deploy', 'call', 'renounce'].includes(action?.kind ?? '');

/** The put for an action on a program, whose names are checked. @type {(action: any, value: string | Uint8Array) => any} */
export const programPut = ({ kind, program, method, amount }, value) => ({
  kind: 'put',
  space: '',
  key: kind === 'call' ? `call/${program}/${method}/${amount}` : `${kind}/${program}`,
  value,
});

/**
 * The call that an operation from the chain is, or null. `arguments` is null if there are none, or if they are no text.
 * @type {(operation: any) => { program: string, method?: string, arguments: any, amount: bigint } | null}
 */
export function callOf(operation) {
  const action = actionOf(operation);
  if (action?.kind !== 'call') return null;
  return { program: action.program, method: action.method, amount: action.amount, arguments: jsonOr(operation.value, operation.value) };
}

/** The deployments, calls and renunciations among operations. @type {(operations: any[]) => any[]} */
export const programActions = (operations) => operations.map(actionOf).filter(isOnProgram);

/** Whether a transaction with these operations has a receipt. @type {(operations: any[]) => boolean} */
export const usesPrograms = (operations) => programActions(operations).length > 0;

/** @type {(transaction: { operations: any[], nonce?: number }) => Role} */
export function roleOf({ operations, nonce = 0 }) {
  const kind = operations.length === 1 && (actionOf(operations[0]) ?? operations[0]).kind;
  if (kind === 'receipts' || kind === 'step') return kind;
  return kind === 'report_waiting' ? 'report' : kind === 'approve_protocol' && nonce === 0 ? 'upgrade' : 'user';
}

/** Whether somebody has sent a transaction, and no node has made it. @type {(transaction: { operations: any[] }) => boolean} */
export const isSent = (transaction) => !['report', 'receipts', 'step'].includes(roleOf(transaction));

/** The receipts that a transaction lists, as its block has them. @type {(page: { operations: any[] }) => any[]} */
export const receiptsOf = (page) => (roleOf(page) === 'receipts' ? parseExactly(page.operations[0].value) : []);

/**
 * The error code for a failed outcome. It is exact, unless a validator has put an unsound change
 * into one transaction with an operation on a program. Only the receipt tells these apart.
 * @type {(outcome: string, operations?: any[]) => string}
 */
export function failureOf(outcome, operations = []) {
  if (hasUnrecognized(operations)) return outcome;
  if (outcome === 'unsound_change' && usesPrograms(operations)) return PROGRAM_FAILED;
  if (outcome !== 'already_approved' || !referenceIn(operations)) return outcome;
  // With a reference and an approval, the outcome cannot say which was repeated.
  return operations.some((one) => meaningOf(one).kind.startsWith('approve_')) ? outcome : REFERENCE_USED;
}

/** Whether an error code can stand for a failed outcome, whatever the operations are. @type {(outcome: string, code: unknown) => boolean} */
export const isCodeOf = (outcome, code) =>
  code === outcome || (outcome === 'unsound_change' && code === PROGRAM_FAILED) || (outcome === 'already_approved' && code === REFERENCE_USED);

/**
 * Replaces what a node says about the meaning of a transaction by what follows from its operations
 * and its outcome.
 * @type {(one: any) => Promise<any>}
 */
export async function withFacts({ role: _role, actions: _actions, failure: _failure, receipt: _receipt, reference: _reference, memo: _memo, ...one }) {
  const { operations, status, code, outcome = status === 'failed' ? code : 'applied' } = one;
  if (outcome !== 'applied') one.failure = failureOf(outcome, operations);
  if (!operations) return one;
  const actions = [];
  for (const [operation, given] of operations.entries()) {
    const action = actionOf(given);
    // The hash of code has no tag.
    if (action?.kind === 'deploy') action.code_hash = await hash('', given.value_hex);
    if (action) actions.push({ operation, ...action });
  }
  const [reference, memo] = [referenceIn(operations), memoIn(operations)];
  return Object.assign(one, { role: roleOf(one), actions }, reference && { reference }, memo && { memo });
}

/** The action of an operation, or else the operation. A checked one has only hex. @type {(operation: any) => any} */
export const meaningOf = (operation) => (operation.space === '' && actionOf('key' in operation ? operation : withText({ ...operation }))) || operation;

/** @type {(kind: 'reference' | 'memo' | 'salt', value: string | Uint8Array) => any} */
export const notePut = (kind, value) => ({ kind: 'put', space: '', key_hex: toHex(kind), value_hex: toHex(value), if_version: null });

/**
 * A transaction can end with a reference, a salt and its account. `endings` has the last first.
 * @type {(operations: any[], ...endings: string[]) => any[]}
 */
const without = (operations, ...endings) =>
  endings.reduce((own, kind) => (own.length > 0 && meaningOf(own.at(-1)).kind === kind ? own.slice(0, -1) : own), operations);

/** The operations without those that end a transaction. @type {(operations: any[]) => any[]} */
export const ownOperations = (operations) => without(operations, 'sign_for', 'salt', 'reference');

/** Inserts the puts of a memo and a reference. @type {(operations: any[], notes: any[]) => any[]} */
export function withNotes(operations, notes) {
  const own = ownOperations(operations);
  return [...own, ...notes, ...operations.slice(own.length)];
}

/** Adds a random salt, in place of an earlier one. @type {(operations: any[]) => any[]} */
export function withSalt(operations) {
  if (roleOf({ operations: operations.map(meaningOf) }) !== 'user') return operations;
  const salt = notePut('salt', crypto.getRandomValues(new Uint8Array(SALT_BYTES)));
  return [...without(operations, 'sign_for', 'salt'), salt, ...operations.slice(without(operations, 'sign_for').length)];
}

/** @type {(operations: any[]) => string | undefined} */
export const referenceIn = (operations) => meaningOf(operations[ownOperations(operations).length] ?? {}).text;

/** The memo of the only payment. @type {(operations: any[]) => string | undefined} */
function memoIn(operations) {
  const meant = operations.map(meaningOf);
  const payments = meant.filter(({ kind, amount }) => kind === 'transfer' || amount > 0);
  return payments.length === 1 && !hasUnrecognized(operations) ? meant.find(({ kind }) => kind === 'memo')?.text : undefined;
}

/**
 * Covers the operations before the reference. A first `act_as` is left out, so that a fork recognises a repeat.
 * @type {(operations: any[]) => Promise<string>}
 */
export function operationsHash(operations) {
  const own = ownOperations(operations).slice(operations[0].kind === 'act_as' ? 1 : 0);
  return hash('', own.map(operationCodec.write).join(''));
}

/** The key of a reference's record in `REFERENCES_SPACE`. @type {(account: string, text: string) => string} */
export const referenceKey = (account, text) => `${account}/${text}`;

/** The value of that record. */
export const referenceValue = codec.struct({ id: codec.hash, operations_hash: codec.hash, paid: codec.amount });

const approvedUnits = codec.list(codec.struct({ symbol: codec.text, decimals: codec.fixed(1), last_valid: codec.u64 }));

/**
 * Decodes the record of a reference, or of a validator's open approvals of a unit. Null for other records.
 * @type {(record: { space: string, key: string | null, value_hex: string }) => { reference?: { id: string, paid: bigint },
 *   units?: { symbol: string, decimals: number, last_valid: number }[] } | null}
 */
export function reservedValue({ space, key, value_hex }) {
  try {
    if (space === REFERENCES_SPACE && key !== UNIT_KEY) return { reference: codec.decode(referenceValue, value_hex) };
    if (space !== '' || !key?.startsWith('unit/')) return null;
    return { units: codec.decode(approvedUnits, value_hex).map((one) => ({ ...one, decimals: parseInt(one.decimals, 16) })) };
  } catch {
    return null;
  }
}

/**
 * Whose reference or approval of a unit a record is. Only a reference has `text`.
 * @type {(space: string, key: string | null) => { account?: string, text?: string }}
 */
export function reservedName(space, key) {
  const pattern = space === '' ? /^unit\/([0-9a-f]{64})$/ : space === REFERENCES_SPACE ? /^([0-9a-f]{64})\/(.+)$/s : null;
  const [, account, text] = pattern?.exec(key ?? '') ?? [];
  return { account, text };
}
