// Opening the page, searching, and moving between its views.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { serve } from '../../clients/javascript/tests/fake-node.js';
import { alice, bob, client, newestPicture, open, rowsOf, search, setIdleInterval, shows, testnet, useTestnet, visit } from './pages.js';

// The last test needs its snapshot to be the newest one.
useTestnet('--validators', '1', '--snapshot-interval', '1000');

const row = (page, name) => page.locator('dl div').filter({ has: page.getByText(name, { exact: true }) }).locator('dd');

async function enter(page, label, text) {
  await page.getByRole('textbox', { name: label }).fill(text);
  await page.keyboard.press('Enter');
}

test('a payment appears as a sentence, has a page, and can be found', async (t) => {
  const page = await visit(t, '');
  await shows(page, 'The chain is running. It depends on a single validator.', 'h1');
  const { id, height, block_hash } = await alice.send({ kind: 'transfer', to: bob, amount: 4321 });
  await alice.send([
    { kind: 'create_space', space: 'diary', writers: [] },
    { kind: 'put', space: 'diary', key: 'monday', value: 'rain' },
  ]);
  const unnamed = 'c0ffee11'.padEnd(64, '0');
  await alice.send({ kind: 'transfer', to: unnamed, amount: 5 }, { newAddress: true });
  const payment = page.locator('.live tr').filter({ hasText: 'alice sent 4,321 to bob' });
  await payment.getByRole('link', { name: id.slice(0, 8) }).click();
  await shows(page, 'alice sent 4,321 to bob', 'h1');
  await shows(page, '✓ verified here');
  await page.locator('h1').getByRole('link', { name: 'bob' }).click();
  await shows(page, '1,004,321');
  await page.goBack();
  await shows(page, 'alice sent 4,321 to bob', 'h1');

  for (const [query, title] of [
    [`${height}`, `Block ${height}`],
    [block_hash, `Block ${height}`],
    [id.slice(0, 8), 'alice sent 4,321 to bob'],
    ['diary', 'diary'],
    ['monday', 'diary / monday'],
    ['diary/monday', 'diary / monday'],
    ['bob', 'bob'],
    [bob, 'bob'],
    [unnamed.slice(0, 8), 'tt1crl7uygq'],
  ]) {
    await page.keyboard.press('/');
    await page.keyboard.type(query);
    await page.keyboard.press('Enter');
    // The search is empty again.
    await page.locator('#search input:placeholder-shown').waitFor();
    await shows(page, title, 'h1');
  }
});

test('a search suggests names that contain the text, and finds nodes', async (t) => {
  const page = await visit(t, '/search/ode0');
  await shows(page, 'Found', 'h1');
  await page.getByRole('searchbox').fill('node0');
  await page.keyboard.press('Enter');
  const rows = page.getByRole('table', { name: 'Results' }).getByRole('row');
  await rows.filter({ hasText: 'account' }).filter({ hasText: 'node0' }).waitFor();
  await rows.filter({ hasText: /^nodenode0/ }).getByRole('link').click();
  await shows(page, 'node0', 'h1');
});

test('older transactions are added to a history, as far as it goes', async (t) => {
  const address = 'cd'.repeat(32);
  await Promise.all(Array.from({ length: 130 }, (_, index) => alice.send({ kind: 'transfer', to: address, amount: index + 1 }, { newAddress: true })));
  const page = await visit(t, `/account/${address}`);
  const rows = rowsOf(page, 'Transactions');
  const older = page.getByRole('button', { name: 'Show older ones' });
  await older.click();
  await rows.nth(124).waitFor();
  await older.click();
  await rows.nth(129).waitFor();
  await older.waitFor({ state: 'detached' });
  assert.equal(await rows.count(), 130);
  await page.getByRole('link', { name: 'as reported by a node' }).last().click();
  await shows(page, 'This page verifies', 'h1');
  await page.goBack();
  await rows.nth(129).waitFor();
});

test('a key that is not UTF-8 is shown in hex', async (t) => {
  await alice.send({ kind: 'create_space', space: 'bytes', writers: [] });
  await alice.send({ kind: 'put', space: 'bytes', key_hex: 'ff00', value: 'found' });
  const page = await visit(t, '/space/bytes');
  await shows(page, 'bytes / 0xff00');
  await page.getByRole('link', { name: '0xff00', exact: true }).click();
  await shows(page, 'found', 'pre');
});

