// A payment with a reference is made once, and so is one that follows the README.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { after, before, test } from 'node:test';
import { FOR_SENDERS } from '../src/evidence.js';
import { Client, formatAddress, Key, Sender, TintypeError } from '../src/index.js';
import { alterAnswers, interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

const [RECIPE] = (await readFile(new URL('../README.md', import.meta.url), 'utf8')).match(/async function pay.*?^}/ms);
/** Another worker takes the first nonce, and the app dies when a node has accepted the payment. */
const APP = `
  import { Client, Key } from '${new URL('../src/index.js', import.meta.url)}';
  const [url, seed, to, fate] = process.argv.slice(1);
  const [key, real, rivals] = [await Key.import(seed), fetch, [new Client(url)]];
  const disturbed = async (target, options) => {
    if (!options?.body) return real(target, options);
    globalThis.fetch = real;
    await rivals.pop()?.sender(key).send({ kind: 'transfer', to: key.address, amount: 0 });
    globalThis.fetch = disturbed;
    const answers = await (await real(target, options)).json();
    if (answers[0].status !== 'failed' && fate === 'killed') process.kill(process.pid, 'SIGKILL');
    return Response.json(answers);
  };
  globalThis.fetch = disturbed;
  await pay(new Client(url).sender(key), to, 1000, 'INV-7');`;
const [memo, reference] = ['März', 'INV/7 ä'];

let current, old;
before(async () => {
  current = await startTestnet('--validators', '1', '--unit', 'EUR', '--decimals', '2');
  old = await startTestnet('--validators', '1', '--protocol', '10');
});
after(() => Promise.all([current?.stop(), old?.stop()]));

async function prepare(testnet = current) {
  const [client, key, { address: to }] = [new Client(testnet.urls, { trust: testnet.genesis }), await Key.create(), await Key.create()];
  await client.sender(await testnet.key('alice')).send({ kind: 'transfer', to: key.address, amount: 5000 });
  const sender = client.sender(key);
  const pay = ({ amount = 5, by = sender, ...options } = {}) => by.send({ kind: 'transfer', to, amount, memo }, { reference, ...options });
  return { client, key, to, sender, pay };
}

const device = (client, key) => new Sender(client, { ...key, sign: key.sign.bind(key) });
const kinds = async (client, { id }) => (await client.transaction(id)).actions.map(({ kind }) => kind);

test('a reference without a value is refused before anything is signed', async () => {
  const { client, key, to, sender, pay } = await prepare();
  await assert.rejects(new Function(`return ${RECIPE}`)()(sender, to, 5, undefined), { code: 'malformed' });
  await assert.rejects(pay({ reference: null }), { code: 'malformed', message: /^reference is null/ });
  await assert.rejects(sender.call('a', 'b', null, { reference: undefined }), { code: 'malformed' });
  assert.equal((await client.account(key.address)).nonce, 0);
});

test('the README pays once, although the app is killed', async () => {
  const { client, key, to } = await prepare();
  for (const fate of ['killed', 'lives', 'lives']) {
    const words = ['--input-type=module', '-e', RECIPE + APP, current.urls[0], key.seed, formatAddress(to), fate];
    const [code, signal] = await once(spawn(process.execPath, words, { stdio: 'inherit' }), 'exit');
    assert.equal(signal ?? code, fate === 'killed' ? 'SIGKILL' : 0);
  }
  assert.equal((await client.account(to)).balance, 1000n);
});

test('a repeat is free, and other operations are refused', async () => {
  const { client, key, to, sender, pay } = await prepare();
  for (const text of ['', ' a', 'a\n', 'ä'.repeat(65), 7, key.seed]) await assert.rejects(pay({ reference: text }), { code: 'malformed' });
  await assert.rejects(pay({ amount: 9000 }), { code: 'insufficient_balance' });
  await assert.rejects(client.reference(key.address, reference), ({ code, details }) => code === 'not_found' && details.verified);
  const [first, transfer] = [await pay(), { kind: 'transfer', to, amount: 5 }];
  assert.equal(first.repeated, false);
  const repeats = [pay(), sender.send([transfer, { kind: 'memo', text: memo }], { reference }), sender.send(transfer, { memo, reference })];
  for (const again of await Promise.all(repeats)) assert.deepEqual(again, { ...first, repeated: true });
  const used = { code: 'reference_used', details: { status: 'failed', first: { id: first.id, height: first.height } } };
  await assert.rejects(pay({ amount: 6 }), used);
  await assert.rejects(sender.call('a', 'b', null, { reference }), used);
  assert.equal((await client.account(key.address)).nonce, 2);
  const [line] = (await client.statement(to)).lines;
  assert.deepEqual([line.memo, line.reference], [memo, reference]);
});

test('texts, references and the unit come from what is proven', async (t) => {
  const { client, key, pay } = await prepare();
  const { id, height } = await pay();
  alterAnswers(t, (answer) => Object.assign(answer, { memo: 'lie', reference: 'lie', repeated: true, first: { id, height }, value: '', value_hex: '', written_at: 1 }));
  const [found, applied] = [await client.transaction(id), await client.reference(key.address, reference)];
  assert.deepEqual([found.memo, found.reference, applied.id, applied.height, applied.paid], [memo, reference, id, height, 5n]);
  assert.deepEqual([found.repeated, found.first], [undefined, undefined]);
  assert.deepEqual(await client.unit(), { symbol: 'EUR', decimals: 2, verified: true });
});

test('the loser of a race reports the winner, or stays undecided', async (t) => {
  const { client, key, pay } = await prepare();
  const [first, lost] = await Promise.all([pay(), pay()]);
  assert.deepEqual(lost, { ...first, repeated: true });
  assert.equal((await client.history({ account: key.address })).transactions[0].failure, 'reference_used');
  const free = () => Promise.reject(new TintypeError('not_found', '', '', { verified: true }));
  const { mock } = t.mock.method(client[FOR_SENDERS]().reader, 'reference');
  for (const later of [free, () => Promise.reject(new TintypeError('unreachable', '')), () => new Promise(() => {})]) {
    mock.mockImplementation(later);
    mock.mockImplementationOnce(free);
    await assert.rejects(pay({ timeout_ms: 1000 }), { code: 'timeout', help: /the same reference/ });
  }
});

test('a reference outlasts its key and its block, and a device adds a salt', async (t) => {
  const { client, key, sender, pay } = await prepare();
  const [first, fresh] = [await pay({ by: device(client, key) }), (await Key.create()).forAccount(key.address)];
  await sender.send({ kind: 'replace_key', public_key: fresh.publicKey });
  const by = device(client, fresh);
  assert.deepEqual(await kinds(client, await pay({ by, reference: 'other' })), ['memo', 'reference', 'salt', 'sign_for']);
  const pruned = () => Response.json({ error: { code: 'pruned' } }, { status: 410 });
  interceptFetch(t, async (url, options, next) => (/v1\/(blocks|transactions)/.test(url) ? pruned() : next(url, options)));
  assert.deepEqual(await pay({ by }), { ...first, index: null, block_hash: null, repeated: true });
});

test('before protocol 11, a reference is refused and a device adds no salt', async () => {
  const { client, key, to, pay } = await prepare(old);
  await assert.rejects(pay(), { message: /need protocol 11/, help: /tintype tx upgrade/ });
  assert.deepEqual(await kinds(client, await device(client, key).send({ kind: 'transfer', to, amount: 1 })), []);
  assert.equal(await client.unit(), null);
});
