// What the page shows of the changes of balances.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Key } from '../../clients/javascript/src/index.js';
import { alice, alterAnswers, client, go, open, openAnew, shows, testnet, useTestnet } from './pages.js';

useTestnet('--validators', '1');

test('a transaction and the collector of its fee list their movements, or what the node lacks', async (t) => {
  await testnet.run('tx', 'fees', '--per-kib', '100', '--per-million-fuel', '1000', '--collector', 'dave');
  const dave = (await Key.import(await testnet.key('dave'))).address;
  const pay = () => alice.send({ kind: 'transfer', to: 'ab'.repeat(32), amount: 1234 }, { newAddress: true });
  const { id, height } = await pay();
  const { fee } = await client.transaction(id);
  const page = await open(t, `/transaction/${id}`, { isAlone: true });
  for (const words of ['transfer of 1,234 from alice to tt1', 'deposit of 1 from alice', `fee of ${fee} from alice to dave`]) await shows(page, words, 'li');
  await page.getByRole('link', { name: 'not verified', exact: true }).waitFor();

  await go(page, `/account/${dave}`);
  const rows = page.getByRole('table', { name: 'Movements' }).getByRole('row');
  await shows(page, `fee of ${fee} from alice to dave+${fee}`, 'tr');
  const next = await pay();
  await shows(page, next.id.slice(0, 8), 'tr');
  assert.deepEqual(await rows.locator('td.id').allInnerTexts(), [next.id.slice(0, 8), id.slice(0, 8)]);
  const { time } = await client.block(height);
  const when = `time[datetime="${new Date(time).toISOString()}"]`;
  await rows.last().locator(when).waitFor();
  await go(page, `/account/${'ab'.repeat(32)}`);
  await page.getByRole('table', { name: 'Transactions' }).locator(when).waitFor();

  await alterAnswers(page, (answer, { pathname, searchParams }) => {
    if (!pathname.endsWith('/movements')) delete answer.movements;
    else if (searchParams.get('since') === '1') {
      answer.missing = [{ from: 1, to: height - 1 }];
      answer.movements[0].time = Number.MAX_SAFE_INTEGER;
      answer.movements[0].kind = '<b>gift</b>';
    }
  });
  await openAnew(page, `/account/${dave}`);
  await shows(page, `The node lacks the movements of the blocks 1 to ${height - 1}.`);
  await shows(page, '<b>gift</b> of', 'tr');
  await go(page, `/transaction/${id}`);
  await shows(page, 'The node does not know the movements of this transaction.');
});
