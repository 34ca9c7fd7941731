// Reads from and sends to the nodes of a testnet, which fail and lie.

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { Client, Key } from '../src/index.js';
import { alterAnswers, interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

/** @type {Awaited<ReturnType<typeof startTestnet>>} */
let testnet;
/** @type {Client} */
let client;
/** @type {Key} */
let alice;

before(async () => {
  testnet = await startTestnet('--validators', '2');
  client = new Client(testnet.urls, { trust: testnet.genesis });
  alice = await testnet.key('alice');
});
after(() => testnet?.stop());

/** An address without an account. */
const newAddress = async () => (await Key.create()).address;

test('entries of the state are proven, and their absence', async () => {
  const space = `notes ${await newAddress()}`.slice(0, 60);
  const { height } = await client.sender(alice).send([
    { kind: 'create_space', space, writers: [] },
    { kind: 'put', space, key: 'a/ü?', value: 'hello' },
    { kind: 'put', space, key_hex: 'ff00', value_hex: 'fe' },
  ]);
  const record = await client.record(space, 'a/ü?');
  assert.deepEqual([record.value, record.version, record.written_at, record.writer], ['hello', 1, height, alice.address]);
  const binary = await client.record(space, Uint8Array.of(0xff, 0), { height });
  assert.deepEqual([binary.value, binary.value_hex, binary.height], [null, 'fe', height]);
  const found = await client.space(space);
  assert.deepEqual([found.owner, found.changes, found.verified], [alice.address, 2, true]);
  assert.equal((await client.account(alice.address)).verified, true);
  const nobody = await newAddress();
  for (const missing of [() => client.record(space, 'b'), () => client.space('nothing'), () => client.account(nobody)]) {
    await assert.rejects(missing(), ({ code, help, details }) => code === 'not_found' && help !== '' && details.verified);
  }
  await assert.rejects(client.account('xyz'), { code: 'bad_request' });
});

test('calls that worked with the releases do what was meant', async () => {
  const [sender, to, space] = [client.sender(alice), await newAddress(), 2024];
  const pay = { kind: 'transfer', to, amount: '0x10' };
  const put = { kind: 'put', space, key: 'gone', value: 'v' };
  const operations = [pay, { kind: 'create_space', space, writers: [] }, put, { ...put, key: 'k' }, { ...put, kind: 'delete' }];
  const [sent] = await Promise.all([
    sender.send({ ...pay, amount: '+1' }, { timeout_ms: '60000' }),
    sender.send({ ...pay, amount: '0b10' }, { timeout_ms: 60_000, label: 'rent' }),
    ...operations.map(sender.send.bind(sender)),
  ]);
  const mapped = async (method, given, ...bound) => (await Promise.all([given].map(client[method].bind(client, ...bound))))[0];
  assert.equal((await mapped('account', to)).balance, 19n);
  assert.equal((await mapped('space', '2024')).owner, alice.address);
  assert.equal((await mapped('record', 'k', '2024')).value, 'v');
  assert.equal((await mapped('records', '2024')).records.length, 1);
  assert.equal((await mapped('block', sent.height)).hash, sent.block_hash);
  assert.equal((await mapped('transaction', sent.id)).status, 'committed');
  assert.equal((await mapped('history', { account: to })).transactions.length, 3);
  assert.equal((await client.history({ account: alice.address.slice(0, 8) })).transactions[0].sender, alice.address);

  const events = client.events({ from: sent.height, space });
  const { value: event } = await events.next();
  await events.return();
  assert.equal((await client.account(to, event)).height, event.height);
  const config = { trust: testnet.genesis, nodes: testnet.urls };
  assert.equal((await new Client(config.nodes, config).account(alice.address)).verified, true);
  await assert.rejects(new Client([]).sender(alice).send(pay, { timeout_ms: -1 }), { code: 'timeout' });
});

test('a list is proven to be complete, page by page', async () => {
  const space = `list ${await newAddress()}`.slice(0, 60);
  const keys = Array.from({ length: 25 }, (_, index) => `key ${index}`);
  const puts = keys.map((key) => ({ kind: /** @type {const} */ ('put'), space, key, value: key }));
  await client.sender(alice).send([{ kind: 'create_space', space, writers: [] }, ...puts]);
  const found = [];
  /** @type {Awaited<ReturnType<Client['records']>> | undefined} */
  let page;
  do {
    page = await client.records(space, { limit: 10, after: page?.next_after, height: page?.height });
    assert.equal(page.verified, true);
    found.push(...page.records.map(({ key }) => key));
  } while (page.next_after);
  assert.deepEqual(found.sort(), keys.sort());
});

test('blocks and transactions are proven', async () => {
  const { id, height, index, block_hash } = await client.sender(alice).send({ kind: 'transfer', to: alice.address, amount: 1 });
  const block = await client.block(height);
  assert.deepEqual([block.hash, block.transactions[index], block.outcomes[index], block.verified], [block_hash, id, 'applied', true]);
  assert.equal((await client.block(block_hash)).height, height);
  const transaction = await client.transaction(id);
  assert.deepEqual([transaction.status, transaction.height, transaction.verified], ['committed', height, true]);

  const trusted = new Client(testnet.urls, { trust: `${height}:${block_hash}` });
  assert.equal((await trusted.account(alice.address)).verified, true);
  assert.equal((await trusted.block(height)).verified, true);
  await assert.rejects(trusted.block(height - 1), { code: 'unverified' });
  const misled = new Client(testnet.urls, { trust: `${height}:${'0'.repeat(64)}` });
  await assert.rejects(misled.account(alice.address), { code: 'verification_failed' });
  assert.equal((await new Client(testnet.urls, { unverified: true }).account(alice.address)).verified, false);
});

test('accounts, spaces and histories are listed', async () => {
  const [space, to] = [await newAddress(), await newAddress()];
  const sender = client.sender(alice);
  const { id } = await sender.send([
    { kind: 'create_space', space, writers: [] },
    { kind: 'put', space, key: 'k', value: 'v' },
  ]);
  const paid = await sender.send({ kind: 'transfer', to, amount: 2 });
  const { accounts, verified } = await client.accounts({ limit: 1000 });
  assert.ok(verified && accounts.some(({ address, balance }) => address === to && balance === 2n));
  for (const reader of [client, new Client(testnet.urls, { unverified: true })]) {
    const { spaces } = await reader.spaces({ limit: 1000 });
    assert.equal(spaces.find((one) => one.space === space)?.owner, alice.address);
  }
  // The index may be some blocks behind.
  while ((await client.history({ space })).to_height < paid.height);
  for (const of of [{ space }, { space, key: 'k' }]) {
    assert.deepEqual(
      (await client.history(of)).transactions.map((one) => one.id),
      [id],
    );
  }
  const [received] = (await client.history({ account: to })).transactions;
  assert.deepEqual([received.id, received.sender, received.operations], [paid.id, alice.address, [{ kind: 'transfer', to, amount: 2n }]]);
  const { transactions_detail: details } = await client.block(paid.height, { details: true });
  assert.deepEqual(details?.[paid.index].operations, received.operations);
});

test('lies about an account change nothing, or are refused', async (t) => {
  const { balance } = await client.account(alice.address);
  alterAnswers(t, (answer) => (answer.balance = 7));
  assert.equal((await client.account(alice.address)).balance, balance);
  assert.equal((await new Client(testnet.urls, { unverified: true }).account(alice.address)).balance, 7n);

  const other = await newAddress();
  /** @type {[string, (answer: any) => void][]} */
  const lies = [
    [
      'verification_failed',
      (answer) => (answer.proof = answer.proof.replace(/.$/, (/** @type {string} */ digit) => (digit === '0' ? '1' : '0'))),
    ],
    ['verification_failed', (answer) => (answer.header.state_root = other)],
    ['verification_failed', (answer) => answer.certificate.signatures.splice(1)],
    ['verification_failed', (answer) => (answer.certificate.signatures[0].signature = '00'.repeat(64))],
    ['unverified', (answer) => delete answer.certificate],
  ];
  for (const [code, lie] of lies) {
    alterAnswers(t, lie);
    // A new client, because a verified header needs no certificate again.
    await assert.rejects(new Client(testnet.urls, { trust: testnet.genesis }).account(alice.address), { code });
  }
  // One honest node is enough.
  const honest = testnet.urls[1];
  interceptFetch(t, async (url, options, next) => (url.startsWith(honest) ? next(url, options) : Response.json({ balance: 7 })));
  assert.equal((await client.account(alice.address)).balance, balance);
});

test('lies about a block are refused', async (t) => {
  const { height } = await client.sender(alice).send({ kind: 'transfer', to: alice.address, amount: 1 });
  const other = await newAddress();
  /** @type {((answer: any) => void)[]} */
  const lies = [
    (answer) => (answer.transactions[0] = other),
    (answer) => (answer.outcomes[0] = 'not_a_writer'),
    (answer) => answer.transactions.push(other),
    (answer) => (answer.header.time += 1),
  ];
  for (const lie of lies) {
    alterAnswers(t, lie);
    await assert.rejects(client.block(height), { code: 'verification_failed' });
  }
  const isOther = (/** @type {string} */ name) => (/** @type {any} */ answer) => (answer.transactions_detail[0][name] += 1);
  const detailLies = [
    ...['index', 'height', 'time', 'outcome'].map(isOther),
    (/** @type {any} */ answer) => delete answer.transactions_detail[0].transaction,
    (/** @type {any} */ answer) => answer.transactions_detail.pop(),
    (/** @type {any} */ answer) => delete answer.transactions_detail,
  ];
  for (const lie of detailLies) {
    alterAnswers(t, (answer) => answer.transactions && lie(answer));
    await assert.rejects(client.block(height, { details: true }), { code: 'verification_failed' }, String(lie));
  }
  alterAnswers(t, () => {});
  assert.equal((await client.block(height, { details: true })).transactions_detail?.[0].height, height);
  await assert.rejects(
    client.ask(() => client.block(height + 1_000_000)),
    { code: 'future_height' },
  );
});

test('a history is verified with its blocks', async (t) => {
  const [key, space] = ['k', await newAddress()];
  const bob = await testnet.key('bob');
  const sender = client.sender(bob);
  await sender.send([
    { kind: 'create_space', space, writers: [] },
    { kind: 'put', space, key, value: 'v' },
  ]);
  const { height, block_hash } = await sender.send({ kind: 'transfer', to: alice.address, amount: 1 });
  while ((await client.history({ account: bob.address })).to_height < height);
  const verified = async (/** @type {Client} */ reader, /** @type {any} */ page = {}) =>
    (await reader.history({ account: bob.address }, { limit: 2, ...page })).transactions.map((one) => one.verified);
  assert.deepEqual(await verified(client), [true, true]);
  assert.deepEqual(await verified(client, { verify: false }), [false, false]);
  assert.deepEqual(await verified(new Client(testnet.urls, { unverified: true })), [false, false]);
  // What is before the trusted block cannot be verified.
  assert.deepEqual(await verified(new Client(testnet.urls, { trust: `${height}:${block_hash}` })), [true, false]);

  const other = await client.sender(alice).send({ kind: 'transfer', to: alice.address, amount: 1 });
  const { transactions_detail: details = [] } = await client.block(other.height, { details: true });
  /** @type {((transaction: any) => void)[]} */
  const lies = [
    (one) => (one.outcome = 'not_a_writer'),
    (one) => (one.height -= 1),
    (one) => (one.index += 1),
    (one) => delete one.transaction,
    (one) => Object.assign(one, details[other.index], { operations: [] }),
  ];
  for (const of of [{ account: bob.address }, { space }, { space, key }]) {
    for (const lie of lies) {
      alterAnswers(t, (answer) => answer.to_height && lie(answer.transactions[0]));
      await assert.rejects(client.history(of), { code: 'verification_failed' }, String(lie));
    }
  }
  let listed;
  alterAnswers(t, (answer) => answer.to_height && (answer.transactions = listed ??= answer.transactions));
  const { next } = await client.history({ account: bob.address }, { limit: 1 });
  await assert.rejects(client.history({ account: bob.address }, { before: next }), { code: 'verification_failed' });
});

test('without cryptography, reads need `unverified`', async (t) => {
  const willing = new Client(testnet.urls, { trust: testnet.genesis, unverified: true });
  assert.equal((await willing.account(alice.address)).verified, true);
  t.mock.getter(globalThis, 'crypto', () => ({}));
  await assert.rejects(client.account(alice.address), { code: 'unverified', help: /HTTPS/ });
  const account = await willing.account(alice.address);
  assert.deepEqual([account.verified, account.name], [false, 'alice']);
  assert.equal((await willing.block()).verified, false);
  await assert.rejects(Key.import('00'.repeat(32)), { code: 'no_cryptography' });
});

test('a failed transaction says why, and one that no node accepts does not block others', async () => {
  const sender = client.sender(alice);
  const to = await newAddress();
  const [poor, long, malformed, good] = await Promise.allSettled([
    sender.send({ kind: 'transfer', to, amount: 2n ** 63n }),
    sender.send({ kind: 'put', space: 'x', key: 'k'.repeat(300), value: '' }),
    sender.send({ kind: 'transfer', to: 'abc', amount: 1 }),
    sender.send({ kind: 'transfer', to, amount: 3 }),
  ]);
  const codes = [poor, long, malformed].map((result) => result.status === 'rejected' && result.reason.code);
  assert.deepEqual(codes, ['insufficient_balance', 'out_of_bounds', 'malformed']);
  assert.ok(poor.status === 'rejected' && poor.reason.help && poor.reason.details.height);
  assert.equal(good.status, 'fulfilled');
  const nobody = client.sender(await Key.create());
  await assert.rejects(nobody.send({ kind: 'transfer', to, amount: 1 }), { code: 'unknown_account' });
});

test('a transaction can be as large as the chain allows', async () => {
  await testnet.run('tx', 'parameter', 'transaction_bytes_max', String(2 ** 20));
  const space = await newAddress();
  const put = (/** @type {unknown} */ key, length = 65_000) => ({
    kind: /** @type {const} */ ('put'),
    space,
    key: `${key}`,
    value: 'x'.repeat(length),
  });
  const puts = Array.from({ length: 16 }, (_, index) => put(index));
  const sender = client.sender(alice);
  const sent = [sender.send([{ kind: 'create_space', space, writers: [] }, ...puts]), sender.send(put('after'))];
  await Promise.all(sent);
  assert.equal((await client.space(space)).records, 17);
  await assert.rejects(sender.send([...puts, put(16)]), { code: 'too_large' });
});

/**
 * Sends payments of 1, 2, 3 and so on, some at a time, and checks that each arrives exactly once.
 * @param {import('../src/index.js').Sender[]} senders with the same key
 * @param {number} count
 */
async function payExactlyOnce(senders, count) {
  const before = await client.account(alice.address);
  const to = await newAddress();
  const ids = new Set();
  let next = 1;
  const pay = async (/** @type {import('../src/index.js').Sender} */ sender) => {
    while (next <= count) {
      const { id, verified } = await sender.send({ kind: 'transfer', to, amount: next++ });
      assert.ok(verified);
      ids.add(id);
    }
  };
  await Promise.all(Array.from({ length: 48 }, (_, index) => pay(senders[index % senders.length])));
  assert.equal(ids.size, count);
  assert.equal((await client.account(to)).balance, BigInt((count * (count + 1)) / 2));
  return (await client.account(alice.address)).nonce - before.nonce;
}

test('payments arrive once, although requests and answers are lost', async (t) => {
  let requests = 0;
  interceptFetch(t, async (url, options, next) => {
    const lost = requests++ % 6;
    if (lost === 1) throw new Error('the request was lost');
    const response = await next(url, options);
    if (lost === 4) throw new Error('the answer was lost');
    return response;
  });
  assert.equal(await payExactlyOnce([client.sender(alice)], 150), 150);
});

test('payments arrive once, although two senders use the same key', async () => {
  const other = new Client([...testnet.urls].reverse(), { trust: testnet.genesis });
  assert.equal(await payExactlyOnce([client.sender(alice), other.sender(alice)], 150), 150);
});

test('an invalid transaction does not block others, although the first answer about it was lost', async (t) => {
  let lost = false;
  interceptFetch(t, async (url, options, next) => {
    const response = await next(url, options);
    if (options.method !== 'POST' || lost) return response;
    lost = true;
    throw new Error('the answer was lost');
  });
  const sender = client.sender(alice);
  const invalid = sender.send({ kind: 'put', space: 'x', key: 'k'.repeat(300), value: '' });
  const valid = sender.send({ kind: 'transfer', to: await newAddress(), amount: 3 });
  await assert.rejects(invalid, { code: 'out_of_bounds' });
  await valid;
});

test('a payment that was given up does not come back under another id', async (t) => {
  const [sender, other] = [client.sender(alice), new Client(testnet.urls).sender(alice)];
  const to = await newAddress();
  let isDown = false;
  interceptFetch(t, async (url, options, next) => {
    isDown ||= options.method === 'POST';
    if (isDown) throw new Error('the network is down');
    return next(url, options);
  });
  /** @type {any} */
  const error = await sender.send({ kind: 'transfer', to, amount: 1 }, { timeout_ms: 1 }).catch((error) => error);
  assert.equal(error.code, 'timeout');
  interceptFetch(t, (url, options, next) => next(url, options));
  // This uses the nonce, unless the first payment was faster.
  await other.send({ kind: 'transfer', to: alice.address, amount: 1 });
  await sender.send({ kind: 'transfer', to: alice.address, amount: 1 });
  const { status } = await client.transaction(error.details.id).catch(() => ({ status: 'failed' }));
  const arrived = await client.account(to).catch(() => null);
  assert.equal(arrived !== null, status === 'committed');
});
