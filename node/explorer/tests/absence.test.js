// A negative answer says what was looked up, where, and up to which block.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alice, bob, open, search, shows, testnet, useTestnet } from './pages.js';

useTestnet();

async function enter(page, label, text) {
  await page.getByRole('textbox', { name: label }).fill(text);
  await page.keyboard.press('Enter');
}

test('a paid reference is found after a wrong payer, and from the page of its payee', async (t) => {
  const { id } = await alice.send({ kind: 'transfer', to: bob, amount: 7 }, { reference: '2027/INV-7' });
  const page = await open(t, '');
  await search(page, '2027/INV-7');
  await enter(page, 'account that paid', 'Alicia');
  await shows(page, 'No account is named “Alicia”', 'h1');
  await enter(page, 'account that paid', 'carol');
  await shows(page, /No payment by carol has the reference “2027\/INV-7”2027\/INV-7 is not among the references of carol, in the state of block \d+/);
  await enter(page, 'account that paid', 'Alice');
  await shows(page, id);

  await Promise.all(Array.from({ length: 100 }, () => alice.send({ kind: 'transfer', to: bob, amount: 1 })));
  await page.goto(`${testnet.url}/#/account/${bob}`);
  await enter(page, 'Find a reference', '2027/INV-7');
  await shows(page, 'Whether bob has received such a payment is unknown: only its newest 100 transactions were searched');
  await page.getByRole('button', { name: 'Search further' }).click();
  await shows(page, /bob was paid under the reference “2027\/INV-7”.*alice sent 7 to bob/s);
});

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

test('payments that only another node holds are listed, and that node is named when it fails', async (t) => {
  await testnet.run('testnet', 'partition', 'node3');
  const { id } = await testnet.run('tx', 'transfer', 'carol', 'bob', '31', '--reference', 'INV-P', '--node', 'node3', '--no-wait');
  const account = await open(t, `/account/${bob}`);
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
