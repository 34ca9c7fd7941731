// What the page shows of the unit, memos and references.

import { test } from 'node:test';
import { REFERENCES_SPACE } from '../../clients/javascript/src/meaning.js';
import { alice, bob, client, go, newestPicture, open, shows, testnet, useTestnet } from './pages.js';

useTestnet('--validators', '2');

test('an open page learns the unit, and shows memos and references as text', async (t) => {
  const page = await open(t, `/account/${bob}`);
  await shows(page, '1,000,000');
  const { height } = await testnet.run('tx', 'unit', 'EUR', '--decimals', '2', '--dir', `${testnet.dir}/node0`);
  await testnet.run('tx', 'unit', 'EUR', '--decimals', '2');
  await shows(page, '10,000.00 EUR');

  const pay = () => alice.send({ kind: 'transfer', to: bob, amount: 120_050, memo: '<b>rent</b>' }, { reference: '<i>7' });
  const [first] = await Promise.all([pay(), pay()]);
  const notes = 'for “<b>rent</b>” (reference “<i>7”)';
  await shows(page, `alice sent 1,200.50 EUR to bob ${notes}`, 'tr');
  await shows(page, `transfer of 1,200.50 EUR from alice to bob ${notes}+1,200.50 EUR`, 'tr');

  const { sender } = await client.transaction(first.id);
  const [lost] = (await client.history({ account: sender })).transactions;
  const applied = `applied by ${first.id.slice(0, 8)}, which paid 1,200.50 EUR`;
  for (const [address, ...texts] of [
    [`/changes/${height - 1}/${height}`, /open approval of a unit by node0.*EUR with 2 decimals, until block/],
    [`/changes/${height}/${first.height}`, 'the reference “<i>7” of alice', applied, 'balance 11,200.50 EUR'],
    [`/transaction/${lost.id}`, `${notes}: an earlier transaction has this reference`, '(reference_used)', 'memo<b>rent</b>'],
    [`/record/${REFERENCES_SPACE}/${encodeURIComponent(`${sender}/<i>7`)}`, applied],
    [`/snapshot/${await newestPicture(true)}`, /all deposits0\.01 EUR.*as in the first block[\d,.]+ EUR ✓/],
  ]) {
    await go(page, address);
    for (const text of texts) await shows(page, text);
  }
});
