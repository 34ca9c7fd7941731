// What waited in the whole network at one moment. A square is a transaction, or several. Those between two nodes were in flight.

import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { count, counted, shortened } from '../lib/text.js';
import { colorOf, drawing, unitFor } from './drawing.js';
import { places } from './network-graph.js';

/** The size of a square, the distance between two of them, and the most that a node has. */
const [SQUARE, STEP, SQUARES_MAX] = [7, 10, 60];
/** Where the squares on a line begin. */
const START = 12;
/** The squares in a circle are this close to each other, and closer if there are many. */
const SPREAD = 9;
/** The angle between neighbours in a sunflower, which fills a circle evenly. */
const GOLDEN_ANGLE = 2.39996;
/** The room for the two lines of a label. */
const LABEL = 34;
/** Up to this many nodes have lines between them. More lines would cover each other, on a phone even earlier. */
const [CONNECTED_MAX, CONNECTED_MAX_PHONE] = [5, 4];

/** @typedef {import('../lib/picture.js').Picture} Picture */
/** @typedef {{ x: number, y: number }} Point */

/** How many transactions a square stands for. @type {(picture: Picture) => number} */
const unitOf = ({ parts }) => unitFor(Math.max(...parts.map(({ waiting }) => waiting), 1), SQUARES_MAX);

/** @type {(picture: Picture) => string} */
export const legend = (picture) => (unitOf(picture) === 1 ? 'a square is a transaction' : `a square is ${count(unitOf(picture))} transactions`);

/** What explains the lines between the nodes. @type {(picture: Picture) => Content} */
export function caption({ parts, missing, in_flight }) {
  const nodes = parts.length + missing.length;
  if (in_flight.length === 0 || nodes > CONNECTED_MAX) return null;
  const text = 'Between two nodes: what the nearer one had accepted, and the other one did not have yet.';
  return h('p', { class: `caption ${nodes > CONNECTED_MAX_PHONE ? 'wide-only' : ''}` }, text);
}

/** @type {(picture: Picture, nodes: any[], names: Names) => Content} */
export function drawPicture(picture, nodes, names) {
  const { parts, missing, in_flight: flights } = picture;
  const unit = unitOf(picture);
  const all = [...parts, ...missing.map((node) => ({ node, waiting: null }))].map((part) => {
    const node = nodes.find(({ address }) => address === part.node);
    return { ...part, name: node?.name ?? names.of(part.node), number: node?.number, index: node?.index ?? nodes.length };
  });
  all.sort((a, b) => a.index - b.index || a.name.localeCompare(b.name, 'en', { numeric: true }));
  const label = all.map(({ name, waiting }) => `${waiting ?? 'an unknown number of'} pending at ${name}`).join(', ');
  const isLarge = all.length > CONNECTED_MAX_PHONE;
  return drawing('picture', isLarge ? 460 : 380, label, (width, height) => {
    // On a phone there is no room for names beside the circles.
    const isNarrow = width < 480;
    const radius = isNarrow && isLarge ? 26 : all.length > 6 || isNarrow ? 34 : 50;
    const margin = { x: isNarrow ? radius + 12 : Math.max(radius + 96, width / 2 - 260), y: radius + (isNarrow || isLarge ? LABEL : 8) };
    const at = places(all.length, width, height, margin);
    /** Labels are outside of the ring, where no lines are. */
    const labelAt = (/** @type {Point} */ { x, y }) => {
      const aside = x - width / 2;
      if (isNarrow || Math.abs(aside) < 1) return { x, y: y < height / 2 ? y - radius - 22 : y + radius + 16, 'text-anchor': 'middle' };
      return { x: x + Math.sign(aside) * (radius + 12), y: y - 2, 'text-anchor': aside < 0 ? 'end' : 'start' };
    };
    const links = all.flatMap((_, i) =>
      all.slice(i + 1).map((__, j) => h('path', { class: 'link', d: `M${at[i].x} ${at[i].y}L${at[i + 1 + j].x} ${at[i + 1 + j].y}` })),
    );
    const indexOf = (/** @type {string} */ address) => all.findIndex(({ node }) => node === address);
    return [
      all.length <= CONNECTED_MAX && h('g', { class: isLarge && 'wide-only' }, links),
      all.map((part, index) => drawPart(part, unit, at[index], radius, labelAt(at[index]))),
      all.length <= CONNECTED_MAX &&
        h(
          'g',
          { class: isLarge && 'wide-only' },
          flights.map((flight) =>
            drawFlight(flight, unit, at[indexOf(flight.from)], at[indexOf(flight.to)], radius, all[indexOf(flight.from)]?.number),
          ),
        ),
    ];
  });
}

/** @type {(part: any, unit: number, at: Point, radius: number, label: any) => Content} */
function drawPart({ node, name, number, waiting }, unit, { x, y }, radius, label) {
  const length = Math.ceil((waiting ?? 0) / unit);
  const spread = Math.min(SPREAD, (radius - 8) / Math.sqrt(length));
  const squares = Array.from({ length }, (_, index) => {
    const [distance, angle] = [spread * Math.sqrt(index + 0.4), index * GOLDEN_ANGLE];
    return h('rect', {
      x: x + distance * Math.cos(angle) - SQUARE / 2,
      y: y + distance * Math.sin(angle) - SQUARE / 2,
      width: SQUARE - 1,
      height: SQUARE - 1,
      rx: 1.6,
    });
  });
  return h(
    'g',
    { key: node, class: colorOf(number) },
    h('circle', { class: waiting === null ? 'disc missing' : 'disc colored', cx: x, cy: y, r: radius }),
    squares,
    h('text', label, shortened(name, 13)),
    h('text', { ...label, y: label.y + 16, class: 'soft' }, waiting === null ? 'no report' : `${count(waiting)} pending`),
  );
}

/**
 * Squares beside the line, because others may come the other way. If there is no room for them, this is only their number.
 * @type {(flight: any, unit: number, from: Point | undefined, to: Point | undefined, radius: number, number: number | undefined) => Content}
 */
function drawFlight({ transactions }, unit, from, to, radius, number) {
  if (!from || !to) return null;
  const [dx, dy] = [to.x - from.x, to.y - from.y];
  const distance = Math.hypot(dx, dy);
  /** A place on this half of the line, or beside it. The other half is for what came the other way. */
  const place = (/** @type {number} */ index) => {
    const along = Math.min(radius + START + index * STEP, distance / 2);
    return { x: from.x + (along * dx - 7 * dy) / distance, y: from.y + (along * dy + 7 * dx) / distance };
  };
  const hasRoom = unit === 1 && transactions.length <= (distance / 2 - radius - START) / STEP;
  const square = (/** @type {Point} */ { x, y }) => h('rect', { x: x - SQUARE / 2, y: y - SQUARE / 2, width: SQUARE, height: SQUARE, rx: 1.6 });
  return h(
    'g',
    { class: `flight ${colorOf(number)}` },
    h('title', null, `${counted(transactions.length, 'transaction')} in flight`),
    hasRoom
      ? transactions.map((id, index) => h('a', { href: link('transaction', id), tabindex: -1 }, square(place(index))))
      : h('text', { x: place(1).x, y: place(1).y + 4, 'text-anchor': 'middle' }, count(transactions.length)),
  );
}
