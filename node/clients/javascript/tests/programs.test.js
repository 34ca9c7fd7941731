// Programs and ranges of keys on a testnet, also through a node that lies.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { parseJson } from '../src/http.js';
import { callOf, Client, programAddress } from '../src/index.js';
import { actionOf, isSent, roleOf } from '../src/meaning.js';
import { example } from './example.js';
import { alterAnswers, alterEvents } from './fake-node.js';
import { startTestnet } from './testnet.js';

let testnet, client, alice, seller, opened, shown, released;

before(async () => {
  const code = await example('escrow');
  testnet = await startTestnet('--validators', '1');
  client = new Client(testnet.urls, { trust: testnet.genesis });
  alice = client.sender(await testnet.key('alice'));
  seller = (await testnet.key('carol')).address;
  await alice.send({ kind: 'deploy', program: 'escrow', code });
  opened = await alice.call('escrow', 'open', { seller, deadline: 2n ** 64n - 1n }, { amount: 9 });
  shown = await client.query('escrow', 'show', { id: 1 });
  released = await alice.call('escrow', 'release', { id: 1 });
  const puts = [255, 0, 43, 32, 7].map((key) => ({ kind: 'put', space: 'log', key: Uint8Array.of(key), value: 'v' }));
  await alice.send([{ kind: 'create_space', space: 'log', writers: [] }, ...puts]);
});
after(() => testnet?.stop());

test('results and events are proven, and a query is not', async (t) => {
  assert.deepEqual([opened.result, opened.verified], [1, true]);
  assert.deepEqual([shown.result.deadline, shown.verified], [2n ** 64n - 1n, false]);
  assert.deepEqual(released.events, [{ program: 'escrow', name: 'released', data: { id: 1, to: seller, amount: 9 } }]);
  const { value } = await client.events({ from: released.height, account: seller, signal: t.signal }).next();
  assert.equal(value.receipts[0].events[0].name, 'released');
  const { owner, verified } = await client.program('escrow');
  assert.deepEqual([owner, verified], [(await testnet.key('alice')).address, true]);
});

test('a program receives a verified transfer, and its payout has no proof', async (t) => {
  const [escrow, payer] = [await programAddress('escrow'), (await testnet.key('alice')).address];
  const firstTo = async (account) => {
    await using payments = client.payments(account, null, { from: 1 });
    const { kind, from, amount, id, verified } = (await payments.next()).value;
    return [kind, from, amount, id, verified];
  };
  assert.deepEqual(await firstTo(escrow), ['transfer', payer, 9n, opened.id, true]);
  assert.deepEqual(await firstTo(seller), ['payout', escrow, 9n, released.id, false]);
  alterEvents(t, (event) => event.details.forEach((one) => delete one.movements));
  await assert.rejects(firstTo(seller), { code: 'incomplete' });
  alterEvents(t, (event) => event.details.forEach((one) => delete one.inclusion.receipt_page));
  await assert.rejects(firstTo(seller), { code: 'unverified' });
});

test('a call is read back from the chain', async () => {
  const [operation] = (await client.transaction(opened.id)).operations;
  assert.deepEqual(callOf(operation), { program: 'escrow', method: 'open', arguments: { seller, deadline: 2n ** 64n - 1n }, amount: 9n });
  assert.equal(callOf({ ...operation, space: 'log' }), null);
});

test('typed fields are those of the node, and come from the verified bytes', async (t) => {
  const { id } = (await alice.call('escrow', 'show', { id: 1 }).catch((error) => error)).details;
  const { transactions } = await client.history({ space: 'escrow' });
  const ids = [id, opened.id, transactions.at(-1).id];
  const typed = ({ role, actions, failure }) => ({ role, actions, failure });
  const honest = await Promise.all(ids.map(async (one) => typed(await client.get(`/v1/transactions/${one}`))));
  assert.deepEqual(honest.map(({ actions, failure }) => [actions[0].kind, failure]), [['call', 'program_failed'], ['call', undefined], ['deploy', undefined]]);
  const lie = { role: 'report', actions: [], failure: 'none', receipt: {}, sent_transactions: 7 };
  alterAnswers(t, (answer) => [answer, ...(answer.transactions_detail ?? [])].forEach((one) => Object.assign(one, lie)));
  assert.deepEqual((await Promise.all(ids.map((one) => client.transaction(one)))).map(typed), honest);
  const { transactions_detail: details, sent_transactions } = await client.block(opened.height, { details: true });
  assert.deepEqual([typed(details[0]), details[0].receipt, details.at(-1).role, sent_transactions], [honest[1], undefined, 'receipts', 1]);
  assert.equal((await client.block(opened.height)).sent_transactions, undefined);
});

