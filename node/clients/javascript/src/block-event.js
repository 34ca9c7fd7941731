// Checks the form of events, and verifies those of blocks. In a verified one, only the movements and the counts of reports are a node's word.

import { invalid, TintypeError } from './error.js';
import { unreadable } from './event-source.js';
import { hash, Tag } from './hash.js';
import { lacksPath, receiptPageOf } from './inclusion.js';
import { headerHash } from './light.js';
import { provenInBlock } from './lookup.js';
import { usesPrograms } from './meaning.js';
import { isCount, isHash } from './movements.js';
import { positionOf } from './position.js';
import { receiptIn, withExactJson } from './programs.js';
import { readContent } from './transaction.js';

/** @import { TransactionDetail } from './answers.js' */
/** @import { Target } from './endpoint.js' */
/** @import { CheckedNode } from './entries.js' */
/** @import { Header } from './light.js' */
/** @import { Receipt } from './programs.js' */

/**
 * A final block. With a filter, it lists only the matching transactions, which may be none. `reports` is how many transactions are reports
 * of nodes, or pages of receipts. `sent_transactions` counts the others. No proof covers these two.
 * `receipts` says what the programs in `details` did.
 * @typedef {{ event: 'block', position: import('./position.js').Position, verified: boolean, height: number, round: number, hash: string,
 *   state_root: string, proposer: string, time: number, transactions: number, reports: number, sent_transactions: number,
 *   transaction_ids: string[], details?: (TransactionDetail & { verified: boolean })[], receipts?: Receipt[] }} BlockEvent
 */
/** @typedef {BlockEvent & Required<Pick<BlockEvent, 'details' | 'receipts'>>} DetailedBlockEvent */
/**
 * What happens to one node. Comes only without a filter. Later nodes may add kinds.
 * @typedef {{ verified: false } & ({ event: 'snapshot', height: number, root: string, manifest: string, entries: number, chunks: number,
 *     bytes: number, new_bytes: number }
 *   | { event: 'sync', mode: string, height: number, chunks_done: number, chunks_total: number, bytes_done: number, bytes_total: number,
 *     bytes_per_second: number, seconds_left: number | null, peers: number }
 *   | { event: 'alarm', alarm: string, height: number, message: string, subject: string, here: string | null, theirs: string | null }
 *   | { event: 'lagged', missed: number })} NodeEvent
 */
/**
 * What a stream has asked for. `hasProofs` says that the node was asked for proofs.
 * @typedef {{ account: string | null, isFiltered: boolean, hasDetails: boolean, hasProofs: boolean, allowsUnverified: boolean }} Asked
 */

const isText = (/** @type {unknown} */ value) => typeof value === 'string';
const areHashes = (/** @type {unknown} */ ids) => Array.isArray(ids) && ids.every(isHash);

/** The fields that each known kind must have. @type {Record<string, Record<string, (value: any) => boolean>>} */
const FIELDS = {
  block: { height: isCount, hash: isHash, time: isCount, transactions: isCount, transaction_ids: areHashes },
  snapshot: { height: isCount },
  sync: { height: isCount },
  alarm: { alarm: isText, message: isText },
  lagged: { missed: isCount },
};

/** @type {(node: Target, event: any) => void} */
export function checkForm(node, event) {
  if (!isText(event?.event)) throw unreadable(node, 'it has no kind');
  const [wrong] = Object.entries(FIELDS[event.event] ?? {}).find(([name, isRight]) => !isRight(event[name])) ?? [];
  if (wrong) throw unreadable(node, `its field ${wrong} is missing or malformed`);
}

