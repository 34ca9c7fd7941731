// The nodes of the network, their links, and what moves between them.
//
// A ring means that a validator votes, as the nodes say. Lines are the connections that the nodes
// list. Squares are blocks on their way from their proposers, and dots are the votes that came back.
// They were really there, but their route is a guess: the shortest one along the links.

import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { duration, firstOf, shortened } from '../lib/text.js';
import { isCut, isSlow } from '../network/faults.js';
import { LINKED_MAX, spread } from '../network/links.js';
import { colorOf, drawing } from './drawing.js';

/** Without a block for this time, nobody can say who proposes. */
const PROPOSES_MAX_MS = 3000;

/** What each node is doing, in a few words. @type {(node: NetworkNode, summary: Summary) => string} */
export function activity(node, { certificate, speed, now, nodeNow, last }) {
  const { sync, absence } = node;
  switch (node.condition) {
    case 'votes':
      // On a fast chain this would change too often to be read.
      return certificate?.proposer === node.address && speed.blocks < 3 && last && now < last.arrived + PROPOSES_MAX_MS
        ? 'proposes'
        : 'votes';
    case 'joining':
      return sync.chunks_total > 0 && sync.mode === 'snapshot'
        ? `joining, ${Math.floor((100 * sync.chunks_done) / sync.chunks_total)} %`
        : 'catching up';
    case 'behind':
      return `${node.behind} behind`;
    case 'down':
    case 'absent':
      return `${node.condition} ${duration(nodeNow - absence.absent_since)}`;
    case 'lost':
      return 'no answer';
    case 'isolated':
      return 'cut off';
    case 'waiting':
      return 'no quorum';
    default:
      return node.condition;
  }
}

/** @type {(node: NetworkNode) => boolean} */
export const isFailing = ({ condition }) => ['down', 'absent', 'lost', 'diverged', 'outdated'].includes(condition);

/** @typedef {import('../network/faults.js').Fault} Fault */
/** @typedef {{ x: number, y: number }} Point */

/** Points on an ellipse. @type {(length: number, width: number, height: number, margin: Point) => Point[]} */
export function places(length, width, height, margin) {
  // Four nodes are the corners of a rectangle. Otherwise the first one is at the top.
  const [turn, reach] = length === 4 ? [-0.5, Math.SQRT2] : [0, 1];
  return Array.from({ length }, (_, index) => {
    const angle = (2 * Math.PI * (index + turn)) / length - Math.PI / 2;
    const along = (/** @type {number} */ size, /** @type {number} */ edge, /** @type {number} */ part) =>
      size / 2 + (size / 2 - edge) * reach * part;
    return { x: along(width, margin.x, Math.cos(angle)), y: along(height, margin.y, Math.sin(angle)) };
  });
}

/** Of more tiles, only the first failing ones are named. */
const NAMED_MAX = 20;
const FAILING_MAX = 6;

/** @type {(summary: Summary) => Content} */
export function networkGraph(summary) {
  const { nodes } = summary;
  const sides = [...new Set(nodes.map(({ side }) => side))].map((side) => nodes.filter((node) => node.side === side));
  const describe = (/** @type {NetworkNode} */ node) => `${node.name} ${activity(node, summary)}`;
  if (nodes.length <= LINKED_MAX) return ring(summary, sides, nodes.map(describe).join(', '));
  const isNamed = nodes.length <= NAMED_MAX;
  const tile = (/** @type {NetworkNode} */ node) =>
    h(
      'svg',
      { key: node.name, viewBox: isNamed ? '-44 -20 88 76' : '-19 -19 38 38', role: 'img' },
      h('title', null, describe(node)),
      drawNode(node, summary, { x: 0, y: 0 }, 14, isNamed && { x: 0, y: 32, 'text-anchor': 'middle' }),
    );
  return [
    sides.map((side) => h('div', { class: `tiles ${isNamed ? 'named' : ''} ${side[0].side === undefined ? '' : 'side'}` }, side.map(tile))),
    !isNamed && h('p', { class: 'caption bad' }, firstOf(nodes.filter(isFailing).map(describe), FAILING_MAX).join(', ')),
  ];
}

