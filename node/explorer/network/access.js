// Where the page comes from, and why a browser may be unable to ask a node that runs.
//
// A failed request does not tell a page why it failed. So the reason is found in other ways.

/**
 * - `insecure`: a page over HTTPS may not use plain HTTP
 * - `policy`: the node was added after the page got its content security policy
 * - `refused`: something answers, but does not allow this page's origin (CORS)
 * - `local`: the address is one of the node's own host, and the browser is elsewhere
 * - `foreign`: the node has another chain
 * - `locked`: the node wants a token, or another one
 * @typedef {'insecure' | 'policy' | 'refused' | 'local' | 'foreign' | 'locked'} Barrier
 */

/** The URL of the node that serves the page, with the path prefix of a proxy. */
export const HOME = new URL('../..', import.meta.url).href.slice(0, -1);

const PROBE_MAX_MS = 2500;

/** The origins that the content security policy has blocked. @type {Set<string>} */
const blocked = new Set();
globalThis.addEventListener?.('securitypolicyviolation', ({ blockedURI }) => {
  if (blockedURI.startsWith('http')) blocked.add(new URL(blockedURI).origin);
});

/** @type {(url: string) => boolean} */
export const isLoopback = (url) => /^(localhost|127\.[\d.]+|\[::1\])$/.test(new URL(url).hostname);

/**
 * What keeps the page of `home` from a node that has never answered it, if that can be found out.
 * @type {(url: string, home?: string) => Promise<Barrier | null>}
 */
export async function findBarrier(url, home = HOME) {
  if (home.startsWith('https:') && url.startsWith('http:') && !isLoopback(url)) return 'insecure';
  // Such a request needs no permission, and tells only whether an answer came.
  const probe = fetch(`${url}/health`, { mode: 'no-cors', signal: AbortSignal.timeout(PROBE_MAX_MS) });
  if (await probe.catch(() => null)) return 'refused';
  if (blocked.has(new URL(url).origin)) return 'policy';
  return isLoopback(url) && !isLoopback(home) ? 'local' : null;
}
