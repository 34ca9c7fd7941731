// Connections that die or break off, to servers that are made up here.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import { request } from '../src/http.js';
import { Client } from '../src/index.js';
import { listen } from './faults.js';

test('a read does not use the connection on which a node has fallen silent', async (t) => {
  const words = 'req -x509 -newkey ed25519 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1 -keyout - -out -';
  const pem = execFileSync('openssl', words.split(' '), { encoding: 'utf8', stdio: 'pipe' });
  setDefaultCACertificates([pem.slice(pem.indexOf('-----BEGIN CERTIFICATE'))]);
  const server = createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, (_, response) => response.end('7'));
  const port = await listen(t, server);
  const sockets = [];
  const relay = createServer((socket) => {
    sockets.push(socket);
    socket.pipe(connect(port, '127.0.0.1').on('error', () => {})).pipe(socket);
  });
  const node = `https://127.0.0.1:${await listen(t, relay)}`;
  assert.equal(await request(node, '/'), 7);
  // The connection is free again after this turn.
  await new Promise(setImmediate);

  const [dead] = sockets;
  dead.unpipe().resume();
  const limit = new AbortController();
  const lost = assert.rejects(request(node, '/', undefined, limit.signal), { code: 'unreachable' });
  await once(dead, 'data');
  limit.abort();
  await lost;
  assert.equal(await request(node, '/'), 7);
});

const BROKEN = {
  'short of its length': '200 OK\r\nContent-Length: 99\r\n\r\n{"height":',
  'in a chunk': '200 OK\r\nTransfer-Encoding: chunked\r\n\r\n20\r\n{"height":',
  'without a length': '200 OK\r\n\r\n{"height":',
  'before its body': '200 OK\r\n\r\n',
  'in an error': '404 Not Found\r\nContent-Length: 99\r\n\r\n{"error":',
  'in a denial': '401 Unauthorized\r\nContent-Length: 99\r\n\r\n',
  'in an error without a length': '413 Too Large\r\n\r\n{"error":',
};

for (const [name, text] of Object.entries(BROKEN)) {
  test(`a response that breaks off ${name} counts as lost`, async (t) => {
    const answers = [text, '200 OK\r\nConnection: close\r\n\r\n7'];
    const server = createServer((socket) => socket.once('data', () => socket.end(`HTTP/1.1 ${answers.shift() ?? text}`)));
    const node = `http://127.0.0.1:${await listen(t, server)}`;
    assert.equal(await new Client(node).get('/v1/status'), 7);
    await assert.rejects(new Client(node).get('/v1/status'), { code: 'unreachable' });
    await assert.rejects(request(node, '/v1/transactions', []), { code: 'unreachable' });
  });
}
