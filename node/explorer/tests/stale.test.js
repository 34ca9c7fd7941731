// An open page follows the network, whatever it has shown before.

import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { alice, bob, client, newestPicture, open, rowsOf, shows, testnet, useTestnet } from './pages.js';

useTestnet('--validators', '1');

test('what was not found appears when it is there', async (t) => {
  const signed = await testnet.run('tx', 'transfer', 'carol', 'bob', '12', '--reference', 'INV-9', '--sign-only');
  await writeFile(`${testnet.dir}/signed`, JSON.stringify(signed));
  const payment = await open(t, `/transaction/${signed.id}`);
  await shows(payment, 'Not found', 'h1');
  const [reference, state] = [await payment.context().newPage(), await payment.context().newPage()];
  await reference.goto(`${testnet.url}/#/search/carol%2FINV-9`);
  await shows(reference, 'INV-9');
  await state.goto(`${testnet.url}/#/state`);
  await shows(state, 'bob1,000,000', 'tr');

  await testnet.run('tx', 'send', `${testnet.dir}/signed`);
  for (const page of [payment, reference]) await shows(page, 'carol sent 12 to bob', 'h1');
  await shows(state, 'bob1,000,012', 'tr');
});

test('a long history takes a burst of payments without a gap', async (t) => {
  const to = 'cd'.repeat(32);
  const pay = (from, length) => Promise.all(Array.from({ length }, (_, index) => alice.send({ kind: 'transfer', to, amount: from + index }, { newAddress: true })));
  await pay(1, 30);
  const page = await open(t, `/account/${to}`);
  const rows = (name) => rowsOf(page, name);
  await page.getByRole('button', { name: 'Show older ones' }).click();
  await rows('Transactions').nth(29).waitFor();
  await page.getByRole('link', { name: 'Blocks' }).click();
  await shows(page, 'The newest blocks', 'h1');
  await pay(31, 300);
  await page.goBack();
  await rows('Transactions').nth(329).waitFor();
  const amounts = (await rows('Transactions').allInnerTexts()).map((text) => Number(/sent (\d+)/.exec(text)[1]));
  assert.deepEqual(amounts.sort((a, b) => a - b), Array.from({ length: 330 }, (_, index) => index + 1));

  const older = page.locator('button', { hasText: 'Show older movements' });
  for (const length of [125, 225, 325, 330]) {
    await older.click();
    await rows('Movements').nth(length - 1).waitFor();
  }
  await older.waitFor({ state: 'detached' });
});

test('after a rollback, the list of snapshots has the roots of the new history', async (t) => {
  await testnet.run('testnet', 'save', 'early');
  const rootAt = async (height) => (await client.get(`/v1/light/${height}`)).header.state_root.slice(0, 8);
  await alice.send({ kind: 'transfer', to: bob, amount: 1 });
  const height = (Math.floor((await newestPicture(true)) / 10) + 1) * 10;
  const reach = async (amount) => {
    while ((await client.get('/v1/status')).height <= height) await testnet.run('tx', 'transfer', 'dave', 'bob', amount);
    return rootAt(height);
  };
  const discarded = await reach('1');
  const page = await open(t, '/snapshots');
  await shows(page, discarded, 'tr');

  await testnet.run('testnet', 'load', 'early');
  await shows(page, 'The chain went back.', '.notice');
  await shows(page, await reach('2'), 'tr');
  assert.ok(!(await page.innerText('main')).includes(discarded));
});
