// A transaction: what it does, and what became of it.

import { stringifyExactly } from '../../clients/javascript/src/http.js';
import { usesPrograms } from '../../clients/javascript/src/meaning.js';
import { h } from '../lib/element.js';
import { text } from '../lib/routes.js';
import { account, describe, foreign, reason, sentence } from '../lib/sentences.js';
import { count, shortened } from '../lib/text.js';
import { askNode, survey } from '../network/survey.js';
import { movementsOfTransaction } from './movements.js';
import { block, card, certifiers, facts, hash, heading, nodeLinks, proof, time } from './parts.js';
import { saveProofButton } from './proof.js';

const JSON_LENGTH_MAX = 2000;

/** @type {(value: unknown) => Content} */
const json = (value) => h('code', null, foreign(shortened(stringifyExactly(value), JSON_LENGTH_MAX)));

/** @type {(receipt: import('../../clients/javascript/src/programs.js').Receipt, names: Names) => [string, Content][]} */
const receiptFacts = ({ error, calls, events, fuel, fee }, names) => [
  ['failure', error && [foreign(error.message), ` (${error.kind})`]],
  ['results', calls.length > 0 ? calls.map(({ result }) => h('div', null, json(result))) : null],
  ['events', events.length > 0 ? events.map(({ name, data }) => h('div', null, `${name} `, json(data))) : null],
  ['fuel', count(fuel)],
  ['fee', fee > 0 ? names.amount(fee) : null],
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

/** @type {View} */
export const transaction = {
  /** It may be in the next block. */
  isLive: (found) => ['pending', 'unknown'].includes(found?.status),

  async load(context) {
    const { route, chain } = context;
    /** @type {any} */
    const found = await chain.client.transaction(text(route.names[0]));
    if (!found.height) {
      const isPendingAt = async (/** @type {NetworkNode} */ node) => (await askNode(node, `/v1/transactions/${found.id}`))?.status === 'pending';
      return { ...found, holders: ['pending', 'unknown'].includes(found.status) && (await survey(context, isPendingAt)) };
    }
    if (usesPrograms(found.operations ?? [])) found.receipt = await chain.client.receipt(found.id);
    const certified = await chain.certified(found.height).catch(() => null);
    return { ...found, certified, time: found.time ?? certified?.header.time };
  },

  show(context, found) {
    const { chain, names } = context;
    const { status, code, message, height, operations, sender, receipt } = found;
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
        operations ? sentence({ sender, operations, outcome: (!isOpen && code) || 'applied', status: isOpen ? 'pending' : status }, names) : `Transaction ${found.id.slice(0, 8)}`,
        [
          h('span', { class: status === 'failed' ? 'bad' : null }, fate),
          found.time && [' · ', time(found.time)],
          ' · ',
          proof(found.verified, chain),
        ],
        // The others have been explained above.
        ['failed', 'unknown'].includes(status) && !receipt?.error && message,
      ),
      operations?.length > 1 &&
        card(
          'half',
          'What it does',
          isOpen ? 'all of it, or nothing' : `${status === 'committed' ? 'all' : 'none'} of it was applied`,
          h(
            'ol',
            null,
            operations.map((operation) => h('li', null, describe(operation, names, isOpen))),
          ),
        ),
      receipt && card('half', 'Receipt', proof(receipt.verified, chain), facts(receiptFacts(receipt, names))),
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
