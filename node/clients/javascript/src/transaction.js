// Signs transactions, reads them from their encoding, and finds them in blocks (docs/internals/formats.md, "Transaction" and "Transactions root").

import { decode, hash as id, u16, u64 } from './codec.js';
import { invalid } from './error.js';
import { MIGRATED_PROTOCOL, signedTransaction, transaction, withText } from './formats.js';
import { hasCryptography, hash, Tag } from './hash.js';
import { toHex } from './hex.js';
import { accessPut, actionOf, hasUnrecognized, signsFor, withFacts } from './meaning.js';
import { withMovements } from './movements.js';

/** @typedef {import('./formats.js').Operation} Operation */
/** @typedef {{ id: string, transaction: string }} Signed a signed transaction in hex, and its id */

/**
 * Signs a transaction that can be in a block up to the height `last_valid`. A key that signs for another account adds the
 * operation that names it.
 * @type {(key: Pick<import('./keys.js').Key, 'publicKey' | 'sign'> & { signsFor?: string | null },
 *   content: { chain: string, nonce: number, last_valid: number, operations: Operation[] }) => Promise<Signed>}
 */
export async function signTransaction(key, content) {
  const { operations: own } = content;
  const lacksName = key.signsFor && !signsFor(own.slice(-1).map((last) => withText({ ...last })));
  const operations = lacksName ? [...own, accessPut({ kind: 'sign_for', account: key.signsFor })] : own;
  const payload = transaction.write({ ...content, operations, public_key: key.publicKey });
  const signed = payload + (await key.sign(Tag.signedTransaction, payload));
  return { id: await hash(Tag.transactionId, signed), transaction: signed };
}

/**
 * Replaces what a node says about a transaction by what the signed transaction says. Its id covers all of it, but not its movements.
 * @type {(given: any) => Promise<any>}
 */
export async function readContent(given) {
  const answer = withMovements(given);
  if (!hasCryptography()) return answer;
  // Nothing proves this content.
  if (!answer.transaction) return withFacts({ ...answer, sender: undefined, nonce: undefined, operations: undefined });
  if ((await hash(Tag.transactionId, answer.transaction)) !== answer.id) throw invalid('it has the content of another transaction');
  const { public_key, nonce, operations } = decodeAny(answer.transaction);
  return withFacts(Object.assign(answer, { sender: signsFor(operations) ?? (await hash(Tag.address, public_key)), nonce, operations }));
}

/** Decodes a transaction whose block, and so its protocol, is not known yet. @param {string} signed */
function decodeAny(signed) {
  try {
    return decode(signedTransaction, signed);
  } catch {
    return decode(signedTransaction, signed, MIGRATED_PROTOCOL);
  }
}

/**
 * Reads the operations as their block executed them. Crafted bytes are valid in both encodings.
 * @type {(one: any, block: { protocol_version: number }) => any}
 */
export function asExecuted(one, { protocol_version }) {
  if (protocol_version !== MIGRATED_PROTOCOL || !one.transaction) return one;
  return { ...one, operations: decode(signedTransaction, one.transaction, protocol_version).operations };
}

/** The outcomes of transactions, in the order of their codes. */
const OUTCOMES = [
  'applied insufficient_balance balance_overflow space_exists space_not_found not_a_writer not_the_owner version_mismatch',
  'record_not_found too_many_entries not_a_validator already_approved unsound_change insufficient_for_deposit too_many_changes',
  'not_the_impersonator',
].flatMap((line) => line.split(' '));

/** An unknown outcome becomes 65535, which no transaction has. @type {(transaction: string, outcome: string) => Promise<string>} */
export const leafOf = (transaction, outcome) => hash(Tag.outcome, id.write(transaction) + u16.write(OUTCOMES.indexOf(outcome) & 0xffff));

/**
 * Checks that a block has exactly these transactions, with these outcomes.
 * @type {(header: import('./light.js').Header, ids: string[], outcomes: string[]) => Promise<void>}
 */
export async function verifyTransactions(header, ids, outcomes) {
  const leaves = ids.map((one, index) => leafOf(one, outcomes[index]));
  const tree = ids.length > 0 ? await treeOf(await Promise.all(leaves)) : '0'.repeat(64);
  const hasIds = (await hash(Tag.transactionIds, ids.join(''))) === header.transaction_ids;
  if (!hasIds || (await hash(Tag.outcomes, u64.write(ids.length) + tree)) !== header.transactions_root) {
    throw invalid('the block has other transactions');
  }
}

/**
 * Whether a verified block has this transaction, at this position and with this outcome.
 * @type {(one: import('./answers.js').TransactionDetail, block: import('./answers.js').Block) => boolean}
 */
export const isInBlock = ({ id, index, height, time, outcome, transaction }, block) =>
  !!transaction && id === block.transactions[index] && outcome === block.outcomes[index] && height === block.height && time === block.time;

/** @type {(leaves: string[]) => Promise<string>} */
async function treeOf(leaves) {
  if (leaves.length === 1) return leaves[0];
  const middle = 2 ** Math.ceil(Math.log2(leaves.length) - 1);
  const [left, right] = await Promise.all([treeOf(leaves.slice(0, middle)), treeOf(leaves.slice(middle))]);
  return hash(Tag.outcomes, left + right);
}

/** Whether a transaction belongs to a history. A failed one belongs only to its sender. @type {(one: any, of: any) => boolean} */
export function concerns({ sender, outcome, operations }, { account, space, key }) {
  const address = account?.toLowerCase();
  const isAbout = (/** @type {any} */ { to, account: actor, space: changed, key_hex }) =>
    address ? to === address || actor === address : changed === space && (key === undefined || key_hex === toHex(key));
  const isHandedOver = (/** @type {any} */ action) =>
    action?.owner !== undefined && (address ? action.owner === address : key === undefined && (action.space ?? action.program) === space);
  if (sender === address) return true;
  if (outcome !== 'applied') return false;
  return operations.some(isAbout) || operations.map(actionOf).some(isHandedOver) || hasUnrecognized(operations);
}
