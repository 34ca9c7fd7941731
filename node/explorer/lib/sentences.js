// Transactions as sentences: "alice sent 250 to bob", or "alice wants to send 250 to bob" while it waits for a block.

import { actionOf, failureOf, isOnProgram, meaningOf, ownOperations, referenceIn, roleOf } from '../../clients/javascript/src/meaning.js';
import { h } from './element.js';
import { spelled } from './keys.js';
import { atHeight, link } from './routes.js';
import { count, counted, firstOf, listed, short, shortened, size } from './text.js';

/**
 * @typedef {{ sender: string, operations: any[], outcome?: string | null, status?: string, failed_operation?: number | null }} Transaction
 *   `outcome` is a code, or missing if it is in no block
 */

/** The longest value in a sentence, in characters. */
export const VALUE_LENGTH_MAX = 80;
/** More operations of a transaction are only counted. */
const OPERATIONS_MAX = 2;

/** Why a transaction changed nothing, by its error code. @type {Record<string, string>} */
const REASONS = {
  insufficient_balance: 'the balance was too low',
  balance_overflow: 'the receiver would have too much',
  space_exists: 'there is such a space already',
  space_not_found: 'there is no such space',
  not_a_writer: 'the sender may not write there',
  not_the_owner: 'only the owner may do this',
  version_mismatch: 'the record had changed',
  record_not_found: 'there is no such record',
  too_many_entries: 'the owner has too many entries',
  not_a_validator: 'only validators may do this',
  already_approved: 'it had approved this before',
  unsound_change: 'the network could not continue with this change',
  insufficient_for_deposit: 'the balance did not cover the deposit',
  too_many_changes: 'it has suggested too many changes',
  not_the_impersonator: 'the sender may not act as others',
  program_failed: 'the program failed',
  reference_used: 'an earlier transaction has this reference',
};

/** @type {(outcome: string, operations?: any[]) => string} */
export const reason = (outcome, operations = []) => REASONS[failureOf(outcome, operations)] ?? outcome.replaceAll('_', ' ');

/** The amounts in a node's message about a low balance, by the same words around them as in cli/src/names/shortfalls.rs. */
const SHORTFALL = /(?<=balance (?:is|was) (?:below )?|sender has |needs )\d+|\d+(?= to transfer| as (?:the deposit|deposits)| for (?:the fee|fees|the operations))/g;

/** A node's message about a failure, with its amounts in the chain's unit. @type {(failure: { code?: string, message: string }, names: Names) => string} */
export const failureMessage = ({ code, message }, names) =>
  code?.startsWith('insufficient_') ? message.replace(SHORTFALL, (digits) => names.amount(BigInt(digits))) : message;

/** Foreign text. Its direction does not change that of the words around it. @type {(text: string) => Content} */
export const foreign = (text) => h('bdi', null, text);

/** An account. With `at`, the link leads to its state at this height. @type {(address: string, names: Names, at?: number) => Content} */
export const account = (address, names, at) =>
  h('a', { href: atHeight(link('account', address), at), title: names.forms.formatAddress(address) }, foreign(names.of(address)));

/** @type {(key: string, names: Names) => Content} */
const publicKey = (key, names) => h('span', { title: names.forms.formatPublicKey(key) }, foreign(names.ofKey(key)));

/** @type {(name: string, at?: number) => Content} */
export const space = (name, at) => h('a', { href: atHeight(link('space', name), at) }, foreign(shortened(name, 40)));

/** @type {(name: string, at?: number) => Content} */
export const program = (name, at) => h('a', { href: atHeight(link('program', name), at) }, foreign(shortened(name, 40)));

/** @type {(space: string, key: string, key_hex: string) => Content} */
export const record = (space, key, key_hex) =>
  h('a', { href: link('record', space, bytesOf(key_hex)) }, foreign(shortened(space, 40)), ' / ', foreign(shortened(key_hex ? spelled(key_hex) : key, 40)));

/** @type {(hex: string) => Uint8Array} */
export const bytesOf = (hex) => Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));

