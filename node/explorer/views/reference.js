// Whether an account has paid under a reference: `#/reference/PAYER/TEXT`.
//
// The state records a reference only for the account that paid, and only in its exact spelling.

import { formatAddress, parseAddress } from '../../clients/javascript/src/identity.js';
import { referenceIn } from '../../clients/javascript/src/meaning.js';
import { isAbsence } from '../../clients/javascript/src/references.js';
import { h } from '../lib/element.js';
import { unless } from '../lib/errors.js';
import { link, redirect, text } from '../lib/routes.js';
import { account, foreign } from '../lib/sentences.js';
import { count } from '../lib/text.js';
import { exactly, inState } from './absence.js';
import { card, facts, firstKept, hash, heading, proof, transactions } from './parts.js';
import { pending } from './pending.js';

/** Payments to the account are looked for in its history, in pages of this size. Each press of "Search further" adds ten. */
const PAGE = 100;
const FURTHER_PAGES = 10;

/**
 * `isCut` means that the history has more transactions than the `searched` ones, and `hasGaps` that no node has some blocks.
 * @typedef {{ payments: any[], searched: number, isCut: boolean, hasGaps: boolean }} Received
 */
/**
 * Has `paid` or `absence`. `isStored` means that a node has the transaction, and `waiting` are pending ones with the reference.
 * @typedef {{ payer: string, text: string, paid?: Awaited<ReturnType<Client['reference']>>, isStored?: boolean, absence?: any,
 *   received?: Received | null, waiting?: any[], requests?: number }} Reference
 */

/** The address that a typed address or name stands for. @type {(typed: string, names: Names) => string | undefined} */
export function accountNamed(typed, names) {
  try {
    return parseAddress(typed);
  } catch {
    const alike = names.find(typed).filter(({ name }) => name.length === typed.length);
    return (alike.length === 1 ? alike[0] : alike.find(({ name }) => name === typed))?.address;
  }
}

/** @type {(payer: string, text: string, context: Context) => Promise<Reference>} */
export async function findReference(payer, wanted, context) {
  const { client } = context.chain;
  try {
    const paid = await client.reference(payer, wanted);
    return { payer, text: wanted, paid, isStored: Boolean(await client.transaction(paid.id).catch(unless('not_found', 'pruned'))) };
  } catch (/** @type {any} */ error) {
    if (!isAbsence(error)) throw error;
    // A node may keep no history.
    const [received, held] = await Promise.all([findReceived(payer, wanted, context).catch(() => null), pending.load(context, payer)]);
    const all = new Map([...held.values()].flatMap(({ found }) => found).map((one) => [one.id, one]));
    const waiting = [...all.values()].filter(({ operations = [] }) => referenceIn(operations) === wanted);
    return { payer, text: wanted, absence: error.details, received, waiting, requests: (received?.searched ?? 0) / 10 };
  }
}

/** A payee is the most likely person to look for an invoice. @type {(payee: string, text: string, context: Context) => Promise<Received>} */
async function findReceived(payee, wanted, { chain: { client }, local }) {
  const paysIt = (/** @type {any} */ { kind, to }) => kind === 'transfer' && to === payee;
  const fits = (/** @type {any} */ { operations }) => referenceIn(operations) === wanted && operations.some(paysIt);
  /** What was found stays, also when newer transactions push it out of the pages. @type {Map<string, any>} */
  const known = (local.received ??= new Map());
  let [searched, hasGaps] = [0, false];
  /** @type {string | null | undefined} */
  let before;
  for (let pages = 0; before !== null && pages <= FURTHER_PAGES * (local.further ?? 0); pages++) {
    const page = await client.history({ account: payee }, { before, limit: PAGE, verify: false, allowIncomplete: true });
    // The list is a node's word, and the lookup verifies it.
    for (const { id } of page.transactions.filter((one) => one.outcome === 'applied' && fits(one) && !known.has(one.id))) {
      const found = await client.transaction(id);
      if (found.status === 'committed' && fits(found)) known.set(id, found);
    }
    // The index of a history can lag behind the newest blocks, which is no gap.
    [searched, before, hasGaps] = [searched + page.transactions.length, page.next, page.missing.some(({ to }) => to < page.to_height)];
  }
  return { payments: [...known.values()], searched, isCut: before !== null, hasGaps };
}

