// A client behind proxies that fail, with nodes that lag, and on a chain that goes back.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { request } from '../src/http.js';
import { Client, formatAddress, formatPublicKey, Key } from '../src/index.js';
import { alterAnswers, interceptFetch, serve } from './fake-node.js';
import { startTestnet } from './testnet.js';

/** @type {Awaited<ReturnType<typeof startTestnet>>} */
let testnet;
/** @type {Key} */
let alice;

before(async () => {
  testnet = await startTestnet('--validators', '1');
  alice = await testnet.key('alice');
});
after(() => testnet?.stop());

const verifying = () => new Client(testnet.urls, { trust: testnet.genesis });
const newAddress = async () => (await Key.create()).address;
const pay = (to, amount = 1) => ({ kind: 'transfer', to, amount });
const error = (code, status, more) => Response.json({ error: { code, message: code }, ...more }, { status });

test('a read is repeated once if the node closes the connection', async (t) => {
  let requests = 0;
  const url = await serve(t, ({ socket }, response) => (++requests < 4 ? socket.end() : response.end('{"height":7}')));
  await assert.rejects(request(url, '/v1/status'), { code: 'unreachable' });
  assert.deepEqual(await request(url, '/v1/status'), { height: 7 });
});

test('the node reads the addresses that this client writes', async () => {
  const client = verifying();
  const address = formatAddress(alice.address);
  for (const form of [address, `0x${alice.address.toUpperCase()}`, alice.address.slice(0, 8)]) {
    const found = await client.account(form);
    assert.deepEqual([found.address, found.verified], [alice.address, true]);
  }
  await assert.rejects(client.account(formatPublicKey(alice.publicKey)), { code: 'bad_request' });
  const { id, height } = await client.sender(alice).send(pay(address));
  assert.equal((await client.history({ account: address })).transactions[0].id, id);
  assert.equal((await client.get(`/v1/accounts/${address}/transactions`)).transactions[0].id, id);
  assert.equal((await client.transaction(`0x${id.toUpperCase()}`)).height, height);
  for await (const event of client.events({ account: address, from: height })) return assert.equal(event.details[0].id, id);
});

test('hex that the chain knows as something else is refused', async () => {
  // This program has no key of carol.
  const { address, public_key } = await testnet.run('keys', 'show', 'carol');
  const sender = verifying().sender(alice);
  const [wrong, key, right] = await Promise.allSettled([
    sender.send([pay(address), pay(public_key)]),
    sender.send({ kind: 'approve_validator', public_key: address, power: 1 }),
    sender.send(pay(address)),
  ]);
  assert.match(wrong.reason.message, /^operation 2 of 2: to is the public key of an account/);
  assert.match(key.reason.message, /^public_key is the address of an account/);
  assert.equal(right.status, 'fulfilled');
});

test('after an unclear answer, the same bytes are sent again', async (t) => {
  const refusal = { status: 'failed', code: 'pool_full', height: null };
  const unclear = [
    () => new Response('<h1>Bad Gateway</h1>', { status: 502 }),
    () => error('pool_full', 503),
    () => new Response('[{"id":'),
    () => Response.json([]),
    () => Response.json([{ ...refusal, code: 'too_large', id: 'ab'.repeat(32) }]),
    () => Response.json([refusal]),
    (id) => Object.defineProperty(Response.json([{ ...refusal, id }]), 'redirected', { value: true }),
  ];
  const [client, to] = [verifying(), await newAddress()];
  for (const answer of unclear) {
    const bodies = [];
    interceptFetch(t, async (url, options, next) => {
      const response = await next(url, options);
      if (options.method !== 'POST' || bodies.push(options.body) > 1) return response;
      return answer((await response.json())[0].id);
    });
    await client.sender(alice).send(pay(to));
    assert.deepEqual([bodies.length > 1, new Set(bodies).size], [true, 1], String(answer));
  }
  assert.equal((await client.account(to)).balance, BigInt(unclear.length));
});

test('if it stays unclear, the error names the transaction', async (t) => {
  const [client, to] = [verifying(), await newAddress()];
  const { setTimeout } = globalThis;
  let timeOut;
  t.mock.method(globalThis, 'setTimeout', (callback, ms, ...more) => {
    if (ms === 54_321) timeOut = callback;
    return setTimeout(callback, ms, ...more);
  });
  let posts = 0;
  interceptFetch(t, async (url, options, next) => {
    const response = await next(url, options);
    if (options.method !== 'POST' || ++posts > 2) return response;
    if (posts === 2) timeOut();
    return new Response('', { status: 502 });
  });
  const sender = client.sender(alice);
  const { code, message, details } = await sender.send(pay(to), { timeout_ms: 54_321 }).catch((thrown) => thrown);
  assert.equal(code, 'timeout');
  assert.match(message, new RegExp(`${details.id} may still be committed until height ${details.last_valid}: .*502`));
  await sender.send(pay(to, 10));
  assert.equal((await client.transaction(details.id)).status, 'committed');
  assert.equal((await client.account(to)).balance, 11n);
});

