// The state roots of the nodes at snapshot heights. All must be the one that the block has.

/**
 * @typedef {'same' | 'differs' | 'none'} Agreement `none` if the node has no root of this height
 * @typedef {{ heights: number[], rows: { number: number, cells: Agreement[] }[] }} Comparison the heights ascend
 */

const HEIGHTS = 30;

export class Roots {
  /**
   * The root that the block has, and the roots of the nodes by their URLs.
   * @type {Map<number, { certified?: string, roots: Map<string, string | null> }>}
   */
  #heights = new Map();

  /** Whether the heights before the start are known. */
  hasHistory = false;

  /** @type {(heights: number[]) => void} */
  addHeights(heights) {
    for (const height of heights) if (!this.#heights.has(height)) this.#heights.set(height, { roots: new Map() });
    const kept = [...this.#heights].sort(([a], [b]) => a - b).slice(-HEIGHTS);
    this.#heights = new Map(kept);
  }

  /** @type {(height: number, root: string) => void} */
  certify(height, root) {
    const entry = this.#heights.get(height);
    if (entry) entry.certified = root;
  }

  /** Forgets a height whose block is pruned. @param {number} height */
  remove(height) {
    this.#heights.delete(height);
  }

  /** Null if the node does not have one. @type {(url: string, height: number, root: string | null) => void} */
  add(url, height, root) {
    this.#heights.get(height)?.roots.set(url, root);
  }

  /** The newest height at which the block's root is unknown. */
  get uncertified() {
    return [...this.#heights].findLast(([, { certified }]) => !certified)?.[0];
  }

  /** The newest height at which a node was not asked for its root. @type {(url: string, latest: number) => number | undefined} */
  unasked(url, latest) {
    return [...this.#heights].findLast(([height, { roots }]) => height <= latest && !roots.has(url))?.[0];
  }

  /** Compares the nodes that this page can ask. @type {(nodes: { number: number, url: string | null, isSeen: boolean }[]) => Comparison} */
  compare(nodes) {
    const all = [...this.#heights];
    const rows = nodes.flatMap(({ number, url, isSeen }) => {
      if (url === null || !isSeen) return [];
      const cells = all.map(([, { certified, roots }]) => {
        const root = roots.get(url);
        return !root || !certified ? 'none' : root === certified ? 'same' : 'differs';
      });
      return [{ number, cells: /** @type {Agreement[]} */ (cells) }];
    });
    return { heights: all.map(([height]) => height), rows };
  }
}
