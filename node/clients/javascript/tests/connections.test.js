// Connections that die or break off, to servers that are made up here.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { ANSWER_BYTES_MAX, request } from '../src/http.js';
import { Client } from '../src/index.js';
import { listen, serveBytes } from './fake-node.js';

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
    const node = await serveBytes(t, () => `HTTP/1.1 ${answers.shift() ?? text}`);
    assert.equal(await new Client(node).get('/v1/status'), 7);
    await assert.rejects(new Client(node).get('/v1/status'), { code: 'unreachable' });
    await assert.rejects(request(node, '/v1/transactions', []), { code: 'unreachable' });
  });
}

/** A server that sends the same compressed response to each request. */
function gzipNode(t, head, body) {
  const response = Buffer.concat([Buffer.from(`HTTP/1.1 ${head}\r\nContent-Type: application/json\r\nContent-Encoding: gzip\r\nConnection: close\r\n\r\n`), body]);
  return serveBytes(t, () => response);
}

test('a compressed answer is read, and counts as lost if it breaks off or is damaged', async (t) => {
  const answer = { numbers: Array.from({ length: 50_000 }, (_, index) => index) };
  const whole = gzipSync(JSON.stringify(answer));
  assert.deepEqual(await request(await gzipNode(t, '200 OK', whole), '/'), answer);
  const damaged = whole.with(-6, whole.at(-6) ^ 1);
  for (const body of [whole.subarray(0, 5), whole.subarray(0, whole.length >> 1), damaged]) {
    for (const status of ['200 OK', '404 Not Found']) {
      // A proxy that buffers sends the length of the part that it has got.
      for (const length of ['', `\r\nContent-Length: ${whole.length}`, `\r\nContent-Length: ${body.length}`]) {
        const node = await gzipNode(t, status + length, body);
        await assert.rejects(request(node, '/v1/transactions', []), { code: 'unreachable', message: /broke off/ }, `${status}${length}, ${body.length} bytes`);
      }
    }
  }
});

test('the limit on an answer applies after decompression', async (t) => {
  const spaces = gzipSync(Buffer.alloc(ANSWER_BYTES_MAX / 256, ' '));
  // A gzip body can have several members.
  const body = Buffer.concat([...Array(256).fill(spaces), gzipSync('7')]);
  for (const status of ['200 OK', '500 Error']) {
    // A signal replaces the time limit.
    const read = request(await gzipNode(t, status, body), '/', undefined, t.signal);
    await assert.rejects(read, { code: 'unreachable', message: /has over \d+ bytes/ });
  }
});
