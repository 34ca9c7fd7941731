// Verifies a saved block, or a saved transaction with its block. What a transaction does is decoded
// from its signed bytes, and shown as `tintype verify answer` shows it.

import { invalid } from './error.js';
import { hash, Tag } from './hash.js';
import { hex, toLossyText } from './hex.js';
import { parseExactly } from './http.js';
import { headerHash } from './light.js';
import { hasUnrecognized, PROGRAM_FAILED, receiptsOf, REFERENCES_PROTOCOL, usesPrograms, withFacts } from './meaning.js';
import { evidenceIn, requireFields } from './saved-fields.js';
import { asExecuted, readContent, verifyTransactions } from './transaction.js';
import { verifySavedHeader } from './trust-path.js';

/** @typedef {import('./saved-proof.js').Check} Check */

/** What a block with details contains besides the signed transactions and their outcomes. */
const DETAILS_NOT_PROVEN = 'sent_transactions role actions reference memo failure failed_operation receipt receipts movements fee'.split(' ');
/** Nodes show a program's JSON as its text if it is nested more deeply. */
const DEPTH_MAX = 120;

/** @type {(id: string, transaction: string, header: import('./light.js').Header) => Promise<any>} */
async function contentOf(id, transaction, header) {
  const { sender, nonce, operations } = asExecuted(await readContent({ id, transaction: hex(transaction) }), header);
  if (!operations) throw invalid('a transaction has no content');
  const shown = operations.map((/** @type {any} */ one) => (one.key === null ? { ...one, key: toLossyText(one.key_hex) } : one));
  return { sender, nonce, operations: shown };
}

/** @type {Check} */
export async function checkBlock(trust, document, path) {
  const { trust_path, header, certificate } = await verifySavedHeader(trust, document, path);
  const { height, parent, time, round, proposer, state_root } = header;
  const transactions = document.transactions.map((/** @type {string} */ id) => hex(id, 32));
  const outcomes = evidenceIn(document, 'outcomes').slice(0, transactions.length);
  await verifyTransactions(header, transactions, outcomes);
  const details = document.transactions_detail;
  if (details && details.length !== transactions.length) throw invalid('the details of its transactions do not match the block');
  /** @type {(id: string, index: number) => Promise<object>} */
  const detailOf = async (id, index) => {
    const { transaction } = details[index];
    return { id, height, index, time, outcome: outcomes[index], ...(await contentOf(id, transaction, header)), transaction };
  };
  const proven = { transactions, outcomes, transactions_detail: details ? await Promise.all(transactions.map(detailOf)) : null };
  const fields = { height, hash: await headerHash(header), parent, time, round, proposer, state_root };
  requireFields(document, { ...fields, ...proven });
  const evidence = { ...fields, header, certificate, complete: Boolean(details) };
  return { about: `block ${height}`, height, state_root, header, trust_path, proven, evidence, neverProven: details ? DETAILS_NOT_PROVEN : [] };
}

