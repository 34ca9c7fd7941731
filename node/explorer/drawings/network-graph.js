// The nodes of the network, and what moves between them.
//
// A ring means that a validator votes, as the nodes say. Squares are blocks on their way from their
// proposers, and dots are the votes that came back. All of them were really there.

import { h } from '../lib/element.js';
import { duration, shortened } from '../lib/text.js';
import { colorOf, drawing } from './drawing.js';
import { drawLink } from './links.js';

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
      return `${node.behind} blocks behind`;
    case 'down':
    case 'absent':
      return `${node.condition} ${duration(nodeNow - absence.absent_since)}`;
    case 'lost':
      return 'no answer';
    case 'diverged':
      return 'left the chain';
    default:
      return node.condition;
  }
}

/** @type {(node: NetworkNode) => boolean} */
export const isFailing = ({ condition }) => ['down', 'absent', 'lost', 'diverged', 'outdated'].includes(condition);

/**
 * Where the nodes are: on an ellipse, and a single one that is no validator in the middle.
 * @type {(nodes: NetworkNode[], width: number, height: number, margin: { x: number, y: number }) => { x: number, y: number }[]}
 */
export function places(nodes, width, height, margin) {
  const others = nodes.filter(({ isValidator }) => !isValidator);
  const outside = others.length === 1 ? nodes.filter(({ isValidator }) => isValidator) : nodes;
  // Four nodes are the corners of a rectangle. Otherwise the first one is at the top.
  const [turn, reach] = outside.length === 4 ? [-0.5, Math.SQRT2] : [0, 1];
  return nodes.map((node) => {
    const index = outside.indexOf(node);
    if (index < 0) return { x: width / 2, y: height / 2 };
    const angle = (2 * Math.PI * (index + turn)) / outside.length - Math.PI / 2;
    const along = (/** @type {number} */ size, /** @type {number} */ edge, /** @type {number} */ part) =>
      size / 2 + (size / 2 - edge) * reach * part;
    return { x: along(width, margin.x, Math.cos(angle)), y: along(height, margin.y, Math.sin(angle)) };
  });
}

/** More nodes than this have no names beside them. */
const NAMED_MAX = 12;

/** @type {(summary: Summary) => Content} */
export function networkGraph(summary) {
  /** @type {{ nodes: NetworkNode[] }} */
  const { nodes } = summary;
  const label = nodes.map((node) => `${node.name} ${activity(node, summary)}`).join(', ');
  return drawing('network-graph', nodes.length > 6 ? 330 : 250, label, (width, height) => {
    const isNamed = nodes.length <= NAMED_MAX;
    const radius = nodes.length > NAMED_MAX ? 11 : nodes.length > 6 ? 17 : 25;
    const margin = { x: isNamed ? Math.max(radius + (width < 400 ? 82 : 95), width / 2 - 190) : radius + 8, y: radius + 8 };
    const at = places(nodes, width, height, margin);
    const ends = nodes.map((node, index) => ({ ...at[index], name: node.name, isFailing: isFailing(node) }));
    return [
      isNamed && h('g', null, ends.flatMap((a, index) => ends.slice(index + 1).map((b) => drawLink(summary.faults, a, b)))),
      h(
        'g',
        { class: 'movement' },
        summary.movement.flatMap((certificate) => movement(certificate, nodes, at)),
      ),
      nodes.map((node, index) => drawNode(node, at[index], radius, isNamed ? activity(node, summary) : null, at[index].x < width / 2 - 1)),
    ];
  });
}

/** @typedef {import('./links.js').Point} Point */

/** @type {(node: NetworkNode, at: Point, radius: number, doing: string | null, isLeft: boolean) => Content} */
function drawNode(node, { x, y }, radius, doing, isLeft) {
  const size = node.isValidator ? radius : radius * 0.7;
  const hasRing = node.isValidator ? node.isVoting : node.condition === 'follows';
  const side = { x: x + (isLeft ? -1 : 1) * (size + 12), 'text-anchor': isLeft ? 'end' : 'start' };
  return h(
    'g',
    {
      key: node.name,
      class: `node ${colorOf(node.number)} ${isFailing(node) ? 'failing' : ''} ${doing === 'proposes' ? 'proposing' : ''}`,
    },
    h('circle', { class: 'disc', cx: x, cy: y, r: size }),
    hasRing && h('circle', { class: 'ring', cx: x, cy: y, r: size }),
    h('text', { class: 'number', x, y: y + 4, 'text-anchor': 'middle' }, node.number),
    doing !== null && [
      h('text', { ...side, y: y - 3 }, shortened(node.name, 13)),
      h('text', { ...side, y: y + 13, class: 'doing' }, doing),
    ],
  );
}

/** The way of a block to the others, and of their votes back. @type {(certificate: any, nodes: NetworkNode[], at: Point[]) => Content[]} */
function movement({ height, proposer, signers }, nodes, at) {
  const from = nodes.findIndex(({ address }) => address === proposer);
  if (from < 0) return [];
  return nodes.flatMap((node, to) => {
    const hasVoted = signers.includes(node.address);
    // The others got the block if they say so.
    if (to === from || !(hasVoted || node.height >= height)) return [];
    const way = (a, b) => ({ '--from': `${a.x}px, ${a.y}px`, '--to': `${b.x}px, ${b.y}px` });
    const block = {
      key: `${height} to ${node.name}`,
      class: `block ${colorOf(from)}`,
      x: -3,
      y: -3,
      width: 6,
      height: 6,
      rx: 1.5,
      style: way(at[from], at[to]),
    };
    const vote = { key: `${height} from ${node.name}`, class: `vote ${colorOf(to)}`, r: 2.6, style: way(at[to], at[from]) };
    return [h('rect', block), hasVoted && h('circle', vote)];
  });
}