/** @type {(summary: Summary, sides: NetworkNode[][], label: string) => Content} */
function ring(summary, sides, label) {
  // A sentry is drawn beside its validator.
  const placeOf = (/** @type {NetworkNode} */ node) => (summary.nodes.find(({ sentry }) => sentry === node.name) ?? node).index;
  const nodes = sides.flatMap((side) => side.toSorted((a, b) => placeOf(a) - placeOf(b)));
  const radius = nodes.length > 4 ? 19 : 25;
  return drawing('network-graph', nodes.length > 5 ? 330 : nodes.length > 4 ? 280 : 250, label, (width, height) => {
    const margin = { x: Math.max(radius + (width < 400 ? 82 : 95), width / 2 - 190), y: radius + (nodes.length === 4 ? 8 : 36) };
    const at = places(nodes.length, width, height, margin);
    const ends = summary.nodes.map((node) => ({ ...at[nodes.indexOf(node)], name: node.name, isFailing: isFailing(node) }));
    const outline = (/** @type {NetworkNode[]} */ side) => at.filter((_, index) => side.includes(nodes[index])).map(({ x, y }) => `${x} ${y}`);
    // Labels are outside the ring, where no links are.
    const labelAt = (/** @type {Point} */ { x, y }) => {
      const aside = x - width / 2;
      if (Math.abs(aside) < 1) return { x, y: y < height / 2 ? y - radius - 24 : y + radius + 17, 'text-anchor': 'middle' };
      return { x: x + Math.sign(aside) * (radius + 12), y: y - 3, 'text-anchor': aside < 0 ? 'end' : 'start' };
    };
    return [
      sides.map((side) => side[0].side !== undefined && h('path', { class: 'side', d: `M${outline(side).join('L')}Z`, 'stroke-width': 2 * radius + 16 })),
      h('g', null, summary.links.map(({ ends: [a, b], isUp }) => drawLink(summary.faults, ends[a], ends[b], isUp))),
      h('g', { class: 'movement' }, summary.movement.flatMap((certificate) => movement(certificate, summary, ends))),
      nodes.map((node, index) => drawNode(node, summary, at[index], radius, labelAt(at[index]))),
    ];
  });
}

/** @type {(node: NetworkNode, summary: Summary, at: Point, radius: number, label: (Point & { 'text-anchor': string }) | false) => Content} */
function drawNode(node, summary, { x, y }, radius, label) {
  const doing = activity(node, summary);
  const hasRing = ['follows', 'waiting'].includes(node.condition) || (node.isVoting && node.condition !== 'diverged');
  const classes = [colorOf(node.number), isFailing(node) && 'failing', doing === 'proposes' && 'proposing', !node.isValidator && 'follower'];
  const circle = { cx: x, cy: y, r: node.isValidator ? radius : radius * 0.85 };
  return h(
    'a',
    { key: node.name, href: link('node', node.name), tabindex: -1, class: `node ${classes.filter(Boolean).join(' ')}` },
    h('circle', { class: 'disc', ...circle }),
    hasRing && h('circle', { class: 'ring', ...circle }),
    h('text', { class: 'number', x, y: y + 4, 'text-anchor': 'middle' }, node.label),
    label && [h('text', label, shortened(node.name, 12)), h('text', { ...label, y: label.y + 16, class: 'doing' }, doing)],
  );
}

/** The way of a block to the others, and of their votes back. @type {(certificate: any, summary: Summary, at: Point[]) => Content[]} */
function movement({ height, proposer, signers }, { nodes, links, faults }, at) {
  const origin = nodes.findIndex(({ address }) => address === proposer);
  if (origin < 0) return [];
  const works = (/** @type {import('../network/links.js').Link} */ { ends: [a, b], isUp }) =>
    isUp && !(isCut(faults, nodes[a].name, nodes[b].name) && isCut(faults, nodes[b].name, nodes[a].name));
  const steps = spread(links.filter(works), origin);
  const hops = Math.max(...steps.map(({ hop }) => hop + 1));
  /** A node that has voted, among this one and those that it forwards to. @type {(index: number) => NetworkNode | undefined} */
  const voterBehind = (index) =>
    signers.includes(nodes[index].address) ? nodes[index] : steps.filter(({ from }) => from === index).map(({ to }) => voterBehind(to)).find(Boolean);
  /** @type {(from: number, to: number, turn: number) => Record<string, string>} */
  const way = (from, to, turn) => ({ '--from': `${at[from].x}px, ${at[from].y}px`, '--to': `${at[to].x}px, ${at[to].y}px`, '--turn': `${turn}`, '--hops': `${hops}` });
  return steps.flatMap(({ from, to, hop }) => {
    const voter = voterBehind(to);
    // The others got the block if they say so.
    if (!voter && nodes[to].height < height) return [];
    const square = { x: -3, y: -3, width: 6, height: 6, rx: 1.5, style: way(from, to, hop) };
    return [
      h('rect', { key: `${height} to ${nodes[to].name}`, class: `block ${colorOf(nodes[origin].number)}`, ...square }),
      voter && h('circle', { key: `${height} from ${nodes[to].name}`, class: `vote ${colorOf(voter.number)}`, r: 2.6, style: way(to, from, 2 * hops - 1 - hop) }),
    ];
  });
}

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

/** @type {(faults: Fault[], a: End, b: End, isUp: boolean) => Content} */
function drawLink(faults, a, b, isUp) {
  const isBackCut = isCut(faults, b.name, a.name);
  if (isCut(faults, a.name, b.name)) return line(isBackCut ? 'cut' : 'one-way', a, b);
  if (isBackCut) return line('one-way', b, a);
  if (isSlow(faults, a.name, b.name)) return line('slow', a, b);
  return line(!isUp || a.isFailing || b.isFailing ? 'broken' : '', a, b);
}

/** @type {(fault: Fault) => Content} */
export function linkSample(fault) {
  if (fault.kind === 'diverged') return null;
  const kind = fault.kind === 'link' ? 'slow' : fault.one_way ? 'one-way' : 'cut';
  return h('svg', { class: 'link-sample', viewBox: '0 0 36 10', 'aria-hidden': 'true' }, line(kind, { x: 0, y: 5 }, { x: 36, y: 5 }));
}
