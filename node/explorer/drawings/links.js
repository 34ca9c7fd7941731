// The links between nodes, and their samples for the legend.

import { h } from '../lib/element.js';
import { isCut, isSlow } from '../network/faults.js';

/** @typedef {import('../network/faults.js').Fault} Fault */
/** @typedef {{ x: number, y: number }} Point */

/** A cross, and an arrow that points where the lost messages would go. */
const MARKS = { cut: 'M-4 -4L4 4M-4 4L4 -4', 'one-way': 'M-4 -4L4 0L-4 4Z' };
/** Marks are off center, where the diagonals would cover each other. */
const MARK_AT = 0.36;

/** @type {(kind: string, from: Point, to: Point) => Content} */
function line(kind, from, to) {
  const dx = to.x - from.x;
  const dy = to.y - from.y;
  const transform = `translate(${from.x + MARK_AT * dx} ${from.y + MARK_AT * dy}) rotate(${(Math.atan2(dy, dx) * 180) / Math.PI})`;
  return [
    h('path', { class: `link ${kind}`, d: `M${from.x} ${from.y}L${to.x} ${to.y}` }),
    MARKS[kind] && h('path', { class: 'link-mark', d: MARKS[kind], transform }),
  ];
}

/** @typedef {Point & { name: string, isFailing: boolean }} End */

/** @type {(faults: Fault[], a: End, b: End) => Content} */
export function drawLink(faults, a, b) {
  const isBackCut = isCut(faults, b.name, a.name);
  if (isCut(faults, a.name, b.name)) return line(isBackCut ? 'cut' : 'one-way', a, b);
  if (isBackCut) return line('one-way', b, a);
  if (isSlow(faults, a.name, b.name)) return line('slow', a, b);
  return line(a.isFailing || b.isFailing ? 'broken' : '', a, b);
}

/** @type {(fault: Fault) => Content} */
export function linkSample(fault) {
  if (fault.kind === 'diverged') return null;
  const kind = fault.kind === 'link' ? 'slow' : fault.one_way ? 'one-way' : 'cut';
  return h('svg', { class: 'link-sample', viewBox: '0 0 36 10', 'aria-hidden': 'true' }, line(kind, { x: 0, y: 5 }, { x: 36, y: 5 }));
}
