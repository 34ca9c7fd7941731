// Finds pages by a height, a hash, a state root, an address, a public key, a name, a space, a key or a reference.

import { parseAddress, parsePublicKey } from '../../clients/javascript/src/identity.js';
import { h } from '../lib/element.js';
import { link, redirect, text } from '../lib/routes.js';
import { foreign } from '../lib/sentences.js';
import { asSentence, shortened } from '../lib/text.js';
import { lacksOlderBlocks, whoWasAsked } from './absence.js';
import { card, empty, firstKept, heading, rows as table } from './parts.js';
import { referenceForm, unusedReference } from './reference.js';
import { lookUpAll, tryTo } from './search-lookups.js';

/** @typedef {import('./search-lookups.js').Lookup} Lookup */
/** @typedef {import('./search-lookups.js').Result} Result */

/**
 * What is wrong with a query that is meant as a whole address or public key.
 * @type {(query: string) => string | undefined}
 */
function mistakeIn(query) {
  if (!/^tt(pub)?1\w{40}/i.test(query)) return undefined;
  return tryTo(/^ttpub/i.test(query) ? parsePublicKey : parseAddress, query).error?.message;
}

/** @type {View} */
export const results = {
  async load(context) {
    const { route, chain, network } = context;
    const [{ hash }, query] = [location, text(route.names[0])];
    const lookups = await lookUpAll(query, context);
    const exact = [...new Map(lookups.flatMap((one) => one.results).map((one) => [one.href, one])).values()];
    // Another space may have the same key, and another address the same beginning.
    const isOnlyOne = exact.length === 1 && !lookups.some((one) => one.isCut && one.results.length > 0);
    if (isOnlyOne) await redirect(hash, exact[0].href);
    const similar = chain.names.find(query).map(({ name, address }) => ({ what: 'account', name, href: link('account', address), isPartial: true }));
    const requests = lookups.reduce((sum, one) => sum + (one.requests ?? 1), 0);
    return { found: exact.length > 0 ? exact : similar, lookups, network, requests };
  },

  show(context, /** @type {{ found: Result[], lookups: Lookup[], network: Summary }} */ { found, lookups, network }) {
    const query = text(context.route.names[0]);
    const isEmpty = found.length === 0;
    const unused = isEmpty && lookups.find(({ reference }) => reference)?.reference;
    if (unused) return [unusedReference(unused, context), scope(lookups, network, context)];
    const mistake = isEmpty && mistakeIn(query);
    const lacksBlocks = lookups.some(({ firstSearched }) => firstSearched !== undefined && lacksOlderBlocks(network, context.chain, firstSearched));
    const isComplete = !lookups.some(({ error, isCut }) => error || isCut);
    const nothing = lacksBlocks ? 'Not found, but older blocks are not stored here' : isComplete ? 'Nothing was found' : 'The search is incomplete';
    const row = (/** @type {Result} */ { what, name, href }) =>
      h('tr', { key: href }, h('td', { class: 'soft kind' }, what), h('td', { class: 'what' }, h('a', { href }, foreign(name))));
    return [
      heading(isEmpty ? nothing : 'Found', ['for “', foreign(shortened(query, 80)), '”'], mistake ? asSentence(mistake) : isEmpty && lacksBlocks && firstKept(context)),
      isEmpty
        ? empty(
            'You can search for the height or hash of a block, a state root, the id of a transaction, an address, a public key, the name of an account, space or program, and a key: ',
            h('code', null, 'notes/hello'),
          )
        : card('list', 'Results', null, table('Results', found.map(row))),
      !mistake && found.every(({ isPartial }) => isPartial) && card('text', 'Is it a reference?', 'each payer has its own', referenceForm({ reference: query })),
      scope(lookups, network, context),
    ];
  },
};

/** @type {(lookups: Lookup[], network: Summary, context: Context) => Content} */
function scope(lookups, network, { local, reload }) {
  const more = () => {
    local.further = (local.further ?? 0) + 1;
    reload();
  };
  const line = (/** @type {Lookup} */ { what, where, error }) =>
    h('li', null, what, ': ', error ? h('span', { class: 'bad' }, `unknown, because ${error.message}`) : h('span', { class: 'soft' }, where));
  return card(
    'text scope',
    'What was looked up',
    null,
    h('ul', null, lookups.map(line)),
    h('p', { class: 'caption' }, whoWasAsked(network)),
    lookups.some(({ isCut }) => isCut) && h('button', { onclick: more }, 'Search further'),
  );
}
