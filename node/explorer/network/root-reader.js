// Asks the nodes for their state roots at snapshot heights, so that the pages can compare them.

import { unless } from '../lib/errors.js';
import { withToken } from './page-client.js';

const ANSWER_MAX_MS = 3000;

/**
 * Asks each node for the newest root that is missing, and for the roots before it.
 * @type {(network: import('./network.js').Network, client: Client) => Promise<void>}
 */
export async function readRoots({ roots, answering, earliest }, client) {
  if (!roots.hasHistory) {
    roots.addHeights((await readSnapshots(client, earliest)).heights);
    roots.hasHistory = true;
  }
  for (let height = roots.uncertified; height; height = roots.uncertified) {
    // The header of a block has the root that more than two thirds of the validators have signed.
    const block = await client.get(`/v1/light/${height}`).catch(unless('pruned'));
    if (block) roots.certify(height, block.header.state_root);
    else roots.remove(height);
  }
  await Promise.all(answering.map(({ url, status }) => readRootsOf(url, status.height, roots)));
}

/**
 * The heights of all snapshots, and the states that the node has `kept` of them. Pictures last longer than states. There is no picture of the
 * state with which a chain begins, and none before the block `earliest`.
 * @type {(client: Client, earliest: number) => Promise<{ heights: number[], kept: any[] }>}
 */
export async function readSnapshots(client, earliest) {
  const { snapshots: kept } = await client.get('/v1/snapshots');
  const pictures = (await client.get('/v1/pictures').catch(unless('not_found')))?.pictures;
  const taken = pictures ? [...pictures.earlier, pictures.newest] : [];
  const all = [...kept, ...taken.filter(({ height }) => height >= earliest)].map(({ height }) => height);
  return { heights: [...new Set(all)].sort((a, b) => a - b), kept };
}

/** @type {(url: string, latest: number, roots: import('./roots.js').Roots) => Promise<void>} */
async function readRootsOf(url, latest, roots) {
  for (let height = roots.unasked(url, latest); height; height = roots.unasked(url, latest)) {
    // A redirect would take the token along.
    const headers = withToken(url).headers();
    /** @type {RequestInit} */
    const options = { headers, redirect: 'error', signal: AbortSignal.timeout(ANSWER_MAX_MS) };
    const response = await fetch(`${url}/v1/roots/${height}`, options);
    // With a token, it will tell.
    if (response.status === 401) return;
    // A node that started from a snapshot has no older roots.
    roots.add(url, height, response.ok ? (await response.json()).root : null);
  }
}
