// The records of a space in the order of their keys, and the form that selects a range of them.

import { h } from '../lib/element.js';
import { list } from './list.js';

const FIELDS = { prefix: 'Keys begin with', fromKey: 'From key', toKey: 'To key' };

export const keyOrder = {
  /**
   * `page` has the first records by their hashes. If these are all, it proves that none is missing.
   * @type {(client: Chain['client'], space: string, page: any, local: any) => Promise<{ records: any[], hasMore: boolean, remark: string }>}
   */
  async load(client, space, page, local) {
    const range = Object.fromEntries(Object.entries(local.range ?? {}).filter(([, given]) => given));
    const isAll = Object.keys(range).length === 0;
    if (isAll && page.next_after === null) {
      return { records: page.records.toSorted((a, b) => (a.key_hex < b.key_hex ? -1 : 1)), hasMore: false, remark: '' };
    }
    try {
      const { records, next } = await client.range(space, { ...range, height: page.height, limit: list.length(local, 'Records') });
      return { records, hasMore: next !== null, remark: 'a node says that none is missing' };
    } catch (/** @type {any} */ error) {
      // No URL can name some spaces.
      if (!isAll || error.code !== 'bad_request') throw error;
      return { records: page.records, hasMore: true, remark: 'not sorted' };
    }
  },

  /** @type {(context: { local: any, reload: () => void }) => Content} */
  show({ local, reload }) {
    const set = (name, given) => {
      local.range = { ...local.range, [name]: given };
      reload();
    };
    const field = ([name, label]) =>
      h('input', { type: 'search', placeholder: label, 'aria-label': label, value: local.range?.[name] ?? '', oninput: ({ target }) => set(name, target.value) });
    const isReversed = local.range?.reverse;
    const turn = h('button', { onclick: () => set('reverse', !isReversed) }, isReversed ? 'Lowest key first' : 'Highest key first');
    return h('div', { class: 'key-range' }, Object.entries(FIELDS).map(field), turn);
  },
};
