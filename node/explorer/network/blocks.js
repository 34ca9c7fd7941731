// The last blocks of the chain: how fast they come, and how they are drawn.

/**
 * `sent` counts neither the reports of nodes nor pages of receipts.
 * @typedef {{ height: number, hash: string, proposer: string, round: number, time: number, transactions: number, sent: number }} Block
 * @typedef {{ from: number, to: number, transactions: number, proposers: { address: string, transactions: number }[] }} Bar the blocks from
 *   one height to another, newest first, and how many transactions each proposer had in them
 */

const BARS = 40;
/** How many blocks a bar can have. A fast chain has several in a bar, because nobody can follow dozens of bars in a second. */
const BLOCKS_PER_BAR = [1, 5, 10, 20, 50];
const BARS_PER_SECOND_MAX = 4;
const KEPT = BARS * 50;
/** Speeds are averages over this time. */
const PERIOD_MS = 10_000;

export class Blocks {
  /** The oldest one comes first. @type {Block[]} */
  #blocks = [];
  #blocksPerBar = 1;
  /** When the last one arrived here. */
  arrived = 0;

  /** @type {(block: import('../../clients/javascript/src/block-event.js').BlockEvent, now: number) => void} */
  add({ height, hash, proposer, round, time, transactions, reports }, now) {
    if (height <= (this.last?.height ?? 0)) return;
    this.#blocks.push({ height, hash, proposer, round, time, transactions, sent: transactions - reports });
    if (this.#blocks.length > 2 * KEPT) this.#blocks.splice(0, KEPT);
    this.arrived = now;
  }

  get last() {
    return this.#blocks.at(-1);
  }

  /** The newest one comes first. @type {(length: number) => Block[]} */
  newest(length) {
    return this.#blocks.slice(-length).reverse();
  }

  /** Blocks and transactions per second. @type {(now: number) => { blocks: number, transactions: number }} */
  speed(now) {
    const last = this.last;
    const idle = now - this.arrived;
    if (!last || idle > PERIOD_MS) return { blocks: 0, transactions: 0 };
    // The clock of the network and that of the browser may differ. So the time since the last block is measured here, and the rest there.
    const start = last.time + idle - PERIOD_MS;
    const first = this.#blocks.findLastIndex(({ time }) => time <= start) + 1;
    const recent = this.#blocks.slice(first);
    const seconds = (first > 0 ? PERIOD_MS : Math.max(last.time + idle - this.#blocks[0].time, 1000)) / 1000;
    // A pause of the same length between all blocks gives the same speed, whether one has just come or is due.
    const pause_ms = (last.time - (recent[0]?.time ?? 0)) / (recent.length - 1);
    const isSteady = recent.length > 2 && idle < 2 * pause_ms;
    const transactions = recent.reduce((sum, { sent }) => sum + sent, 0);
    return { blocks: isSteady ? 1000 / pause_ms : recent.length / seconds, transactions: transactions / seconds };
  }

  /** @type {(now: number) => Bar[]} */
  bars(now) {
    const speed = this.speed(now).blocks;
    // A little slower does not change the drawing at once, so it does not jump back and forth.
    const fits = (size) => speed / size <= BARS_PER_SECOND_MAX * (size < this.#blocksPerBar ? 0.6 : 1);
    this.#blocksPerBar = BLOCKS_PER_BAR.find(fits) ?? 50;
    /** @type {Bar[]} */
    const bars = [];
    for (let index = this.#blocks.length - 1; index >= 0; index--) {
      const { height, proposer, sent } = this.#blocks[index];
      const from = height - ((height - 1) % this.#blocksPerBar);
      let bar = bars.at(-1);
      if (bar?.from !== from) {
        if (bars.length === BARS) break;
        bar = { from, to: height, transactions: 0, proposers: [] };
        bars.push(bar);
      }
      bar.transactions += sent;
      const part = bar.proposers.find(({ address }) => address === proposer);
      if (part) part.transactions += sent;
      else bar.proposers.push({ address: proposer, transactions: sent });
    }
    return bars;
  }
}
