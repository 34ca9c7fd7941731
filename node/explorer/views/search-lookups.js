// Looks up everything that a query can name, and keeps the scope of each lookup, so that the page
// can say what a search without results has covered.

import { hash as sha256, hasCryptography, Tag } from '../../clients/javascript/src/hash.js';
import { fromBytes, plainHex } from '../../clients/javascript/src/hex.js';
import { query as asQuery } from '../../clients/javascript/src/http.js';
import { formatAddress, formatPublicKey, parseAddress, parsePublicKey } from '../../clients/javascript/src/identity.js';
import { unless } from '../lib/errors.js';
import { keysSpelled, spelled } from '../lib/keys.js';
import { link } from '../lib/routes.js';
import { bytesOf } from '../lib/sentences.js';
import { count, counted, short } from '../lib/text.js';
import { exactly, inBlocks } from './absence.js';
import { hasProgram } from './program.js';
import { accountNamed, findReference } from './reference.js';
import { findRoot, ROOT_BLOCKS } from './search-roots.js';

/** @typedef {{ what: string, name: string, href: string, isPartial?: boolean }} Result `isPartial` means that the name only contains the query */
/**
 * With an `error`, the answer is unknown. `isCut` means that it has ended at a bound.
 * @typedef {{ what: Content, where: string, results: Result[], error?: any, isCut?: boolean, requests?: number,
 *   reference?: import('./reference.js').Reference, firstSearched?: number }} Lookup
 */

/**
 * The spaces in which a key is looked up, with a request each. Fewer if the query has named something
 * else. Each press of "Search further" adds as many spaces and accounts, and counts in `local.further`.
 */
const SPACES = 1000;
const SPACES_AFTER_A_RESULT = 100;
const AT_ONCE = 20;
/** A space's name and a key can both contain slashes. */
const SLASHES_MAX = 3;
/** The accounts among which the beginning of an address is looked up. Nodes have no index for that. */
const ACCOUNTS = 10_000;
const ACCOUNTS_AT_ONCE = 1000;
/** The errors which say that the query names no such thing. */
const ABSENT = ['not_found', 'bad_request', 'malformed'];

/**
 * The hex of a query, or the error if it is not of this kind.
 * @type {(parse: (text: string) => string, query: string) => { hex?: string, error?: any }}
 */
export function tryTo(parse, query) {
  try {
    return { hex: parse(query) };
  } catch (error) {
    return { error };
  }
}

/** Without a true answer, the whole search fails. @type {(what: Content, where: string, find: () => Promise<Result[] | Partial<Lookup>>) => Promise<Lookup>} */
async function lookUp(what, where, find) {
  try {
    const found = await find();
    return { what, where, results: [], ...(Array.isArray(found) ? { results: found } : found) };
  } catch (/** @type {any} */ error) {
    if (['unreachable', 'verification_failed'].includes(error.code)) throw error;
    if (!ABSENT.includes(error.code)) return { what, where, results: [], error };
    const { height, first_height_searched: firstSearched } = error.details;
    return { what, where: height === undefined ? where : stateAt(height), results: [], firstSearched };
  }
}

/** @type {(height: number) => string} */
const stateAt = (height) => `in the state of block ${count(height)}`;

