// A record of a space: its value, and who wrote it.

import { isAbsence } from '../../clients/javascript/src/references.js';
import { download } from '../lib/download.js';
import { h } from '../lib/element.js';
import { spelled } from '../lib/keys.js';
import { reservedContent, reservedTitle } from '../lib/reserved.js';
import { link, text } from '../lib/routes.js';
import { account, bytesOf, foreign, space as spaceLink } from '../lib/sentences.js';
import { count, size } from '../lib/text.js';
import { inState, subjectOf } from './absence.js';
import { history } from './history.js';
import { longText } from './long-text.js';
import { block, card, facts, heading, source } from './parts.js';

/** Longer values are shown on demand. */
const VALUE_LENGTH_MAX = 20_000;

/** @type {View} */
export const record = {
  async load({ route, chain, local }) {
    const [space, key] = [text(route.names[0]), route.names[1] ?? new Uint8Array()];
    const readPast = () => history.load(chain, { space, key }, local, route.at);
    try {
      return { found: await chain.client.record(space, key, { height: route.at }), past: await readPast() };
    } catch (/** @type {any} */ error) {
      const past = isAbsence(error) && (await readPast());
      if (!past?.transactions?.length) throw error;
      return { absence: error.details, past };
    }
  },

  show(context, { found, absence, past }) {
    const { chain, names, route } = context;
    const writers = history.show(context, past, 'Who wrote it');
    if (absence) return [heading('This record was deleted', ['Looked up ', subjectOf(route), ' ', inState(absence, context)]), writers];
    const { space, key, key_hex, value, value_hex, version, writer, written_at } = found;
    const address = link('record', space, route.names[1]);
    const bytes = value_hex.length / 2;
    const about = facts([
      ['meaning', reservedContent(found, names)],
      ['key', key === null ? `${size(key_hex.length / 2)} of binary data` : null],
      ['written by', account(writer, names, route.at)],
      ['in block', block(written_at)],
      ['version', count(version)],
    ]);
    const title = reservedTitle(space, key, names) ?? [spaceLink(space, route.at), ' / ', foreign(spelled(key_hex))];
    const save = () => download(value === null ? 'value.bin' : 'value.txt', /** @type {BlobPart} */ (bytesOf(value_hex)), 'application/octet-stream');
    return [
      heading(title, source(address, route.at, found, chain)),
      h('div', { class: 'column aside' }, card('list', 'Record', null, about)),
      h(
        'div',
        { class: 'column two-thirds' },
        card(
          'list',
          'Value',
          value === null ? `${size(bytes)} of binary data` : size(bytes),
          longText(context, 'value', value ?? value_hex.replace(/../g, '$& '), VALUE_LENGTH_MAX, (shown) => h('pre', { dir: 'auto' }, shown)),
          bytes > 0 && h('button', { onclick: save }, 'Save the value'),
        ),
        writers,
      ),
    ];
  },
};
