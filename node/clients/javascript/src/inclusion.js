// Verifies that a block contains one transaction (docs/internals/formats.md, "The path of a transaction").

import { u64 } from './codec.js';
import { invalid, TintypeError } from './error.js';
import { hash, Tag } from './hash.js';
import { isHex } from './hex.js';
import { query } from './http.js';
import { headerHash } from './light.js';
import { isCodeOf } from './meaning.js';
import { leafOf, readContent } from './transaction.js';

/** @typedef {import('./light.js').Header} Header */
/**
 * @typedef {{ index: number, count: number, outcome: string, path: string,
 *   receipt_page?: { transaction: string, index: number, outcome: string, path: string } }} Inclusion
 */
/**
 * What a verified block says about a transaction. `count` is the number of its transactions.
 * @typedef {{ id: string, outcome: string, index: number, count: number, block_hash: string, header: Header }} Included
 */

const HASH_DIGITS = 64;

/**
 * The inner node that was hashed last on each level of a tree. The paths of neighbouring transactions share most of their nodes.
 * @typedef {{ left: string, right: string, parent: Promise<string> }[]} LastNodes
 */

/**
 * Throws unless the path leads from this transaction to `root`. `last` only saves hashing the same bytes again.
 * @type {(root: string, id: string, inclusion: Inclusion, last?: LastNodes) => Promise<void>}
 */
export async function verifyPath(root, id, { index, count, outcome, path }, last = []) {
  const wrong = () => invalid("the transaction's path does not lead to its block");
  const isPosition = Number.isSafeInteger(index) && Number.isSafeInteger(count) && index >= 0 && index < count;
  if (!isPosition || typeof path !== 'string') throw wrong();
  let level = 0;
  const parentOf = (/** @type {string} */ left, /** @type {string} */ right) => {
    const known = last[level];
    if (known?.left !== left || known.right !== right) {
      const content = left + right;
      if (!isHex(content)) throw wrong();
      last[level] = { left, right, parent: hash(Tag.outcomes, content) };
    }
    return last[level++].parent;
  };
  let node = await leafOf(id, outcome);
  let used = 0;
  for (let at = index, width = count; width > 1; at = Math.floor(at / 2), width = Math.ceil(width / 2)) {
    const isRight = at % 2 === 1;
    // The last node of an odd level has no sibling.
    if (!isRight && at + 1 === width) continue;
    const sibling = path.slice(used, used + HASH_DIGITS);
    if (sibling.length < HASH_DIGITS) throw wrong();
    used += HASH_DIGITS;
    node = await (isRight ? parentOf(sibling, node) : parentOf(node, sibling));
  }
  if (used !== path.length || (await parentOf(u64.write(count), node)) !== root) throw wrong();
}

/** @type {(node: import('./endpoint.js').Target) => TintypeError} */
export const lacksPath = (node) =>
  new TintypeError('unverified', `${`${node}` || 'the node'} sends no proof of the transaction`, 'ask another node');

/** The path of a lookup in the API. @type {(id: string, options: { proof?: boolean | null, wait?: number }) => string} */
export const lookupPath = (id, options) => `/v1/transactions/${id}${query(options)}`;

/**
 * Verifies the answer to a lookup, and that it says what its proof says. `past` also accepts the
 * blocks from before a restore.
 * @type {(from: import('./entries.js').CheckedNode, answer: any, past?: boolean) => Promise<Included>}
 */
export async function verifyLookup({ node, verifyHeader }, answer, past) {
  const { id, inclusion, status, code } = answer;
  const header = inclusion && (await verifyHeader(answer, answer.height, past));
  if (!header) throw lacksPath(node);
  await verifyPath(header.transactions_root, id, inclusion);
  const { outcome, index, count } = inclusion;
  const block_hash = await headerHash(header);
  const hasOutcome = outcome === 'applied' ? status === 'committed' && code == null : status === 'failed' && isCodeOf(outcome, code);
  const hasPlace = answer.index === index && answer.block_hash === block_hash && answer.state_root === header.state_root;
  if (!hasOutcome || !hasPlace) throw invalid('it contradicts the proof of the transaction');
  return { id, outcome, index, count, block_hash, header };
}

/** The page of receipts that an inclusion proves, with its content. @type {(header: Header, inclusion: Inclusion) => Promise<any>} */
export async function receiptPageOf(header, { count, receipt_page: page }) {
  if (!page) throw new TintypeError('unverified', 'the answer has no proof of the receipt', 'ask another node');
  const id = await hash(Tag.transactionId, page.transaction);
  await verifyPath(header.transactions_root, id, { ...page, count });
  return readContent({ id, transaction: page.transaction });
}
