// Payments and verified events on a testnet, also through a node that lies.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Client, Key } from '../src/index.js';
import { alterAnswers, alterEvents, interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

/** The tests answer for this node. */
const LIAR = 'http://liar';
const MEMO = 'Miete\u2028März';

let testnet, client, alice, shop, other, batch, last;

before(async () => {
  testnet = await startTestnet('--validators', '1');
  [client, alice, shop, other] = [clientOf(testnet.urls), await testnet.key('alice'), await Key.create(), await Key.create()];
  const [sender, to] = [client.sender(alice), shop.address];
  const pay = (amount, more) => ({ kind: 'transfer', to, amount, ...more });
  batch = await sender.send([pay(1, { memo: MEMO }), pay(50, { to: other.address, memo: 'other' }), pay(0), pay(2)], { reference: 'INV-1' });
  await assert.rejects(sender.send([pay(60), pay(10 ** 9)]), { code: 'insufficient_balance' });
  await client.sender(shop).send(pay(1));
  await assert.rejects(client.sender(shop).send(pay(70, { to: other.address })), { code: 'insufficient_balance' });
  last = await sender.send(pay(3));
});
after(() => testnet?.stop());

const clientOf = (nodes, options) => new Client(nodes, { trust: testnet.genesis, ...options });
const toTestnet = (url) => url.replace(LIAR, testnet.urls[0]);

async function take(stream, count) {
  const items = [];
  for await (const item of stream) if (items.push(item) === count) break;
  return items;
}

const received = (by, count = 3) => take(by.payments(shop.address, null, { from: 1 }), count);
const amounts = (payments) => payments.map(({ amount }) => amount);

test('each payment comes once, also after the position of any payment', async () => {
  const payments = await received(client);
  const { id, height, index } = batch;
  const { hash, time } = await client.block(height);
  const common = { kind: 'transfer', from: alice.address, to: shop.address, reference: 'INV-1', id, height, index, time, verified: true };
  assert.deepEqual(payments.slice(0, 2), [
    { ...common, amount: 1n, memo: MEMO, position: `${height}:${hash}:${time}:${index}:0` },
    { ...common, amount: 2n, memo: null, position: `${height}:${hash}:${time}:${index}:1` },
  ]);
  assert.deepEqual([payments[2].id, payments[2].reference], [last.id, null]);
  assert.deepEqual(await take(client.payments(shop.address, payments[0].position), 2), payments.slice(1));
  assert.deepEqual(await take(client.payments(shop.address, payments[1], { from: 1 }), 1), payments.slice(2));
  await assert.rejects(client.payments(shop.address, undefined).next(), { code: 'bad_request' });
});

test('a quiet account gets positions, and no earlier payment', async () => {
  const { promise, resolve } = Promise.withResolvers();
  await using payments = client.payments(other.address, null, { onPosition: resolve });
  const [next, position] = [payments.next(), await promise];
  assert.ok(parseInt(position) >= last.height);
  const { id } = await client.sender(alice).send({ kind: 'transfer', to: other.address, amount: 4 });
  assert.deepEqual([(await next).value.id, (await take(client.payments(other.address, position), 1))[0].id], [id, id]);
});

test('a stream that begins now reports its start, so that an app which fails at its first payment gets it again', async (t) => {
  const { address } = await Key.create();
  let saved, sent;
  // An empty block could bring a position by chance.
  alterEvents(t, ({ details }) => (details?.length === 0 ? null : true));
  const withoutEmptyBlocks = globalThis.fetch;
  interceptFetch(t, async (url, options) => {
    if (url.includes('/v1/events')) sent ??= await client.sender(alice).send({ kind: 'transfer', to: address, amount: 1 });
    return withoutEmptyBlocks(url, options);
  });
  await take(client.payments(address, null, { onPosition: (position) => (saved = position) }), 1);
  assert.equal((await take(client.payments(address, saved), 1))[0].id, sent.id);
});

test('a stream that begins now refuses an old block, and takes no word for its height', async (t) => {
  await assert.rejects(client.payments(shop.address, null, { maxAge: 0 }).next(), { code: 'behind' });
  await client.sender(alice).send({ kind: 'transfer', to: other.address, amount: 0 });
  const now = Date.now();
  t.mock.method(Date, 'now', () => now + 3_600_000);
  alterAnswers(t, (answer) => answer.block_time && Object.assign(answer, { height: 1, block_time: Date.now() }));
  await assert.rejects(clientOf(testnet.urls).payments(shop.address).next(), { code: 'behind' });
});

test('without proofs, payments need consent and are marked', async () => {
  const marks = async (by) => (await received(by)).map(({ verified }) => verified);
  await assert.rejects(received(new Client(testnet.urls)), { code: 'unverified' });
  assert.deepEqual(await marks(new Client(testnet.urls, { unverified: true })), [false, false, false]);
  const trust = `${last.height}:${last.block_hash}`;
  await assert.rejects(received(new Client(testnet.urls, { trust })), { code: 'unverified' });
  assert.deepEqual(await marks(new Client(testnet.urls, { trust, unverified: true })), [false, false, true]);
});

const LIES = {
  'a time': (event) => (event.time += 1),
  'a signature': ({ certificate }) => (certificate.signatures[0].signature = '0'.repeat(128)),
  'an outcome': ({ details: [one] }) => (one.outcome = one.inclusion.outcome = 'insufficient_balance'),
  'an index': ({ details: [one] }) => (one.index += 1),
  'a height': ({ details: [one] }) => (one.height += 1),
  'a count': (event) => (event.transactions += 1),
  'a repeat': (event) => Object.assign(event, { details: [event.details[0], event.details[0]], transaction_ids: [batch.id, batch.id] }),
};

for (const [name, lie] of Object.entries(LIES)) {
  test(`${name} that is false is an error, or the next node continues`, async (t) => {
    alterEvents(t, (event, url) => url.startsWith(LIAR) && event.height === batch.height && lie(event), toTestnet);
    await assert.rejects(received(clientOf(LIAR, { unverified: true })), { code: 'verification_failed' });
    assert.deepEqual(amounts(await received(clientOf([LIAR, ...testnet.urls]))), [1n, 2n, 3n]);
  });
}

test('facts come from the signed bytes, and a missing proof is an error', async (t) => {
  const honest = await received(client);
  const lies = { sender: other.address, reference: 'lie', memo: 'lie', operations: [{ kind: 'transfer', to: shop.address, amount: 99 }] };
  alterEvents(t, (event) => Object.assign(event, { position: 'lie' }).details.forEach((one) => Object.assign(one, lies)));
  assert.deepEqual(await received(client), honest);
  for (const strip of [(event) => delete event.header, ({ details }) => details.forEach((one) => delete one.inclusion)]) {
    alterEvents(t, strip);
    await assert.rejects(received(client), { code: 'unverified' });
  }
});

test('a node cannot add a foreign transaction, or leave something out of an unfiltered stream', async (t) => {
  const blocks = () => take(client.events({ from: batch.height }), 2);
  assert.deepEqual((await blocks()).map(({ height, verified }) => [height, verified]), [[batch.height, true], [batch.height + 1, true]]);
  alterEvents(t, ({ height }) => (height === batch.height ? null : true));
  await assert.rejects(blocks(), { code: 'verification_failed' });
  alterEvents(t, (event) => Object.assign(event, { transactions: 0, transaction_ids: [] }));
  await assert.rejects(blocks(), { code: 'verification_failed' });
  const { address } = await Key.create();
  alterEvents(t, () => {}, (url) => url.replace(address, shop.address));
  await assert.rejects(client.events({ from: batch.height, account: address }).next(), { code: 'verification_failed' });
});

test('a header shows that the chain went back, although the node hides the block', async (t) => {
  const after = `${batch.height}:${'ab'.repeat(32)}:1`;
  const pruned = () => Response.json({ error: { code: 'pruned' } }, { status: 410 });
  interceptFetch(t, (url, options, next) => (url.endsWith(`/light/${batch.height}`) ? Promise.resolve(pruned()) : next(url, options)));
  await assert.rejects(take(client.events({ after }), 1), { code: 'chain_went_back' });
  await assert.rejects(take(client.payments(shop.address, `${after}:0:0`), 1), { code: 'chain_went_back' });
});

test('a quiet account resumes after its last payment was pruned', async (t) => {
  const pruning = await startTestnet('--validators', '1', '--snapshot-interval', '10', '--keep-blocks', '20');
  t.after(() => pruning.stop());
  await using own = new Client(pruning.urls, { trust: pruning.genesis });
  const pay = async (to) => own.sender(await pruning.key('alice')).send({ kind: 'transfer', to, amount: 1 });
  await pay(shop.address);
  let saved;
  const payments = own.payments(shop.address, null, { from: 1, onPosition: (position) => (saved = position) });
  const [{ value: first }, waiting] = [await payments.next(), payments.next()];
  while ((await own.get('/v1/status')).earliest_block <= first.height + 1) await pay(other.address);
  payments.close();
  assert.equal((await waiting).done, true);

  const { id } = await pay(shop.address);
  await assert.rejects(own.payments(shop.address, first).next(), { code: 'pruned' });
  assert.equal((await take(own.payments(shop.address, saved), 1))[0].id, id);
});
