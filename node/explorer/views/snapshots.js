// All snapshots and pictures that the nodes have kept or agreed on.

import { timeline } from '../drawings/timeline.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { count, counted, short, size } from '../lib/text.js';
import { readSnapshots } from '../network/root-reader.js';
import { snapshotFacts } from './snapshot-facts.js';
import { card, columns, command, heading, time } from './parts.js';

const SHOWN = 20;
const EXPLANATIONS = [
  'At regular heights, every node saves the whole state. New nodes start from it.',
  'At the same heights, all nodes report which accepted transactions are in no block yet. Together this is a picture of the whole network.',
  'Nodes keep the files of the newest snapshots only. The pictures of the last 128 remain, unless their blocks are pruned.',
];

/** @type {View} */
export const snapshots = {
  load: ({ chain, network }) => readSnapshots(chain.client, network.earliest),

  show({ chain, redraw, local }, { kept, heights }) {
    if (heights.length === 0) {
      return heading('There are no snapshots yet', [
        'Nodes take them at regular heights. To take one now: ',
        command('tintype snapshot take'),
      ]);
    }
    const facts = snapshotFacts(chain, heights, redraw);
    const newestFirst = [...heights].reverse().slice(0, local.all ? undefined : SHOWN);
    const all = () => {
      local.all = true;
      redraw();
    };
    return [
      heading('Snapshots', `${counted(heights.length, 'snapshot height')}. Open one to see its root, who holds it, and what was pending.`),
      card('list', 'Pending at each snapshot', 'choose one', timeline(heights, facts, heights[heights.length - 1])),
      h(
        'div',
        { class: 'column two-thirds' },
        card(
          'list',
          'Snapshots',
          'newest first',
          table(newestFirst, kept, facts),
          newestFirst.length < heights.length && h('button', { onclick: all }, 'Show all'),
        ),
      ),
      h(
        'div',
        { class: 'column third' },
        card(
          'text',
          'What they are',
          null,
          EXPLANATIONS.map((text) => h('p', null, text)),
        ),
      ),
    ];
  },
};

const TITLES = [
  { text: 'Block' },
  { text: 'Time' },
  { text: 'State root' },
  ...['Pending', 'Entries', 'Size', 'New data', 'What changed'].map((text) => ({ text, isNumber: true })),
];

/** @type {(heights: number[], kept: any[], facts: Map<number, import('./snapshot-facts.js').SnapshotFacts>) => Content} */
function table(heights, kept, facts) {
  const find = (height) => kept.find((one) => one.height === height);
  const rows = heights.map((height, index) => {
    const [snapshot, before] = [find(height), heights[index + 1]];
    const { time: taken, root = snapshot?.root, waiting = null } = facts.get(height) ?? {};
    return {
      key: height,
      cells: [
        h('a', { href: link('snapshot', height) }, count(height)),
        taken && time(taken),
        root && h('code', { title: root }, short(root)),
        waiting !== null && count(waiting),
        snapshot && count(snapshot.entries),
        snapshot && size(snapshot.bytes),
        snapshot && size(snapshot.new_bytes),
        snapshot && find(before) && h('a', { href: link('changes', before, height) }, `since ${count(before)}`),
      ],
    };
  });
  return columns('Snapshots', TITLES, rows);
}
