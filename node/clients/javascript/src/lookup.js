// Reads transactions from one node, each with its path: a lookup, a receipt, or a page of a history.

import { invalid, TintypeError } from './error.js';
import { escape, request } from './http.js';
import { lacksPath, lookupPath, receiptPageOf, verifyLookup, verifyPath } from './inclusion.js';
import { usesPrograms, withFacts } from './meaning.js';
import { concernsByProgram, receiptIn } from './programs.js';
import { asExecuted, concerns, readContent } from './transaction.js';

/** @typedef {import('./entries.js').CheckedNode} CheckedNode */
/** @typedef {import('./light.js').Header} Header */

/**
 * `id` may be a prefix. `readReceipt` is for a transaction that uses programs.
 * @type {(from: CheckedNode, id: string, verify: boolean) => Promise<{ found: any, readReceipt: () => Promise<import('./programs.js').Receipt> }>}
 */
export async function lookUp(from, id, verify) {
  const given = await request(from.node, lookupPath(id, { proof: verify || null }));
  // No proof covers what a node says about the first use of a reference.
  const { repeated: _repeated, first: _first, ...content } = await readContent(given);
  const { receipt: _receipt, outcome: _outcome, header: _header, certificate: _certificate, inclusion, ...answer } = content;
  if (!answer.height || !verify) {
    const readPage = async () => readContent(await request(from.node, lookupPath(escape(given.receipt.page), {})));
    return { found: { ...answer, verified: false }, readReceipt: async () => receiptIn(await readPage(), answer) };
  }
  if (!answer.id.startsWith(id)) throw invalid('it is another transaction');
  const { header, outcome } = await verifyLookup(from, given, true);
  if (!answer.transaction) throw new TintypeError('unverified', 'the answer lacks the signed transaction', 'ask another node');
  const found = await withFacts({ ...asExecuted(answer, header), code: outcome === 'applied' ? null : outcome, time: header.time, verified: true });
  return { found, readReceipt: async () => receiptIn(await receiptPageOf(header, inclusion), found) };
}

/** @type {(from: CheckedNode, id: string, verify: boolean) => Promise<any>} */
export async function lookUpReceipt(from, id, verify) {
  const { found, readReceipt } = await lookUp(from, id, verify);
  const { height, operations, verified } = found;
  if (!height || (operations && !usesPrograms(operations))) {
    throw new TintypeError('not_found', `the transaction has no receipt: ${height ? 'it uses no program' : 'it is in no block'}`);
  }
  return { ...(await readReceipt()), height, verified };
}

/**
 * Checks that the transactions of a page are in their blocks, and belong to this history. Those
 * below the height `start` are not verified.
 * @type {(from: CheckedNode, page: any, subject: object, start: number) => Promise<any>}
 */
export async function checkedHistory(from, { headers = [], ...page }, subject, start) {
  /** @type {Map<number, Promise<Header | null>>} */
  const verified = new Map();
  const headerAt = (/** @type {number} */ height) => {
    const certified = headers.find((/** @type {any} */ { header }) => header.height === height);
    if (!certified) throw invalid('it lacks the block of a transaction');
    if (!verified.has(height)) verified.set(height, from.verifyHeader(certified, height, true));
    return /** @type {Promise<Header>} */ (verified.get(height));
  };
  const transactions = [];
  /** @type {import('./inclusion.js').LastNodes} */
  const last = [];
  // Newest first, the light client needs the fewest steps through the blocks from before a restore.
  for (const { inclusion, ...given } of await Promise.all(page.transactions.map(readContent))) {
    if (start > 0 && !(given.height >= start)) {
      transactions.push({ ...given, verified: false });
      continue;
    }
    if (!inclusion) throw lacksPath(from.node);
    const header = await headerAt(given.height);
    transactions.push(await provenInBlock(header, given, inclusion, subject, async () => receiptIn(await receiptPageOf(header, inclusion), given), last));
  }
  return { ...page, transactions };
}

/**
 * Checks a transaction whose content has been read against its block, and that it belongs to the history of `subject`, if there is one.
 * @type {(header: Header, given: any, inclusion: import('./inclusion.js').Inclusion, subject: object | null,
 *   receipt: () => Promise<import('./programs.js').Receipt>, last?: import('./inclusion.js').LastNodes) => Promise<any>}
 */
export async function provenInBlock(header, given, inclusion, subject, receipt, last) {
  await verifyPath(header.transactions_root, given.id, inclusion, last);
  const one = asExecuted(given, header);
  const hasPlace = one.height === header.height && one.index === inclusion.index && one.time === header.time;
  const isProven = one.transaction && hasPlace && one.outcome === inclusion.outcome;
  if (!isProven || (subject && !concerns(one, subject) && !(await concernsByProgram(one, subject, receipt)))) {
    throw invalid('a transaction does not match its block');
  }
  return { ...one, verified: true };
}
