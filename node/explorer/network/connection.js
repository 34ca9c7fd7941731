// Connects a page to the watcher that all tabs share. Where browsers have no shared workers, the page has a watcher of its own.

import { WORKER_NAME } from './new-remotes.js';
import { allTokens, setTokens } from './tokens.js';

// `index.html` also names this module, so that the worker starts while the browser still loads the rest of the page.
const worker = startWorker();
let hasFailed = false;
worker?.addEventListener('error', () => (hasFailed = true));
worker?.port.postMessage({ stored: allTokens() });

function startWorker() {
  try {
    return new SharedWorker(new URL('./worker.js', import.meta.url), { type: 'module', name: WORKER_NAME });
  } catch {
    return null;
  }
}

/** Uses a token for the node at a URL, in all tabs. @type {(url: string, token: string) => void} */
export function enterToken(url, token) {
  setTokens([[url, token]]);
  worker?.port.postMessage({ entered: [[url, token]] });
}

const isVisible = () => document.visibilityState === 'visible';

/** @type {(show: (summary: Summary) => void) => void} */
export function watch(show) {
  const watchAlone = async () => {
    const { Watcher } = await import('./watcher.js');
    const watcher = new Watcher(show);
    document.addEventListener('visibilitychange', () => (watcher.isWatched = isVisible()));
  };
  if (worker && !hasFailed) {
    worker.onerror = watchAlone;
    share(worker.port, show);
  } else watchAlone();
}

/** @type {(port: MessagePort, show: (summary: Summary) => void) => void} */
function share(port, show) {
  port.onmessage = ({ data }) => (data.tokens ? setTokens(data.tokens) : show(data));
  const report = () => port.postMessage(isVisible());
  report();
  document.addEventListener('visibilitychange', report);
  addEventListener('pageshow', report);
  addEventListener('pagehide', () => port.postMessage(false));
}
