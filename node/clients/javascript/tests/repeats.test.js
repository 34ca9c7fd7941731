// What a repeated call does, and which recipients are refused. The conversations with a lying node
// that all clients share are in tests/search.

import assert from 'node:assert/strict';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { hash, Tag } from '../src/hash.js';
import { Client, formatAddress, formatPublicKey, Key, parseAddress } from '../src/index.js';
import { Notes } from '../src/notes.js';
import { Payment } from '../src/payment.js';
import { interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

/** @type {Awaited<ReturnType<typeof startTestnet>>} */
let testnet;

before(async () => {
  testnet = await startTestnet('--validators', '1');
});
after(() => testnet?.stop());

const pay = (to, amount = 5) => ({ kind: 'transfer', to, amount });
const unknownHex = () => randomBytes(32).toString('hex');

async function prepare() {
  const [client, key, { address: to }] = [new Client(testnet.urls, { trust: testnet.genesis }), await Key.create(), await Key.create()];
  await client.sender(await testnet.key('alice')).send(pay(key.address, 5000));
  return { client, key, to, sender: client.sender(key), balance: async () => (await client.account(to)).balance };
}

/** Makes identical calls whose transactions are committed, but whose answers are lost. Returns their ids. */
async function loseAnswers(t, sender, operation, count = 1) {
  const ids = new Set();
  interceptFetch(t, async (url, options, next) => {
    const response = await next(url, options);
    if (!options.body) return response;
    for (const { id, height } of await response.json()) if (height) ids.add(id);
    // A denial ends the calls without a timer.
    return ids.size < count ? new Response('', { status: 502 }) : Response.json({ error: { code: 'forbidden', message: '' } }, { status: 403 });
  });
  await Promise.all(Array.from({ length: count }, () => assert.rejects(sender.send(operation), { code: 'timeout' })));
  interceptFetch(t, (url, options, next) => next(url, options));
  return [...ids];
}

test('each undecided payment is taken over by one identical call', async (t) => {
  const { sender, to, balance } = await prepare();
  const ids = await loseAnswers(t, sender, pay(to), 3);
  const results = await Promise.all(Array.from({ length: 5 }, () => sender.send(pay(formatAddress(to), '5'))));
  assert.deepEqual(results.filter(({ repeated }) => repeated).map(({ id }) => id), ids);
  assert.equal(await balance(), 25n);
});

test('a refusal that arrives after its call has timed out does not end the repeat', async (t) => {
  const { sender, to, balance } = await prepare();
  const { setTimeout } = globalThis;
  let timeOut, repeat;
  t.mock.method(globalThis, 'setTimeout', (callback, ms, ...more) => {
    if (ms === 54_321) timeOut = callback;
    return setTimeout(callback, ms, ...more);
  });
  interceptFetch(t, async (url, options, next) => {
    if (!options.body || repeat) return next(url, options);
    timeOut();
    repeat = sender.send(pay(to));
    return Response.json([{ id: await hash(Tag.transactionId, JSON.parse(options.body)[0]), status: 'failed', code: 'insufficient_for_fee' }]);
  });
  const { details } = await sender.send(pay(to), { timeout_ms: 54_321 }).catch((error) => error);
  const { id, repeated } = await repeat;
  assert.deepEqual([id, repeated, await balance()], [details.id, true, 5n]);
});

test('a payment whose result the caller has looked up is not taken over', async (t) => {
  const { client, sender, to, balance } = await prepare();
  const [id] = await loseAnswers(t, sender, pay(to));
  assert.equal((await client.transaction(id)).status, 'committed');
  assert.equal((await sender.send(pay(to))).repeated, false);
  assert.equal(await balance(), 10n);
});

test('a late repeat is refused until it says `again`', async (t) => {
  const { sender, to, balance } = await prepare();
  const [id] = await loseAnswers(t, sender, pay(to));
  const { now } = Date;
  const { mock } = t.mock.method(Date, 'now', () => now() + 601_000);
  const isRefusal = ({ code, help, details: { first } }) => code === 'already_sent' && /again: true/.test(help) && first.id === id && first.status === 'committed';
  await Promise.all([1, 2].map(() => assert.rejects(sender.send(pay(to)), isRefusal)));
  await assert.rejects(sender.send(pay(to), { again: 'false' }), { code: 'malformed' });
  await sender.send(pay(to), { again: true });
  await sender.send(pay(to));
  mock.restore();
  assert.equal(await balance(), 15n);
});

test('the notes are bounded, and the oldest go first', () => {
  const notes = new Notes({});
  const noted = (amount, digits) => {
    const payment = Object.assign(new Payment([pay('ab'.repeat(32), amount)], digits), { isSent: true, signed: { id: `${amount}` } });
    notes.add(payment, false);
    return payment;
  };
  const small = Array.from({ length: 10_001 }, (_, amount) => noted(amount, 0));
  assert.deepEqual([notes.find(small[0]), notes.find(small[1]).id], [undefined, '1']);
  for (let count = 0; count < 100; count++) noted(20_000 + count, 2 ** 21);
  assert.equal([...notes.payments()].length, 63);
});

test('one payment takes three requests', async (t) => {
  const { sender, to, balance } = await prepare();
  const asked = [];
  interceptFetch(t, (url, options, next) => next(url, options).finally(() => asked.push(url)));
  await sender.send(pay(formatAddress(to)));
  assert.equal(asked.length, 3, `${asked}`);
  assert.equal((await sender.send(pay(to))).verified, true);
  await assert.rejects(sender.send(pay(to, 10 ** 9)), { code: 'insufficient_balance' });
  assert.equal(await balance(), 10n);
});

test('unknown hex is refused before it is signed, wherever something is given away', async () => {
  const { client, key, sender } = await prepare();
  const [hex, writer] = [unknownHex(), unknownHex()];
  await sender.send({ kind: 'create_space', space: 'deeds', writers: [formatAddress(writer)] });
  for (const operation of [
    pay(hex),
    pay(`0x${hex.toUpperCase()}`),
    { kind: 'create_space', space: 'other', writers: [writer] },
    { kind: 'set_writers', space: 'deeds', writers: [writer, hex] },
    { kind: 'set_space_owner', space: 'deeds', owner: hex },
    { kind: 'set_program_owner', program: 'counter', owner: hex },
    { kind: 'replace_key', public_key: hex },
    { kind: 'approve_validator', public_key: hex, power: 1 },
  ]) {
    await assert.rejects(sender.send(operation), { code: 'new_address', help: /newAddress: true/ }, operation.kind);
  }
  assert.equal((await client.account(key.address)).nonce, 1);
  await sender.send({ kind: 'set_writers', space: 'deeds', writers: [writer, key.address] });
  await sender.send(pay(hex), { newAddress: true });
  await sender.send(pay(hex));
  await sender.send(pay(parseAddress(formatAddress(unknownHex()))));
  // Half of all random bytes are no public key, and the ledger refuses those.
  const { x } = generateKeyPairSync('ed25519').publicKey.export({ format: 'jwk' });
  await sender.send({ kind: 'replace_key', public_key: formatPublicKey(Buffer.from(x, 'base64url').toString('hex')) });
});

test('a typo is found among hundreds of recipients, with few requests', async (t) => {
  const { sender } = await prepare();
  const known = Array.from({ length: 300 }, unknownHex);
  await Promise.all(known.map((hex) => sender.send(pay(formatAddress(hex), 1))));
  let requests = 0;
  interceptFetch(t, (url, options, next) => next(url, options).finally(() => (requests += url.includes('/v1/accounts'))));
  const results = await Promise.allSettled([...known, unknownHex()].map((hex) => sender.send(pay(hex, 1))));
  assert.deepEqual(results.map(({ reason }) => reason?.code), [...known.map(() => undefined), 'new_address']);
  assert.ok(requests < 30, `${requests}`);
});

test('the address of a key stays known after the key is collected', async () => {
  const { sender } = await prepare();
  let isCollected = false;
  const registry = new FinalizationRegistry(() => (isCollected = true));
  const address = await Key.create().then((key) => {
    registry.register(key, null);
    return key.address;
  });
  setFlagsFromString('--expose-gc');
  while (!isCollected) await new Promise((resolve) => setImmediate(resolve, runInNewContext('gc')()));
  assert.equal((await sender.send(pay(address))).repeated, false);
});
