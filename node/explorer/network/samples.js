// The last hour of the charts. The node keeps it, but one that has just started has nothing yet. Then the charts show
// what this page has seen itself.

/** @typedef {{ time: number, height: number, transactions: number, mempool: number, memory_bytes?: number, latency_ms?: number }} Sample */
/** @typedef {import('../drawings/chart.js').Point} Point */

const OWN_INTERVAL_MS = 1000;
const KEPT = 720;
const REFRESH_MS = 10_000;
/** With fewer samples, the node has just started. */
const ENOUGH = 3;

export class Samples {
  /** Those of the node, and those of this page. The oldest one comes first. @type {Sample[]} */
  #kept = [];
  /** @type {Sample[]} */
  #own = [];
  #askAt = 0;

  /** Asks the node from time to time. @type {(client: Client) => Promise<void>} */
  async refresh(client) {
    if (Date.now() < this.#askAt) return;
    this.#askAt = Date.now() + REFRESH_MS;
    try {
      this.#kept = (await client.get('/v1/charts')).samples;
    } catch (/** @type {any} */ error) {
      if (error.code === 'not_found') this.#askAt = Infinity;
    }
  }

  /** @type {(summary: Summary) => void} */
  observe({ now, height, speed, nodes }) {
    const last = this.#own.at(-1)?.time ?? 0;
    if (height === 0 || now < last + OWN_INTERVAL_MS) return;
    const mempool = Math.max(...nodes.map(({ waiting }) => waiting), 0);
    const sample = { time: now, height, transactions: (speed.transactions * (now - last)) / 1000, mempool };
    this.#own = [...this.#own, sample].slice(-KEPT);
  }

  /** Whether this is only what was seen since the page was opened. */
  get isOwn() {
    return this.#kept.length < ENOUGH;
  }

  get #samples() {
    return this.isOwn ? this.#own : this.#kept;
  }

  /** The time of the first point, and that of the one which will come next. */
  get period() {
    const times = this.#samples.map(({ time }) => time);
    const [before = 0, last = before] = times.slice(-2);
    return [times[1] ?? last, 2 * last - before];
  }

  /**
   * The points of a line. `value` gets a sample, and the seconds since the one before.
   * @type {(value: (sample: Sample, seconds: number) => number) => Point[]}
   */
  points(value) {
    const samples = this.#samples;
    return samples.slice(1).map((sample, index) => ({
      time: sample.time,
      value: value(sample, Math.max(sample.time - samples[index].time, 1) / 1000),
    }));
  }

  /** The milliseconds between blocks. While no block comes, this is the time since the last one. @type {() => Point[]} */
  blockTimes() {
    let [last] = this.#samples;
    return this.#samples.slice(1).map((sample) => {
      const value = (sample.time - last.time) / Math.max(sample.height - last.height, 1);
      if (sample.height !== last.height) last = sample;
      return { time: sample.time, value };
    });
  }
}
