// The pages of snapshots and nodes, and saved proofs.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { alice, bob, go, open, openAnew, search, shows, testnet, useTestnet } from './pages.js';

// The tests take the snapshots that they need.
useTestnet('--entries', '20000', '--snapshot-interval', '1000');

const row = (page, name) => page.locator('dl div').filter({ has: page.getByText(name, { exact: true }) }).locator('dd');

test('a payment names its certifiers, and the page verifies the proof that it has saved', async (t) => {
  const { id } = await alice.send({ kind: 'transfer', to: bob, amount: 5 }, { reference: 'INV-7' });
  const page = await open(t, `/transaction/${id}`);
  await row(page, 'certified by').filter({ hasText: /node\d, node\d/ }).waitFor();
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Save its proof' }).click()]);
  const text = await readFile(await download.path(), 'utf8');
  assert.equal((await testnet.run('verify', 'answer', await download.path())).proven.id, id);

  const drop = (...contents) =>
    page.evaluate((contents) => {
      const dataTransfer = new DataTransfer();
      for (const content of contents) dataTransfer.items.add(new File([content], 'dropped.json'));
      document.body.dispatchEvent(new DragEvent('drop', { dataTransfer, bubbles: true, cancelable: true }));
    }, contents);
  await drop('{"chain_name": 1}');
  await shows(page, 'This file cannot be read', 'h1');
  await drop(text.replace('"amount":5', '"amount":500'), text);
  await shows(page, 'Nothing was verified', 'h1');
  await drop(text);
  await shows(page, /This proof is valid.*alice sent 5 to bob/s);
  await shows(page, new RegExp(`Trusted genesis.*${testnet.chain}.*this node`, 's'));
  await drop(text.replace('"amount":5', '"amount":500'));
  await shows(page, 'This proof is false', 'h1');
  await drop(text);
  await drop(testnet.genesis.replace('"chain_name": "', '"chain_name": "other-'));
  await shows(page, new RegExp(`cannot be verified.*needs the genesis of chain ${testnet.chain}.*your file`, 's'));

  await page.addInitScript(() => Object.defineProperty(Crypto.prototype, 'subtle', { value: undefined }));
  await openAnew(page, '/proof');
  await shows(page, /no Web Crypto.*tintype verify answer FILE/s);
});

test('a snapshot shows its root, its holders and its changed chunks, and a new node displaces none', async (t) => {
  await testnet.run('snapshot', 'take');
  await alice.send({ kind: 'transfer', to: bob, amount: 1 });
  const { height, root, chunks } = await testnet.run('snapshot', 'take');
  const added = await testnet.run('testnet', 'add', 'newcomer', '--sync', 'snapshot');
  t.after(() => testnet.run('testnet', 'remove', 'newcomer'));
  await testnet.run('testnet', 'stop', 'node3');
  t.after(() => testnet.run('testnet', 'start', 'node3'));

  const page = await open(t, `/snapshot/${height}`);
  await shows(page, root, '.root');
  await shows(page, /certified by.*node\d.*node\d.*node\d/s, '.root');
  await shows(page, /hold it and agree\s*node0, node1.*node2.*do not answer[^]*node3/s, '.holders');
  await shows(page, /changed since the snapshot of block \d+/);
  const changed = await page.locator('.chunk.changed').count();
  assert.ok(changed > 0 && changed < chunks && (await page.locator('.chunk').count()) === chunks);
  await shows(page, 'No transaction was pending.');
  assert.equal(await page.locator('.picture').count(), 0);

  await page.getByRole('link', { name: 'node2' }).first().click();
  await shows(page, /node2.*Validator with power 1.*agrees at \d+.*its root\s*[0-9a-f]{64}.*stored blocks\s*1 to.*Stored snapshots.*Peers/s);
  await go(page, '/node/newcomer');
  await shows(page, `the snapshot of block ${added.origin.height}`);
  await go(page, '/node/node3');
  await shows(page, 'does not answer this browser');
  await go(page, '');
  await shows(page, 'newcomer', '.node');
  for (const number of [0, 1, 2, 3]) await page.locator(`.node.color-${number}`).filter({ hasText: `${number}node${number}` }).waitFor();

  await search(page, root);
  await shows(page, /^Snapshot of block/, 'h1');
  await shows(page, root, '.root');
});
