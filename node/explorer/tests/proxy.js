// A reverse proxy that serves a node under a path prefix, and does not add a missing last slash.

import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { pipeline } from 'node:stream';

/**
 * Serves requests on a free port until the test ends, and returns the URL.
 * @type {(t: import('node:test').TestContext, answer: import('node:http').RequestListener) => Promise<string>}
 */
export async function serve(t, answer) {
  const server = createServer(answer).listen(0, 'localhost');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://localhost:${server.address().port}`;
}

/**
 * Returns the URL of the node behind the proxy, without the last slash.
 * @type {(t: import('node:test').TestContext, node: string, prefix: string) => Promise<string>}
 */
export async function startProxy(t, node, prefix) {
  const origin = await serve(t, (incoming, response) => {
    const { url = '', headers } = incoming;
    if (!url.startsWith(prefix)) return response.writeHead(404).end();
    const outgoing = request(node + url.slice(prefix.length), { headers }, (answer) => {
      response.writeHead(answer.statusCode ?? 500, answer.headers);
      // An error means that one side has gone.
      pipeline(answer, response, () => {});
    });
    outgoing.on('error', () => response.destroy()).end();
    response.on('close', () => outgoing.destroy());
  });
  return origin + prefix;
}
