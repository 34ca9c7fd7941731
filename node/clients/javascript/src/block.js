// Reads a node's description of a block, and checks it against its verified header.

import { withoutProof } from './entries.js';
import { invalid } from './error.js';
import { request } from './http.js';
import { headerHash } from './light.js';
import { isSent } from './meaning.js';
import { asExecuted, isInBlock, readContent, verifyTransactions } from './transaction.js';

/**
 * Requests a block with its transactions, in pages if they are too large for one answer. The answer is not verified.
 * @type {(node: import('./endpoint.js').Target, name: string) => Promise<any>}
 */
export async function requestDetailedBlock(node, name) {
  const whole = await request(node, `/v1/blocks/${name}?details=true`).catch((error) => (error?.code === 'too_large' ? null : Promise.reject(error)));
  if (whole) return whole;
  const block = await request(node, `/v1/blocks/${name}`);
  /** @type {any[]} */
  let details = [];
  while (details.length < block.transactions.length) {
    const page = await request(node, `/v1/blocks/${block.height}?details=true&from=${details.length}`);
    if (!page.transactions_detail?.length) throw invalid('a page of its transactions is empty');
    details = details.concat(page.transactions_detail);
  }
  return { ...block, transactions_detail: details };
}

/**
 * `name` and `details` say what was requested. Without a `header`, nothing is verified.
 * @type {(answer: any, header: import('./light.js').Header | null, name: number | string, details?: boolean) =>
 *   Promise<import('./answers.js').Block>}
 */
export async function checkedBlock(answer, header, name, details) {
  answer.transactions_detail &&= await Promise.all(answer.transactions_detail.map(readContent));
  if (!header) return { ...withoutProof(answer), protocol_version: answer.header?.protocol_version, verified: false };
  const hash = await headerHash(header);
  if (name !== 'latest' && `${name}` !== `${header.height}` && !hash.startsWith(`${name}`)) throw invalid('it is another block');
  await verifyTransactions(header, answer.transactions, answer.outcomes);
  const block = { ...withoutProof(answer), ...header, hash, verified: true };
  /** @type {import('./answers.js').TransactionDetail[]} */
  const found = block.transactions_detail ?? [];
  if (found.length !== (details ? block.transactions.length : 0) || found.some((one, at) => one.index !== at || !isInBlock(one, block)))
    throw invalid('a transaction does not match its block');
  block.transactions_detail &&= found.map((one) => asExecuted(one, block));
  block.sent_transactions = block.transactions_detail?.filter(isSent).length;
  return block;
}