test('a failure has the message and the fuel', async () => {
  for (const attempt of [() => alice.call('escrow', 'show', { id: 1 }), () => client.query('escrow', 'show', { id: 1 })]) {
    const { code, message, details } = await attempt().catch((error) => error);
    assert.deepEqual([code, message, details.fuel > 0], ['program_failed', 'deal 1 is not open', true]);
  }
});

test('programs are listed, and their failed calls come on request', async (t) => {
  const { programs, verified } = await client.programs();
  assert.deepEqual([programs.map(({ name }) => name), verified], [['escrow'], true]);
  const { id } = (await alice.call('escrow', 'release', { id: 7 }).catch((error) => error)).details;
  const newest = async (failed) => (await client.history({ space: 'escrow' }, { failed })).transactions[0];
  const found = await newest(true);
  assert.deepEqual([found.id, found.verified, (await newest(false)).id], [id, true, released.id]);
  const { value } = await client.events({ from: found.height, space: 'escrow', failed: true, signal: t.signal }).next();
  assert.deepEqual(callOf(value.details[0].operations[0]).arguments, { id: 7 });
});

test('a query with too many arguments is not sent', async () => {
  await assert.rejects(client.query('escrow', 'show', ' '.repeat(20_000)), /8192 bytes of arguments/);
});

test('histories have what a program paid and wrote', async () => {
  const ids = async (of) => (await client.history(of)).transactions.map(({ id }) => id).slice(0, 2);
  assert.deepEqual(await ids({ account: seller }), [released.id]);
  assert.deepEqual(await ids({ space: 'escrow', key: `deal/${'1'.padStart(20, '0')}` }), [released.id, opened.id]);
  assert.deepEqual(await ids({ account: await programAddress('escrow') }), [released.id, opened.id]);
});

test('slips are refused before anything is signed', async () => {
  const call = { kind: 'call', program: 'escrow', method: 'show' };
  const slips = [{ program: 'a/b' }, { method: 'm/1' }, { arguments: new Map() }, { arguments: [2 ** 64] }, { amount: 1.5 }, { args: 1 }];
  for (const slip of slips) await assert.rejects(alice.send({ ...call, ...slip }), { code: 'malformed' });
  await assert.rejects(alice.send({ kind: 'deploy', program: 'a', code: 'a.wasm' }), { code: 'malformed' });
});

test('no JSON of a program keeps an answer from being read', () => {
  const odd = { amount: 1.5, balance: 'none', seed: null, inner: { $digits: 'x' } };
  assert.deepEqual(parseJson(JSON.stringify(odd)), odd);
});

test('a failed call is explained by its receipt', async () => {
  const sender = new Client(testnet.urls[0], { trust: testnet.genesis }).sender(await testnet.key('alice'));
  await assert.rejects(sender.call('escrow', 'missing'), { code: 'program_failed' });
});

test('a false receipt is not believed', async (t) => {
  const { receipt_page } = (await client.get(`/v1/transactions/${released.id}?proof=true`)).inclusion;
  alterAnswers(t, ({ receipt }) => Object.assign(receipt ?? {}, { result: 2 }));
  assert.equal((await client.receipt(opened.id)).result, 1);
  alterAnswers(t, ({ inclusion }) => Object.assign(inclusion ?? {}, { receipt_page }));
  await assert.rejects(client.receipt(opened.id), { code: 'verification_failed' });
});

test('a range is sorted, and each record is proven', async (t) => {
  const { records, next, verified, complete } = await client.range('log', { fromKey: ' ', reverse: true, limit: 2 });
  assert.deepEqual([records.map(({ key_hex }) => key_hex), next, verified, complete], [['ff', '2b'], Uint8Array.of(32), true, false]);
  assert.equal((await client.range('missing').catch((error) => error)).details.verified, true);
  let lie;
  alterAnswers(t, (answer, url) => url.includes('/range') && lie(answer.records));
  for (lie of [(all) => all.reverse(), (all) => (all[0].key_hex = '01')]) await assert.rejects(client.range('log'), { code: 'verification_failed' });
});

test('a step names its long transaction, and nobody has sent it', () => {
  const id = 'ab'.repeat(32);
  const operations = [{ kind: 'put', space: '', key: `step/${id}`, value: null, value_hex: 'ff' }];
  assert.deepEqual([actionOf(operations[0]), roleOf({ operations }), isSent({ operations })], [{ kind: 'step', id }, 'step', false]);
});

test('calls in one block share their page of receipts', async () => {
  const open = (amount) => alice.call('escrow', 'open', { seller, deadline: 2n ** 64n - 1n }, { amount });
  const calls = await Promise.all([1, 2, 3].map(open));
  const results = [];
  for await (const { receipts } of client.events({ from: calls[0].height, space: 'escrow' })) {
    if (results.push(...receipts.map(({ result }) => result)) >= calls.length) break;
  }
  assert.deepEqual(results, calls.map(({ result }) => result));
});
