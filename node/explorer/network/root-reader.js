// Gathers the evidence for the verdicts: the state roots of the nodes that answer, the attestations
// of the other validators, and the headers of those heights. It verifies all signatures.

import { hash, struct, u64 } from '../../clients/javascript/src/codec.js';
import { hasCryptography, signedBytes, Tag } from '../../clients/javascript/src/hash.js';
import { request } from '../../clients/javascript/src/http.js';
import { isValidSignature } from '../../clients/javascript/src/keys.js';
import { LightClient, trustGenesis } from '../../clients/javascript/src/light.js';
import { unless } from '../lib/errors.js';
import { withToken } from './page-client.js';
import { ascending, differsAt } from './roots.js';

const ANSWER_MAX_MS = 3000;
/** How many nodes are asked for one header, or for attestations. */
const SOURCES_MAX = 3;
/** Further headers wait for the next round. */
const HEADERS_MAX = 40;
/** How many attested heights without a header are compared with the nodes that answer. */
const PRUNED_MAX = 4;
/** How many blocks the attestations of the newest snapshot get to arrive. The command line has the same. */
const ARRIVAL_BLOCKS = 10;

const attestation = struct({ chain: hash, height: u64, root: hash });

export class RootReader {
  /** @type {LightClient | null} */
  #light = null;
  #requests = 0;

  /** @param {import('./roots.js').Roots} roots */
  constructor(roots) {
    this.roots = roots;
  }

  /**
   * Reads one round, and returns the number of its requests.
   * @type {(summary: Summary, client: Client) => Promise<number>}
   */
  async read({ nodes, chain, earliest, height }, client) {
    const { roots } = this;
    this.#requests = 0;
    if (!roots.hasHistory) {
      roots.addHeights((await readSnapshots(client, earliest)).heights);
      roots.hasHistory = true;
    }
    if (!this.#light && hasCryptography()) {
      const start = await trustGenesis(await client.get('/v1/genesis'));
      if (start.header.chain !== chain?.id) return 0;
      this.#light = new LightClient(start);
      roots.certifiedFrom = (start.baseHeight ?? 0) + 1;
    }
    const sources = nodes.filter((node) => node.answers).sort((a, b) => Number(b.isCurrent) - Number(a.isCurrent));
    // With one height for all current nodes, a round verifies only one new certificate.
    const newest = Math.min(height, ...sources.filter((node) => node.isCurrent).map((node) => node.height));
    const snapshots = roots.comparedSnapshots(nodes).reverse();
    const disputed = ascending(nodes.flatMap((node) => differsAt(node) ?? [])).slice(0, 1);
    const attested = await this.#readAttestations(nodes, sources);
    const due = attested.size > 0 ? await this.#readDue(sources) : 0;
    const signed = ascending([...attested.values()].map((one) => one.height));
    // Nodes remember their roots for longer than they keep pruned headers.
    const pruned = signed.filter((at) => sources.every((node) => node.earliest > at)).slice(-PRUNED_MAX);
    const claimed = await Promise.all(nodes.map((node) => this.#readRoots(node, newest, [...disputed, ...pruned, ...snapshots])));
    const heights = [newest, ...signed, ...claimed.flatMap((one) => [...one.keys()])];
    const headers = await this.#readHeaders([...new Set(heights)], sources);
    Object.assign(roots, { newest, headers, attested, due, claimed: new Map(nodes.map(({ url }, index) => [url, claimed[index]])) });
    return this.#requests;
  }

  /** @type {(node: NetworkNode, path: string, signal?: AbortSignal) => Promise<any>} */
  #get({ url }, path, signal = AbortSignal.timeout(ANSWER_MAX_MS)) {
    if (!signal.aborted) this.#requests++;
    return request(withToken(`${url}`), path, undefined, signal);
  }

  /** @type {(node: NetworkNode, newest: number, older: number[]) => Promise<Map<number, string | null>>} */
  async #readRoots(node, newest, older) {
    const known = this.roots.claimed.get(node.url) ?? new Map();
    if (!node.answers) return known;
    const roots = new Map();
    const disputed = differsAt(node) ?? Infinity;
    const signal = AbortSignal.timeout(ANSWER_MAX_MS);
    for (const height of new Set([disputed, Math.min(newest, node.height), ...older])) {
      if (!node.root || height > (node.divergedAt ?? node.height)) continue;
      let root = height === node.height ? node.root : known.get(height);
      // A wrong root is read again, because a restart repairs the node.
      if (root === undefined || (height >= disputed && height !== node.height)) {
        root = await this.#get(node, `/v1/roots/${height}`, signal)
          .then((answer) => answer.root, unless('pruned', 'not_found', 'not_followed'))
          .catch(() => root);
      }
      if (root !== undefined) roots.set(height, root);
    }
    return roots;
  }

