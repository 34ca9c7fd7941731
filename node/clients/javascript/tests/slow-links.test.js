// Requests on a slow link, and the sender on a chain that commits little at a time. The clock is simulated.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Evidence, FOR_SENDERS } from '../src/evidence.js';
import { hash, Tag } from '../src/hash.js';
import { request } from '../src/http.js';
import { Client, Key } from '../src/index.js';
import { interceptFetch } from './fake-node.js';

/** Returns a function that lets milliseconds pass. */
function simulateTime(t) {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  return (ms) => t.mock.timers.tick(ms);
}

test('an answer may take long if it keeps arriving, but may not trickle', async (t) => {
  const pass = simulateTime(t);
  interceptFetch(t, async (url, { signal }) => {
    let seconds = 0;
    const pull = (stream) => {
      pass(1000);
      signal.throwIfAborted();
      stream.enqueue(Buffer.from(++seconds < 60 ? ' '.repeat(url.endsWith('slow') ? 10_000 : 100) : '7'));
      if (seconds === 60) stream.close();
    };
    return new Response(new ReadableStream({ pull }, { highWaterMark: 0 }));
  });
  assert.equal(await request('http://unused', '/slow'), 7);
  await assert.rejects(request('http://unused', '/trickling'), { code: 'unreachable' });
});

test('a long backlog is sent once, a little at a time, and does not time out', async (t) => {
  const pass = simulateTime(t);
  const [mempool, blocks, received] = [[], [], []];
  let inFlightMax = 0;
  let waits = 0;
  interceptFetch(t, async (_url, { body }) => {
    const ids = await Promise.all(JSON.parse(body).map((hex) => hash(Tag.transactionId, hex)));
    received.push(...ids);
    inFlightMax = Math.max(inFlightMax, mempool.push(...ids));
    return Response.json(ids.map((id) => ({ id, status: 'pending' })));
  });
  // This chain has no proofs. Every other wait ends without a block.
  t.mock.method(Evidence.prototype, 'waitFor', async (_url, id) => {
    pass(2000);
    if (++waits % 2) return { answer: { id, status: 'pending' } };
    return { answer: { id, status: 'committed', height: blocks.push(mempool.splice(0, 2)) }, included: { count: 2 } };
  });
  const chain = 'c1'.repeat(32);
  const client = Object.assign(new Client('http://unused'), { ask: (attempt) => attempt('http://unused').catch(() => {}) });
  Object.assign(client[FOR_SENDERS]().reader, {
    chain: async () => chain,
    account: async () => ({ nonce: blocks.flat().length, height: blocks.length }),
    block: async (height) => ({ chain, height, transactions: blocks[height - 1], outcomes: ['applied', 'applied'] }),
  });
  const sender = client.sender(await Key.create());
  const put = (_, index) => sender.send({ kind: 'put', space: 'notes', key: `${index}`, value: 'x'.repeat(20_000) });
  await Promise.all(Array.from({ length: 50 }, put));
  assert.equal(received.length, 50);
  assert.ok(inFlightMax < 20, `${inFlightMax}`);
});
