// Serves all tabs of a browser with one watcher. So they share one event stream: browsers allow six connections to a node.

import { allTokens, onTokens, setTokens } from './tokens.js';
import { Watcher } from './watcher.js';

/** @type {Set<MessagePort>} */
const visibleTabs = new Set();

const watcher = new Watcher((summary) => {
  for (const port of visibleTabs) port.postMessage(summary);
});

onTokens(() => {
  for (const port of visibleTabs) port.postMessage({ tokens: allTokens() });
});

/** A tab says which tokens it has, and whether it is visible. One that is closed says that it is not. */
/** @type {any} */ (globalThis).onconnect = ({ ports: [port] }) => {
  port.onmessage = ({ data }) => {
    // What a tab has stored may be older than what another one has entered.
    if (typeof data === 'object') return setTokens(data.entered ?? [...new Map([...data.stored, ...allTokens()])]);
    const isVisible = data;
    if (isVisible) visibleTabs.add(port);
    else visibleTabs.delete(port);
    watcher.isWatched = visibleTabs.size > 0;
    if (!isVisible) return;
    port.postMessage({ tokens: allTokens() });
    port.postMessage(watcher.summary);
  };
};
