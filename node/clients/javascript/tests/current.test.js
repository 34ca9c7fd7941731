// A read is verified and current, unless the caller chooses otherwise.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Client, verifyAnswer } from '../src/index.js';
import { alterAnswers, interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

const HOUR_MS = 3_600_000;
let testnet, alice, client, paid;

before(async () => {
  testnet = await startTestnet('--validators', '1');
  alice = await testnet.key('alice');
  client = new Client(testnet.urls, { trust: testnet.genesis });
  const operations = [{ kind: 'create_space', space: 's', writers: [] }, { kind: 'put', space: 's', key: 'k', value: 'v' }];
  paid = await client.sender(alice).send(operations, { reference: 'INV-7' });
});
after(() => testnet?.stop());

function moveClock(t, ms) {
  const { now } = Date;
  t.mock.method(Date, 'now', () => now() + ms);
}

/** Each kind of read of the present. An absence is an answer, too. */
const readsOf = (reader, options = {}) =>
  [
    () => reader.account(alice.address, options),
    () => reader.account('11'.repeat(32), options),
    () => reader.space('s', options),
    () => reader.space('.', options),
    () => reader.record('s', 'k', options),
    () => reader.accounts(options),
    () => reader.spaces(options),
    () => reader.programs(options),
    () => reader.records('s', options),
    () => reader.range('s', options),
    () => reader.range('none', options),
    () => reader.reference(alice.address, 'INV-8', options),
    () => reader.unit(options),
    () => reader.members(options),
    () => reader.history({ account: alice.address }, options),
    () => reader.statement(alice.address, null, null, options),
    () => reader.statement(alice.address, null, '2999-01', options),
    () => reader.transaction('11'.repeat(32), options),
    () => reader.block('11'.repeat(32), options),
    () => reader.saveProof({ account: alice.address }, options),
  ].map((read) => Object.assign(() => read().catch((error) => assert.equal(error.code, 'not_found', error)), { title: `${read}` }));

test('without a root of trust, reads fail unless the caller chooses `unverified`', async () => {
  const plain = new Client(testnet.urls);
  for (const read of readsOf(plain)) await assert.rejects(read, { code: 'unverified', help: /`trust`.*`unverified: true`/ }, read.title);
  for (const read of [() => plain.block(), () => plain.transaction(paid.id), () => plain.receipt(paid.id)]) await assert.rejects(read, { code: 'unverified' });
  for (const read of readsOf(new Client(testnet.urls, { unverified: true }))) await read();
  assert.throws(() => new Client(testnet.urls, { unverified: 'false' }), { code: 'bad_request' });
  assert.equal((await plain.sender(alice).send({ kind: 'take_snapshot' })).verified, false);
});

test('a read of the present from an old block is `behind`', async (t) => {
  moveClock(t, 3 * HOUR_MS);
  const behind = { code: 'behind', message: /is 3 h old, and `maxAge` allows 60 s/, help: /clock/ };
  for (const reader of [client, new Client(testnet.urls, { unverified: true })]) {
    for (const read of readsOf(reader)) await assert.rejects(read, behind, read.title);
    for (const read of readsOf(reader, { maxAge: '4h' })) await read();
  }
  for (const read of readsOf(new Client(testnet.urls, { trust: testnet.genesis, maxAge: 4 * HOUR_MS }))) await read();
  for (const maxAge of [-1, NaN, '60', '1 hour']) await assert.rejects(client.unit({ maxAge }), { code: 'bad_request' });
});

test('the past, and a payment, have no age limit', async (t) => {
  moveClock(t, HOUR_MS);
  const { id, height, repeated } = await client.sender(alice).send({ kind: 'transfer', to: alice.address, amount: 1 }, { reference: 'INV-9' });
  assert.equal(repeated, false);
  const { time } = await client.block(height);
  assert.equal((await client.account(alice.address, { height })).time, time);
  assert.equal((await client.transaction(id)).time, time);
  assert.equal((await client.statement(alice.address, null, height)).closed, true);
  assert.equal((await client.history({ account: alice.address }, { before: `${paid.height + 1}-0` })).transactions[0].id, paid.id);
});

test('a node cannot make its block younger, and a named follower of spaces may be old', async (t) => {
  moveClock(t, HOUR_MS);
  const follower = new Client(testnet.urls, { trust: testnet.genesis, spaceFollowers: testnet.urls });
  for (const read of readsOf(follower)) await read();
  assert.throws(() => new Client(testnet.urls, { spaceFollowers: ['localhost:1'] }), { code: 'bad_request' });
  alterAnswers(t, (answer) => Object.assign(answer, { time: Date.now(), block_time: Date.now(), spaces: answer.spaces ?? ['s'] }));
  for (const read of readsOf(client)) await assert.rejects(read, { code: 'behind' }, read.title);
});

test("a transaction's proof is its path, and a slow clock does not matter", async (t) => {
  const sender = client.sender(await testnet.key('bob'));
  const { id } = (await Promise.all(Array.from({ length: 200 }, () => sender.send({ kind: 'transfer', to: alice.address, amount: 1 }))))[100];
  moveClock(t, -HOUR_MS);
  interceptFetch(t, (url, options, next) => (url.includes('/v1/blocks') ? Promise.reject(new Error('no block is needed')) : next(url, options)));
  assert.ok((await client.history({ account: alice.address })).transactions.every(({ verified }) => verified));
  assert.equal((await client.transaction(id)).verified, true);
  const text = await client.saveProof({ transaction: id });
  assert.ok(text.length < 8000 && !/"(transactions|movements|message)"/.test(text));
  assert.deepEqual((await verifyAnswer(text, testnet.genesis)).not_proven, []);
  for (const lie of [{ status: 'failed' }, { code: 'not_a_writer' }, { index: 5000 }, { height: 1 }, { block_hash: id }, { state_root: id }]) {
    alterAnswers(t, (answer) => answer.inclusion && Object.assign(answer, lie));
    await assert.rejects(client.transaction(id), { code: 'verification_failed' }, JSON.stringify(lie));
  }
});

test('a node that leaves out the paths is skipped', async (t) => {
  const mute = `${testnet.urls[0]}/mute`;
  interceptFetch(t, (url, options, next) => next(url.startsWith(mute) ? url.replace('/mute', '').replace(/(transactions.*)proof=true/, '$1') : url, options));
  const reads = [(reader) => reader.transaction(paid.id), (reader) => reader.history({ space: 's' }), (reader) => reader.saveProof({ transaction: paid.id })];
  for (const read of reads) {
    await assert.rejects(read(new Client(mute, { trust: testnet.genesis })), { code: 'unverified' });
    await read(new Client([mute, ...testnet.urls], { trust: testnet.genesis }));
  }
});
