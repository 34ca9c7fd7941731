// The statement of an account: its balance before a period, each movement, and its balance after.
//
// The lines are the word of one node. The balances are proven where that node still has their states,
// and then the lines must add up to their difference. Otherwise the period is extended to the latest
// state, and the balances are computed back from there.

import { readEntry } from './entries.js';
import { invalid, TintypeError } from './error.js';
import { FURTHER_NODE_MS, gapsText, incomplete, INDEX_POLL_MS, INDEX_WAIT_MS } from './history.js';
import { request } from './http.js';
import { readIdentity } from './identity.js';
import { asRequest, malformed, typeOf, unicode, whole } from './input.js';
import { changeOf, isAmount, readMovements } from './movements.js';

/** @typedef {import('./history.js').Heights} Heights */
/** @typedef {import('./entries.js').CheckedNode} CheckedNode */
/**
 * A height, a `Date`, or a time such as `2026-03`, `2026-03-31` or `2026-03-31T18:00+02:00`. A text includes all of its month, day or
 * minute, and is in UTC unless it has an offset.
 * @typedef {number | bigint | string | Date} Moment
 */
/**
 * `change` is what it adds to the balance. `balance` is the one after it, or null if lines are missing. No proof covers a single line.
 * @typedef {import('./movements.js').PlacedMovement & { change: bigint, balance: bigint | null, verified: false }} StatementLine
 */
/**
 * @typedef {object} Statement
 * @property {string} address
 * @property {number} since the first height of the period
 * @property {number} until its last height
 * @property {bigint | null} opening the balance before `since`. Null if it is neither proven nor can be computed
 * @property {StatementLine[]} lines oldest first
 * @property {bigint | null} closing the balance after `until`. Null like `opening`
 * @property {boolean} complete whether both balances and all lines are known. False while no block is after the time `until`
 * @property {boolean} closed whether no later block can add a line: `until` was a height, or a certified block is after it
 * @property {Heights[]} missing the heights of which lines may be missing. They can be after the period, if the closing balance had to be
 *   computed from them
 * @property {bigint | null} unexplained what the missing lines add up to, if both balances are known
 * @property {{ opening: boolean, closing: boolean, sum: boolean }} proven `sum` says that the lines add up to the difference of two proven
 *   balances
 */
/**
 * `genesis` is the trusted one, if there is one. `start` is the lowest height that can be verified.
 * @typedef {{ address: string, since?: string, until?: string, genesis?: any, start: number }} Wanted
 */
/** @typedef {{ height: number, balance: bigint, isProven: boolean }} Anchor a balance, as a state has it */
/**
 * What a node lists up to the state of the closing anchor. `later` is the sum of the changes after the period.
 * @typedef {{ lines: StatementLine[], later: bigint, missing: Heights[] }} Listed
 */

/** The lines of a statement are all in memory. */
const LINES_MAX = 1_000_000;
const TIME = /^(\d{4})-(\d\d)(?:-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(?:\.(\d*))?)?)?)? *(?:([+-])(\d\d):(\d\d))?[Z ]*(?:UTC)?$/;

/** An end of a period, as nodes read it. @type {(what: string, given: any) => string | undefined} */
export const momentText = (what, given) =>
  asRequest(() => {
    if (given == null) return undefined;
    if (typeof given === 'string') return unicode(what, given);
    if (typeof given !== 'object') return `${whole(what, given)}`;
    // `instanceof` fails for the dates of another frame or test context.
    const isDate = Object.prototype.toString.call(given) === '[object Date]';
    if (isDate && !Number.isNaN(given.getTime())) return given.toISOString();
    const found = isDate ? 'an invalid Date' : typeOf(given);
    throw malformed(`${what} must be a height, a text or a Date, not ${found}`, "write statement(account, '2026-03', '2026-03')");
  });

/** The first millisecond after a month, a day, a minute or a second. Null for a height. @type {(text?: string) => number | null} */
export function endOf(text) {
  if (!text?.includes('-')) return null;
  const [, year, month, day, hour, minute, second, fraction, sign, hours, minutes] = TIME.exec(text.trim()) ?? [];
  if (!year) throw new TintypeError('bad_request', 'until is no time', 'write it as 2026-03-31 or 2026-03-31T18:00+02:00');
  // Nodes read a leap second as the one before it.
  const given = [Number(month) - 1, day, hour, minute, second?.replace('60', '59'), fraction?.padEnd(3, '0').slice(0, 3)];
  const fields = given.filter((field) => field !== undefined).map(Number);
  fields[fields.length - 1]++;
  return Date.UTC(Number(year), ...fields) - (sign ? 60_000 * (60 * Number(sign + hours) + Number(sign + minutes)) : 0);
}

