// Two equal payments are two, and one refusal holds nothing else up.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { FOR_SENDERS } from '../src/evidence.js';
import { Client, Key } from '../src/index.js';
import { interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

/** @type {Awaited<ReturnType<typeof startTestnet>>} */
let testnet;

before(async () => {
  testnet = await startTestnet('--validators', '1');
  // A transfer costs about 20, and a call needs 10,000.
  await testnet.run('tx', 'fees', '--per-kib', '100', '--per-million-fuel', '1000', '--collector', 'dave');
});
after(() => testnet?.stop());

const pay = (to, amount) => ({ kind: 'transfer', to, amount });
const call = { kind: 'call', program: 'missing', method: 'run' };

/** A client, a new key with this balance, and an address without an account. */
async function prepare(balance) {
  const [client, key] = [new Client(testnet.urls, { unverified: true }), await Key.create()];
  await client.sender(await testnet.key('alice')).send(pay(key.address, balance));
  return { client, key, to: (await Key.create()).address };
}

/** Sends transactions at once, and returns the error of each. */
function sendAll(sender, ...operations) {
  const sent = operations.map((operation) => sender.send(operation, { timeout_ms: 30_000 }));
  return Promise.all(sent.map((one) => one.then(() => null, (error) => error)));
}

test('two equal payments are two, although a node is behind', async (t) => {
  const { client, key, to } = await prepare(1000);
  const behind = await client.account(key.address);
  t.mock.method(Math, 'random', () => 0.5);
  const { mock } = t.mock.method(client[FOR_SENDERS]().reader, 'account');
  for (let count = 0; count < 2; count++) {
    mock.mockImplementationOnce(async () => behind);
    await client.sender(key).send(pay(to, 5));
  }
  assert.equal((await client.account(to)).balance, 10n);
});

test('an unaffordable call fails, and the transfer after it is committed', async () => {
  const { client, key, to } = await prepare(1000);
  const [refused, paid] = await sendAll(client.sender(key), call, pay(to, 7));
  assert.deepEqual([refused.code, paid], ['insufficient_for_fee', null]);
  // The node may have passed the transfer on, so it keeps its nonce, and a transfer of nothing fills the gap.
  assert.equal((await client.account(key.address)).nonce, 2);
});

test('a call that was accepted and dropped may still be committed, and holds up no transfer', async () => {
  const { client, key, to } = await prepare(11_000);
  const [spent, { code, details }, paid] = await sendAll(client.sender(key), pay(to, 10_000), call, pay(to, 7));
  assert.deepEqual([spent, paid], [null, null]);
  assert.deepEqual([code, details.status, details.reason], ['timeout', 'unknown', 'insufficient_for_fee']);
  assert.ok(details.last_valid > 100);
  assert.equal((await client.transaction(details.id)).code, 'stale_nonce');
});

test('transactions that nothing can be paid for end without their timeout', async () => {
  const { client, key, to } = await prepare(1000);
  const [spent, ...others] = await sendAll(client.sender(key), pay(to, 970), pay(to, 300), pay(to, 7));
  assert.deepEqual([spent, ...others.map(({ details }) => details.reason)], [null, 'insufficient_for_fee', 'insufficient_for_fee']);
});

test('a sender does not wait for a block while it has signed transactions that no node has', async (t) => {
  const { client, key } = await prepare(100_000);
  const sender = client.sender(key);
  await sender.send({ kind: 'create_space', space: 'notes', writers: [] });
  const steps = [];
  interceptFetch(t, (url, options, next) => {
    if (options.body || /wait=[1-9]/.test(url)) steps.push(options.body ? 'send' : 'wait');
    return next(url, options);
  });
  // They fit into the first window of 256 kB, but not into one request.
  const puts = Array.from({ length: 50 }, (_, index) => ({ kind: 'put', space: 'notes', key: `${index}`, value: 'x'.repeat(4900) }));
  assert.deepEqual(await sendAll(sender, ...puts), Array(50).fill(null));
  assert.deepEqual(steps.slice(0, 2), ['send', 'send']);
});
