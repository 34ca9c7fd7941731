// Checks a node's description of a block against its verified header.

import { withoutProof } from './entries.js';
import { invalid } from './error.js';
import { headerHash } from './light.js';
import { isSent } from './meaning.js';
import { asExecuted, isInBlock, readContent, verifyTransactions } from './transaction.js';

/**
 * `name` and `details` say what was requested. Without a `header`, nothing is verified.
 * @type {(answer: any, header: import('./light.js').Header | null, name: number | string, details?: boolean) =>
 *   Promise<import('./client.js').Block>}
 */
export async function checkedBlock(answer, header, name, details) {
  answer.transactions_detail &&= await Promise.all(answer.transactions_detail.map(readContent));
  if (!header) return { ...withoutProof(answer), protocol_version: answer.header?.protocol_version, verified: false };
  const hash = await headerHash(header);
  if (name !== 'latest' && `${name}` !== `${header.height}` && !hash.startsWith(`${name}`)) throw invalid('it is another block');
  await verifyTransactions(header, answer.transactions, answer.outcomes);
  const block = { ...withoutProof(answer), ...header, hash, verified: true };
  /** @type {import('./client.js').TransactionDetail[]} */
  const found = block.transactions_detail ?? [];
  if (found.length !== (details ? block.transactions.length : 0) || found.some((one, at) => one.index !== at || !isInBlock(one, block)))
    throw invalid('a transaction does not match its block');
  block.transactions_detail &&= found.map((one) => asExecuted(one, block));
  block.sent_transactions = block.transactions_detail?.filter(isSent).length;
  return block;
}