/**
 * Asks `others` if the first node lacks a part, and returns the statement that lacks the fewest heights. One that ends earlier than the
 * first counts only if it reaches `minHeight`.
 * @type {(first: CheckedNode, others: CheckedNode[], wanted: Wanted, minHeight: number) => Promise<Statement>}
 */
export async function readStatement(first, others, wanted, minHeight) {
  const lacking = (/** @type {Statement} */ { missing }) => missing.reduce((sum, { from, to }) => sum + to - from + 1, 0);
  /** @type {(a: Statement, b: Statement) => boolean} */
  const isBetter = (a, b) => (Number(a.closed) - Number(b.closed) || lacking(b) - lacking(a) || a.until - b.until) > 0;
  let best = await ofNode(first, wanted);
  const least = Math.min(best.until, minHeight);
  for (const other of others) {
    if (best.complete) break;
    const found = await ofNode(other, wanted, AbortSignal.timeout(FURTHER_NODE_MS)).catch(() => null);
    if (found && found.until >= least && (found.complete || isBetter(found, best))) best = found;
  }
  return best;
}

/** A period that is still running needs its lines only up to the present. @type {(statement: Statement, until?: string) => void} */
export function checkComplete({ complete, missing }, until) {
  if (complete || (missing.length === 0 && (endOf(until) ?? 0) > Date.now())) return;
  const [why, remedy] =
    missing.length > 0
      ? [`all movements of the blocks ${gapsText(missing)}`, 'add a node that has executed these blocks, begin after them, or use `tintype mirror`']
      : ['a block after the period, so they may be behind', 'leave out `until`, or ask again later'];
  throw incomplete(`the statement is incomplete: no node that was asked has ${why}`, remedy, missing);
}

/** `signal` ends the first request. @type {(from: CheckedNode, wanted: Wanted, signal?: AbortSignal) => Promise<Statement>} */
async function ofNode(from, wanted, signal) {
  const { address } = wanted;
  // No transaction is before this position, so the answer has only the heights.
  const { since, until } = await readMovements(from.node, address, { since: wanted.since, until: wanted.until, before: '0-0' }, signal);
  const isOther = (/** @type {string | undefined} */ asked, /** @type {number} */ got) => /^[1-9]\d*$/.test(asked ?? '') && asked !== `${got}`;
  if (isOther(wanted.since ?? '1', since) || isOther(wanted.until, until)) throw invalid('it is for other heights than requested');
  const before = Math.max(since - 1, 0);
  const last = (await keptBalance(from, wanted, until)) ?? (await balanceAt(from, address));
  const first = await keptBalance(from, wanted, before);
  if (before > until || last.height < until) throw invalid('its period does not fit its states');
  const listed = await list(from.node, address, { since, until, top: last.height });
  const found = { address, since, until, ...addUp(listed, until, first, last) };
  const end = endOf(wanted.until);
  const closed = wanted.until !== undefined && (end === null || (await hasPassed(from, wanted, until, end)));
  // The period has not begun.
  if (!closed && since > until && endOf(wanted.since) !== null) found.proven = { opening: false, closing: false, sum: false };
  if (closed || end === null) return { ...found, closed };
  // The balance at that time is not known yet.
  return { ...found, closed: false, complete: false, proven: { ...found.proven, closing: false } };
}

/**
 * Whether `last` is the last block before the time `end`, as the next certified block shows.
 * @type {(from: CheckedNode, wanted: Wanted, last: number, end: number) => Promise<boolean>}
 */
async function hasPassed({ node, verifyHeader }, { start }, last, end) {
  const isAfter = async (/** @type {number} */ height) => {
    const block = await request(node, `/v1/light/${height}`);
    const verified = height < start ? null : await verifyHeader(block, height, true);
    return (verified ?? block.header).time >= end;
  };
  if (last > 0 && (await isAfter(last))) throw invalid('it is for another period than requested');
  return isAfter(last + 1).catch((error) => {
    if (!['not_found', 'future_height'].includes(error.code)) throw error;
    return false;
  });
}

/**
 * Null if the node no longer has the state, or if it is before the trusted block.
 * @type {(from: CheckedNode, wanted: Wanted, height: number) => Promise<Anchor | null>}
 */
async function keptBalance(from, { address, genesis, start }, height) {
  if (height === 0) {
    const { accounts, continues } = genesis ?? (await request(from.node, '/v1/genesis'));
    const account = accounts.find((/** @type {any} */ one) => readIdentity('tt', one.address, 'address') === address);
    return continues ? null : { height, balance: whole('balance', account?.balance ?? 0), isProven: genesis !== undefined };
  }
  if (height < start) return null;
  return balanceAt(from, address, height).catch((error) => {
    if (!['pruned', 'unverified'].includes(error.code)) throw error;
    return null;
  });
}

