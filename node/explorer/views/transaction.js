// A transaction: what it does, and what became of it.

import { stringifyExactly } from '../../clients/javascript/src/http.js';
import { meaningOf, usesPrograms } from '../../clients/javascript/src/meaning.js';
import { h } from '../lib/element.js';
import { text } from '../lib/routes.js';
import { account, describe, failureMessage, foreign, reason, record, sentence, VALUE_LENGTH_MAX } from '../lib/sentences.js';
import { count, listed } from '../lib/text.js';
import { anyNews, noNews } from '../network/news.js';
import { askNode, survey } from '../network/survey.js';
import { longText } from './long-text.js';
import { movementsOfTransaction } from './movements.js';
import { block, card, certifiers, facts, hash, heading, nodeLinks, proof, time } from './parts.js';
import { saveProofButton } from './proof.js';

const JSON_LENGTH_MAX = 2000;

/** @type {(context: Context, name: string, value: unknown) => Content} */
const json = (context, name, value) => longText(context, name, stringifyExactly(value), JSON_LENGTH_MAX, (shown) => h('code', null, foreign(shown)));

/** @type {(receipt: import('../../clients/javascript/src/programs.js').Receipt, context: Context) => [string, Content][]} */
const receiptFacts = ({ error, calls, events, fuel, fee }, context) => [
  ['failure', error && [foreign(error.message), ` (${error.kind})`]],
  ['results', calls.length > 0 ? calls.map(({ result }, at) => h('div', null, json(context, `result ${at}`, result))) : null],
  ['events', events.length > 0 ? events.map(({ name, data }, at) => h('div', null, `${name} `, json(context, `event ${at}`, data))) : null],
  ['fuel', count(fuel)],
  ['fee', fee > 0 ? context.names.amount(fee) : null],
];

/** @type {(holders: Map<string, boolean>, context: Context) => Content} */
function holdersCard(holders, { network }) {
  const saying = (/** @type {boolean | undefined} */ answer) => nodeLinks(network.nodes.filter(({ name }) => holders.get(name) === answer));
  return card(
    'half holders',
    'Nodes',
    'as they say',
    facts([
      ['hold it', saying(true) ?? 'none that answers'],
      ['do not hold it', saying(false)],
      ['do not answer', saying(undefined)],
    ]),
  );
}

/** @type {(found: any, context: Context) => Content} */
function certificateCard({ id, height, certified }, context) {
  const rows = facts([
    ['block', block(height)],
    ['certified by', certified ? certifiers(certified.signers, context) : 'unknown: no node has sent a valid certificate'],
    ['state root', certified && hash(certified.header.state_root)],
  ]);
  return card('half', 'Certificate', certified && proof(certified.verified, context.chain), rows, saveProofButton(id, context));
}

/** The values that a sentence cuts off, or gives only by their size. @type {(operations: any[], context: Context) => Content} */
function valuesCard(operations, context) {
  const isCut = (/** @type {any} */ one) => meaningOf(one).kind === 'put' && (one.value === null || one.value.length > VALUE_LENGTH_MAX);
  const whole = (/** @type {any} */ { space, key, key_hex, value, value_hex }, /** @type {number} */ at) => [
    h('p', null, record(space, key, key_hex)),
    longText(context, `value ${at}`, value ?? value_hex.replace(/../g, '$& '), JSON_LENGTH_MAX, (shown) => h('pre', { dir: 'auto' }, shown)),
  ];
  return operations.some(isCut) && card('half', 'Values', null, operations.filter(isCut).map(whole));
}

/** @type {(context: Context, id: string) => Promise<Map<string, boolean>>} */
const findHolders = (context, id) => survey(context, async (node) => (await askNode(node, `/v1/transactions/${id}`))?.status === 'pending');

/**
 * A transaction that no node knows is not lost if those that held it have stopped answering.
 * @type {(context: Context, error: any) => Promise<any>}
 */
