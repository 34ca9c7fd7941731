// Turns the names that callers give into paths of the API.

import { TintypeError } from './error.js';
import { plainHex } from './hex.js';
import { TRANSACTIONS } from './history.js';
import { escape, fitsPath, query, request } from './http.js';
import { readIdentity } from './identity.js';
import { asRequest, checkOptions, malformed, unicode } from './input.js';
import { concerns } from './transaction.js';

/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {{ before?: string | null, limit?: number, past?: boolean | null, failed?: boolean | null, proof?: true | null }} HistoryQuery */

/** As in the nodes: the most transactions on a page. */
const TRANSACTIONS_MAX = 100;
/** Pages of a space's history that are searched for one page of a key's. */
const SEARCHED_PAGES_MAX = 10;

/** Whether this is only the first digits of an address. @type {(address: unknown) => boolean} */
export const isPrefix = (address) => typeof address === 'string' && /^[0-9a-f]{8,63}$/.test(plainHex(address));

/** The hex of an address, or its first digits. @type {(address: string) => string} */
export const addressOrPrefix = (address) => (isPrefix(address) ? plainHex(address) : readIdentity('tt', address, 'the account'));

/** @type {(what: string, text: string, pattern: RegExp) => string} */
export const digitsOf = (what, text, pattern) =>
  asRequest(() => {
    const digits = plainHex(unicode(what, text));
    // `0x10` is no height.
    if (pattern.test(digits) && (digits.length >= 8 || !/x/i.test(text))) return digits;
    throw malformed(`this text does not name ${what}`, 'give 8 to 64 hex digits, or for a block its height');
  });

/**
 * The path of a space or record, or null if no URL can name it.
 * @type {(space: string, key?: string | Uint8Array) => string | null}
 */
export const pathOf = (space, key) =>
  asRequest(() => {
    if (!fitsPath(unicode('the space', space)) || (key !== undefined && !fitsPath(key))) return null;
    return `/v1/spaces/${escape(space)}${key === undefined ? '' : `/records/${escape(key)}`}`;
  });

/**
 * Checks the subject of a history, and says how to read a page of it.
 * @type {(of: any) => { subject: object, read: (node: Target, page: HistoryQuery,
 *   signal?: AbortSignal) => Promise<any> }}
 */
export function historyOf(of) {
  const { account, space, key, owner } = of ?? {};
  // A misspelled `key` would select the whole space. Records and spaces of a list have more fields.
  if ((account ?? key ?? owner) === undefined) checkOptions(of, ['account', 'space', 'key']);
  if ((account === undefined) === (space === undefined) || (space === undefined && key !== undefined)) {
    throw new TintypeError('bad_request', 'a history is that of one account, space or record', 'give { account }, { space } or { space, key }');
  }
  const subject = space === undefined ? { account: asRequest(() => readIdentity('tt', account, 'account')) } : { space, key };
  const path = space === undefined ? `/v1/accounts/${subject.account}` : pathOf(space, key);
  if (path) return { subject, read: (node, page, signal) => request(node, `${path}/transactions${query(page)}`, undefined, signal) };
  const outer = pathOf(space);
  if (!outer) throw new TintypeError('bad_request', 'no URL can name the history of this space', 'follow its events, or use `tintype query history`');
  return { subject, read: (node, page, signal) => searchHistory(node, outer, subject, page, signal) };
}

/**
 * Finds the history of a record in that of its space. A page may be short although `next` is set.
 * @type {(node: Target, path: string, subject: object, page: HistoryQuery, signal?: AbortSignal) => Promise<any>}
 */
async function searchHistory(node, path, subject, { before, limit, past, proof }, signal) {
  const wanted = Number(limit ?? TRANSACTIONS);
  const found = [];
  const headers = [];
  let first;
  for (let pages = 1; ; pages++) {
    const page = await request(node, `${path}/transactions${query({ before, limit: TRANSACTIONS_MAX, past, proof })}`, undefined, signal);
    first ??= page;
    headers.push(...(page.headers ?? []));
    found.push(...page.transactions.filter((/** @type {any} */ one) => concerns(one, subject)));
    before = page.next;
    if (before && found.length < wanted && pages < SEARCHED_PAGES_MAX) continue;
    const transactions = found.slice(0, wanted);
    const last = transactions.at(-1);
    return { ...first, from_height: page.from_height, headers, transactions, next: last && found.length > wanted ? `${last.height}-${last.index}` : before };
  }
}
