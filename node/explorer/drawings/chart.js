// A line over time between its scales, with the value of now beside it.

import { h } from '../lib/element.js';
import { clock } from '../lib/text.js';
import { drawing, level, roundUp } from './drawing.js';

const [HEIGHT, TOP, BOTTOM] = [72, 8, 54];
/** The room for the values on the left, for the text on the right, and for each time below. */
const [LEFT, TEXT, TIME] = [46, 104, 72];
/** The distances between the marks of a time scale, in seconds. */
const STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600];

/** @typedef {{ time: number, value: number }} Point */

/** With more points than this, a line jumps up and down instead of showing how things develop. */
const POINTS_MAX = 100;

/** Replaces neighbouring points by their average, if there are too many. @type {(points: Point[]) => Point[]} */
function average(points) {
  const size = Math.ceil(points.length / POINTS_MAX);
  return Array.from({ length: Math.ceil(points.length / size) || 0 }, (_, index) => {
    const group = points.slice(index * size, (index + 1) * size);
    return { time: group[group.length - 1].time, value: group.reduce((sum, { value }) => sum + value, 0) / group.length };
  });
}

/**
 * At most so many round times between two others, with their labels.
 * @type {(start: number, end: number, most: number) => [number, string][]}
 */
function timeMarks(start, end, most) {
  const fits = (/** @type {number} */ seconds) => end - start <= 1000 * seconds * most;
  const step = 1000 * (STEPS.find(fits) ?? 3600 * Math.ceil((end - start) / most / 3_600_000));
  const first = Math.ceil(start / step);
  const times = Array.from({ length: Math.floor(end / step) - first + 1 }, (_, index) => (first + index) * step);
  return times.map((time) => [time, clock(time).slice(0, step < 60_000 ? 8 : 5)]);
}

/**
 * @param {string} what such as "transactions/s"
 * @param {Point[]} all the oldest one comes first. The last one can be some seconds old
 * @param {number | null} current the value of now, if there is one
 * @param {(value: number) => string} format gives a value its unit
 * @param {string} color a class
 * @param {number[]} period the first and the last time. Charts below each other have the same
 */
export function chart(what, all, current, format, color, [start, end]) {
  const points = average(all);
  // The line ends with the value of now.
  if (points.length > 0 && current !== null) points.push({ time: end, value: current });
  const most = Math.max(...points.map(({ value }) => value), 0);
  const top = roundUp(most);
  const now = current === null ? '–' : format(current);
  const label = `${what}: ${now} now, at most ${format(most)}`;
  return drawing(`chart ${what}`, HEIGHT, label, (width) => {
    const right = width - TEXT;
    const x = (time) => (LEFT + ((right - LEFT) * (time - start)) / Math.max(end - start, 1)).toFixed(1);
    const y = (value) => (BOTTOM - ((BOTTOM - TOP) * value) / top).toFixed(1);
    const line = points.map(({ time, value }, index) => `${index ? 'L' : 'M'}${x(time)} ${y(value)}`).join('');
    const marks = end > start ? timeMarks(start, end, (right - LEFT) / TIME) : [];
    return [
      level(format(top), LEFT, right, TOP),
      level('0', LEFT, right, BOTTOM),
      marks.map(([time, text]) => [
        h('path', { class: 'border', d: `M${x(time)} ${BOTTOM}v4` }),
        h('text', { class: 'scale', x: x(time), y: BOTTOM + 15, 'text-anchor': 'middle' }, text),
      ]),
      points.length > 1 && [
        h('path', { class: `area ${color}`, d: `${line}V${BOTTOM}H${x(points[0].time)}Z` }),
        h('path', { class: `line ${color}`, d: line }),
      ],
      h('text', { x: right + 14, y: 26 }, now),
      h('text', { class: 'soft', x: right + 14, y: 42 }, what),
    ];
  });
}