test('a transaction whose block is pruned is not signed again, and holds up no other', async (t) => {
  const [client, to] = [verifying(), await newAddress()];
  let pruned;
  interceptFetch(t, async (url, options, next) => {
    const response = await next(url, options);
    if (options.method !== 'POST') return response;
    const answers = await response.json();
    pruned ??= answers[0].id;
    if (answers[0].id !== pruned) return Response.json(answers);
    await next(`${url}/${pruned}?wait=60`);
    return Response.json([{ id: pruned, status: 'unknown', code: 'not_found' }, ...answers.slice(1)]);
  });
  const sender = client.sender(alice);
  const { code, message, details } = await sender.send(pay(to)).catch((thrown) => thrown);
  assert.deepEqual([code, details.id], ['timeout', pruned]);
  assert.match(message, /no node has the block/);
  await sender.send(pay(to, 10));
  assert.equal((await client.account(to)).balance, 11n);
  const unknown = await client.get(`/v1/transactions/${'ab'.repeat(32)}`).catch((thrown) => thrown);
  assert.deepEqual([unknown.code, unknown.details.first_height_searched], ['not_found', 1]);
});

test('the error of a failed batch names its operation', async (t) => {
  const said = { failed_operation: 1, message: 'operation 2 of 2: too poor' };
  alterAnswers(t, (answer) => answer.code === 'insufficient_balance' && Object.assign(answer, said));
  const batch = [pay(alice.address), pay(await newAddress(), 2n ** 60n)];
  const { code, message, details } = await verifying().sender(alice).send(batch).catch((thrown) => thrown);
  assert.deepEqual([code, message, details.failed_operation], ['insufficient_balance', said.message, 1]);
});

test('names that no URL can have are read, with proofs', async () => {
  const client = verifying();
  const puts = ['plain', '..'].flatMap((space) => ['.', '..', 'k'].map((key) => ({ kind: 'put', space, key, value: space + key })));
  const spaces = ['plain', '..'].map((space) => ({ kind: 'create_space', space, writers: [] }));
  const { id, height } = await client.sender(alice).send([...spaces, ...puts]);
  const again = await client.sender(alice).send(puts[1]);
  await client.sender(alice).send(puts[2]);
  for (const { space, key, value } of puts) {
    const found = await client.record(space, key, { height });
    assert.deepEqual([found.value, found.written_at, found.verified], [value, height, true]);
  }
  assert.equal((await new Client(testnet.urls, { unverified: true }).record('..', '.')).verified, false);
  const found = await client.space('..');
  assert.deepEqual([found.owner, found.records], [alice.address, 3]);
  const first = await client.records('..', { limit: 2 });
  const second = await client.records('..', { after: first.next_after, height: first.height });
  assert.deepEqual([...first.records, ...second.records].map(({ key }) => key).sort(), ['.', '..', 'k']);
  assert.deepEqual([first.records.length, second.next_after], [2, null]);
  for (const missing of [() => client.record('plain', ''), () => client.space('.'), () => client.records('.'), () => client.space('')]) {
    await assert.rejects(missing, ({ code, details }) => code === 'not_found' && details.verified);
  }
  const newest = await client.history({ space: 'plain', key: '..' }, { limit: 1 });
  const older = await client.history({ space: 'plain', key: '..' }, { before: newest.next });
  assert.deepEqual([...newest.transactions, ...older.transactions].map((one) => one.verified && one.id), [again.id, id]);
});

