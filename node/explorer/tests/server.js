// Serves the page from this folder, so that a change needs no new build of the node. See README.md.

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createServer, request } from 'node:http';
import { pipeline } from 'node:stream';
import { pathToFileURL } from 'node:url';

const TYPES = { html: 'text/html; charset=utf-8', css: 'text/css', js: 'text/javascript', svg: 'image/svg+xml' };
const [, SCRIPT] = /<script>(.*)<\/script>/.exec(await readFile(new URL('../index.html', import.meta.url), 'utf8')) ?? [];
/** The same as that of the nodes, but for all ports of this machine. */
const POLICY =
  `default-src 'none'; script-src 'self' 'sha256-${createHash('sha256').update(SCRIPT).digest('base64')}'; ` +
  "style-src 'self'; img-src 'self' data:; connect-src 'self' http://127.0.0.1:*; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

/**
 * Starts the server. It passes requests for the API to the first node.
 * @param {{ http: string }[]} nodes can be filled later
 * @param {number} [port] any free one by default
 */
export async function startServer(nodes, port = 0) {
  const server = createServer(async (incoming, response) => {
    const path = new URL(incoming.url ?? '/', 'http://localhost').pathname;
    response.setHeader('Content-Security-Policy', POLICY);
    if (path.startsWith('/v1/')) return forward(incoming, response, nodes[0].http);
    const file = path === '/' ? '../index.html' : `../..${path}`;
    if (!/^\/($|explorer\/|clients\/)/.test(path)) return response.writeHead(404).end();
    try {
      const content = await readFile(new URL(file, import.meta.url));
      response.setHeader('Content-Type', TYPES[file.split('.').at(-1)]).end(content);
    } catch {
      response.writeHead(404).end();
    }
  });
  await new Promise((resolve) => server.listen(port, 'localhost', () => resolve(null)));
  return {
    url: `http://localhost:${server.address().port}`,
    stop: () => server.closeAllConnections() ?? server.close(),
  };
}

/** @type {(incoming: import('node:http').IncomingMessage, response: import('node:http').ServerResponse, node: string) => void} */
function forward(incoming, response, node) {
  const { origin, host, ...headers } = incoming.headers;
  const outgoing = request(node + incoming.url, { headers }, (answer) => {
    response.writeHead(answer.statusCode ?? 500, answer.headers);
    // An error means that one side has gone.
    pipeline(answer, response, () => {});
  });
  // As if the page came from the node itself: when that is down, nothing answers.
  outgoing.on('error', () => response.destroy()).end();
  response.on('close', () => outgoing.destroy());
}

if (import.meta.url === pathToFileURL(process.argv[1]).href) {
  const nodes = [{ http: process.argv[2] }];
  console.log((await startServer(nodes, Number(process.env.PORT ?? 8123))).url);
}