/** A value of a record, shortened. Values that are no text are null. @type {(text: string | null, hex?: string) => Content} */
export const value = (text, hex = '') => (text === null ? size(hex.length / 2) : ['“', foreign(shortened(text, VALUE_LENGTH_MAX)), '”']);

/** The words after a payment: for “rent” (reference “INV-7”). @type {(notes: { memo?: string, reference?: string }) => Content} */
export const notes = ({ memo, reference }) => [memo && [' for ', value(memo)], reference && [' (reference ', value(reference), ')']];

/**
 * What an operation does: the verb as in "alice ...", the verb as in "alice wants to ...", and the rest.
 * @type {Record<string, (operation: any, names: Names) => [string, string, ...Content[]]>}
 */
const OPERATIONS = {
  transfer: ({ amount, to }, names) => ['sent', 'send', ` ${names.amount(amount)} to `, account(to, names)],
  create_space: ({ space: name }) => ['created', 'create', ' the space ', space(name)],
  set_writers: ({ space: name, writers }, names) =>
    writers.length === 0
      ? ['kept', 'keep', ' the space ', space(name), ' to its owner']
      : ['let', 'let', ' ', listed(
          firstOf(
            writers.map((writer) => account(writer, names)),
            4,
          ),
        ), ' write in ', space(name)],
  put: (operation) => [
    'wrote',
    'write',
    ' ',
    record(operation.space, operation.key, operation.key_hex),
    !operation.isShort && [' = ', value(operation.value, operation.value_hex)],
  ],
  delete: (operation) => ['deleted', 'delete', ' ', record(operation.space, operation.key, operation.key_hex)],
  approve_validator: ({ public_key, power, name, replaces }, names) => {
    /** @type {(key: string, text: string) => Content} */
    const node = (key, text) => h('a', { href: link('nodes'), title: names.forms.formatPublicKey(key) }, foreign(text));
    // The old and the new key can have the same name, and anybody can suggest one.
    const key = short(names.forms.formatPublicKey(public_key));
    const who = node(public_key, name ? `${shortened(name, 40)} (${key})` : replaces ? key : names.ofKey(public_key));
    if (power === 0) return ['approved', 'approve', ' that ', who, ' leaves the validators'];
    const role = replaces ? [' in place of ', node(replaces, names.ofKey(replaces))] : ' as a validator';
    return ['approved', 'approve', ' ', who, role, power === 1 ? '' : ` with power ${count(power)}`];
  },
  approve_parameters: () => ['approved', 'approve', ' other parameters of the chain'],
  approve_fees: ({ per_kib, per_million_fuel, collector }, names) => [
    'approved',
    'approve',
    ` fees of ${names.amount(per_kib)} per KiB and ${names.amount(per_million_fuel)} per million fuel, for `,
    account(collector, names),
  ],
  approve_unit: ({ symbol, decimals }) => ['approved', 'approve', ` the unit ${symbol} with ${counted(decimals, 'decimal')}`],
  reference: ({ text }) => ['used', 'use', ' the reference ', value(text)],
  memo: ({ text }) => ['added', 'add', ' the memo ', value(text)],
  salt: () => ['added', 'add', ' a salt'],
  approve_protocol: ({ version }) => ['approves', 'approve', ` protocol ${version}`],
  approve_network: (change) => ['approved', 'approve', change.private ? ': make the network private' : ': open the network'],
  approve_member: ({ public_key, member }, names) => ['approved', 'approve', `: ${member ? 'add' : 'remove'} the member `, publicKey(public_key, names)],
  replace_key: ({ public_key }, names) => ['replaced', 'replace', " the account's key by ", publicKey(public_key, names)],
  sign_for: ({ account: own }, names) => ['signed', 'sign', ' for ', account(own, names)],
  set_space_owner: ({ space: name, owner }, names) => ['gave', 'give', ' space ', space(name), ' to ', account(owner, names)],
  set_program_owner: ({ program: name, owner }, names) => ['gave', 'give', ' program ', program(name), ' to ', account(owner, names)],
  receipts: () => ['listed', 'list', ' the receipts of this block'],
  step: ({ id }) => ['ran', 'run', ' a step of the long transaction ', h('a', { href: link('transaction', id), title: id }, short(id))],
  report_waiting: ({ height, transactions }) => [
    'reported',
    'report',
    transactions === 0 ? ' that nothing was pending at ' : ` ${counted(transactions, 'transaction')} pending at `,
    h('a', { href: link('snapshot', height) }, `block ${count(height)}`),
  ],
  take_snapshot: () => ['asked', 'ask', ' for a snapshot'],
  act_as: ({ account: other }, names) => ['acted', 'act', ' as ', account(other, names)],
};

