// Finds pages by a height, a hash, a state root, an address, a public key, a name, a space, a key or a reference.

import { hash as sha256, hasCryptography, Tag } from '../../clients/javascript/src/hash.js';
import { plainHex } from '../../clients/javascript/src/hex.js';
import { formatAddress, formatPublicKey, parseAddress, parsePublicKey } from '../../clients/javascript/src/identity.js';
import { h } from '../lib/element.js';
import { link, text } from '../lib/routes.js';
import { foreign } from '../lib/sentences.js';
import { asSentence, count, short, shortened } from '../lib/text.js';
import { card, empty, firstKept, heading, notCurrent, proof, rows as table, withCommands } from './parts.js';
import { hasProgram } from './program.js';
import { findReference, findRoot, referenceForm, ROOT_BLOCKS } from './search-state.js';

/** @typedef {{ what: string, name: string, href: string, isPartial?: boolean }} Result `isPartial` means that the name only contains the query */

/** Spaces in which a key is looked up. */
const SPACES = 20;
const NAMES = 10;
/** Accounts among which the beginning of an address is looked up. */
const ACCOUNTS = 1000;

/**
 * The hex of a query, or the error if it is not of this kind.
 * @type {(parse: (text: string) => string, query: string) => { hex?: string, error?: any }}
 */
function tryTo(parse, query) {
  try {
    return { hex: parse(query) };
  } catch (error) {
    return { error };
  }
}

/**
 * What is wrong with a query that is meant as a whole address or public key.
 * @type {(query: string) => string | undefined}
 */
function mistakeIn(query) {
  if (!/^tt(pub)?1\w{40}/i.test(query)) return undefined;
  return tryTo(/^ttpub/i.test(query) ? parsePublicKey : parseAddress, query).error?.message;
}

/** @type {(query: string, context: any) => Promise<Result[]>} */
export async function search(query, context) {
  const { chain, network, local = {} } = context;
  const { client, names } = chain;
  await chain.readNames(true);
  /** What a node has found, or null. Without a true answer, the search fails. @type {(answer: Promise<any>) => Promise<any>} */
  const found = (answer) =>
    answer.catch((error) => {
      if (['unreachable', 'verification_failed'].includes(error.code)) throw error;
      return null;
    });
  const digest = plainHex(query);
  const isHash = /^[0-9a-f]{8,64}$/.test(digest);
  const [address, key] = [tryTo(parseAddress, query).hex, tryTo(parsePublicKey, query).hex];
  const isBeginning = !address && (isHash || /^tt1\w{4}/.test(digest));
  const isKeyOf = ({ public_key }) => public_key && (public_key === key || (digest.length > 9 && formatPublicKey(public_key).startsWith(digest)));
  const digits = query.replace(/[, ]/g, '').replace(/^(block|#)/i, '');
  const slash = query.indexOf('/');
  const [inside, recordKey] = [query.slice(0, slash).trim(), query.slice(slash + 1).trim()];
  const { spaces } = (await found(client.spaces({ limit: SPACES }))) ?? { spaces: [] };
  const isHeight = /^\d{1,15}$/.test(digits) && Number(digits) > 0 && Number(digits) <= (network?.height ?? 0);
  const [block, transaction, account, holder, listed, space, record, ...records] = await Promise.all([
    isHash && found(client.get(`/v1/blocks/${digest}`)),
    isHash && found(client.get(`/v1/transactions/${digest}`)),
    (address || isHash) && found(client.account(address ?? digest)),
    key && hasCryptography() && found(sha256(Tag.address, key).then((own) => client.account(own))),
    // Unnamed accounts are shown by the beginning of their address.
    isBeginning && found(client.accounts({ limit: ACCOUNTS })),
    found(client.space(query)),
    slash > 0 && found(client.record(inside, recordKey)),
    ...spaces.map(({ space: name }) => found(client.record(name, query))),
  ]);
  const named = names.find(query).slice(0, NAMES);
  const exact = named.filter(({ name }) => name.toLowerCase() === query.toLowerCase());
  const payer = slash > 0 && (tryTo(parseAddress, inside).hex ?? names.find(inside).find(({ name }) => name === inside)?.address);
  const reference = payer ? await findReference(payer, recordKey, chain) : {};
  local.absence = reference.absence;
  const kind = space && (await hasProgram(space)) ? 'program' : 'space';
  const results = [
    isHeight && { what: 'block', name: count(Number(digits)), href: link('block', Number(digits)) },
    block && !isHeight && { what: 'block', name: `${count(block.height)} (${short(block.hash)})`, href: link('block', block.height) },
    transaction?.id && { what: 'transaction', name: short(transaction.id), href: link('transaction', transaction.id) },
    account && { what: 'account', name: names.of(account.address), href: link('account', account.address) },
    holder && { what: 'account of this public key', name: names.of(holder.address), href: link('account', holder.address) },
    ...(listed ? listed.accounts : [])
      .filter((one) => one.address !== account?.address && (isHash ? one.address : formatAddress(one.address)).startsWith(digest))
      .map(({ address }) => ({ what: 'account', name: names.of(address), href: link('account', address) })),
    ...exact.map(({ name, address }) => ({ what: 'account', name, href: link('account', address) })),
    ...network.nodes.filter((node) => node.name === query || isKeyOf(node)).map(({ name }) => ({ what: 'node', name, href: link('node', name) })),
    reference.result,
    space && { what: kind, name: query, href: link(kind, query) },
    ...[record, ...records].map(
      (one) => one && { what: 'record', name: `${one.space} / ${one.key}`, href: link('record', one.space, one.key) },
    ),
  ].filter(Boolean);
  if (results.length === 0 && isHash) results.push(...(await findRoot(digest, context)));
  if (results.length > 0) return results;
  return named.map(({ name, address }) => ({ what: 'account', name, href: link('account', address), isPartial: true }));
}

/** @type {View} */
export const results = {
  async load(context) {
    const { hash } = location;
    const found = await search(text(context.route.names[0]), context);
    // A single result is opened at once, if nobody has opened another page in the meantime.
    if (found.length === 1 && !found[0].isPartial && location.hash === hash) {
      const hasLeft = new Promise((resolve) => addEventListener('hashchange', resolve, { once: true }));
      location.replace(found[0].href);
      await hasLeft;
    }
    return found;
  },

  show(context, found) {
    const rows = found.map(({ what, name, href }) =>
      h('tr', { key: href }, h('td', { class: 'soft kind' }, what), h('td', { class: 'what' }, h('a', { href }, foreign(name)))),
    );
    const query = text(context.route.names[0]);
    const mistake = found.length === 0 && mistakeIn(query);
    const absence = found.length === 0 && context.local.absence;
    if (absence) return heading('This reference is not recorded', withCommands(`${absence.message}.`), [notCurrent(absence.details.time), proof(absence.details.verified, context.chain)]);
    return [
      heading(
        found.length > 0 ? 'Found' : 'Nothing was found',
        ['for “', foreign(shortened(query, 80)), '”'],
        mistake ? asSentence(mistake) : found.length === 0 && firstKept(context),
      ),
      found.length > 0
        ? card('list', 'Results', null, table('Results', rows))
        : empty(
            'You can search for the height or hash of a block, the id of a transaction, an address, a public key, the name of an account, space or program, and a key: ',
            h('code', null, 'notes/hello'),
            `. A state root is found if it is that of a snapshot or of the last ${ROOT_BLOCKS} blocks.`,
          ),
      !mistake && !found.some(({ isPartial }) => !isPartial) && card('text', 'Is it a reference?', 'each account has its own', referenceForm({ reference: query })),
    ];
  },
};
