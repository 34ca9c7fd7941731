// A list of the state that can be read to its end: accounts, spaces, or the records of a space.
//
// "Show more" first lengthens the list, and then moves it on to the next page. So the page has a
// bounded number of rows, and loads them with one request after each block.

import { h } from '../lib/element.js';
import { count } from '../lib/text.js';
import { card, empty, rows as table } from './parts.js';

const LENGTH = 25;
const LENGTH_MAX = 1000;

/**
 * `start` is the position that the page before has named, and `skipped` counts the entries before it.
 * @typedef {{ limit: number, start?: any, skipped: number, before?: Part }} Part
 */
/** @typedef {{ part: Part, length: number, next: any }} Listed `next` is null at the end of the list */

export const list = {
  /** The part of a list that the person wants to see. @type {(local: any, name: string) => Part} */
  part: (local, name) => local[name] ?? { limit: LENGTH, skipped: 0 },

  /**
   * @param {{ local: any, reload: () => void }} context
   * @param {string} name of the list, and its title
   * @param {import('../lib/element.js').Element[]} rows
   * @param {Listed} listed
   * @param {Content} nothing what to say if the list is empty
   * @param {string} [remark]
   * @returns {Content}
   */
  show({ local, reload }, name, rows, { part, length, next }, nothing, remark) {
    const { limit, skipped, before } = part;
    // A node also ends a page at a number of bytes.
    const canGrow = length >= limit && limit < LENGTH_MAX;
    const longer = { ...part, limit: Math.min(5 * limit, LENGTH_MAX) };
    const following = { limit, start: next, skipped: skipped + rows.length, before: part };
    /** @type {(text: string, wanted: Part) => Content} */
    const button = (text, wanted) => {
      const onclick = (/** @type {any} */ { target }) => {
        if (wanted.skipped !== skipped) target.closest('.card').scrollIntoView();
        local[name] = wanted;
        reload();
      };
      return h('button', { key: text, onclick }, text);
    };
    const [first, last] = [count(skipped + 1), count(skipped + rows.length)];
    const note = before ? `${first} to ${last}${next === null ? ', the last ones' : ''}` : `${next === null ? 'all' : 'the first'} ${last}`;
    return card(
      'list',
      name,
      rows.length > 0 && [note, remark && ` · ${remark}`],
      rows.length > 0 ? table(name, rows) : empty(before || next !== null ? 'There are none on this page.' : nothing),
      h('div', { class: 'buttons' }, before && button('Show the ones before', before), next !== null && button('Show more', canGrow ? longer : following)),
    );
  },
};
