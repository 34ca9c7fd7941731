// What the page shows while the chain switches from protocol 5 to 6.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alice, alterAnswers, bob, open, openAnew, shows, testnet, useTestnet } from './pages.js';

useTestnet('--validators', '1', '--protocol', '5');

test('an open page follows the switch, and verifies blocks on both sides', async (t) => {
  const page = await open(t, `chain=${testnet.chain}`);
  /** Changes the address without loading the page again. @param {string} path */
  const go = (path) => page.goto(`${testnet.url}/#chain=${testnet.chain}${path}`);
  await shows(page, /✓ block \d+ verified/, '#trust');
  await alice.send({ kind: 'transfer', to: bob, amount: 55 });
  await shows(page, 'alice sent 55 to bob');

  const { height } = await testnet.run('tx', 'upgrade', '6');
  await shows(page, /node\d approves protocol 6/);
  await alice.send({ kind: 'transfer', to: bob, amount: 66 });
  await shows(page, 'alice sent 66 to bob');
  await page.waitForFunction((first) => Number(document.querySelector('#trust')?.textContent?.replace(/\D/g, '')) > first, height);

  await go(`/account/${bob}`);
  await shows(page, /✓ verified here.*alice sent 66 to bob.*alice sent 55 to bob/s);
  for (const [at, protocol] of [
    [height - 1, 5],
    [height, 6],
  ]) {
    await go(`/block/${at}`);
    await shows(page, `Block ${at}`, 'h1');
    await shows(page, new RegExp(`✓ verified here.*Details.*protocol\\s*${protocol}`, 's'));
  }

  const approval = page.getByRole('row').filter({ hasText: 'approves protocol 6' }).first();
  await approval.getByRole('link', { name: /^[0-9a-f]{8}$/ }).click();
  await shows(page, /^node\d approves protocol 6$/, 'h1');
  await shows(page, '✓ verified here');
  const links = page.locator('h1').getByRole('link');
  assert.equal(await links.count(), 1, 'only the sender is a link');
  await links.click();
  await shows(page, /^node\d$/, 'h1');
  await shows(page, 'approves protocol 6', 'tr');
});

test('a page that lacks the protocol names it, and accuses no node', async (t) => {
  const { height } = await alice.send({ kind: 'transfer', to: bob, amount: 1 });
  const page = await open(t, null, { isAlone: true });
  await alterAnswers(page, ({ header }) => {
    if (header) header.protocol_version = 1000;
  });
  await openAnew(page, `chain=${testnet.chain}/block/${height}`);
  await shows(page, 'This page does not know protocol 1000', 'h1');
  assert.doesNotMatch(await page.locator('body').innerText(), /wrong answer/);
});