/** What is known about payments to the account, if none was found. @type {(received: Received | null | undefined, who: Content, context: Context) => Content} */
function receivedScope(received, who, { local, reload }) {
  if (!received) return ['Whether ', who, ' has received such a payment is unknown: no node has sent its history.'];
  const further = () => {
    local.further = (local.further ?? 0) + 1;
    reload();
  };
  const open = ['Whether ', who, ' has received such a payment is unknown: '];
  if (received.isCut) return [open, `only its newest ${count(received.searched)} transactions were searched. `, h('button', { onclick: further }, 'Search further')];
  return received.hasGaps ? [open, 'older blocks are not stored here.'] : ['A node says that ', who, ' has received no such payment either.'];
}

/** A form for the payer and the reference. With `account`, it asks only for the reference. @type {(given: { payer?: string, reference?: string, account?: string }) => Content} */
export function referenceForm({ payer = '', reference: known = '', account: own }) {
  const onsubmit = (/** @type {any} */ event) => {
    event.preventDefault();
    const { elements } = event.target;
    location.hash = link('reference', own ?? elements.payer.value.trim(), elements.reference.value.trim());
  };
  /** @type {(name: string, label: string, value: string) => Content} */
  const field = (name, label, value) =>
    h('input', { type: 'text', name, value, required: true, pattern: '.*\\S.*', placeholder: label, 'aria-label': label, autocapitalize: 'none' });
  const fields = own
    ? field('reference', 'Find a reference, such as INV-7', '')
    : [field('payer', 'The account that paid', payer), field('reference', 'Reference', known), h('button', null, 'Look it up')];
  return h('form', { key: `${own} ${payer} ${known}`, class: 'token', onsubmit }, fields);
}

/** The answer for a reference that the account has not used. @type {(found: Reference, context: Context) => Content} */
export function unusedReference({ payer, text: wanted, absence, received, waiting = [] }, context) {
  const { chain, names } = context;
  const [who, quoted] = [foreign(names.of(payer)), ['“', foreign(wanted), '”']];
  const payments = received?.payments ?? [];
  const isReceived = payments.length > 0;
  const form = referenceForm({ payer: names.has(payer) ? names.of(payer) : formatAddress(payer), reference: wanted });
  const unpaid = waiting.length > 0 ? ['A payment with the reference ', quoted, ' is pending'] : ['No payment by ', who, ' has the reference ', quoted];
  return [
    heading(
      isReceived ? [who, ' was paid under the reference ', quoted] : unpaid,
      isReceived && 'Anybody can use any reference, so check the payer and the amount.',
      [exactly(wanted), ' is not among the references of ', account(payer, names), ', ', inState(absence, context)],
      !isReceived && receivedScope(received, who, context),
    ),
    isReceived && card('list', 'Payments to it', proof(payments.every(({ verified }) => verified), chain), transactions(payments, names)),
    waiting.length > 0 && card('list', 'Pending', 'as the nodes say', transactions(waiting, names)),
    card(
      'text',
      'Did another account pay?',
      null,
      h('p', null, 'A reference is recorded only for the account that paid, in its exact spelling, and once the payment is final.'),
      form,
    ),
  ];
}

/** @type {View} */
export const reference = {
  async load(context) {
    const { route, chain } = context;
    const { hash: address } = location;
    const [typed, wanted] = [text(route.names[0]), text(route.names[1])];
    await chain.readNames(true);
    const payer = accountNamed(typed, chain.names);
    if (!payer) return { typed, text: wanted };
    const found = await findReference(payer, wanted, context);
    if (found.paid && found.isStored) await redirect(address, link('transaction', found.paid.id));
    return found;
  },

  show(context, found) {
    const { chain, names } = context;
    const { typed, payer, text: wanted, paid, isStored } = found;
    if (!payer) {
      return [
        heading(['No account is named “', foreign(typed), '”'], 'The reference was not looked up. Give the name or the whole address of the payer.'),
        card('text', 'Who paid?', null, referenceForm({ payer: typed, reference: wanted })),
      ];
    }
    if (!paid) return unusedReference(found, context);
    const title = ['“', foreign(wanted), `” was paid in block ${count(paid.height)}`, !isStored && ', which is not stored here'];
    const about = facts([
      ['payer', account(payer, names)],
      ['paid', names.amount(paid.paid)],
      ['transaction', hash(paid.id)],
    ]);
    return [heading(title, proof(paid.verified, chain), firstKept(context)), card('half', 'What the state records', null, about)];
  },
};
