// The chunks of a snapshot, as one square each.

import { h } from '../lib/element.js';
import { drawing } from './drawing.js';

const CELL = 14;

/** `classes` gives each square its color. @type {(name: string, label: string, classes: string[]) => Content} */
export function chunkGrid(name, label, classes) {
  const columnsIn = (width) => Math.floor((width + 2) / CELL);
  return drawing(
    `chunks ${name}`,
    (width) => Math.max(Math.ceil(classes.length / columnsIn(width)), 1) * CELL,
    label,
    (width) =>
      classes.map((color, index) => {
        const [x, y] = [(index % columnsIn(width)) * CELL, Math.floor(index / columnsIn(width)) * CELL];
        return h('rect', { class: `chunk ${color}`.trim(), x, y, width: CELL - 2.5, height: CELL - 2.5, rx: 2.4 });
      }),
  );
}
