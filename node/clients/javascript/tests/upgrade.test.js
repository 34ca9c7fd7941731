// A client while its chain switches from protocol 5 to 6, and to one that it lacks.

import assert from 'node:assert/strict';
import { after as afterAll, before as beforeAll, test } from 'node:test';
import { Client } from '../src/index.js';
import { startTestnet } from './testnet.js';

let testnet;
beforeAll(async () => (testnet = await startTestnet('--validators', '2', '--protocol', '5')));
afterAll(() => testnet?.stop());

/** A record with three started KiB. @type {(key: string) => import('../src/formats.js').Operation} */
const put = (key) => ({ kind: 'put', space: 'notes', key, value: 'x'.repeat(2049) });

test('one client, sender and stream cross the switch', async (t) => {
  // With one node, no answer is older than the one before it.
  const client = new Client(testnet.urls[0], { trust: testnet.genesis });
  const alice = client.sender(await testnet.key('alice'));
  const before = await alice.send([{ kind: 'create_space', space: 'notes', writers: [] }, put('before')]);
  const stream = client.events({ from: before.height, details: true, signal: t.signal });
  const events = [(await stream.next()).value];

  const { protocol, height } = await testnet.run('tx', 'upgrade', '6');
  const after = await alice.send(put('after'));
  assert.deepEqual([protocol, before.verified, after.verified], [6, true, true]);

  for await (const event of stream) {
    events.push(event);
    if (event.event === 'block' && event.height === after.height) break;
  }
  const blocks = events.filter(({ event }) => event === 'block');
  blocks.forEach((block, index) => assert.equal(block.height, before.height + index));

  const [last, first] = [await client.block(height - 1), await client.block(height, { details: true })];
  assert.deepEqual([last.protocol_version, last.verified, first.protocol_version, first.verified], [5, true, 6, true]);
  assert.deepEqual(blocks[height - before.height].details, first.transactions_detail.map((one) => ({ ...one, verified: true })));
  const approvals = first.transactions_detail.slice(0, 2);
  assert.equal(new Set(approvals.map(({ sender }) => sender)).size, 2);
  for (const { id, sender, nonce, outcome, operations } of approvals) {
    const shown = operations.map(({ kind, space, key, value, if_version }) => [kind, space, key, value, if_version]);
    assert.deepEqual([nonce, outcome, shown], [0, 'applied', [['put', '', 'upgrade', '6', null]]]);
    const { status, verified } = await client.transaction(id);
    assert.deepEqual([status, verified], ['committed', true]);
    assert.ok((await client.history({ account: sender })).transactions.some((one) => one.id === id && one.verified));
  }

  const { transactions } = await client.history({ space: 'notes' });
  assert.deepEqual(
    transactions.map(({ id, verified }) => verified && id),
    [after.id, before.id],
  );
  assert.ok((await client.record('notes', 'before', { height: height - 1 })).verified);
  const { entry_deposit } = JSON.parse(testnet.genesis).parameters;
  const trusts = [testnet.genesis, `${last.height}:${last.hash}`, `${first.height}:${first.hash}`];
  for (const reader of [client, ...trusts.map((trust) => new Client(client.nodes, { trust }))]) {
    const { records, verified } = await reader.records('notes');
    const deposits = Object.fromEntries(records.map(({ key, deposit }) => [key, deposit]));
    assert.deepEqual([verified, deposits], [true, { before: entry_deposit, after: 3 * entry_deposit }]);
  }
  assert.equal((await new Client(client.nodes, { unverified: true }).block()).protocol_version, 6);
});

test('a breaking protocol asks for a newer library, whatever its encodings are', async (t) => {
  const newer = { protocol_version: 1000 };
  const answer = { header: newer, certificate: {}, transactions_detail: [{ id: '00', transaction: '00' }] };
  t.mock.method(globalThis, 'fetch', async () => Response.json(answer));
  const expected = { code: 'unverified', message: /needs protocol 1000/, help: 'update the tintype library' };
  for (const trust of [testnet.genesis, JSON.stringify(newer), `1:${'ab'.repeat(32)}`]) {
    const client = new Client(testnet.urls, { trust });
    await assert.rejects(client.block(1, { details: true }), expected);
    await assert.rejects(client.space('notes'), expected);
  }
});
