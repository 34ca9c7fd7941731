// Keeps a slow device from falling behind the watcher.
//
// If summaries arrive faster than the page draws them, they queue up and delay clicks and module
// loading. Each summary is complete, so only the newest one needs to be drawn.

/** The pause after each render, as a multiple of the render time. It lets the browser paint. */
const PAUSE_FACTOR = 2;
const PAUSE_MAX_MS = 2000;

/** @type {(draw: (summary: Summary) => void) => (summary: Summary) => void} */
export function throttle(draw) {
  /** @type {Summary} */
  let newest;
  let isScheduled = false;
  let pauseEnd = 0;

  function drawNewest() {
    isScheduled = false;
    const start = performance.now();
    draw(newest);
    const end = performance.now();
    pauseEnd = end + Math.min(PAUSE_FACTOR * (end - start), PAUSE_MAX_MS);
  }

  return (summary) => {
    newest = summary;
    if (isScheduled) return;
    isScheduled = true;
    setTimeout(drawNewest, Math.max(pauseEnd - performance.now(), 0));
  };
}
