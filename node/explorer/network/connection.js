// Connects a page to the watcher that all tabs share. Where browsers have no shared workers, the page has a watcher of its own.

import { HOME, isLoopback } from './access.js';
import { WORKER_NAME } from './new-remotes.js';
import { allTokens, isExposed, LOOPBACK, setTokens } from './tokens.js';

// `index.html` also names this module, so that the worker starts while the browser still loads the rest of the page.
const worker = startWorker();
let hasFailed = false;
worker?.addEventListener('error', () => (hasFailed = true));
worker?.port.postMessage({ stored: allTokens() });
takeTokenOfLink();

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

/** Moves the token of a link such as `#chain=ID/token=TOKEN` out of the address, so that nobody copies or bookmarks it. */
export function takeTokenOfLink() {
  const [, chain = '', token, rest] = /^#(chain=\w+)?\/?token=([\w-]+)(.*)/.exec(globalThis.location?.hash ?? '') ?? [];
  if (!token) return;
  history.replaceState(null, '', `#${chain}${rest}`);
  // A link cannot agree to plain HTTP for the person.
  if (isExposed(HOME)) return;
  enterToken(HOME, token);
  if (isLoopback(HOME)) enterToken(LOOPBACK, token);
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
