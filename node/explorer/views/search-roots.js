// Finds a state root. The nodes have no index of them.

import { unless } from '../lib/errors.js';
import { link } from '../lib/routes.js';
import { count, short } from '../lib/text.js';
import { readSnapshots } from '../network/root-reader.js';

/** @typedef {import('./search-lookups.js').Result} Result */

/** The newest blocks whose roots are searched, with one request each. */
export const ROOT_BLOCKS = 300;
const AT_ONCE = 20;

/** The snapshot, or else the newest block, whose root begins with these digits. @type {(digits: string, context: Context) => Promise<Result[]>} */
export async function findRoot(digits, { chain: { client }, network, local }) {
  const differing = network.nodes.filter(({ verdict }) => verdict.result === 'differs' && verdict.root?.startsWith(digits));
  if (differing.length > 0) return differing.map(({ name }) => ({ what: 'differing state root of', name, href: link('node', name) }));
  const snapshots = (await readSnapshots(client, network.earliest)).heights.reverse();
  const length = Math.min(ROOT_BLOCKS, network.height + 1 - Math.max(network.earliest, 1));
  const heights = [...new Set([...snapshots, ...Array.from({ length }, (_, back) => network.height - back)])]
    // The search is repeated after each block.
    .filter((height) => height > (local.rootsSearchedTo ?? 0));
  const has = async (/** @type {number} */ height) => (await client.get(`/v1/light/${height}`).catch(unless('not_found', 'pruned', 'future_height')))?.header.state_root.startsWith(digits);
  for (let start = 0; start < heights.length; start += AT_ONCE) {
    const some = heights.slice(start, start + AT_ONCE);
    const height = some[(await Promise.all(some.map(has))).indexOf(true)];
    const page = snapshots.includes(height) ? 'snapshot' : 'block';
    if (height) return [{ what: 'state root', name: `${short(digits)}, of ${page} ${count(height)}`, href: link(page, height) }];
  }
  local.rootsSearchedTo = network.height;
  return [];
}
