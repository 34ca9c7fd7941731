// Joins the histories of nodes that have different blocks, and says which blocks none of them has.
//
// A node's page has the newest transactions of the heights that it has searched. So the pages of
// several nodes together are whole down to the highest position at which one of them was cut.

import { invalid, TintypeError } from './error.js';

/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {{ from: number, to: number }} Heights both belong to them */
/**
 * `missing` are the blocks that no node has searched, also for the following pages. `complete`
 * says that there are none.
 * @typedef {{ transactions: (import('./answers.js').TransactionDetail & { verified: boolean })[], next: string | null,
 *   from_height: number, to_height: number, complete: boolean, missing: Heights[] }} HistoryPage
 */

/** As in the nodes: the transactions on a page by default. */
export const TRANSACTIONS = 20;
/** A further node may be paused, and the caller has an answer without it. */
export const FURTHER_NODE_MS = 3000;
/** How long to wait for the index of a history, which lags behind the blocks under load. */
export const INDEX_WAIT_MS = 5000;
export const INDEX_POLL_MS = 200;

/** @type {(text: string) => { height: number, index: number }} */
function position(text) {
  const [height, index] = text.split('-').map(Number);
  return { height, index };
}

/** @type {(a: ReturnType<typeof position>, b: ReturnType<typeof position>) => number} */
const newestFirst = (a, b) => b.height - a.height || b.index - a.index;

/** The heights from 1 to `top` that none of the pages covers. @type {(pages: any[], top: number) => Heights[]} */
function missingFrom(pages, top) {
  const covered = pages.filter(({ from_height, to_height }) => from_height <= Math.min(to_height, top));
  const missing = [];
  let from = 1;
  for (const { from_height, to_height } of covered.sort((a, b) => a.from_height - b.from_height)) {
    if (from < from_height) missing.push({ from, to: from_height - 1 });
    from = Math.max(from, to_height + 1);
  }
  return from <= top ? [...missing, { from, to: top }] : missing;
}

/**
 * A node can prune a block after it has listed it. Its next page then leaves that block out.
 * @param {Parameters<typeof joinPages>[3]} read
 * @returns {Parameters<typeof joinPages>[3]}
 */
export function despitePruning(read) {
  return (...asked) => read(...asked).catch((error) => (error?.code === 'pruned' ? read(...asked) : Promise.reject(error)));
}

/** @type {(missing: Heights[]) => string} */
export const gapsText = (missing) => missing.map(({ from, to }) => `${from} to ${to}`).join(', ');

/** @type {(message: string, remedy: string, missing: Heights[]) => TintypeError} */
export const incomplete = (message, remedy, missing) => new TintypeError('incomplete', message, `${remedy}; allowIncomplete accepts a part`, { missing });

/**
 * Reads a page, and fails if blocks are missing between its start and its end. It waits a while for an index that has not reached `head`.
 * @type {(read: () => Promise<HistoryPage>, wanted: { limit?: number, head: number }) => Promise<HistoryPage>}
 */
export async function withoutGaps(read, { limit, head }) {
  const deadline = Date.now() + INDEX_WAIT_MS;
  let page = await read();
  while (page.to_height < head && Date.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, INDEX_POLL_MS));
    page = await read();
  }
  const { transactions, missing } = page;
  const highest = missing.at(-1);
  if (!highest) return page;
  // A full page has all that was asked for, so it is the next page that fails.
  const last = transactions[Number(limit ?? TRANSACTIONS) - 1];
  const next = page.next ?? (last ? `${last.height}-${last.index}` : null);
  if (next && position(next).height > highest.to) return { ...page, next };
  const message = `the history is incomplete: no node that was asked has searched the blocks ${gapsText(missing)}`;
  throw incomplete(message, 'add a node that has these blocks, or use `tintype mirror` with a backup', missing);
}

/**
 * Asks `others` for the blocks that the page `first` lacks, below the position `before`, or else up
 * to the height `head`.
 * @param {any} first
 * @param {{ before?: string | null, limit?: number, head: number }} wanted
 * @param {Target[]} others
 * @param {(node: Target, before?: string | null, signal?: AbortSignal) => Promise<any>} read
 * @returns {Promise<HistoryPage>}
 */
export async function joinPages(first, { before, limit, head }, others, read) {
  const end = before ? position(before) : { height: head, index: 1 };
  const top = end.index === 0 ? end.height - 1 : end.height;
  // Otherwise a node could list a true payment again on a later page.
  const repeats = (/** @type {{ transactions: any[], next: unknown }} */ { transactions, next }) =>
    before && (transactions.some((one) => newestFirst(one, end) <= 0) || newestFirst(position(`${next ?? before}`), end) < 0);
  if (repeats(first)) throw invalid('a page of the history repeats another');
  const pages = [first];
  for (const node of others) {
    const gap = missingFrom(pages, top).at(-1);
    if (!gap) break;
    const isBelow = gap.to < top;
    // No transaction is before this position. A node that is only busy may then take its time.
    const page = await read(node, '0-0', AbortSignal.timeout(FURTHER_NODE_MS))
      .then(() => read(node, isBelow ? `${gap.to + 1}-0` : before))
      .catch(() => null);
    if (page && !repeats(page)) pages.push(isBelow ? { ...page, to_height: Math.min(page.to_height, gap.to) } : page);
  }
  const missing = missingFrom(pages, top);
  const [cut] = pages.flatMap(({ next }) => (next ? [position(`${next}`)] : [])).sort(newestFirst);
  const found = new Map(pages.flatMap((page) => page.transactions).map((one) => [`${one.height}-${one.index}`, one]));
  const whole = [...found.values()].filter((one) => !cut || newestFirst(one, cut) <= 0).sort(newestFirst);
  const transactions = whole.slice(0, Number(limit ?? TRANSACTIONS));
  const last = whole.length > transactions.length ? transactions.at(-1) : cut;
  const below = missing.filter(({ to }) => to < top).at(-1);
  return {
    transactions,
    next: last ? `${last.height}-${last.index}` : null,
    from_height: below ? below.to + 1 : Math.min(...pages.map((page) => page.from_height)),
    to_height: Math.max(...pages.map((page) => page.to_height)),
    complete: missing.length === 0,
    missing,
  };
}
