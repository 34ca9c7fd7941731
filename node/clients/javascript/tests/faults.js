// Disturbs the requests of a test.

const realFetch = globalThis.fetch;

/**
 * Replaces `fetch` until the test ends. `change` gets each request, and can send it with `next`.
 * @param {import('node:test').TestContext} t
 * @param {(url: string, options: any, next: typeof fetch) => Promise<Response>} change
 */
export function interceptFetch(t, change) {
  globalThis.fetch = /** @type {any} */ ((/** @type {string} */ url, /** @type {any} */ options) => change(url, options, realFetch));
  t.after(() => void (globalThis.fetch = realFetch));
}

/**
 * Changes the JSON of successful answers and errors.
 * @param {import('node:test').TestContext} t
 * @param {(answer: any, url: string) => void} change
 */
export function alterAnswers(t, change) {
  interceptFetch(t, async (url, options, next) => {
    const response = await next(url, options);
    const answer = await response.json();
    change(answer, url);
    return Response.json(answer, { status: response.status });
  });
}

/**
 * Makes the node at `old` answer like release 0.1.7, which has no paths of transactions.
 * @param {import('node:test').TestContext} t
 * @param {string} old
 * @param {string} real the node that answers for it
 */
export function asOldNode(t, old, real = old) {
  const refusal = (/** @type {string} */ code, /** @type {number} */ status) => Response.json({ error: { code, message: code } }, { status });
  interceptFetch(t, async (url, options, next) => {
    if (!url.startsWith(old)) return next(url, options);
    if (url.includes('/nonces/')) return refusal('not_found', 404);
    return /\/transactions.*proof=/.test(url) ? refusal('bad_request', 400) : next(url.replace(old, real), options);
  });
}
