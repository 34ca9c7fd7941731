// Movements of transactions, and statements that add up or say what they lack.

import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Client, Key } from '../src/index.js';
import { endOf } from '../src/statement.js';
import { alterAnswers, interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

const LARGE = 2n ** 60n + 1n;
const PROVEN = { opening: true, closing: true, sum: true };

/** @type {Awaited<ReturnType<typeof startTestnet>>} */
let testnet;
/** @type {Client} */
let client;
/** Addresses. Erin is new, and dave collects the fees. */
let rich, erin, dave;
/** The transactions that fund erin, and in which she writes and deletes a record. */
let funded, written, deleted;

before(async () => {
  const keys = [await Key.create(), await Key.create()];
  const dir = await mkdtemp(join(tmpdir(), 'tintype-accounts-'));
  const file = join(dir, 'accounts.csv');
  await writeFile(file, `address,balance\n${keys[0].address},${2n * LARGE}\n`);
  testnet = await startTestnet('--validators', '1', '--new-address', '--accounts-file', file).finally(() => rm(dir, { recursive: true }));
  await testnet.run('tx', 'fees', '--per-kib', '100', '--per-million-fuel', '1000', '--collector', 'dave');
  client = new Client(testnet.urls, { trust: testnet.genesis });
  [rich, erin, dave] = [...keys, await testnet.key('dave')].map(({ address }) => address);
  const [sender, record] = [client.sender(keys[1]), { space: 'notes', key: 'k' }];
  funded = await client.sender(keys[0]).send({ kind: 'transfer', to: erin, amount: LARGE });
  written = await sender.send([{ kind: 'create_space', space: 'notes', writers: [] }, { kind: 'put', ...record, value: 'v' }]);
  deleted = await sender.send({ kind: 'delete', ...record });
});
after(() => testnet?.stop());

const kinds = ({ lines }) => lines.map(({ kind }) => kind).join(' ');
const alone = () => new Client(testnet.urls, { trust: testnet.genesis });

test('a transaction has its movements in every answer', async (t) => {
  const { movements, fee } = await client.transaction(deleted.id);
  assert.equal(JSON.parse(JSON.stringify({ movements, fee })).movements.at(-1).amount, `${fee}`);
  assert.deepEqual(movements, [
    { kind: 'refund', from: null, to: erin, amount: 1n },
    { kind: 'fee', from: erin, to: dave, amount: BigInt(fee) },
  ]);
  const others = [(await client.history({ account: erin })).transactions[0], (await client.block(deleted.height, { details: true })).transactions_detail[deleted.index]];
  for await (const { details } of client.events({ account: erin, from: deleted.height })) {
    assert.deepEqual([details[0].movements, details[0].fee], [movements.map((one) => ({ ...one, verified: false })), fee]);
    break;
  }
  for (const one of others) assert.deepEqual([one.movements, one.fee], [movements, fee]);
  assert.deepEqual(new Set((await client.statement(erin)).lines.map(({ verified }) => verified)), new Set([false]));
  alterAnswers(t, (answer) => delete answer.movements && delete answer.fee);
  const unknown = await client.transaction(deleted.id);
  assert.deepEqual([unknown.movements, unknown.fee], [null, null]);
});

test('statements add up, also for the collector and beyond 2^53', async () => {
  const own = await client.statement(erin);
  assert.match(kinds(own), /^transfer (deposit )+fee refund fee$/);
  assert.deepEqual([own.opening, own.lines[0].change, own.lines[0].balance, own.lines[0].id], [0n, LARGE, LARGE, funded.id]);
  assert.deepEqual([own.closing, own.lines.at(-1).balance], Array(2).fill((await client.account(erin)).balance));
  assert.deepEqual([own.complete, own.missing, own.unexplained, own.proven], [true, [], 0n, PROVEN]);
  const collected = await client.statement(dave);
  assert.deepEqual([collected.opening, kinds(collected), collected.proven], [1_000_000n, 'fee fee fee', PROVEN]);
  const believed = await new Client(testnet.urls, { unverified: true }).statement(rich);
  assert.deepEqual([believed.opening, believed.complete, believed.proven], [2n * LARGE, true, { opening: false, closing: false, sum: false }]);
});

test('a period is given by heights, texts or dates', async () => {
  const byHeight = await client.statement(erin, written.height, written.height);
  assert.match(kinds(byHeight), /^(deposit )+fee$/);
  assert.deepEqual([byHeight.since, byHeight.until, byHeight.opening, byHeight.proven], [written.height, written.height, LARGE, PROVEN]);
  const time = new Date(byHeight.lines[0].time);
  const ahead = new Date(time.getTime() + 7_200_000).toISOString().replace('Z', '+02:00');
  for (const end of [time, ahead, BigInt(written.height)]) assert.deepEqual(await client.statement(erin, end, end), byHeight);
  for (const end of [new Date(NaN), { since: 1 }, 1.5, 'March']) await assert.rejects(client.statement(erin, end), { code: 'bad_request' });
  const { hash } = await client.block(deleted.height);
  const late = await new Client(testnet.urls, { trust: `${deleted.height}:${hash}` }).statement(erin, written.height, written.height);
  assert.deepEqual(late, { ...byHeight, proven: { opening: false, closing: false, sum: false } });
});

test('a time covers all of its last unit', () => {
  for (const rest of ['', '-28', '-28 23:59', '-28T23:29:59-00:30', '-28 23:59:59.999 UTC', '-28T23:59:59.9999Z']) {
    assert.equal(endOf(`2026-02${rest}`), 1_772_323_200_000, rest);
  }
});

test('a time is reached only by a certified block after it', async (t) => {
  const future = await client.statement(dave, null, '2999-01');
  assert.deepEqual([future.closed, future.complete, future.proven.closing], [false, false, false]);
  const [time, [first]] = [new Date(future.lines[1].time), testnet.urls];
  let forged = 0;
  alterAnswers(t, (answer, url) => {
    if (url.startsWith(first) && url.includes('before=0-0')) answer.until = written.height - 1;
    if (url.endsWith(`/light/${written.height}`)) answer.header.time += forged;
  });
  await assert.rejects(alone().statement(dave, null, time), { code: 'incomplete' });
  const whole = await new Client([first, first.replace('127.0.0.1', 'localhost')], { trust: testnet.genesis }).statement(dave, null, time);
  assert.deepEqual([whole.until, whole.closed, whole.complete, whole.proven], [written.height, true, true, PROVEN]);
  forged = 1;
  await assert.rejects(alone().statement(dave, null, time), { code: 'verification_failed' });
});

test('balances of pruned states are computed back from the latest', async (t) => {
  const kept = await client.statement(erin, written.height, written.height);
  interceptFetch(t, async (url, options, next) => (/height=/.test(url) ? Response.json({ error: { code: 'pruned' } }, { status: 410 }) : next(url, options)));
  assert.deepEqual(await client.statement(erin, written.height, written.height), { ...kept, proven: { opening: false, closing: false, sum: false } });
});

test('lines that contradict the balances are an error', async (t) => {
  const lies = [
    [({ movements }) => movements.pop(), /do not add up/],
    [({ movements }) => movements[0].amount++, /do not add up/],
    [({ movements }) => movements.reverse(), /movements are out of order/],
    [(page) => Object.assign(page, { movements: [], next: `${written.height}-0` }), /pages are out of order/],
  ];
  let lie;
  alterAnswers(t, (answer, url) => /movements/.test(url) && answer.movements.length > 0 && lie(answer));
  for (const [change, message] of lies) {
    lie = change;
    await assert.rejects(alone().statement(dave), { code: 'verification_failed', message });
  }
});

test('a statement says what a node lacks, unless another one has it', async (t) => {
  const [url] = testnet.urls;
  const whole = await client.statement(dave, 1, deleted.height);
  const gap = { from: written.height, to: written.height };
  alterAnswers(t, (answer, asked) => {
    if (!asked.startsWith(url) || !/movements/.test(asked)) return;
    Object.assign(answer, { movements: answer.movements.filter(({ height }) => height !== gap.from), missing: [gap] });
  });
  await assert.rejects(alone().statement(dave, 1, deleted.height), { code: 'incomplete', details: { missing: [gap] } });
  const part = await alone().statement(dave, 1, deleted.height, { allowIncomplete: true });
  assert.deepEqual([part.complete, part.missing, part.unexplained, part.closing], [false, [gap], whole.lines[1].amount, whole.closing]);
  assert.deepEqual([part.lines.map(({ balance }) => balance), part.proven], [[null, null], { ...PROVEN, sum: false }]);
  const both = new Client([url, url.replace('127.0.0.1', 'localhost')], { trust: testnet.genesis });
  assert.deepEqual(await both.statement(dave, 1, deleted.height), whole);
});
