// A transaction: what it does, and what became of it.

import { h } from '../lib/element.js';
import { text } from '../lib/routes.js';
import { account, describe, isUpgrade, reason, sentence } from '../lib/sentences.js';
import { count } from '../lib/text.js';
import { block, card, facts, hash, heading, proof, time } from './parts.js';

/** @type {View} */
export const transaction = {
  /** It may be in the next block. */
  isLive: (found) => found?.status === 'pending',

  async load({ route, chain }) {
    /** @type {any} */
    const found = await chain.client.transaction(text(route.names[0]));
    if (found.time || !found.height) return found;
    const header = await chain.header(found.height).catch(() => null);
    return { ...found, time: header?.time };
  },

  show({ chain, names }, found) {
    const { status, code, message, height, operations, sender } = found;
    const fate = {
      committed: ['Final in block ', height && block(height)],
      failed: height ? ['Without effect in block ', block(height)] : 'In no block',
      pending: 'Waiting for a block',
      unknown: 'Nobody here knows what became of it',
    }[/** @type {string} */ (status)];
    return [
      heading(
        operations ? sentence({ sender, operations, outcome: code ?? 'applied', status }, names) : `Transaction ${found.id.slice(0, 8)}`,
        [
          h('span', { class: status === 'failed' ? 'bad' : null }, fate),
          found.time && [' · ', time(found.time)],
          ' · ',
          proof(found.verified, chain),
        ],
        // The others have been explained above.
        ['failed', 'unknown'].includes(status) && message,
      ),
      operations?.length > 1 &&
        card(
          'half',
          'What it does',
          { committed: 'all of it was applied', pending: 'all of it, or nothing' }[status] ?? 'none of it was applied',
          h(
            'ol',
            null,
            operations.map((operation) => h('li', null, describe(operation, names, status === 'pending'))),
          ),
        ),
      card(
        'half',
        'Details',
        null,
        facts([
          ['id', hash(found.id)],
          ['sender', sender && account(sender, names)],
          ['nonce', found.nonce === undefined || operations?.some(isUpgrade) ? null : count(found.nonce)],
          ['place in the block', found.index === null ? null : count(found.index + 1)],
          ['error', code && `${reason(code)} (${code})`],
        ]),
      ),
    ];
  },
};
