// A block: who proposed it, who voted for it, and what is in it.

import { isSent } from '../../clients/javascript/src/meaning.js';
import { h } from '../lib/element.js';
import { link, text } from '../lib/routes.js';
import { account } from '../lib/sentences.js';
import { count, counted } from '../lib/text.js';
import { noNews } from '../network/news.js';
import { block as blockLink, card, certifiers, empty, facts, hash, heading, isCutOff, proof, time, transactions } from './parts.js';

/** More transactions are shown on demand. */
const SHOWN = 100;

/** @type {View} */
export const block = {
  newsOf: noNews,

  async load({ route, chain }) {
    const found = await chain.client.block(text(route.names[0]), { details: true });
    const { round, signatures } = await chain.certificate(found);
    return { ...found, round, signers: signatures.map(({ validator }) => validator) };
  },

  show(context, found) {
    const { chain, names, network, local, redraw } = context;
    const { height, proposer, signers, round } = found;
    const isFirst = height <= network.earliest && isCutOff(network.earliest, chain);
    const all = found.transactions_detail ?? [];
    const sent = all.filter(isSent).length;
    const shown = all.slice(0, local.shown ?? SHOWN);
    const more = () => {
      local.shown = shown.length + 10 * SHOWN;
      redraw();
    };
    return [
      heading(
        `Block ${count(height)}`,
        [
          account(proposer, names),
          ` proposed it with ${sent === 0 ? 'no transactions' : counted(sent, 'transaction')}. Its certificate has the votes of `,
          certifiers(signers, context),
          '.',
        ],
        [time(found.time), ' · ', proof(found.verified, chain)],
      ),
      h(
        'p',
        { class: 'pager' },
        height > 1 && !isFirst && h('a', { href: link('block', height - 1) }, `← ${count(height - 1)}`),
        height < network.height && h('a', { href: link('block', height + 1) }, `${count(height + 1)} →`),
      ),
      card(
        'two-thirds',
        'Transactions',
        'in their order',
        all.length > 0
          ? transactions(shown, names)
          : empty('The block is empty. Validators make one from time to time, so that everybody sees that the chain runs.'),
        shown.length < all.length && h('button', { onclick: more }, `Show more of ${count(all.length)}`),
      ),
      card(
        'third',
        'Details',
        null,
        facts([
          ['hash', hash(found.hash)],
          ['state root', hash(found.state_root)],
          ['block before', isFirst ? 'not kept' : height > 1 ? blockLink(height - 1) : 'the genesis'],
          ['protocol', count(found.protocol_version)],
          ['round', `${count(round)} (${round > 0 ? `after ${counted(round, 'failed round')}` : 'the first attempt'})`],
        ]),
      ),
    ];
  },
};
