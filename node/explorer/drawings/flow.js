// Transactions wait at the nodes, and then they are in blocks. Time goes from left to right.

import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { count, counted } from '../lib/text.js';
import { colorOf, drawing, roundUp, unitFor } from './drawing.js';

const HEIGHT = 282;
/** While nothing waits, the drawing is lower. */
const HEIGHT_QUIET = 218;
const WAITING_WIDTH = 128;
/** Squares for waiting transactions: their distance, how many are in a row, and the most of a node. */
const SQUARE = 8.6;
const IN_ROW = 13;
const SQUARES_MAX = 39;
/** Of more nodes, only the first ones are drawn. */
const NODES_MAX = 4;
/** The space that a bar takes, the place of its top, and the room for labels below it. */
const BAR = 16;
const [TOP, BELOW] = [28, 36];
/** The width of a character in a label, at most, and the room between labels. */
const [CHARACTER, LABEL_DISTANCE] = [7, 14];

/** Whether almost nothing is sent. @type {(summary: Summary) => boolean} */
export const isQuiet = ({ nodes, speed }) => speed.transactions < 1 && nodes.every(({ waiting }) => waiting === 0);

/** @type {(summary: Summary) => Content} */
export function flow(summary) {
  const { nodes, last } = summary;
  const waiting = nodes.filter((node) => node.answers);
  const most = Math.max(...waiting.map((node) => node.waiting), 0);
  const atLeast = waiting.length < nodes.length ? 'At least ' : '';
  const label = last
    ? `${atLeast}${counted(most, 'transaction')} pending. Block ${count(last.height)} has ${counted(last.sent, 'transaction')}.`
    : '';
  const height = isQuiet(summary) ? HEIGHT_QUIET : HEIGHT;
  const bottom = height - BELOW;
  return drawing('flow', height, label, (width) => [
    h('text', { class: 'soft', x: 0, y: 12 }, 'pending'),
    h('text', { class: 'soft', x: WAITING_WIDTH + 14, y: 12 }, 'final, newest first'),
    drawWaiting(waiting, most, bottom),
    h('path', { class: 'border', d: `M${WAITING_WIDTH} 24V${bottom}` }),
    drawBars(summary, width - WAITING_WIDTH - 14, bottom),
  ]);
}

/** @type {(nodes: any[], most: number, bottom: number) => Content} */
function drawWaiting(nodes, most, bottom) {
  const each = unitFor(most, SQUARES_MAX);
  const shown = nodes.slice(0, nodes.length > NODES_MAX + 1 ? NODES_MAX : undefined);
  const room = (bottom - 24) / Math.max(shown.length, 3);
  return [
    shown.map((node, row) => {
      const y = 40 + row * room;
      const squares = Array.from({ length: Math.ceil(node.waiting / each) }, (_, index) =>
        h('rect', { x: (index % IN_ROW) * SQUARE, y: y + 7 + Math.floor(index / IN_ROW) * SQUARE, width: 6.4, height: 6.4, rx: 1.4 }),
      );
      return h(
        'g',
        { class: colorOf(node.number) },
        h('text', { x: 0, y }, node.name.slice(0, 12)),
        h('text', { class: 'soft', x: IN_ROW * SQUARE - 2, y, 'text-anchor': 'end' }, count(node.waiting)),
        squares,
      );
    }),
    shown.length < nodes.length && h('text', { class: 'soft', x: 0, y: bottom + 8 }, `and ${nodes.length - shown.length} more nodes`),
    each > 1 && h('text', { class: 'soft', x: 0, y: bottom + 26 }, `a square is ${count(each)}`),
  ];
}

/** @type {(summary: Summary, width: number, bottom: number) => Content} */
function drawBars({ bars, nodes, snapshots }, width, bottom) {
  const shown = bars.slice(0, Math.max(Math.floor((width + 4) / BAR), 1));
  const most = roundUp(Math.max(...shown.map((bar) => bar.transactions), 10));
  const colors = new Map(nodes.map((node) => [node.address ?? '', colorOf(node.number)]));
  /** Where there is room for the next label. */
  let free = -Infinity;
  // The bars move to the right as new ones come.
  const drawn = shown.map((bar, index) => {
    const snapshot = snapshots.find((height) => height >= bar.from && height <= bar.to);
    // A label is in the middle below its mark, or begins or ends there if it would be cut off.
    const x = index * BAR;
    const mark = x + 6;
    const text = snapshot === undefined ? '' : `snapshot ${count(snapshot)}`;
    const size = CHARACTER * text.length;
    const [anchor, start] = mark < size / 2 ? ['start', mark] : mark > width - size / 2 ? ['end', mark - size] : ['middle', mark - size / 2];
    const hasLabel = text !== '' && start >= free;
    if (hasLabel) free = start + size + LABEL_DISTANCE;
    return h(
      'g',
      { key: bar.from, class: 'bar', style: { transform: `translateX(${WAITING_WIDTH + 14 + x}px)` } },
      h(
        'a',
        { href: bar.from === bar.to ? link('block', bar.to) : link('blocks', bar.to), tabindex: -1 },
        h('title', null, titleOf(bar)),
        stack(bar, most, colors, bottom),
      ),
      snapshot !== undefined && h('path', { class: 'tick', d: `M6 ${bottom + 4}v8` }),
      hasLabel && h('text', { class: 'soft', x: 6, y: bottom + 26, 'text-anchor': anchor }, text),
    );
  });
  const left = WAITING_WIDTH + 14;
  return [
    h('path', { class: 'grid', d: `M${left} ${TOP}h${width}` }),
    h('text', { class: 'scale', x: left + width, y: TOP - 4, 'text-anchor': 'end' }, counted(most, 'transaction')),
    drawn,
  ];
}

/** @type {(bar: any) => string} */
const titleOf = ({ from, to, transactions }) =>
  `${from === to ? `Block ${count(to)}` : `Blocks ${count(from)} to ${count(to)}`}: ${counted(transactions, 'transaction')}`;

/**
 * One part for each proposer, as high as its transactions. A line marks blocks without any.
 * @type {(bar: any, most: number, colors: Map<string, string>, bottom: number) => Content}
 */
function stack({ proposers, transactions }, most, colors, bottom) {
  const height = (number) => ((bottom - TOP) * number) / most;
  if (transactions === 0)
    return h('rect', { class: `idle ${colors.get(proposers[0].address) ?? ''}`, x: 0, y: bottom - 3, width: 12, height: 3, rx: 1.5 });
  let top = bottom;
  return [
    // The whole area can be clicked.
    h('rect', { class: 'area', x: -2, y: TOP, width: BAR, height: bottom - TOP }),
    proposers.map((part) => {
      const size = Math.max(height(part.transactions), 0);
      top -= size;
      return (
        size > 0 &&
        h('rect', {
          class: colors.get(part.address) ?? '',
          x: 0,
          y: top,
          width: 12,
          height: Math.max(size, 2),
          rx: Math.min(2.5, size / 2),
        })
      );
    }),
  ];
}
