// Follows events from nodes that are made up here, so that they fail at the worst moments.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { Client } from '../src/index.js';
import { interceptFetch, serve } from './fake-node.js';

/** The highest block that any node has sent. */
let reached = 0;

/**
 * A node with at least 100 blocks. `stream` sends its events.
 * @param {import('node:test').TestContext} t
 * @param {(from: number, response: import('node:http').ServerResponse, query: URLSearchParams) => void} stream
 */
function startNode(t, stream) {
  t.after(() => (reached = 0));
  return serve(t, (request, response) => {
    const url = new URL(request.url ?? '', 'http://node');
    if (url.pathname.startsWith('/v1/light')) return response.end(JSON.stringify({ header: {}, certificate: { block: HASH } }));
    if (url.pathname === '/v1/status') return response.end(JSON.stringify({ height: Math.max(100, reached), block_hash: HASH, block_time: Date.now() }));
    response.flushHeaders();
    stream(Number(url.searchParams.get('from')), response, url.searchParams);
  });
}

const HASH = 'ab'.repeat(32);
/** @type {(event: object) => string} */
const sent = (event) => `data: ${JSON.stringify(event)}\n\n`;
/** @type {(height: number) => object} */
const blockAt = (height) => ({ event: 'block', height, hash: HASH, time: height, transactions: 0, transaction_ids: [], details: [] });
/** @param {number} height */
function block(height) {
  reached = Math.max(reached, height);
  return `event: block\nid: ${height}\n${sent(blockAt(height))}`;
}

/**
 * The heights of the first events.
 * @param {AsyncIterable<any>} events
 * @param {number} count
 */
async function heights(events, count) {
  const found = [];
  for await (const event of events) {
    found.push(event.height);
    if (found.length === count) break;
  }
  return found;
}

const upTo = (/** @type {number} */ from, /** @type {number} */ to) => Array.from({ length: to - from + 1 }, (_, index) => from + index);

test('another node continues without a gap or a repeat', async (t) => {
  let connections = 0;
  const failing = await startNode(t, (from, response) => {
    connections++;
    // Ends in the middle of an event.
    response.end(
      upTo(from, from + 4)
        .map(block)
        .join('')
        .slice(0, -30),
    );
  });
  const repeating = await startNode(t, (from, response) => {
    connections++;
    // Repeats blocks that the client has.
    response.end(
      upTo(from - 2, from + 2)
        .map(block)
        .join(''),
    );
  });
  assert.deepEqual(await heights(new Client([failing, repeating]).events(), 30), upTo(101, 130));
  assert.ok(connections > 3);
  assert.deepEqual(await heights(new Client([repeating, failing]).events({ from: 5 }), 20), upTo(5, 24));
});

test('filters are part of the request, and a signal ends the stream', async (t) => {
  /** @type {any} */
  let asked;
  const node = await startNode(t, (from, response, query) => {
    asked = Object.fromEntries(query);
    response.write(block(from));
  });
  const controller = new AbortController();
  const events = new Client(node).events({ space: 'notes', key: 'a&b', signal: controller.signal });
  assert.equal((await events.next()).value?.height, 101);
  assert.deepEqual(asked, { from: '101', space: 'notes', key: 'a&b' });
  const end = events.next();
  controller.abort();
  assert.equal((await end).done, true);
});

const pruned = () => Response.json({ error: { code: 'pruned', message: 'gone', help: 'ask for a later height' } }, { status: 410 });

test('blocks that no node has any more are an error', async (t) => {
  t.mock.method(globalThis, 'fetch', async () => pruned());
  await assert.rejects(new Client(['http://a', 'http://b']).events({ from: 1 }).next(), { code: 'pruned', help: 'ask for a later height' });
});

test('a node that does not answer may have the blocks that others have deleted', async (t) => {
  const node = await startNode(t, (from, response) => response.write(block(from)));
  let requests = 0;
  interceptFetch(t, async (url, options, next) => {
    if (url.startsWith('http://pruned')) return pruned();
    if (requests++ === 0) throw new Error('the node is down');
    return next(url, options);
  });
  assert.deepEqual(await heights(new Client(['http://pruned', node]).events({ from: 5 }), 1), [5]);
});

test('a node that never answers does not hide that the others have deleted the blocks', async (t) => {
  const { setTimeout } = globalThis;
  t.mock.method(globalThis, 'setTimeout', (/** @type {() => void} */ callback) => setTimeout(callback));
  let requests = 0;
  interceptFetch(t, async (url) => {
    requests++;
    if (url.startsWith('http://pruned')) return pruned();
    throw new Error('the node is down');
  });
  await assert.rejects(new Client(['http://pruned', 'http://down']).events({ from: 5 }).next(), { code: 'pruned' });
  assert.ok(requests > 20);
});

