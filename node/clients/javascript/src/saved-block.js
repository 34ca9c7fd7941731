// Verifies a saved block, or a saved transaction by its path or with the whole block that earlier
// releases saved. What a transaction does is decoded from its signed bytes, and shown as
// `tintype verify answer` shows it.

import { invalid } from './error.js';
import { hash, Tag } from './hash.js';
import { hex, toLossyText } from './hex.js';
import { parseExactly } from './http.js';
import { receiptPageOf, verifyPath } from './inclusion.js';
import { headerHash } from './light.js';
import { hasUnrecognized, isSent, PROGRAM_FAILED, receiptsOf, REFERENCES_PROTOCOL, usesPrograms, withFacts } from './meaning.js';
import { checkClaims } from './saved-claims.js';
import { evidenceIn, incomplete, requireFields, unreadable } from './saved-fields.js';
import { asExecuted, readContent, verifyTransactions } from './transaction.js';
import { verifySavedHeader } from './trust-path.js';

/** @typedef {import('./saved-proof.js').Check} Check */
/** @typedef {import('./light.js').Header} Header */
/**
 * Where a transaction is. `page` is its page of receipts, and `evidence` the fields of the file that prove all this.
 * @typedef {{ header: Header, trust_path: any, index: number, outcome: string, page?: any, evidence: any }} Placement
 */
/** @typedef {(trust: import('./trust-path.js').Trust, document: any, path: any, id: string) => Promise<Placement>} Place */

/** What a node's block with details contains besides the signed transactions and their outcomes. */
const DETAILS_NOT_PROVEN = 'sent_transactions role actions reference memo failure failed_operation receipt receipts movements fee'.split(' ');
/** Nodes show a program's JSON as its text if it is nested more deeply. */
const DEPTH_MAX = 120;

/** @type {(id: string, transaction: string, header: Header) => Promise<any>} */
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
  if (proven.transactions_detail) Object.assign(evidence, await checkDetails(document, header, proven.transactions_detail));
  return { about: `block ${height}`, height, state_root, header, trust_path, proven, evidence, neverProven: DETAILS_NOT_PROVEN };
}

/** Compares the facts of a block's transactions, and returns the verified fields. @type {(document: any, header: Header, details: any[]) => Promise<object>} */
async function checkDetails(document, header, details) {
  const receipts = new Map(details.flatMap((page) => receiptsOf(page).map((one) => [one.index, shownReceipt(one, details[one.index]?.id, page.id)])));
  const transactions_detail = [];
  for (const one of details) {
    const saved = document.transactions_detail[one.index];
    transactions_detail.push({ ...one, ...(await checkedFacts(saved, { ...one, receipt: receipts.get(one.index) ?? null }, header)) });
  }
  const fields = { transactions_detail, sent_transactions: details.filter(isSent).length };
  // Releases that knew only earlier protocols wrote some facts in another form.
  if (header.protocol_version >= REFERENCES_PROTOCOL) requireFields(document, fields);
  return fields;
}

/**
 * The facts of a transaction, after the check of what `saved` repeats from a node. A fact that it lacks is null, so that nobody can add it.
 * @type {(saved: any, one: { sender: string, nonce: number, operations: any[], outcome: string, receipt: any }, header: Header) => Promise<any>}
 */
async function checkedFacts(saved, one, { protocol_version: protocol }) {
  const { nonce, operations, outcome, receipt } = one;
  const facts = await withFacts({ nonce, operations, outcome });
  // Two releases describe a transaction differently if only one knows all its operations.
  const isFromOlderRelease = protocol > REFERENCES_PROTOCOL && saved.actions?.some((/** @type {any} */ action) => action.kind === 'unrecognized');
  const isDescribed = !hasUnrecognized(operations) && !isFromOlderRelease;
  await checkClaims(saved, { ...one, protocol, isDescribed });
  // The outcome alone does not tell a failed program from an unsound change.
  const failure = facts.failure === PROGRAM_FAILED && !receipt?.error ? outcome : (facts.failure ?? null);
  const actions = facts.actions.map((/** @type {any} */ action) =>
    action.kind === 'call' ? { ...action, arguments: programJson(operations[action.operation].value, null).shown } : action,
  );
  return { reference: facts.reference ?? null, receipt, ...(isDescribed && { role: facts.role, actions, memo: facts.memo ?? null, failure }) };
}