async function withSilentHolders(context, error) {
  const { held } = context.local;
  if (error.code !== 'not_found' || !held) throw error;
  const holders = await findHolders(context, held.id);
  const silent = [...held.by].filter((name) => !holders.has(name));
  if (silent.length === 0) throw error;
  const who = `${listed(silent).join('')}, which ${silent.length === 1 ? 'does' : 'do'} not answer now`;
  return { ...held, holders, status: 'unknown', message: `It was pending only at ${who}. It may still be committed after a restart, so do not send it again.` };
}

/** @type {View} */
export const transaction = {
  newsOf: (summary, { certified }) => (certified ? noNews() : anyNews(summary)),

  async load(context) {
    const { route, chain, local } = context;
    /** @type {any} */
    let found;
    try {
      found = await chain.client.transaction(text(route.names[0]));
    } catch (error) {
      return withSilentHolders(context, error);
    }
    if (!found.height) {
      if (!['pending', 'unknown'].includes(found.status)) return found;
      const holders = await findHolders(context, found.id);
      const earlier = [...(local.held?.by ?? [])].filter((name) => !holders.has(name));
      local.held = { ...found, by: new Set([...earlier, ...[...holders.keys()].filter((name) => holders.get(name))]) };
      return { ...found, holders };
    }
    if (usesPrograms(found.operations ?? [])) found.receipt = await chain.client.receipt(found.id);
    const certified = await chain.certified(found.height).catch(() => null);
    return { ...found, certified, time: found.time ?? certified?.header.time };
  },

  show(context, found) {
    const { chain, names } = context;
    const { status, code, message, height, operations, sender, receipt, failed_operation } = found;
    const isOpen = ['pending', 'unknown'].includes(status);
    const until = found.last_valid ? `. It may still be committed until height ${count(found.last_valid)}` : '';
    const fate = {
      committed: ['Final in block ', height && block(height)],
      failed: height ? ['Without effect in block ', block(height)] : 'In no block',
      pending: `Pending${until}`,
      unknown: 'Its outcome is unknown',
    }[/** @type {string} */ (status)];
    return [
      heading(
        operations ? sentence({ sender, operations, failed_operation, outcome: (!isOpen && code) || 'applied', status: isOpen ? 'pending' : status }, names) : `Transaction ${found.id.slice(0, 8)}`,
        [
          h('span', { class: status === 'failed' ? 'bad' : null }, fate),
          found.time && [' · ', time(found.time)],
          ' · ',
          proof(found.verified, chain),
        ],
        // The others have been explained above.
        ['failed', 'unknown'].includes(status) && !receipt?.error && message && failureMessage(found, names),
      ),
      operations?.length > 1 &&
        card(
          'half',
          'What it does',
          isOpen ? 'all of it, or nothing' : `${status === 'committed' ? 'all' : 'none'} of it was applied`,
          h(
            'ol',
            null,
            operations.map((operation, at) => h('li', null, describe(operation, names, status !== 'committed'), at === failed_operation && h('span', { class: 'bad' }, ' · this one failed'))),
          ),
        ),
      operations && valuesCard(operations, context),
      receipt && card('half', 'Receipt', proof(receipt.verified, chain), facts(receiptFacts(receipt, context))),
      found.holders && holdersCard(found.holders, context),
      height && certificateCard(found, context),
      height && movementsOfTransaction(found.movements, names),
      card(
        'half',
        'Details',
        null,
        facts([
          ['id', hash(found.id)],
          ['sender', sender && account(sender, names)],
          ['memo', found.memo ? foreign(found.memo) : null],
          ['reference', found.reference ? foreign(found.reference) : null],
          ['nonce', found.nonce === undefined || found.role !== 'user' ? null : count(found.nonce)],
          ['place in the block', found.index === null ? null : count(found.index + 1)],
          ['error', code && !receipt?.error ? `${reason(code, operations)} (${found.failure ?? code})` : null],
        ]),
      ),
    ];
  },
};