test('a client reads its own writes, although a node lags', async (t) => {
  const [real] = testnet.urls;
  const [client, to] = [verifying(), await newAddress()];
  const old = await client.get('/v1/status');
  const space = { kind: 'create_space', space: 'fresh', writers: [] };
  const { id, height } = await client.sender(alice).send([pay(to), space, { kind: 'put', space: 'fresh', key: 'k', value: 'v' }]);
  let [lagging, looks] = [Infinity, 0];
  interceptFetch(t, async (url, options, next) => {
    if (!url.startsWith(`${real}/late`)) return next(url, options);
    const honest = url.replace('/late', '');
    if (lagging-- <= 0 || url.includes('/light/')) return next(honest, options);
    if (url.endsWith('/status')) {
      looks++;
      return Response.json(old);
    }
    if (url.includes('/v1/transactions/')) return error('not_found', 404);
    if (url.includes('/transactions')) return Response.json({ transactions: [], from_height: 1, to_height: old.height });
    if (url.includes('/blocks/')) return next(honest.replace('latest', old.height), options);
    return next(`${honest}${url.includes('?') ? '&' : '?'}height=${old.height}`, options);
  });
  const reads = [
    async () => (await client.account(to)).balance === 1n,
    async () => (await client.account(alice.address)).height >= height,
    async () => (await client.records('fresh')).records.length === 1,
    async () => (await client.spaces()).height >= height,
    async () => (await client.get(`/v1/accounts/${to}`)).balance === 1n,
    async () => (await client.block()).height >= height,
    async () => (await client.transaction(id)).status === 'committed',
    async () => (await client.history({ account: to })).transactions.length === 1,
  ];
  for (const read of reads) {
    // First another node is asked, and then the only one catches up.
    [client.nodes, lagging] = [[`${real}/late`, real], Infinity];
    assert.ok(await read(), String(read));
    [client.nodes, lagging] = [[`${real}/late`], 2];
    assert.ok(await read(), String(read));
  }
  lagging = Infinity;
  await assert.rejects(new Client(client.nodes, { unverified: true }).account(to), { code: 'not_found' });
  // Each look at the node's status takes longer than a read waits.
  const { now } = Date;
  looks = 0;
  t.mock.method(Date, 'now', () => now() + 5001 * looks);
  await assert.rejects(client.account(to), { code: 'behind' });
  await assert.rejects(new Client(client.nodes, { unverified: true }).account(to, { minHeight: height }), { code: 'behind' });
  await assert.rejects(new Client(client.nodes, { unverified: true, minHeight: height }).spaces(), { code: 'behind' });
  // A client that verifies does not take a node's word that the chain went back.
  old.block_time += 1e9;
  await assert.rejects(client.account(to), { code: 'behind' });
});

test('after the chain went back, followers fail, and readers and senders go on', async () => {
  await testnet.run('testnet', 'save', 'before');
  const [clients, to] = [[verifying(), new Client(testnet.urls, { unverified: true })], await newAddress()];
  let lost;
  for (let count = 0; count < 20; count++) lost = await clients[count % 2].sender(alice).send(pay(to));
  const block = await clients[0].block(lost.height);
  const endOf = async (events) => {
    for (;;) await events.next();
  };
  const streams = [{}, { account: to }].map((filter) => clients[0].events({ ...filter, from: lost.height }));
  for (const stream of streams) await stream.next();
  const ended = streams.map((stream) => assert.rejects(endOf(stream), { code: 'chain_went_back', message: /block \d+ was seen.*height \d+/ }));

  await testnet.run('testnet', 'load', 'before');
  await Promise.all(ended);
  for (const client of clients) await assert.rejects(client.account(to), { code: 'not_found' });
  while ((await clients[0].sender(alice).send(pay(to))).height <= lost.height);
  await clients[1].sender(alice).send(pay(to));
  // The chain has passed the old height, so only the hash shows it.
  await assert.rejects(clients[0].events({ after: block }).next(), { code: 'chain_went_back' });
  const kept = await clients[0].block(lost.height);
  assert.equal((await clients[0].events({ after: kept }).next()).value.height, lost.height + 1);
  await assert.rejects(clients[0].events({ after: { ...kept, chain: 'ab'.repeat(32) } }).next(), { message: /another chain/ });
});

test('a follower waits for a node that is behind, and remembers the blocks that its filter skipped', async (t) => {
  const hash = 'ab'.repeat(32);
  const status = (height, block_time) => ({ chain_id: 'c', height, block_hash: hash, block_time });
  const quiet = { event: 'block', height: 100, hash, time: 100, transactions: 0, transaction_ids: [], details: [] };
  const script = [
    ['/v1/status', status(10, 10)],
    ['/v1/events?from=11&space=s', `data: ${JSON.stringify(quiet)}\n\n`],
    ['/v1/status', status(90, 90)],
    ['/v1/status', status(100, 100)],
    ['/v1/events?from=101&space=s', ''],
    ['/v1/status', status(120, 500)],
    ['/v1/light/100', { header: { chain: 'c', time: 480 }, certificate: { block: 'another' } }],
  ];
  const asked = [];
  interceptFetch(t, async (url) => {
    const [, answer] = script[asked.push(new URL(url).href.replace('http://localhost', '')) - 1];
    return typeof answer === 'string' ? new Response(answer) : Response.json(answer);
  });
  const { code, details } = await Array.fromAsync(new Client('localhost').events({ from: 11, space: 's' })).catch((thrown) => thrown);
  assert.deepEqual([code, details.seen_height, details.height], ['chain_went_back', 100, 120]);
  assert.deepEqual(asked, script.map(([path]) => path));
});
