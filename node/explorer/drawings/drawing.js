// Drawings that fit the page. A drawing is made for its real width, so text and lines have the same size on a phone and on a wide screen.

import { h } from '../lib/element.js';

/** The widths of the drawings on the page, by their names. @type {Map<string, number>} */
const widths = new Map();

/**
 * A drawing in pixels. `label` describes it for people who cannot see it.
 * @type {(name: string, height: number | ((width: number) => number), label: string, draw: (width: number, height: number) =>
 *   Content) => import('../lib/element.js').Element}
 */
export function drawing(name, height, label, draw) {
  const width = widths.get(name) ?? 480;
  const exact = typeof height === 'function' ? height(width) : height;
  const attributes = {
    key: name,
    'data-drawing': name,
    class: name.split(' ')[0],
    viewBox: `0 0 ${width} ${exact}`,
    height: exact,
    role: 'img',
    'aria-label': label,
  };
  return h('svg', attributes, draw(width, exact));
}

/** Measures the drawings on the page. Returns whether one must be drawn again. @type {(page: ParentNode) => boolean} */
export function measure(page) {
  let changed = false;
  for (const element of page.querySelectorAll('[data-drawing]')) {
    const name = element.getAttribute('data-drawing') ?? '';
    const width = Math.round(element.getBoundingClientRect().width);
    if (width === 0 || width === widths.get(name)) continue;
    widths.set(name, width);
    changed = true;
  }
  return changed;
}

/**
 * How many things a square stands for, if there are so many that `squares` are not enough.
 * @type {(things: number, squares: number) => number}
 */
export const unitFor = (things, squares) => 10 ** Math.max(Math.ceil(Math.log10(things / squares)), 0);

/** The top of a scale: 1, 2 or 5 times a power of ten. @type {(most: number) => number} */
export function roundUp(most) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(most, 1)));
  return unit * ([1, 2, 5].find((digit) => digit * unit >= most) ?? 10);
}

/**
 * A line across a chart, with its value on the left.
 * @type {(value: string, left: number, right: number, y: number) => Content}
 */
export const level = (value, left, right, y) => [
  h('path', { class: 'grid', d: `M${left} ${y}H${right}` }),
  h('text', { class: 'scale', x: left - 6, y: y + 4, 'text-anchor': 'end' }, value),
];

/** The class that gives a node its color. @type {(number: number | undefined) => string} */
export const colorOf = (number) => (number === undefined || number < 0 ? 'color-none' : `color-${number % 8}`);
