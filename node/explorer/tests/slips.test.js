// The forms of addresses, names that no URL can have, and a chain that goes back.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatAddress, formatPublicKey } from '../../clients/javascript/src/index.js';
import { alice, bob, client, open, search, shows, testnet, useTestnet, visit } from './pages.js';

useTestnet('--validators', '1');

test('addresses and public keys are shown with checksums, and found in all forms', async (t) => {
  const unnamed = 'c0ffee11'.padEnd(64, '0');
  const address = formatAddress(unnamed);
  await alice.send({ kind: 'transfer', to: address, amount: 5 });
  const page = await visit(t, `/account/${address}`);
  await shows(page, address);
  await shows(page, `alice sent 5 to ${address.slice(0, 11)}`);
  for (const query of [address, address.toUpperCase(), address.slice(0, 11), `0x${unnamed.toUpperCase()}`]) {
    await search(page, formatAddress(bob));
    await shows(page, 'bob', 'h1');
    await search(page, query);
    await shows(page, address.slice(0, 11), 'h1');
  }
  await search(page, address.replace('crl7', 'crl8'));
  await shows(page, /Nothing was found.*wrong checksum/s);

  const key = formatPublicKey((await client.get('/v1/status')).public_key);
  await search(page, key);
  await page.getByRole('row').filter({ hasText: 'account of this public key' }).getByRole('link').click();
  await shows(page, `public key${key}`);
  await page.goto(`${testnet.url}/#/account/${key}`);
  await shows(page, 'is a public key, not an address');
});

test('records and spaces that are named with dots have pages', async (t) => {
  await alice.send([
    { kind: 'create_space', space: 'dots', writers: [] },
    { kind: 'create_space', space: '.', writers: [] },
    { kind: 'put', space: 'dots', key: '..', value: 'above' },
    { kind: 'put', space: '.', key: 'k', value: 'inside' },
  ]);
  const page = await visit(t, '/space/dots');
  await page.getByRole('link', { name: '..', exact: true }).click();
  await shows(page, 'above', 'pre');
  await shows(page, /✓ verified here.*Who wrote it.*alice created/s);
  await search(page, '.');
  await page.getByRole('link', { name: 'k', exact: true }).click();
  await shows(page, 'inside', 'pre');
});

test('the page says that the chain went back, and shows the new state', async (t) => {
  await testnet.run('testnet', 'save', 'before');
  const { height } = await alice.send({ kind: 'transfer', to: bob, amount: 4321 });
  // The loaded chain must not reach the old height by itself during the test.
  for (let block = 0; block < 30; block++) await alice.send({ kind: 'put', space: 'dots', key: 'k', value: '' });
  const first = await open(t, '');
  const [account, block] = [await first.context().newPage(), await first.context().newPage()];
  await Promise.all([account.goto(`${testnet.url}/#/account/${bob}`), block.goto(`${testnet.url}/#/block/${height}`)]);
  await shows(account, '1,004,321');
  await shows(block, 'alice sent 4,321 to bob');
  await shows(first, 'alice wrote', '.live');

  await testnet.run('testnet', 'load', 'before');
  for (const page of [account, block, first]) await shows(page, 'The chain went back.', '.notice');
  await shows(account, 'balance1,000,000');
  await shows(first, 'The chain is running', 'h1');
  for (const page of [account, block, first]) assert.doesNotMatch(await page.locator('main').innerText(), /4,321|dots \/ k/);
  await alice.send({ kind: 'transfer', to: bob, amount: 7 });
  await shows(account, '1,000,007');
  await shows(first, 'alice sent 7 to bob', '.live');
  await account.getByRole('button', { name: 'Dismiss' }).click();
  await account.locator('.notice').waitFor({ state: 'detached' });

  await testnet.run('testnet', 'down');
  const port = String(Number(new URL(testnet.nodes[0].http).port) - 1);
  await testnet.run('testnet', '--detach', '--fresh', '--validators', '1', '--base-port', port, '--allow-origin', testnet.url);
  await shows(first, 'A new chain has begun.', '.notice');
  await shows(first, 'The chain is running', 'h1');
  assert.doesNotMatch(await first.locator('main').innerText(), /alice sent 7/);
});
