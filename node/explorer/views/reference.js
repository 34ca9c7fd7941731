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

/** Payments to the account are looked for among its newest transactions. A node returns no more at once. */
const RECEIVED_AMONG = 100;

/**
 * Has `paid` or `absence`. `isStored` means that a node has the transaction.
 * @typedef {{ payer: string, text: string, paid?: Awaited<ReturnType<Client['reference']>>, isStored?: boolean, absence?: any, received?: any[] }} Reference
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

/** @type {(payer: string, text: string, chain: Chain) => Promise<Reference>} */
export async function findReference(payer, wanted, { client }) {
  try {
    const paid = await client.reference(payer, wanted);
    return { payer, text: wanted, paid, isStored: Boolean(await client.transaction(paid.id).catch(unless('not_found', 'pruned'))) };
  } catch (/** @type {any} */ error) {
    if (!isAbsence(error)) throw error;
    // A payee is the most likely person to look for an invoice. A node may keep no history.
    const newest = await client.history({ account: payer }, { limit: RECEIVED_AMONG, verify: false, allowIncomplete: true }).catch(() => null);
    const isPayment = (/** @type {any} */ one) => one.outcome === 'applied' && one.sender !== payer && referenceIn(one.operations) === wanted;
    return { payer, text: wanted, absence: error.details, received: newest?.transactions.filter(isPayment) };
  }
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
    : [field('payer', 'Name or address of the account that paid', payer), field('reference', 'Reference', known), h('button', null, 'Look it up')];
  return h('form', { key: `${own} ${payer} ${known}`, class: 'token', onsubmit }, fields);
}

/** The answer for a reference that the account has not used. @type {(found: Reference, context: Context) => Content} */
export function unusedReference({ payer, text: wanted, absence, received }, context) {
  const { names } = context;
  const [who, quoted] = [foreign(names.of(payer)), ['“', foreign(wanted), '”']];
  const isReceived = Boolean(received?.length);
  const form = referenceForm({ payer: names.has(payer) ? names.of(payer) : formatAddress(payer), reference: wanted });
  return [
    heading(
      isReceived ? [who, ' was paid under the reference ', quoted] : [who, ' has not paid under the reference ', quoted],
      isReceived && ['Anybody can use any reference, so check the payer and the amount. ', who, ' has made no payment under it.'],
      ['Looked up exactly ', exactly(wanted), ' among the references of ', account(payer, names), ', ', inState(absence, context)],
    ),
    isReceived && card('list', 'Payments to it', h('a', { href: link('verification') }, 'as reported by a node'), transactions(received ?? [], names)),
    card(
      'text',
      'Did another account pay?',
      null,
      h(
        'p',
        null,
        'A reference is recorded only for the account that paid.',
        received && !isReceived && [' No payment to ', who, ` among its newest ${RECEIVED_AMONG} transactions has this one.`],
      ),
      form,
    ),
  ];
}

/** @type {View} */
export const reference = {
  async load({ route, chain }) {
    const { hash: address } = location;
    const [typed, wanted] = [text(route.names[0]), text(route.names[1])];
    await chain.readNames(true);
    const payer = accountNamed(typed, chain.names);
    if (!payer) return { typed, text: wanted };
    const found = await findReference(payer, wanted, chain);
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
