// What no node has, or only some: a negative answer says what was looked up and where, and a
// pending payment says who holds it.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alice, bob, client, open, search, shows, testnet, until, useTestnet, visit } from './pages.js';

// A regular snapshot could close a picture before all nodes have reported.
useTestnet('--snapshot-interval', '1000');

test('a key is looked up in all spaces, and a lookup that fails is no absence', async (t) => {
  const spaces = Array.from({ length: 30 }, (_, index) => `space-${index}`);
  await alice.send(spaces.flatMap((space) => [{ kind: 'create_space', space, writers: [] }, { kind: 'put', space, key: 'everywhere', value: '' }]));
  const page = await open(t, '/search/everywhere', { isAlone: true });
  await shows(page, 'Found', 'h1');
  assert.equal(await page.getByRole('table', { name: 'Results' }).getByRole('row').count(), 30);
  await search(page, 'nowhere');
  await shows(page, /Nothing was found.*an existing record with this key: in all spaces \(30\), as of block \d+.*This page asked node0, node1, node2 and node3/s);

  await page.route('**/v1/transactions/*', (route) =>
    route.fulfill({ status: 500, headers: { 'Access-Control-Allow-Origin': '*' }, json: { error: { code: 'internal', message: 'the disk has failed' } } }));
  await search(page, 'ab'.repeat(32));
  await shows(page, /The search is incomplete.*a transaction with this id: unknown, because .*the disk has failed/s);
});

test('a picture shows what was in flight, as the nodes do', async (t) => {
  await testnet.run('testnet', 'partition', 'node3');
  t.after(() => testnet.run('testnet', 'heal'));
  for (const from of ['carol', 'dave']) await testnet.run('tx', 'transfer', from, 'bob', '7', '--node', 'node3', '--no-wait');
  const { height } = await testnet.run('snapshot', 'take', '--node', 'node0');
  await testnet.run('testnet', 'heal');
  const picture = () => client.get(`/v1/pictures/${height}`);
  await until(async () => (await picture()).complete);
  assert.deepEqual((await picture()).in_flight.map(({ transactions }) => transactions.length), [2, 2, 2]);

  const page = await open(t, `/snapshot/${height}`);
  await shows(page, 'proven', '.picture-card');
  assert.deepEqual(await page.locator('.flight title').allTextContents(), Array(3).fill('2 transactions in flight'));
  await shows(page, /as in the first block.*✓/s);
});

test('a pending payment shows which nodes hold it', async (t) => {
  await testnet.run('testnet', 'partition', 'node0,node1', 'node2,node3');
  t.after(() => testnet.run('testnet', 'heal'));
  const { id } = await testnet.run('tx', 'transfer', 'carol', 'bob', '1', '--node', 'node0', '--no-wait');
  const page = await visit(t, `/transaction/${id}`);
  await shows(page, /hold it\s*node0 and node1\s*do not hold it\s*node2 and node3/, '.holders');
});

test('payments that only another node holds are listed, and that node is named when it fails', async (t) => {
  await testnet.run('testnet', 'partition', 'node3');
  const { id } = await testnet.run('tx', 'transfer', 'carol', 'bob', '31', '--reference', 'INV-P', '--node', 'node3', '--no-wait');
  const account = await visit(t, `/account/${bob}`);
  await shows(account, 'carol wants to send 31 to bob (reference “INV-P”) · only at node3', '.pending');
  const payment = await account.context().newPage();
  await payment.goto(`${testnet.url}/#/search/carol%2FINV-P`);
  await shows(payment, 'A payment with the reference “INV-P” is pending', 'h1');
  await payment.goto(`${testnet.url}/#/transaction/${id}`);
  await shows(payment, /hold it\s*node3/, '.holders');

  await testnet.run('testnet', 'kill', 'node3');
  await shows(payment, /Its outcome is unknown.*pending only at node3, which does not answer now/s, '.title');
  await shows(account, 'node3 does not answer, and may hold pending transactions', '.pending');
  await payment.reload();
  await shows(payment, new RegExp(`Looked up the transaction ${id} in the blocks 1 to \\d+.*node3 does not answer this page`, 's'));
});