  /** @type {(nodes: NetworkNode[], sources: NetworkNode[]) => Promise<import('./roots.js').Roots['attested']>} */
  async #readAttestations(nodes, sources) {
    const hidden = nodes.filter((node) => node.isValidator && !node.answers).map((node) => node.public_key);
    const attested = new Map();
    if (!this.#light || hidden.length === 0) return attested;
    const { chain } = this.#light.start.header;
    const read = async (/** @type {NetworkNode} */ source) => {
      const { attestations } = await this.#get(source, `/v1/attestations?height=${source.height}`);
      // Each source costs at most one signature check for each validator.
      const unchecked = new Set(hidden);
      for (const { validator, height, root, signature } of attestations) {
        if (!unchecked.delete(validator) || !Number.isInteger(height) || height <= attested.get(validator)?.height) continue;
        const known = this.roots.attested.get(validator);
        const signed = signedBytes(Tag.attestation, attestation.write({ chain, height, root }));
        const isValid = (known?.height === height && known?.root === root) || (await isValidSignature(validator, signed, signature));
        if (isValid) attested.set(validator, { height, root: hash.write(root) });
      }
    };
    // If one source fails, the others may have the attestations.
    for (const source of sources.slice(0, SOURCES_MAX)) await read(source).catch(() => {});
    return attested;
  }

  /** The last snapshot that every running validator has attested. @param {NetworkNode[]} sources */
  async #readDue(sources) {
    for (const source of sources.slice(0, SOURCES_MAX)) {
      try {
        const pictures = (await this.#get(source, '/v1/pictures').catch(unless('not_found')))?.pictures;
        const all = pictures ? [...pictures.earlier, pictures.newest].map(({ height }) => height) : [];
        const [newest = 0, previous = 0] = ascending(all.filter((height) => height <= source.height)).reverse();
        return newest + ARRIVAL_BLOCKS <= source.height ? newest : previous;
      } catch {
        // The next node may answer.
      }
    }
    return Infinity;
  }

  /** @type {(heights: number[], sources: NetworkNode[]) => Promise<import('./roots.js').Roots['headers']>} */
  async #readHeaders(heights, sources) {
    const headers = new Map([...this.roots.headers].filter(([height]) => heights.includes(height)));
    const missing = heights.filter((height) => height >= (this.roots.certifiedFrom ?? Infinity) && !headers.has(height));
    const failed = new Set();
    // The light client needs the fewest steps in ascending order.
    for (const height of ascending(missing.slice(0, HEADERS_MAX))) {
      const having = sources.filter((node) => !failed.has(node) && node.earliest <= height + 1 && height <= node.height);
      for (const source of having.slice(0, SOURCES_MAX)) {
        const fetchBlock = (/** @type {number} */ height, query = '') => this.#get(source, `/v1/light/${height}${query}`);
        const header = await fetchBlock(height)
          .then((block) => this.#light?.verify(block.header, block.certificate, fetchBlock))
          .catch(({ code }) => void (code === 'unreachable' && failed.add(source)));
        if (header?.height !== height) continue;
        headers.set(height, header);
        break;
      }
    }
    return headers;
  }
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
  return { heights: ascending(all), kept };
}
