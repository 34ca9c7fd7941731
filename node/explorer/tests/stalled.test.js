// A node whose chain has stalled still shows its data, with the age of its block.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alice, bob, client, open, shows, testnet, useTestnet } from './pages.js';

useTestnet('--validators', '2');

test('old data is shown with its age, and never as current', async (t) => {
  const { id, height } = await alice.send([
    { kind: 'transfer', to: bob, amount: 5 },
    { kind: 'create_space', space: 'notes', writers: [] },
    { kind: 'put', space: 'notes', key: 'k', value: 'kept' },
  ]);
  const { sender } = await client.transaction(id);
  const page = await open(t, `chain=${testnet.chain}/account/${bob}`, { isAlone: true });
  await shows(page, 'balance1,000,005');
  assert.doesNotMatch(await page.innerText('main'), /not current/);

  await testnet.run('testnet', 'kill', 'node1');
  await page.clock.setSystemTime(Date.now() + 3 * 3_600_000);
  const go = (address) => page.goto(`${testnet.url}/#chain=${testnet.chain}${address}`);
  for (const [address, text] of [
    ['/space/notes', 'kept'],
    [`/account/${bob}`, /balance1,000,005.*alice/s],
    ['/record/notes/k', 'kept'],
    ['/state', 'notes'],
    [`/account/${'ab'.repeat(32)}`, 'Not found'],
    [`/search/${sender}%2FINV-7`, 'No payment by alice has the reference “INV-7”'],
  ]) {
    await go(address);
    await shows(page, text);
    await shows(page, '3 h old, not current', '.title');
  }
  for (const address of [`/transaction/${'ab'.repeat(32)}`, '']) {
    await go(address);
    await shows(page, /newest block .* is 3 h old/, '.old');
  }
  await go(`/transaction/${id}`);
  await shows(page, new RegExp(`Final in block ${height}.*✓ verified here`), '.title');
});