test('a paid reference is found after a wrong payer, and from the page of its payee', async (t) => {
  const { id } = await alice.send({ kind: 'transfer', to: bob, amount: 7 }, { reference: '2027/INV-7' });
  const page = await visit(t, '');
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

test('the search finds the root of a block, a reference of an account, and a new key', async (t) => {
  const { id, height } = await alice.send({ kind: 'transfer', to: bob, amount: 6 }, { reference: 'INV-8' });
  const { state_root } = await client.block(height);
  await testnet.run('keys', 'add', 'erin');
  await testnet.run('tx', 'transfer', 'bob', 'erin', '9');
  const page = await open(t, '');
  await shows(page, 'bob sent 9 to erin');
  await search(page, state_root.slice(0, 12));
  await row(page, 'state root').filter({ hasText: state_root }).waitFor();
  await search(page, 'INV-8');
  await page.getByRole('textbox', { name: /account that paid/ }).fill('alice');
  await page.keyboard.press('Enter');
  await row(page, 'id').filter({ hasText: id }).waitFor();
  await search(page, 'bob/INV-8');
  await shows(page, 'bob was paid under the reference “INV-8”', 'h1');
});

test('a page opens although the genesis takes seconds to arrive, and then answers an early search', async (t) => {
  const page = await open(t, null, { isAlone: true });
  const { promise: hasSearched, resolve } = Promise.withResolvers();
  await page.route('**/v1/genesis', async (route) => {
    await Promise.all([hasSearched, pause(3500)]);
    await route.continue();
  });
  await page.goto(`${testnet.url}/#chain=${testnet.chain}`);
  await search(page, 'alice');
  resolve();
  await shows(page, 'alice', 'h1');
  await shows(page, /alice.*✓ verified here/s);
  await page.route('**/v1/**', (route) => route.abort());
  await search(page, 'bob');
  await shows(page, 'No node answers', 'h1');
});

test('a page finishes loading although it draws more slowly than news arrives', async (t) => {
  const page = await open(t, null);
  const slow = await serve(t, (_, response) => setTimeout(() => response.setHeader('Access-Control-Allow-Origin', '*').end(), 1000));
  // The page calls `matchMedia` once for each summary that it draws.
  await page.addInitScript((slow) => {
    const original = matchMedia;
    globalThis.slowDrawings = 0;
    globalThis.matchMedia = (query) => {
      // A synchronous request blocks the page, and takes no CPU time.
      const request = new XMLHttpRequest();
      request.open('GET', slow, false);
      request.send();
      globalThis.slowDrawings++;
      return original(query);
    };
  }, slow);
  // The node's own page loads its modules one by one.
  await page.goto(`${testnet.nodes[0].http}/#chain=${testnet.chain}`);
  await shows(page, '✓', '#trust');
  assert.ok((await page.evaluate(() => globalThis.slowDrawings)) > 0);
});

test('a slow search does not replace the result of a newer one', async (t) => {
  const page = await open(t, `chain=${testnet.chain}`, { isAlone: true });
  await shows(page, 'verified', '#trust');
  /** @type {Promise<import('playwright-core').Route>} */
  const slow = new Promise((resolve) => page.route((url) => decodeURIComponent(url.pathname) === '/v1/spaces/alice', resolve));
  await search(page, 'alice');
  const request = await slow;
  await search(page, 'bob');
  await shows(page, 'bob', 'h1');
  const address = page.url();
  await request.continue();
  // The slow search, which needs one answer, ends before the page has all of these.
  for (let answers = 0; answers < 50; answers++) await page.evaluate(() => fetch('/v1/status').then((response) => response.json()));
  assert.equal(page.url(), address);
});

test('the page says what it trusts', async (t) => {
  const page = await open(t, '');
  await shows(page, 'trusts this node', '#trust');
  await page.locator('#trust a').click();
  await shows(page, 'This page trusts the genesis of this node', 'h1');
  await shows(page, 'It cannot expose the node that served it.');
});

test('each address names the chain, so that others also verify it', async (t) => {
  const page = await open(t, `chain=${testnet.chain}`);
  const start = page.url();
  await page.getByRole('link', { name: 'State' }).click();
  await shows(page, 'The state of the chain', 'h1');
  const address = `#chain=${testnet.chain}/state`;
  assert.equal(new URL(page.url()).hash, address);
  await page.goto(`${testnet.url}/#/account/${bob}`);
  await shows(page, 'bob', 'h1');
  assert.equal(new URL(page.url()).hash, `#chain=${testnet.chain}/account/${bob}`);
  await page.goBack();
  await shows(page, 'The state of the chain', 'h1');
  await page.goBack();
  await shows(page, 'The chain is running', 'h1');
  assert.equal(page.url(), start);
  await page.goForward();
  await shows(page, 'The state of the chain', 'h1');
  await shows(await open(t, address.slice(1)), '✓ verified here');
});

test('a picture is shown before any node has reported', async (t) => {
  // The reports come with the next block.
  await setIdleInterval(3_600_000);
  const height = await newestPicture(true);
  const page = await open(t, '/snapshots');
  await shows(page, 'Pending at each snapshot');
  await page.goto(`${testnet.url}/#/snapshot/${height}`);
  await shows(page, `Snapshot of block ${height}`, 'h1');
  assert.deepEqual((await client.get(`/v1/pictures/${height}`)).parts, []);
});
