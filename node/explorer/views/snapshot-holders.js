// Which nodes hold a snapshot and agree with its root, and the chunks that it consists of.

import { decode, fixed, hash, list, struct, u16, u64 } from '../../clients/javascript/src/codec.js';
import { lightBlock } from '../../clients/javascript/src/formats.js';
import { chunkGrid } from '../drawings/chunk-grid.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { foreign } from '../lib/sentences.js';
import { count, counted, short } from '../lib/text.js';
import { askNode, survey } from '../network/survey.js';
import { card, facts, nodeLink, nodeLinks } from './parts.js';

/** docs/internals/formats-snapshot.md, "Manifest". */
const manifest = struct({
  format: fixed(1),
  block: lightBlock,
  chunk_bytes_max: u64,
  chunks: list(struct({ prefix: hash, bits: u16, hash, entries: u64, bytes: u64 })),
});
/** With more chunks, a square stands for several. */
const SQUARES_MAX = 1000;

/**
 * `kept` is the snapshot if the node holds it, and `earlier` the height of its newest one before.
 * `root` is null if the node does not know the root of that height.
 * @typedef {Map<string, { kept: any, earlier?: number, root: string | null }>} Holders
 */
/** `changed` is null if no earlier snapshot is kept. @typedef {{ node: string, total: number, since?: number, changed: boolean[] | null }} Chunks */

/** @type {(context: Context, height: number) => Promise<Holders>} */
export const readHolders = (context, height) =>
  survey(context, async (node) => {
    const { snapshots = [] } = (await askNode(node, '/v1/snapshots')) ?? {};
    const kept = snapshots.find((one) => one.height === height);
    const root = kept?.root ?? (await askNode(node, `/v1/roots/${height}`))?.root ?? null;
    return { kept, earlier: snapshots.find((one) => one.height < height)?.height, root };
  });

/** Reads the chunks from the agreeing holder that has the nearest earlier snapshot. @type {(context: Context, header: any, holders: Holders) => Promise<Chunks | null>} */
export async function readChunks({ network }, { height, state_root }, holders) {
  const candidates = network.nodes.filter(({ name }) => holders.get(name)?.kept?.root === state_root);
  const earlierOf = (/** @type {NetworkNode} */ node) => holders.get(node.name)?.earlier;
  const [node] = candidates.sort((a, b) => (earlierOf(b) ?? -1) - (earlierOf(a) ?? -1));
  if (!node) return null;
  const hashesAt = async (/** @type {number} */ at) => decode(manifest, (await askNode(node, `/v1/snapshots/${at}`)).manifest_hex).chunks.map((one) => one.hash);
  const since = earlierOf(node);
  const [hashes, before] = await Promise.all([hashesAt(height), since === undefined ? null : hashesAt(since).catch(() => null)]);
  const known = before && new Set(before);
  return { node: node.name, total: hashes.length, since, changed: known && hashes.map((one) => !known.has(one)) };
}

/** @type {(context: Context, header: any, holders: Holders) => Content} */
export function holdersCard({ network }, { height, state_root }, holders) {
  const { nodes, columns } = network;
  const answering = nodes.filter(({ name }) => holders.has(name));
  const having = (/** @type {(answer: any) => boolean} */ is) => answering.filter(({ name }) => is(holders.get(name)));
  const holding = having(({ kept, root }) => kept && root === state_root);
  const differing = having(({ root }) => root && root !== state_root);
  // A node that has diverged halts, and has no later root.
  const halted = having(({ root }) => !root).filter(({ verdict }) => verdict.result === 'differs' && verdict.height <= height);
  const results = columns.find((column) => column.height === height)?.results;
  const silent = (/** @type {string} */ result) => nodes.filter(({ name, index }) => !holders.has(name) && (results?.[index] ?? 'unknown') === result);
  const otherRoot = (/** @type {NetworkNode} */ node) => h('div', null, nodeLink(node), ' has ', h('a', { class: 'bad', href: link('difference', height, node.name) }, short(`${holders.get(node.name)?.root}`)));
  return card(
    'half holders',
    'Nodes',
    `${count(holding.length)} of ${count(nodes.length)} hold it and agree`,
    facts([
      ['differ', differing.length > 0 ? differing.map(otherRoot) : null],
      ['diverged before', nodeLinks(halted)],
      ['hold it and agree', nodeLinks(holding) ?? 'none'],
      ['agree, but do not hold it', nodeLinks(having(({ kept, root }) => !kept && root === state_root))],
      ['do not have this height', nodeLinks(having(({ root }) => !root).filter((node) => !halted.includes(node)))],
      ['do not answer, and differed', nodeLinks(silent('differs'))],
      ['do not answer, but agreed', nodeLinks(silent('agrees'))],
      ['do not answer', nodeLinks(silent('unknown'))],
    ]),
  );
}

/** @type {(height: number, chunks: Chunks) => Content} */
export function chunksCard(height, { node, total, since, changed }) {
  const each = Math.ceil(total / SQUARES_MAX);
  const squares = Array.from({ length: Math.ceil(total / each) }, (_, index) => changed?.slice(index * each, (index + 1) * each).includes(true));
  const number = changed?.filter(Boolean).length;
  const summary = number === undefined ? counted(total, 'chunk') : `${count(number)} of ${counted(total, 'chunk')} changed`;
  return card(
    'chunk-card',
    'Chunks',
    [each === 1 ? 'a square is a chunk' : `a square is ${each} chunks`, ', as listed by ', foreign(node)],
    chunkGrid('snapshot', summary, squares.map((isChanged) => (isChanged ? 'changed' : 'same'))),
    h(
      'p',
      { class: 'caption' },
      changed && h('span', { class: 'dot changed' }),
      summary,
      changed && since !== undefined
        ? [' since the snapshot of ', h('a', { href: link('snapshot', since) }, `block ${count(since)}`), ' · ', h('a', { href: link('changes', since, height) }, 'see the entries that changed')]
        : '. No earlier snapshot is kept to compare it with.',
    ),
  );
}