/** @type {Check} */
export async function checkTransaction(trust, document, path) {
  const saved = evidenceIn(document, 'block');
  const block = await checkBlock(trust, saved, path);
  const header = /** @type {import('./light.js').Header} */ (block.header);
  const { transactions, outcomes } = block.proven;
  const index = evidenceIn(document, 'index');
  const id = Number.isInteger(index) && transactions[index];
  if (!id) throw invalid('it does not match its block');
  const content = await contentOf(id, document.transaction, header);
  const { operations } = content;
  /** @type {any} */
  const evidence = { block: { verified: true, ...block.evidence, ...block.proven }, transaction: document.transaction, complete: true };
  /** @type {any} */
  let receipt = null;
  if (usesPrograms(operations)) {
    evidence.receipt_page = evidenceIn(document, 'receipt_page');
    receipt = await receiptOf(evidence.receipt_page, transactions, index);
  }
  const outcome = outcomes[index];
  const facts = await withFacts({ operations, outcome });
  // The outcome alone does not tell a failed program from an unsound change.
  const failure = facts.failure === PROGRAM_FAILED && !receipt?.error ? outcome : (facts.failure ?? null);
  const actions = facts.actions.map((/** @type {any} */ one) =>
    one.kind === 'call' ? { ...one, arguments: programJson(operations[one.operation].value, null).shown } : one,
  );
  const meaning = { role: facts.role, actions, memo: facts.memo ?? null, code: failure, failure };
  // Two releases describe a transaction differently if only one knows all its operations.
  const isFromOlderRelease = header.protocol_version > REFERENCES_PROTOCOL && document.actions?.some((/** @type {any} */ one) => one.kind === 'unrecognized');
  const { height, time, state_root } = header;
  const proven = {
    id,
    status: failure ? 'failed' : 'committed',
    height,
    time,
    block_hash: block.evidence.hash,
    state_root,
    index,
    ...content,
    reference: facts.reference ?? null,
    receipt,
    ...(receipt && besideReceipt(receipt)),
    ...(hasUnrecognized(operations) || isFromOlderRelease ? {} : meaning),
  };
  requireFields(document, proven);
  return { ...block, about: `transaction ${id}, which ${failure ? 'failed' : 'was applied'}`, proven, evidence, neverProven: ['message'] };
}

/** The fields of a receipt that a transaction repeats. @type {(receipt: any) => object} */
const besideReceipt = ({ result, fuel, fee, events, calls, exact, error }) => ({ result, fuel, fee, events, calls, ...(exact && { exact }), program_error: error });

/** The receipt of the transaction at `index`, from a page in the same block. @type {(encoded: string, ids: string[], index: number) => Promise<any>} */
async function receiptOf(encoded, ids, index) {
  const page = await hash(Tag.transactionId, hex(encoded));
  const all = ids.includes(page) ? receiptsOf(await readContent({ id: page, transaction: encoded })) : [];
  const found = all.find((one) => one.index === index);
  if (!found) throw invalid('its receipt is not in its block');
  const calls = [];
  const events = [];
  /** @type {{ results: (string | null)[], events: (string | null)[] }} */
  const exact = { results: [], events: [] };
  for (const { program, result, paid, written, events: own } of found.calls) {
    const returned = programJson(result, result);
    calls.push({ program, result: returned.shown, paid, written });
    exact.results.push(returned.exact);
    for (const { name, data } of own) {
      const emitted = programJson(data, data);
      events.push({ program, name, data: emitted.shown });
      exact.events.push(emitted.exact);
    }
  }
  const receipt = { id: ids[index], fuel: found.fuel, fee: found.fee, result: calls.at(-1)?.result ?? null, events, calls, error: found.error, page };
  return [...exact.results, ...exact.events].some((text) => text !== null) ? { ...receipt, exact } : receipt;
}

/**
 * A program's JSON as nodes show it, or `otherwise` if the text is not JSON. `exact` is the text if
 * it is shown in another form: nested too deeply, or with an integer beyond 64 bits as a string.
 * @type {(text: string | null, otherwise: unknown) => { shown: any, exact: string | null }}
 */
function programJson(text, otherwise) {
  /** @type {string | null} */
  let exact = null;
  let isTooDeep = false;
  /** @type {(value: any, depth: number) => any} */
  const show = (value, depth) => {
    if (typeof value === 'bigint' && value !== BigInt.asUintN(64, value) && value !== BigInt.asIntN(64, value)) {
      exact = text;
      return `${value}`;
    }
    if (typeof value !== 'object' || value === null) return value;
    isTooDeep ||= depth === DEPTH_MAX;
    if (isTooDeep) return null;
    if (Array.isArray(value)) return value.map((item) => show(item, depth + 1));
    return Object.fromEntries(Object.entries(value).map(([name, item]) => [name, show(item, depth + 1)]));
  };
  try {
    const shown = show(parseExactly(text ?? ''), 0);
    return isTooDeep ? { shown: text, exact: text } : { shown, exact };
  } catch (error) {
    // The parser itself gives up on JSON that is nested thousands of levels deep.
    return error instanceof RangeError ? { shown: text, exact: text } : { shown: otherwise, exact: null };
  }
}
