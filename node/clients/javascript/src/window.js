// Limits the bytes that a sender has in flight to what the chain commits in a few seconds.

/** About three seconds on a link that carries 80 kB/s. */
const FIRST_BYTES = 256_000;
const BYTES_MIN = 64_000;
const SPAN_MS = 2000;
/** A transaction takes two to three blocks, so slow blocks need more than `SPAN_MS` in flight. */
const BLOCKS_MIN = 3;
/** The most work in flight. If the sender's own link is the slowest, each request gets into a single block. */
const SPAN_MAX_MS = 10_000;

/** `limit` is what was committed lately. It doubles with each round trip until transactions queue. */
export class SendWindow {
  limit = FIRST_BYTES;
  #since = performance.now();
  #commits = [{ at: this.#since, bytes: FIRST_BYTES }];

  /** @param {number} bytes what one block has committed */
  record(bytes) {
    const now = performance.now();
    this.#commits.push({ at: now, bytes });
    while (this.#commits.length > BLOCKS_MIN && this.#commits[0].at < now - SPAN_MS) {
      this.#since = this.#commits[0].at;
      this.#commits.shift();
    }
    const total = this.#commits.reduce((sum, commit) => sum + commit.bytes, 0);
    this.limit = Math.max(BYTES_MIN, (total * SPAN_MAX_MS) / Math.max(now - this.#since, SPAN_MAX_MS));
  }
}