/** Reads a block event of the right form. A verified one comes with its header. @type {(from: CheckedNode, given: any, asked: Asked) => Promise<{ event: BlockEvent, header?: Header }>} */
export async function readBlockEvent(from, given, asked) {
  const { height, round, hash, state_root, proposer, time, transactions, reports = 0, transaction_ids } = given;
  const counts = { transactions, reports, sent_transactions: transactions - reports };
  const block = { event: /** @type {const} */ ('block'), position: positionOf(given), height, round, hash, state_root, proposer, time, ...counts, transaction_ids };
  const details = asked.hasDetails ? await readDetails(from.node, given) : undefined;
  if (asked.hasProofs) {
    try {
      const header = await provenHeader(from, given, asked);
      return { header, event: { ...block, ...(details && (await provenDetails(from.node, header, given, details, asked))), verified: true } };
    } catch (/** @type {any} */ error) {
      if (error.code !== 'unverified' || !asked.allowsUnverified) throw error;
    }
  }
  const unproven = details?.map(({ inclusion: _inclusion, ...one }) => ({ ...one, verified: false }));
  return { event: { ...block, ...(details && { details: unproven, receipts: (given.receipts ?? []).map(withExactJson) }), verified: false } };
}

/** @type {(node: Target, given: any) => Promise<any[]>} */
async function readDetails(node, given) {
  if (!Array.isArray(given.details)) throw unreadable(node, 'it lacks the details of its transactions');
  /** @type {any[]} */
  const details = [];
  // One after the other, the temporary objects of each die young.
  for (const one of given.details) details.push(await readContent(one));
  const fits = (/** @type {any} */ { id, index, operations }, /** @type {number} */ at) =>
    operations && id === given.transaction_ids[at] && isCount(index) && index > (details[at - 1]?.index ?? -1);
  if (details.length !== given.transaction_ids.length || !details.every(fits)) throw invalid('its details are not those of its transactions, in their order');
  for (const { movements } of details) for (const movement of movements ?? []) movement.verified = false;
  return details;
}

/** @type {(from: CheckedNode, given: any, asked: Asked) => Promise<Header>} */
async function provenHeader({ node, verifyHeader }, given, { isFiltered }) {
  const header = given.header && (await verifyHeader(given, given.height, true));
  if (!header) throw lacksPath(node);
  const { time, state_root, proposer } = header;
  const proven = { hash: await headerHash(header), round: given.certificate.round, time, state_root, proposer };
  if (Object.entries(proven).some(([name, value]) => given[name] !== value)) throw invalid('the event contradicts the header of its block');
  const ids = given.transaction_ids;
  if (!isFiltered && (given.transactions !== ids.length || (await hash(Tag.transactionIds, ids.join(''))) !== header.transaction_ids)) {
    throw invalid('the block has other transactions');
  }
  return header;
}

/** @type {(node: Target, header: Header, given: any, details: any[], asked: Asked) => Promise<Pick<DetailedBlockEvent, 'details' | 'receipts'>>} */
async function provenDetails(node, header, given, details, { account }) {
  /** An event has each page of receipts only once. @type {Map<number, any>} */
  const pages = new Map();
  /** @type {import('./inclusion.js').LastNodes} */
  const last = [];
  const [proven, receipts] = [/** @type {any[]} */ ([]), /** @type {Receipt[]} */ ([])];
  for (const { inclusion, ...one } of details) {
    if (!inclusion) throw lacksPath(node);
    if (inclusion.count !== given.transactions) throw invalid('the block has another number of transactions');
    const { receipt_page: page } = inclusion;
    if (page && !pages.has(page.index)) pages.set(page.index, await receiptPageOf(header, inclusion));
    const receipt = page && receiptIn(pages.get(page.index), one);
    const needReceipt = async () => receipt ?? Promise.reject(new TintypeError('unverified', 'the event has no proof of a receipt', 'ask another node'));
    proven.push(await provenInBlock(header, one, inclusion, account ? { account } : null, needReceipt, last));
    // Without its receipt, a payout would go unnoticed.
    if (receipt || (one.outcome === 'applied' && usesPrograms(one.operations))) receipts.push(await needReceipt());
  }
  return { details: proven, receipts };
}
