// Lists and values can be read to their ends, and say what they mean.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { alice, bob, client, open, openAnew, search, setIdleInterval, shows, testnet, useTestnet, visit } from './pages.js';

useTestnet('--validators', '1');

const LENGTH = 1024;
const inBatches = (operation) =>
  Promise.all(Array.from({ length: LENGTH / 64 }, (_, batch) => alice.send(Array.from({ length: 64 }, (__, at) => operation(64 * batch + at)), { newAddress: true })));

/** `getByRole` is slow beside a thousand rows. */
const button = (within, text) => within.locator('button', { hasText: text });

/** Presses "Show more" until it is gone, and returns the texts of all first cells that were shown. */
async function readToEnd(page, name) {
  const card = page.locator('.card', { has: page.locator(`table[aria-label="${name}"]`) });
  const seen = new Set();
  for (;;) {
    const note = await card.locator('.note').innerText();
    for (const text of await card.locator('td:first-child > a:first-child').allTextContents()) seen.add(text);
    if (/^all |the last ones/.test(note)) return seen;
    await button(card, 'Show more').click();
    await card.locator('.note', { hasNotText: note }).waitFor();
  }
}

test('a long value is marked, and can be shown and saved whole', async (t) => {
  const value = `${'می\u200cخواهم\r\n'.repeat(3000)}the end`;
  const { id } = await alice.send([{ kind: 'create_space', space: 'texts', writers: [] }, { kind: 'put', space: 'texts', key: 'long', value }]);
  const page = await visit(t, '/record/texts/long');
  await shows(page, 'These are the first 20,000 of 30,007 characters');
  await page.getByRole('button', { name: 'Show all of it' }).click();
  await shows(page, 'the end', 'pre');
  assert.equal(await page.locator('pre').textContent(), value);
  const [saved] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Save the value' }).click()]);
  assert.equal(await readFile(await saved.path(), 'utf8'), value);

  await page.goto(`${testnet.url}/#/transaction/${id}`);
  await page.getByRole('button', { name: 'Show all of it' }).click();
  await shows(page, 'the end', 'pre');
});

test('keys are found as the list spells them, also after their records are deleted', async (t) => {
  const put = (key_hex, value) => ({ kind: 'put', space: 'bytes', key_hex, value });
  await alice.send([{ kind: 'create_space', space: 'bytes', writers: [] }, put('ff0001', 'one'), put('ff0002', 'two'), put('610062', 'zero')]);
  const page = await visit(t, '/space/bytes');
  await page.getByRole('searchbox', { name: 'From key' }).fill('0xff0002');
  await shows(page, /^all 1 /, '.note');
  for (const key of ['0xff0001', 'a⟨0000⟩b', '0xff0002']) {
    await search(page, `bytes/${key}`);
    await shows(page, `bytes / ${key}`, 'h1');
  }
  await alice.send({ kind: 'delete', space: 'bytes', key_hex: 'ff0002' });
  const deleted = /This record was deleted.*alice deleted bytes \/ 0xff0002.*alice created/s;
  await shows(page, deleted);
  await page.goto(`${testnet.url}/#/blocks/99999`);
  await shows(page, /This block does not exist yet.*The newest block is \d+/s);
  await search(page, 'bytes/0xff0002');
  await shows(page, deleted);
});

test('a failure names its operation, and has its amounts in the unit', async (t) => {
  await testnet.run('tx', 'unit', 'EUR', '--decimals', '2');
  const operations = [{ kind: 'transfer', to: bob, amount: 1 }, { kind: 'transfer', to: bob, amount: 5_000_000 }];
  const { details } = await alice.send(operations).then(assert.fail, (error) => error);
  const page = await open(t, `/transaction/${details.id}`);
  await shows(page, 'alice could not send 50,000.00 EUR to bob, in a batch of 2', 'h1');
  await shows(page, /balance (is|was) [\d,]+\.\d\d EUR, needs 50,000\.01 EUR: 50,000\.00 EUR to transfer, 0\.01 EUR for the operations before/, '.title');
  await page.getByRole('link', { name: 'alice' }).first().click();
  // A history does not say which operation has failed.
  await shows(page, 'alice could not apply a batch of 2 operations', 'tr');
});

test('records, accounts and spaces page to their ends', async (t) => {
  // The page verifies a whole list again after each block.
  await setIdleInterval(10_000);
  await alice.send({ kind: 'create_space', space: 's0', writers: [] });
  await inBatches((index) => ({ kind: 'put', space: 's0', key: `k${index}`, value: '' }));
  await inBatches((index) => ({ kind: 'transfer', to: `${index + 1000}`.padEnd(64, 'e'), amount: 1 }));
  const page = await open(t, '/space/s0');
  assert.equal((await readToEnd(page, 'Records')).size, LENGTH);
  await button(page, 'Show the ones before').click();
  await shows(page, 'the first 1,000', '.note');
  await button(page, 'Highest key first').click();
  await shows(page, 'the first 25', '.note');
  assert.equal((await readToEnd(page, 'Records')).size, LENGTH);

  await page.goto(`${testnet.url}/#/state`);
  const unnamed = [...(await readToEnd(page, 'Accounts'))].filter((name) => name.startsWith('tt1'));
  assert.equal(unnamed.length, LENGTH);
  await search(page, unnamed.at(-1));
  await shows(page, unnamed.at(-1), 'h1');

  // A search asks about each space, so these come last.
  const { spaces } = await client.spaces();
  await inBatches((index) => ({ kind: 'create_space', space: `more-${index}`, writers: [] }));
  await openAnew(page, '/state');
  assert.equal((await readToEnd(page, 'Spaces')).size, spaces.length + LENGTH);
});