/** @type {Place} */
async function placeByPath(trust, document, path, id) {
  const { index, count, outcome, path: siblings, receipt_page } = evidenceIn(document, 'inclusion');
  const { header, certificate, trust_path } = await verifySavedHeader(trust, { header: evidenceIn(document, 'header'), certificate: evidenceIn(document, 'certificate') }, path);
  /** @type {import('./inclusion.js').Inclusion} */
  const inclusion = { index, count, outcome, path: siblings };
  await verifyPath(header.transactions_root, id, inclusion);
  const placement = { header, trust_path, index, outcome, evidence: { inclusion, header, certificate } };
  if (!usesPrograms((await contentOf(id, document.transaction, header)).operations)) return placement;
  if (!receipt_page) throw incomplete('its field `inclusion.receipt_page` is missing');
  inclusion.receipt_page = { transaction: hex(receipt_page.transaction), index: receipt_page.index, outcome: receipt_page.outcome, path: receipt_page.path };
  return { ...placement, page: await receiptPageOf(header, inclusion) };
}

/** @type {Place} */
async function placeInBlock(trust, document, path, id) {
  const block = await checkBlock(trust, document.block, path);
  const header = /** @type {Header} */ (block.header);
  const { transactions, outcomes } = block.proven;
  const index = evidenceIn(document, 'index');
  if (!Number.isInteger(index) || transactions[index] !== id) throw invalid('it does not match its block');
  /** @type {Placement} */
  const placement = { header, trust_path: block.trust_path, index, outcome: outcomes[index], evidence: { block: { verified: true, ...block.proven, ...block.evidence } } };
  if (!usesPrograms((await contentOf(id, document.transaction, header)).operations)) return placement;
  const transaction = (placement.evidence.receipt_page = evidenceIn(document, 'receipt_page'));
  const page = await hash(Tag.transactionId, hex(transaction));
  if (!transactions.includes(page)) throw invalid('its receipt is not in its block');
  return { ...placement, page: await readContent({ id: page, transaction }) };
}

/** @type {Check} */
export async function checkTransaction(trust, document, path) {
  if (document.block != null && document.inclusion != null) throw unreadable('it has both a block and an inclusion');
  if (document.block == null) evidenceIn(document, 'inclusion');
  const id = await hash(Tag.transactionId, hex(document.transaction));
  const { header, trust_path, index, outcome, page, evidence } = await (document.block == null ? placeByPath : placeInBlock)(trust, document, path, id);
  const content = await contentOf(id, document.transaction, header);
  const found = page && receiptsOf(page).find((one) => one.index === index);
  if (page && !found) throw invalid('its receipt is not in its block');
  const receipt = found ? shownReceipt(found, id, page.id) : null;
  const facts = await checkedFacts(document, { ...content, outcome, receipt }, header);
  const { height, time, state_root } = header;
  const isApplied = outcome === 'applied';
  const proven = {
    id,
    status: isApplied ? 'committed' : 'failed',
    height,
    time,
    block_hash: await headerHash(header),
    state_root,
    index,
    ...content,
    ...facts,
    ...(receipt && besideReceipt(receipt)),
    ...('failure' in facts && { code: facts.failure }),
  };
  // The HTTP API has the outcome there, and the more exact reason in `failure`.
  const code = !isApplied && document.code === outcome && { code: outcome };
  requireFields(document, { ...proven, ...code });
  const about = `transaction ${id}, which ${isApplied ? 'was applied' : 'failed'}`;
  return { about, height, state_root, header, trust_path, proven, evidence: { ...evidence, ...code, transaction: document.transaction, complete: true }, neverProven: ['message'] };
}

/** The fields of a receipt that a transaction repeats. @type {(receipt: any) => object} */
const besideReceipt = ({ result, fuel, fee, events, calls, exact, error }) => ({ result, fuel, fee, events, calls, ...(exact && { exact }), program_error: error });

/** A receipt as nodes show it. `page` is the id of its page. @type {(found: any, id: string, page: string) => any} */
function shownReceipt(found, id, page) {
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
  const receipt = { id, fuel: found.fuel, fee: found.fee, result: calls.at(-1)?.result ?? null, events, calls, error: found.error, page };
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
