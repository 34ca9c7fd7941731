// When each snapshot was taken, its root, and how many transactions waited then. A timeline needs all of them, so they are read bit by bit, newest
// first.

import { allWaiting } from '../lib/picture.js';

/**
 * `time` is null if no node knows it any more, and `waiting` if no picture was taken. Both are missing until they are known.
 * @typedef {{ time?: number | null, root?: string, waiting?: number | null, isFinal?: boolean }} SnapshotFacts `isFinal` is missing while
 *   the picture can grow
 */

/** The ids of waiting transactions can be many. After this many, older heights are read later. */
const IDS_MAX = 20_000;
const PAUSE_MS = 2000;
const AT_ONCE = 4;

/** What is known by height. The page opens a new `Chain` when the history is replaced. @type {WeakMap<Chain, Map<number, SnapshotFacts>>} */
const known = new WeakMap();
let mayReadAt = 0;

/**
 * What is known so far. Calls `redraw` when there is more.
 * @type {(chain: Chain, heights: number[], redraw: () => void) => Map<number, SnapshotFacts>}
 */
export function snapshotFacts(chain, heights, redraw) {
  const facts = known.get(chain) ?? new Map();
  known.set(chain, facts);
  for (const height of heights) if (!facts.has(height)) facts.set(height, {});
  if (Date.now() < mayReadAt || heights.every((height) => facts.get(height).isFinal)) return facts;
  mayReadAt = Infinity;
  read(chain.client, heights, facts, redraw)
    .catch(() => {})
    .finally(() => (mayReadAt = Date.now() + PAUSE_MS));
  return facts;
}

/** @type {(client: Client, heights: number[], facts: Map<number, any>, redraw: () => void) => Promise<void>} */
async function read(client, heights, facts, redraw) {
  const get = (/** @type {string} */ path) =>
    client.get(path).catch((error) => {
      if (error.code === 'unreachable') throw error;
      return null;
    });
  const unknown = (/** @type {keyof SnapshotFacts} */ field) => heights.filter((height) => facts.get(height)[field] === undefined).reverse();
  const timeless = unknown('time');
  for (let start = 0; start < timeless.length; start += AT_ONCE) {
    const readTime = async (height) => {
      const header = (await get(`/v1/light/${height}`))?.header;
      Object.assign(facts.get(height), { time: header?.time ?? null, root: header?.state_root });
    };
    await Promise.all(timeless.slice(start, start + AT_ONCE).map(readTime));
    redraw();
  }
  const uncounted = unknown('isFinal');
  let ids = 0;
  for (let start = 0; start < uncounted.length && ids < IDS_MAX; start += AT_ONCE) {
    const readWaiting = async (height) => {
      const picture = await get(`/v1/pictures/${height}?proof=true`);
      const waiting = picture && allWaiting(picture).length;
      // The newest picture can still grow.
      const isFinal = !picture || picture.complete || height !== heights.at(-1);
      Object.assign(facts.get(height), { waiting }, isFinal && { isFinal });
      // Each report lists them again.
      if (picture) ids += waiting * picture.parts.length;
    };
    await Promise.all(uncounted.slice(start, start + AT_ONCE).map(readWaiting));
    redraw();
  }
}
