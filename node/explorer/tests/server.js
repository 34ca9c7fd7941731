// Serves the page from this folder, so that a change needs no new build of the node. See README.md.

import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { forward } from '../../clients/javascript/tests/fake-node.js';

const TYPES = { html: 'text/html; charset=utf-8', css: 'text/css', js: 'text/javascript', svg: 'image/svg+xml' };
const [, SCRIPT] = /<script>(.*)<\/script>/.exec(await readFile(new URL('../index.html', import.meta.url), 'utf8')) ?? [];
/** The same as that of the nodes, but for all ports of this machine. */
const POLICY =
  `default-src 'none'; script-src 'self' 'sha256-${createHash('sha256').update(SCRIPT).digest('base64')}'; ` +
  "style-src 'self'; img-src 'self' data:; connect-src 'self' http://127.0.0.1:*; frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

/**
 * Starts the server. It passes requests for the API to the first node.
 * @param {{ http: string }[]} nodes can be filled later
 * @param {{ port?: number, scripts?: Map<string, string> }} [options] `scripts` replace files, by their paths
 */
export async function startServer(nodes, { port = 0, scripts = new Map() } = {}) {
  const server = createServer(async (incoming, response) => {
    const path = new URL(incoming.url ?? '/', 'http://localhost').pathname;
    response.setHeader('Content-Security-Policy', POLICY);
    // As if the page came from the node itself.
    const { origin, host, ...headers } = incoming.headers;
    if (path.startsWith('/v1/')) return forward(nodes[0].http + incoming.url, headers, response);
    if (scripts.has(path)) return response.setHeader('Content-Type', TYPES.js).end(scripts.get(path));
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

if (import.meta.main) {
  const nodes = [{ http: process.argv[2] }];
  console.log((await startServer(nodes, { port: Number(process.env.PORT ?? 8123) })).url);
}