/** @type {(from: CheckedNode, address: string, height?: number) => Promise<Anchor>} */
async function balanceAt(from, address, height) {
  const found = await readEntry(from, `/v1/accounts/${address}`, { kind: 'account', address }, height).catch((error) => {
    if (error.code !== 'not_found' || error.details.height === undefined) throw error;
    return { ...error.details, balance: 0n };
  });
  return { height: found.height, balance: found.balance, isProven: found.verified };
}

/** @type {(node: import('./endpoint.js').Target, address: string, heights: { since: number, until: number, top: number }) => Promise<Listed>} */
async function list(node, address, { since, until, top }) {
  /** @param {string} [before] */
  const read = (before) => readMovements(node, address, { since, until: top, before });
  const deadline = Date.now() + INDEX_WAIT_MS;
  let page = await read();
  while (page.missing.at(-1)?.to === top && Date.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, INDEX_POLL_MS));
    page = await read();
  }
  /** @type {Listed} */
  const listed = { lines: [], later: 0n, missing: [] };
  let below = { height: top + 1, index: 0 };
  const isWithin = (/** @type {typeof below} */ place) => since <= place.height && isBefore(place, below);
  for (;;) {
    listed.missing = mergedWithin([...listed.missing, ...page.missing], since, top);
    if (!page.movements.every((one, at, all) => isWithin(one) && !(at > 0 && isBefore(all[at - 1], one)))) {
      throw invalid('its movements are out of order');
    }
    for (const movement of page.movements) {
      const change = changeOf(movement, address);
      if (movement.height > until) listed.later += change;
      else if (listed.lines.length < LINES_MAX) listed.lines.push({ ...movement, change, balance: null, verified: false });
      else throw new TintypeError('too_large', `the statement has more than ${LINES_MAX} lines`, 'choose a shorter period, or use `tintype mirror`');
    }
    if (page.next === null) return { ...listed, lines: listed.lines.reverse() };
    const [, height, index] = /^(\d+)-(\d+)$/.exec(page.next) ?? [];
    const next = { height: Number(height), index: Number(index) };
    // Positions must fall, or a faulty node could keep this loop running for ever.
    if (!isWithin(next)) throw invalid('its pages are out of order');
    below = next;
    page = await read(page.next);
  }
}

/** @type {(a: { height: number, index: number }, b: { height: number, index: number }) => boolean} */
const isBefore = (a, b) => a.height < b.height || (a.height === b.height && a.index < b.index);

/** The heights from `low` to `high` among these, in as few ranges as possible. @type {(all: Heights[], low: number, high: number) => Heights[]} */
function mergedWithin(all, low, high) {
  const cut = all.map(({ from, to }) => ({ from: Math.max(from, low), to: Math.min(to, high) })).filter(({ from, to }) => from <= to);
  /** @type {Heights[]} */
  const merged = [];
  for (const range of cut.sort((a, b) => a.from - b.from)) {
    const last = merged.at(-1);
    if (last && range.from <= last.to + 1) last.to = Math.max(last.to, range.to);
    else merged.push(range);
  }
  return merged;
}

/** @type {(listed: Listed, until: number, first: Anchor | null, last: Anchor) => Omit<Statement, 'address' | 'since' | 'until' | 'closed'>} */
function addUp({ lines, later, missing }, until, first, last) {
  const wrong = () => invalid("its movements do not add up to the account's balances");
  const sum = lines.reduce((total, { change }) => total + change, 0n);
  const hasLines = missing.every(({ from }) => from > until);
  const hasLater = missing.every(({ to }) => to <= until);
  const forward = first && hasLines ? first.balance + sum : null;
  const backward = hasLater ? last.balance - later : null;
  if (forward !== null && backward !== null && forward !== backward) throw wrong();
  const closing = backward ?? forward;
  const opening = first?.balance ?? (hasLines && closing !== null ? closing - sum : null);
  if (hasLines && opening !== null) {
    let balance = opening;
    for (const line of lines) line.balance = balance += line.change;
  }
  const isPossible = (/** @type {bigint | null} */ balance) => balance === null || isAmount(balance);
  if (![opening, closing].every(isPossible) || !lines.every(({ balance }) => isPossible(balance))) throw wrong();
  const complete = hasLines && closing !== null;
  const isOpeningProven = first?.isProven ?? false;
  return {
    opening,
    lines,
    closing,
    complete,
    missing: complete ? [] : missing,
    unexplained: opening === null || closing === null ? null : closing - opening - sum,
    proven: {
      opening: isOpeningProven,
      closing: last.isProven && last.height === until,
      sum: isOpeningProven && last.isProven && missing.length === 0,
    },
  };
}
