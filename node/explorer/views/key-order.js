// The records of a space in the order of their keys, and the form that selects a range of them.

import { h } from '../lib/element.js';
import { keysSpelled } from '../lib/keys.js';
import { list } from './list.js';

const FIELDS = { prefix: 'Keys begin with', fromKey: 'From key', toKey: 'To key' };

export const keyOrder = {
  /**
   * `page` has the first records by their hashes. If these are all, it proves that none is missing.
   * @type {(client: Client, space: string, page: any, local: any) =>
   *   Promise<{ records: any[], listed: import('./list.js').Listed, remark?: string, nothing?: string }>}
   */
  async load(client, space, page, local) {
    const [part, { height }] = [list.part(local, 'Records'), page];
    const { limit, start } = part;
    const { reverse, ...typed } = Object.fromEntries(Object.entries(local.range ?? {}).filter(([, given]) => given));
    const isAll = Object.keys(typed).length === 0;
    /** @type {(records: any[], next: any, remark?: string) => any} */
    const found = (records, next, remark) => ({ records, listed: { part, length: records.length, next }, remark });
    if (isAll && !reverse && !start && page.next_after === null) return found(page.records.toSorted((a, b) => (a.key_hex < b.key_hex ? -1 : 1)), null);
    // `0xff` means bytes, unless the space has keys that are such texts.
    const hasHexTexts = page.records.some((/** @type {any} */ { key }) => key?.startsWith('0x'));
    const meant = (/** @type {string} */ given) => keysSpelled(given).findLast((key) => !hasHexTexts || typeof key === 'string');
    const bounds = Object.fromEntries(Object.entries(typed).map(([name, given]) => [name, meant(given)]));
    const reading = Object.values(bounds).some((key) => typeof key !== 'string') ? '0x… is read as bytes · ' : '';
    try {
      const range = await client.range(space, { ...bounds, ...(start && { [reverse ? 'toKey' : 'fromKey']: start }), reverse, height, limit });
      return { ...found(range.records, range.next, `${reading}a node says that none is missing`), nothing: isAll ? undefined : `${reading}No key is in this range.` };
    } catch (/** @type {any} */ error) {
      // No URL can name some spaces.
      if (!isAll || error.code !== 'bad_request') throw error;
      const unsorted = start ? await client.records(space, { height, limit, after: start }) : page;
      return found(unsorted.records, unsorted.next_after, 'not sorted');
    }
  },

  /** @type {(context: { local: any, reload: () => void }) => Content} */
  show({ local, reload }) {
    const set = (name, given) => {
      local.range = { ...local.range, [name]: given };
      // The list starts over.
      delete local.Records;
      reload();
    };
    const field = ([name, label]) =>
      h('input', { type: 'search', placeholder: label, 'aria-label': label, value: local.range?.[name] ?? '', oninput: ({ target }) => set(name, target.value) });
    const isReversed = local.range?.reverse;
    const turn = h('button', { onclick: () => set('reverse', !isReversed) }, isReversed ? 'Lowest key first' : 'Highest key first');
    return h('div', { class: 'key-range' }, Object.entries(FIELDS).map(field), turn);
  },
};
