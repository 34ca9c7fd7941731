// The state roots that `root-reader.js` has gathered, and the verdicts that follow from them.

import { verdicts } from './verdict.js';

const SNAPSHOTS_MAX = 30;
/** Each cell costs a request, so more nodes are compared at fewer snapshots. */
const CELLS_MAX = 240;
const DISPUTED_MAX = 8;

export class Roots {
  /** @type {number[]} */
  snapshots = [];
  /** Whether the snapshots before the start are known. */
  hasHistory = false;
  /** The newest height at which the nodes were compared. */
  newest = 0;
  /** Unset without cryptography. @type {number | undefined} */
  certifiedFrom;
  /** Verified headers by height. @type {Map<number, { state_root: string, time: number }>} */
  headers = new Map();
  /** By URL and height. Null if the node has no such root. @type {Map<string | null, Map<number, string | null>>} */
  claimed = new Map();
  /** Verified attestations by public key. @type {Map<string | null, { height: number, root: string }>} */
  attested = new Map();
  /** A validator whose attestation is below this snapshot height may have halted. */
  due = 0;

  /** @type {(heights: number[]) => void} */
  addHeights(heights) {
    this.snapshots = ascending([...this.snapshots, ...heights]).slice(-SNAPSHOTS_MAX);
  }

  /** @type {(nodes: NetworkNode[]) => number[]} */
  comparedSnapshots(nodes) {
    return this.snapshots.slice(-Math.ceil(CELLS_MAX / nodes.length));
  }

  /**
   * The verdicts by all heights, or by `only` one. What a node said before it stopped answering
   * applies to that height, but says nothing about the node now.
   * @type {(nodes: NetworkNode[], only?: number) => import('./verdict.js').Verdict[]}
   */
  verdicts(nodes, only) {
    const isNow = only === undefined;
    const isWanted = (/** @type {number | undefined} */ height) => isNow || height === only;
    // A node without new blocks may have missed that a validator has diverged.
    const isOutdated = !hasCurrentNode(nodes);
    const claims = nodes.map(({ url, public_key, answers, divergedAt, absence }) => {
      const attested = !answers && this.attested.get(public_key);
      const roots = answers || !isNow ? [...(this.claimed.get(url) ?? [])] : [];
      if (attested) roots.push([attested.height, attested.root]);
      return /** @type {import('./verdict.js').Claims} */ ({
        roots: Object.fromEntries(roots.filter(([height, root]) => root && isWanted(height))),
        source: answers ? 'api' : 'attestation',
        diverged_at: isWanted(divergedAt) ? divergedAt : undefined,
        is_witness: answers,
        is_absent: isNow && (isOutdated || Boolean(absence) || Boolean(attested && attested.height < this.due)),
      });
    });
    const certified = Object.fromEntries([...this.headers].map(([height, header]) => [height, header.state_root]));
    return verdicts({ certified, certified_from: this.certifiedFrom, nodes: claims });
  }

  /** The result of each node at the snapshots, the disputed heights and the newest height. @param {NetworkNode[]} nodes */
  columns(nodes) {
    const disputed = ascending(nodes.flatMap((node) => differsAt(node) ?? [])).slice(0, DISPUTED_MAX);
    const heights = ascending([...this.comparedSnapshots(nodes), ...disputed, this.newest]).filter((height) => height > 0);
    return heights.map((height) => ({ height, results: this.verdicts(nodes, height).map(({ result }) => result) }));
  }
}

/** @type {(nodes: NetworkNode[]) => boolean} */
export const hasCurrentNode = (nodes) => nodes.some((node) => node.isCurrent && !node.standsStill);

/** @type {(node: NetworkNode) => number | undefined} */
export const differsAt = ({ verdict }) => (verdict.result === 'differs' ? verdict.height : undefined);

/** @type {(heights: number[]) => number[]} */
export const ascending = (heights) => [...new Set(heights)].sort((a, b) => a - b);
