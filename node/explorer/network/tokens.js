// The tokens that the person has entered, each for the node at one URL, and the token of a testnet's link.
//
// A tab keeps them in its session storage. The shared worker has none: it gets them from the tabs, and passes them on to all others.

import { isPlainHttp } from '../../clients/javascript/src/endpoint.js';
import { HOME, isLoopback } from './access.js';

const STORED = 'tintype-tokens';
/** Stands for all nodes on this machine. Those of a testnet share the token of its link. */
export const LOOPBACK = 'loopback';

/** @type {Map<string, string>} */
const tokens = new Map(stored());
/** @type {(() => void)[]} */
const listeners = [];

/** @type {(url: string) => string | undefined} */
export const tokenOf = (url) => tokens.get(url) ?? (URL.canParse(url) && isLoopback(url) ? tokens.get(LOOPBACK) : undefined);

/** Whether others could read a token for this node: in its requests, or by changing this page on its way. @type {(url: string) => boolean} */
export const isExposed = (url) => isPlainHttp(url) || isPlainHttp(HOME);

export const allTokens = () => [...tokens];

/** @type {(listener: () => void) => void} */
export const onTokens = (listener) => void listeners.push(listener);

/** Adds or replaces the tokens of these URLs. @type {(given: [string, string][]) => void} */
export function setTokens(given) {
  if (given.every(([url, token]) => tokens.get(url) === token)) return;
  for (const [url, token] of given) tokens.set(url, token);
  try {
    sessionStorage.setItem(STORED, JSON.stringify(allTokens()));
  } catch {
    // This is the worker, or the browser keeps nothing for this page.
  }
  for (const listener of listeners) listener();
}

/** @type {() => [string, string][]} */
function stored() {
  try {
    return JSON.parse(sessionStorage.getItem(STORED) ?? '[]');
  } catch {
    return [];
  }
}