/** What an operation does, without its sender: "sent 250 to bob". @type {(operation: any, names: Names, isWaiting: boolean) => Content} */
export function describe(operation, names, isWaiting) {
  const [did, does, ...rest] = wordsFor(operation, names);
  return [isWaiting ? does : did, ...rest, notes(operation)];
}

/** @type {(action: any, operation: any, names: Names) => [string, string, ...Content[]]} */
function wordsForProgram({ kind, program: name, method, amount }, { value: given, value_hex }, names) {
  if (kind === 'deploy') return ['deployed', 'deploy', ' the program ', program(name)];
  if (kind === 'renounce') return ['made', 'make', ' the code of ', program(name), ' final'];
  const more = [value_hex && [' with ', value(given, value_hex)], amount > 0 && `, paying ${names.amount(amount)}`];
  return ['called', 'call', ` ${shortened(method, 40)} of `, program(name), more];
}

/** @type {(operation: any, names: Names) => [string, string, ...Content[]]} */
function wordsFor(operation, names) {
  const action = actionOf(operation);
  if (isOnProgram(action)) return wordsForProgram(action, operation, names);
  const meant = action ?? operation;
  return OPERATIONS[meant.kind]?.(meant, names) ?? ['ran', 'run', ' an unrecognized operation'];
}

/** The operations that a sentence lists. Each has its `position` among all, and each payment its `memo`. @type {(all: any[]) => any[]} */
function listedOperations(all) {
  const own = ownOperations(all);
  const memos = own.map(meaningOf).map(({ kind, text }) => (kind === 'memo' ? text : undefined));
  const found = own.flatMap((operation, at) => (memos[at] ? [] : [{ ...operation, memo: memos[at + 1], position: at }]));
  return found.length > 0 ? found : all;
}

/** @type {(transaction: Transaction, names: Names) => Content} */
export function sentence({ sender, operations: all, outcome, status, failed_operation }, names) {
  const operations = listedOperations(all);
  const reference = notes({ reference: referenceIn(all) });
  const who = ['receipts', 'step'].includes(roleOf({ operations })) ? 'the proposer' : account(sender, names);
  const isWaiting = status === 'pending';
  if (outcome && outcome !== 'applied') {
    // The reason matters more than the other operations, which had no effect either.
    const failed = operations.length === 1 ? operations[0] : operations.find(({ position }) => position === failed_operation);
    const why = [reference, `: ${reason(outcome, all)}`];
    // Nodes forget which one has failed when they restart.
    if (!failed) return [who, ` could not apply a batch of ${count(operations.length)} operations`, why];
    const [, does, ...rest] = wordsFor({ ...failed, isShort: true }, names);
    return [who, ' could not ', does, rest, notes(failed), operations.length > 1 && `, in a batch of ${count(operations.length)}`, why];
  }
  if (operations.length > 1 && operations.every(({ kind }) => kind === 'transfer')) {
    const total = operations.reduce((sum, { amount }) => sum + BigInt(amount), 0n);
    return [who, ` ${isWaiting ? 'wants to send' : 'sent'} ${names.amount(total)} to ${counted(new Set(operations.map(({ to }) => to)).size, 'account')}`, reference];
  }
  const shown = operations.slice(0, operations.length === OPERATIONS_MAX + 1 ? undefined : OPERATIONS_MAX);
  const parts = shown.map((operation) => describe(operation, names, isWaiting));
  const more = operations.length - shown.length;
  if (more > 0) parts.push(`${isWaiting ? 'do' : 'did'} ${count(more)} more things`);
  return [who, isWaiting ? ' wants to ' : ' ', listed(parts), reference];
}
