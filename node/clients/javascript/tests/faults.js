// Disturbs the requests of a test.

import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';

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
 * Changes the events of streams, or drops those for which `change` returns null.
 * @param {import('node:test').TestContext} t
 * @param {(event: any, url: string) => unknown} change
 * @param {(url: string) => string} route the URL that answers
 */
export function alterEvents(t, change, route = (url) => url) {
  interceptFetch(t, async (url, options, next) => {
    const response = await next(route(url), options);
    if (!url.includes('/v1/events') || !response.ok) return response;
    const lines = createInterface({ input: Readable.fromWeb(response.body).on('error', () => {}) }).on('error', () => {});
    const changed = async function* () {
      for await (const line of lines) {
        const event = line.startsWith('data:') && JSON.parse(line.slice('data:'.length));
        if (event && change(event, url) !== null) yield Buffer.from(`data: ${JSON.stringify(event)}\n\n`);
      }
    };
    return new Response(ReadableStream.from(changed()));
  });
}

/**
 * Runs a server on loopback until the test ends, and returns its port.
 * @param {import('node:test').TestContext} t
 * @param {import('node:net').Server} server
 */
export async function listen(t, server) {
  const sockets = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return server.address().port;
}
