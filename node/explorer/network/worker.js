// Serves all tabs of a browser with one watcher. So they share one event stream: browsers allow six connections to a node.

import { Watcher } from './watcher.js';

/** @type {Set<MessagePort>} */
const visibleTabs = new Set();

const watcher = new Watcher((summary) => {
  for (const port of visibleTabs) port.postMessage(summary);
});

/** A tab says whether it is visible. One that is closed says that it is not. */
/** @type {any} */ (globalThis).onconnect = ({ ports: [port] }) => {
  port.onmessage = ({ data: isVisible }) => {
    if (isVisible) visibleTabs.add(port);
    else visibleTabs.delete(port);
    watcher.isWatched = visibleTabs.size > 0;
    if (isVisible) port.postMessage(watcher.summary);
  };
};
