// The tokens that the person has entered, each for the node at one URL.
//
// A tab keeps them in its session storage. The shared worker has none: it gets them from the tabs, and passes them on to all others.

const STORED = 'tintype-tokens';

/** @type {Map<string, string>} */
const tokens = new Map(stored());
/** @type {(() => void)[]} */
const listeners = [];

/** @type {(url: string) => string | undefined} */
export const tokenOf = (url) => tokens.get(url);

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
