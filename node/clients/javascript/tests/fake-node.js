// The fake node of the client's and the explorer's tests.
//
// `interceptFetch` and the functions built on it change what a real node answers to this process.
// `serve` and `forward` make up a node or a proxy for any client, such as a browser. `listen` and
// `serveBytes` are for tests about the bytes on the wire.

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { createServer as createRawServer } from 'node:net';
import { createInterface } from 'node:readline';
import { pipeline, Readable } from 'node:stream';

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
export async function listen(t, server, host = '127.0.0.1') {
  const sockets = [];
  server.on('connection', (socket) => sockets.push(socket.on('error', () => {})));
  await once(server.listen(0, host), 'listening');
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  return server.address().port;
}

/**
 * Answers HTTP requests until the test ends, and returns the URL.
 * @type {(t: import('node:test').TestContext, answer: import('node:http').RequestListener, host?: string) => Promise<string>}
 */
export const serve = async (t, answer, host = '127.0.0.1') => `http://${host}:${await listen(t, createServer(answer), host)}`;

/**
 * Answers each connection with the bytes that `answer` returns, and closes it. Returns the URL.
 * @type {(t: import('node:test').TestContext, answer: () => string | Uint8Array) => Promise<string>}
 */
export async function serveBytes(t, answer) {
  const server = createRawServer((socket) => socket.once('data', () => socket.end(answer())));
  return `http://127.0.0.1:${await listen(t, server)}`;
}

/**
 * Answers with what a GET request to `url` returns. If that node is down, nothing answers.
 * @type {(url: string, headers: import('node:http').IncomingHttpHeaders, response: import('node:http').ServerResponse) => void}
 */
export function forward(url, headers, response) {
  const outgoing = request(url, { headers }, (answer) => {
    response.writeHead(answer.statusCode ?? 500, answer.headers);
    // An error means that one side has gone.
    pipeline(answer, response, () => {});
  });
  outgoing.on('error', () => response.destroy()).end();
  response.on('close', () => outgoing.destroy());
}
