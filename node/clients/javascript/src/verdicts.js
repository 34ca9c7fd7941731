// Gives transactions to one node, and accepts only its well-formed verdict on each.

import { TintypeError } from './error.js';
import { exchange } from './http.js';

/** @typedef {import('./endpoint.js').Endpoint} Endpoint */

/** The codes of transactions that no node accepts. */
export const INVALID = /^(too_large|operation_count|out_of_bounds|report_not_alone|report_refused|invalid_signature|malformed)$/;

/**
 * Submits transactions, and returns a verdict for each.
 * @type {(node: Endpoint, items: { signed?: import('./transaction.js').Signed }[]) => Promise<{ answers: any[], redirected: boolean }>}
 */
export async function post(node, items) {
  const body = items.map(({ signed }) => signed?.transaction);
  const { answer: answers, redirected } = await exchange(node, '/v1/transactions', body).catch((error) => {
    // Such an error is about the request, and may come from a proxy. The next node must be asked.
    throw error.code === 'bad_request' ? unclear(node) : error;
  });
  const isComplete = Array.isArray(answers) && answers.length === items.length;
  if (!isComplete || !items.every(({ signed }, index) => isVerdict(answers[index], signed?.id))) throw unclear(node);
  return { answers, redirected };
}

/**
 * Whether this is what a node says about the transaction with this id.
 * @type {(answer: any, id?: string) => boolean}
 */
export function isVerdict(answer, id) {
  const { status, code, height } = answer ?? {};
  // A transaction that a node cannot decode has no id.
  if (answer?.id !== id) return answer?.id === null && status === 'failed' && height == null && INVALID.test(code);
  if (height != null) return Number.isInteger(height) && height > 0 && (status === 'committed' || status === 'failed');
  return status === 'pending' || ((status === 'failed' || status === 'unknown') && typeof code === 'string');
}

/** @type {(node: string | Endpoint) => TintypeError} */
export const unclear = (node) => new TintypeError('bad_answer', `the answer of ${node} is not about the transaction`, 'ask another node');

/**
 * The error for a node's verdict.
 * @type {(answer: any, code: string, details?: object) => TintypeError}
 */
export function errorOf({ message, help, failed_operation = null }, code, details) {
  return new TintypeError(code, message ?? `the transaction failed: ${code}`, help ?? '', { ...details, failed_operation });
}