/** @type {(query: string, context: Context) => Promise<Lookup>[]} */
function inHistory(query, { chain: { client }, network }) {
  const [digest, digits] = [plainHex(query), query.replace(/[, ]/g, '').replace(/^(block|#)/i, '')];
  const height = /^\d{1,15}$/.test(digits) ? Number(digits) : 0;
  const exists = height > 0 && height <= network.height;
  const byHeight = async () => (exists ? [{ what: 'block', name: count(height), href: link('block', height) }] : []);
  const byHash = async () => {
    const block = await client.get(`/v1/blocks/${digest}`).catch(unless('future_height'));
    return block ? [{ what: 'block', name: `${count(block.height)} (${short(block.hash)})`, href: link('block', block.height) }] : [];
  };
  const transaction = async () => {
    const { id } = await client.get(`/v1/transactions/${digest}`);
    return id ? [{ what: 'transaction', name: short(id), href: link('transaction', id) }] : [];
  };
  const lookups = height > 0 ? [lookUp(`block ${count(height)}`, `the newest block is ${count(network.height)}`, byHeight)] : [];
  if (!isHash(digest)) return lookups;
  // The nodes first read digits without a letter as a height.
  if (!exists) lookups.push(lookUp('a block with this hash', inBlocks(network), byHash));
  return [...lookups, lookUp('a transaction with this id', `${inBlocks(network)}, and among the pending ones`, transaction)];
}

/** @type {(digest: string) => boolean} */
const isHash = (digest) => /^[0-9a-f]{8,64}$/.test(digest);

/** @type {(query: string, context: Context) => Promise<Lookup>[]} */
function accountsAndNodes(query, context) {
  const { chain: { client, names }, network } = context;
  const [digest, address, key] = [plainHex(query), tryTo(parseAddress, query).hex, tryTo(parsePublicKey, query).hex];
  /** @type {(account: { address: string }, what?: string) => Result} */
  const result = (account, what = 'account') => ({ what, name: names.of(account.address), href: link('account', account.address) });
  const byAddress = async () => [result(await client.account(`${address}`))];
  // Unnamed accounts are shown by the beginning of their address.
  const isBeginning = !address && (isHash(digest) || /^tt1\w{4,39}$/.test(digest));
  const byBeginning = async () => {
    const { found, ...scope } = await accountsBeginningWith(digest, context);
    return { ...scope, results: found.map((one) => result(one)) };
  };
  const byKey = async () => [result(await client.account(await sha256(Tag.address, `${key}`)), 'account of this public key')];
  const hasKey = (/** @type {NetworkNode} */ { public_key }) =>
    public_key && (public_key === key || (digest.length > 9 && formatPublicKey(public_key).startsWith(digest)));
  const byName = async () => [
    ...names.find(query).filter(({ name }) => name.length === query.length).map((one) => result(one)),
    ...network.nodes.filter((node) => node.name === query || hasKey(node)).map(({ name }) => ({ what: 'node', name, href: link('node', name) })),
  ];
  const where = stateAt(network.height);
  return [
    ...(address ? [lookUp('an account with this address', where, byAddress)] : []),
    ...(isBeginning ? [lookUp('an address with this beginning', where, byBeginning)] : []),
    ...(key && hasCryptography() ? [lookUp('an account with this public key', where, byKey)] : []),
    lookUp('an account or node with this name', 'among the names in the genesis, and those that the nodes list', byName),
  ];
}

/** The list is a node's word. The page of an account verifies it. @type {(beginning: string, context: Context) => Promise<Partial<Lookup> & { found: any[] }>} */
async function accountsBeginningWith(beginning, { chain: { client }, local }) {
  const formOf = isHash(beginning) ? String : formatAddress;
  const found = [];
  let [searched, requests, height] = [0, 0, Infinity];
  /** @type {string | null | undefined} */
  let after;
  for (; after !== null && requests * ACCOUNTS_AT_ONCE < ACCOUNTS * (1 + (local.further ?? 0)); requests++) {
    const page = await client.get(`/v1/accounts${asQuery({ after, limit: ACCOUNTS_AT_ONCE })}`);
    found.push(...page.accounts.filter(({ address }) => formOf(address).startsWith(beginning)));
    [searched, height, after] = [searched + page.accounts.length, Math.min(height, page.height), page.next_after ?? null];
  }
  const accounts = after === null ? `among all accounts (${count(searched)})` : `only among the first ${count(searched)} accounts`;
  // A page of accounts costs a node about as much as twenty single entries.
  return { found, where: `${accounts}, as of block ${count(height)}`, isCut: after !== null, requests: 20 * requests };
}

/** @type {(client: Client, space: string, typed: string) => Promise<Result[]>} */
async function records(client, space, typed) {
  const found = await Promise.all(keysSpelled(typed).map((key) => client.record(space, key).catch(unless(...ABSENT))));
  return found.flatMap((one) => (one ? [{ what: 'record', name: `${space} / ${spelled(one.key_hex)}`, href: link('record', space, bytesOf(one.key_hex)) }] : []));
}

/** A node may keep no history. @type {(client: Client, space: string, typed: string) => Promise<Result[]>} */
async function deletedRecords(client, space, typed) {
  const deleted = async (/** @type {string | Uint8Array} */ key) => {
    const past = await client.history({ space, key }, { limit: 1, verify: false, allowIncomplete: true }).catch(() => null);
    const name = typeof key === 'string' ? key : spelled(fromBytes(key));
    return past?.transactions.length ? [{ what: 'deleted record', name: `${space} / ${name}`, href: link('record', space, key) }] : [];
  };
  return (await Promise.all(keysSpelled(typed).map(deleted))).flat();
}

/** A space, `SPACE/KEY` or `PAYER/REFERENCE`. @type {(query: string, context: Context) => Promise<Lookup>[]} */
function inSpaces(query, context) {
  const { chain: { client, names }, network } = context;
  const where = stateAt(network.height);
  const space = async () => {
    const kind = (await hasProgram(await client.space(query))) ? 'program' : 'space';
    return [{ what: kind, name: query, href: link(kind, query) }];
  };
  const slashes = [...query.matchAll(/(?<=.)\/(?=.)/g)].slice(0, SLASHES_MAX);
  const pairs = slashes.map(({ index }) => [query.slice(0, index).trim(), query.slice(index + 1).trim()]);
  const record = (/** @type {string[]} */ [name, key]) =>
    lookUp(['the key ', exactly(key), ' in the space ', exactly(name)], where, async () => {
      const found = await records(client, name, key);
      return found.length > 0 ? found : deletedRecords(client, name, key);
    });
  const reference = (/** @type {string[]} */ [typed, text]) => {
    const payer = accountNamed(typed, names);
    if (!payer) return [];
    return lookUp(['the reference ', exactly(text), ` of ${names.of(payer)}`], where, async () => {
      const found = await findReference(payer, text, context);
      if (!found.paid) return { reference: found, where: stateAt(found.absence.height), requests: found.requests };
      const href = found.isStored ? link('transaction', found.paid.id) : link('reference', payer, text);
      return [{ what: 'reference', name: `${text} of ${names.of(payer)}`, href }];
    });
  };
  return [lookUp('a space or program with this name', where, space), ...pairs.map(record), ...pairs.slice(0, 1).flatMap(reference)];
}

/** @type {(query: string, context: Context, wanted: number) => Promise<Lookup>} */
const keyInAnySpace = (query, { chain: { client }, network }, wanted) =>
  lookUp('an existing record with this key', stateAt(network.height), async () => {
    const results = [];
    let [searched, height] = [0, Infinity];
    /** @type {string | null | undefined} */
    let after;
    while (after !== null && searched < wanted) {
      const page = await client.spaces({ after, limit: AT_ONCE });
      results.push(...(await Promise.all(page.spaces.map(({ space }) => records(client, space, query)))).flat());
      [searched, height, after] = [searched + page.spaces.length, Math.min(height, page.height), page.next_after];
    }
    const spaces = after === null ? `in all spaces (${count(searched)})` : `only in the first ${counted(searched, 'space')}`;
    return { results, where: `${spaces}, as of block ${count(height)}`, isCut: after !== null, requests: searched };
  });

/** @type {(query: string, context: Context) => Promise<Lookup[]>} */
export async function lookUpAll(query, context) {
  await context.chain.readNames(true);
  const lookups = await Promise.all([inHistory, accountsAndNodes, inSpaces].flatMap((kind) => kind(query, context)));
  const hasResult = () => lookups.some(({ results }) => results.length > 0);
  const spaces = (hasResult() ? SPACES_AFTER_A_RESULT : SPACES) + SPACES * (context.local.further ?? 0);
  lookups.push(await keyInAnySpace(query, context, spaces));
  if (!hasResult() && isHash(plainHex(query))) {
    const where = `among those of the snapshots, and of the ${ROOT_BLOCKS} blocks up to ${count(context.network.height)}`;
    lookups.push(await lookUp('a state root', where, () => findRoot(plainHex(query), context)));
  }
  return lookups;
}
