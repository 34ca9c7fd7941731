// Repeats steps with pauses between them. While no page is visible, the pauses are long.

const HIDDEN_MS = 10_000;

export class Repeater {
  #isWatched = true;
  #events = new EventTarget();

  /** Whether a page is visible. Once one is again, all pauses end. @param {boolean} isWatched */
  set isWatched(isWatched) {
    if (isWatched && !this.#isWatched) this.wake();
    this.#isWatched = isWatched;
  }

  /** Ends all pauses. */
  wake() {
    this.#events.dispatchEvent(new Event('watched'));
  }

  /**
   * Repeats a step until it returns false. If it fails, it is tried again.
   * @type {(pause_ms: number, step: () => Promise<unknown>) => Promise<void>}
   */
  async repeat(pause_ms, step) {
    while ((await step().catch(() => true)) !== false) await this.pause(pause_ms);
  }

  /** @type {(ms: number) => Promise<void>} */
  pause(ms) {
    return new Promise((resolve) => {
      const end = () => {
        clearTimeout(timer);
        this.#events.removeEventListener('watched', end);
        resolve();
      };
      const timer = setTimeout(end, this.#isWatched ? ms : Math.max(ms, HIDDEN_MS));
      this.#events.addEventListener('watched', end);
    });
  }
}