test('only a line feed ends a line, wherever the bytes are cut', async (t) => {
  const message = 'a\u2028b\u2029c\u0085d';
  const text = `: comment\r\n\r\nid: 7\n\n${sent({ event: 'alarm', alarm: 'x', message }).replace(',', ',\ndata:').replaceAll('\n', '\r\n')}`;
  const node = await startNode(t, () => {});
  interceptFetch(t, async (url, options, next) =>
    url.includes('/events') ? new Response(ReadableStream.from(Array.from(Buffer.from(text), (byte) => Uint8Array.of(byte)))) : next(url, options),
  );
  await using events = new Client(node).events({ from: 5, signal: AbortSignal.timeout(20_000) });
  assert.deepEqual((await events.next()).value, { event: 'alarm', alarm: 'x', message, verified: false });
});

test('an unreadable event is an error, unless another node has it', async (t) => {
  const honest = await startNode(t, (from, response) => response.write(block(from)));
  const details = [null];
  for (const wrong of ['data: {"event":\n\n', 'data: 7\n\n', sent({ ...blockAt(6), height: '6' }), sent({ ...blockAt(6), details: null }), sent({ ...blockAt(6), details })]) {
    const faulty = await startNode(t, (from, response) => response.write(block(5) + wrong + block(7)));
    const follow = (/** @type {string[]} */ ...nodes) => heights(new Client(nodes).events({ from: 5, details: true, signal: AbortSignal.timeout(20_000) }), 2);
    await assert.rejects(follow(faulty), { code: 'bad_answer', message: /unreadable event/ }, wrong);
    assert.deepEqual(await follow(faulty, honest), [5, 6]);
  }
});

test('a node whose streams break off is left', async (t) => {
  const breaking = await startNode(t, (from, response) => response.write(block(from).slice(0, -9), () => response.destroy()));
  const honest = await startNode(t, (from, response) => response.write(block(from)));
  assert.deepEqual(await heights(new Client([breaking, honest]).events({ from: 5, signal: AbortSignal.timeout(20_000) }), 1), [5]);
});

test('a stream continues after a position, and refuses what is none', async (t) => {
  const client = new Client(await startNode(t, (from, response) => response.write(block(from))));
  await using events = client.events({ from: 5 });
  const { value: event } = await events.next();
  assert.deepEqual([event.position, event.verified], [`5:${HASH}:5`, false]);
  for (const after of [event.position, event, { height: 5, hash: HASH, time: 5 }]) assert.deepEqual(await heights(client.events({ after }), 1), [6]);
  assert.deepEqual(await heights(client.events({ after: `${event.position}:3:0` }), 1), [5]);
  assert.deepEqual(await heights(client.events({ after: null }), 1), [101]);
  for (const after of [undefined, '', '5', 5, `${event.position}:3`, {}, { ...event, position: null }]) {
    await assert.rejects(client.events({ after }).next(), { code: 'bad_request', help: /position/ }, `${after}`);
  }
  await assert.rejects(client.events({ after: `5:${'cd'.repeat(32)}:5` }).next(), { code: 'chain_went_back' });
});

test('undone blocks stop a stream that has only a height', async (t) => {
  const alarm = sent({ event: 'alarm', alarm: 'blocks_undone', height: 4, subject: '3', message: 'a restore undid blocks 3 to 9' });
  const client = new Client(await startNode(t, (from, response) => response.end((from > 3 ? alarm : '') + block(from))));
  await assert.rejects(client.events({ from: 5 }).next(), { code: 'chain_went_back', message: /undid/, help: /`from: 3`/ });
  assert.deepEqual(await heights(client.events({ from: 3 }), 3), [3, 4, 5]);
  assert.deepEqual(await heights(client.events({ after: `4:${HASH}:4` }), 1), [5]);
});

test('a stream that waits ends in each usual way, and frees its connection', async (t) => {
  for (const end of [({ events }) => events.close(), ({ events }) => events[Symbol.asyncDispose](), ({ events }) => events.return(), ({ client }) => client.close()]) {
    const { promise: connected, resolve } = Promise.withResolvers();
    const client = new Client(await startNode(t, (from, response) => resolve({ closed: once(response, 'close') })));
    const events = client.events({ from: 5 });
    const waiting = events.next();
    const { closed } = await connected;
    await end({ events, client });
    assert.equal((await waiting).done, true);
    await closed;
  }
});
