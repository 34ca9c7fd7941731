// All snapshots on a line through time, as high as the number of transactions that waited. A slider moves from one to the next.

import { h } from '../lib/element.js';
import { link, parse } from '../lib/routes.js';
import { count, counted, moment } from '../lib/text.js';
import { drawing, roundUp } from './drawing.js';

const [HEIGHT, TOP] = [52, 16];

/**
 * @param {number[]} heights of the snapshots
 * @param {Map<number, import('../views/snapshot-facts.js').SnapshotFacts>} facts what is known about them
 * @param {number} current the height that is shown
 */
export function timeline(heights, facts, current) {
  const most = roundUp(Math.max(...heights.map((height) => facts.get(height)?.waiting ?? 0), 8));
  const timeOf = (/** @type {number | undefined} */ height) => {
    const time = facts.get(height ?? 0)?.time;
    return time ? moment(time) : '';
  };
  const index = heights.indexOf(current);
  const go = ({ target }) => {
    const address = link('snapshot', heights[Number(/** @type {HTMLInputElement} */ (target).value)]);
    // Going back leads to the page before, and not to each step on the way.
    if (parse(location.hash).page === 'snapshot') location.replace(address);
    else location.hash = address;
  };
  return [
    drawing('timeline', HEIGHT, `${heights.length} snapshots`, (width) => {
      // As far apart as the steps of the slider.
      const step = (width - 16) / Math.max(heights.length - 1, 1);
      const wide = Math.min(Math.max(step - 3, 1.5), 14);
      const bars = heights.map((height, column) => {
        const number = facts.get(height)?.waiting ?? undefined;
        const size = Math.max(((HEIGHT - TOP) * (number ?? 0)) / most, 3);
        const middle = 8 + column * step;
        const bar = { x: middle - wide / 2, y: HEIGHT - size, width: wide, height: size, rx: Math.min(2.5, size / 2) };
        const title = [`block ${count(height)}`, timeOf(height), number !== undefined && `${counted(number, 'transaction')} pending`];
        return h(
          'a',
          { key: height, href: link('snapshot', height), tabindex: -1 },
          h('title', null, title.filter(Boolean).join(' · ')),
          h('rect', { class: 'area', x: middle - step / 2, y: 0, width: step, height: HEIGHT }),
          h('rect', { class: column === index ? 'bar current' : 'bar', ...bar }),
        );
      });
      const top = h('text', { class: 'scale', x: 0, y: TOP - 4 }, counted(most, 'transaction'));
      return [h('path', { class: 'grid', d: `M0 ${TOP}H${width}` }), top, bars];
    }),
    h('input', {
      type: 'range',
      min: 0,
      max: heights.length - 1,
      value: index,
      'aria-label': 'Snapshot',
      'aria-valuetext': `block ${current}, ${timeOf(current)}`,
      oninput: go,
    }),
    h('p', { class: 'caption ends' }, h('span', null, timeOf(heights[0])), heights.length > 1 && h('span', null, timeOf(heights.at(-1)))),
  ];
}
