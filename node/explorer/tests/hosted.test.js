// The page as the program serves it on a real network: behind a proxy, with remotes, and pruned.

import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { forward, serve } from '../../clients/javascript/tests/fake-node.js';
import { alice, alterAnswers, bob, client, open, shows, testnet, until, useTestnet } from './pages.js';

useTestnet('--validators', '1', '--keep-blocks', '8');

/** The page of a testnet may ask any port of 127.0.0.1, but `localhost` only as a remote. */
const serveByName = (t, answer) => serve(t, answer, 'localhost');

test('the page works under a path prefix, and watches the remotes that allow it', async (t) => {
  // This proxy does not add a missing last slash.
  const proxy = await serveByName(t, ({ url, headers }, response) => {
    if (url.startsWith('/tintype')) forward(testnet.nodes[0].http + url.slice('/tintype'.length), headers, response);
    else response.writeHead(404).end();
  });
  const home = `${proxy}/tintype`;
  const status = { ...(await client.get('/v1/status')), public_key: '11'.repeat(32), version: '9.9.9' };
  const rome = await serveByName(t, ({ url }, response) => {
    response.setHeader('Access-Control-Allow-Origin', new URL(home).origin);
    response.writeHead(url === '/chain/v1/status' ? 200 : 404).end(JSON.stringify(status));
  });
  const oslo = await serveByName(t, (_, response) => response.writeHead(403).end());
  /** @type {(urls: Record<string, string>) => Promise<void>} */
  const setRemotes = async (urls) => {
    const remotes = Object.entries(urls).map(([name, url]) => ({ name, url }));
    await writeFile(join(testnet.dir, 'node0', 'remotes.json'), JSON.stringify({ remotes }));
    await until(async () => (await client.get('/v1/network')).nodes.at(-1).name === remotes.at(-1)?.name);
  };
  await setRemotes({ rome: `${rome}/chain`, oslo });

  const page = await open(t, null);
  await page.goto(`${home}#chain=${testnet.chain}`, { waitUntil: 'commit' });
  await shows(page, 'The chain is running.', 'h1');
  assert.equal(page.url(), `${home}/#chain=${testnet.chain}`);
  await shows(page, '✓', '#trust');
  assert.equal(await page.locator('main').evaluate((main) => getComputedStyle(main).display), 'grid');
  await page.getByRole('link', { name: 'Nodes' }).click();
  await shows(page, /^rome.*9\.9\.9$/, 'tr');
  await shows(page, `oslo at ${oslo} answers, but does not allow this page`);
  await shows(page, `tintype remote add NAME ${home}`);

  // A second tab keeps the old worker alive while the first one reloads.
  const other = await page.context().newPage();
  await other.goto(page.url());
  await shows(other, /^rome.*9\.9\.9$/, 'tr');
  await setRemotes({ bern: await serveByName(t, (_, response) => response.end()) });
  for (const tab of [page, other]) await shows(tab, /bern at \S+ answers, but does not allow this page/);
  assert.doesNotMatch(await page.locator('main').innerText(), /rome|oslo|down/);

  await page.goto(`${home}/explorer/index.html#/account/${bob}`);
  await shows(page, /bob.*✓ verified here/s);
});

test('an open page says where the blocks begin while the node prunes', async (t) => {
  // The blocks after a kept snapshot stay, and a testnet keeps many.
  const config = join(testnet.dir, 'node0', 'tintype.toml');
  await testnet.run('testnet', 'kill', 'node0');
  const pruning = (await readFile(config, 'utf8')).replace(/^keep = \d+/m, 'keep = 1');
  // With an empty block each second, the node could prune a payment before a slow browser shows it.
  await writeFile(config, pruning.replace(/^idle_block_interval_ms = \d+/m, 'idle_block_interval_ms = 5000'));
  await testnet.run('testnet', 'start', 'node0');
  const page = await open(t, `chain=${testnet.chain}/account/${bob}`);
  await shows(page, 'bob', 'h1');
  const old = await alice.send({ kind: 'transfer', to: bob, amount: 4321 }, { reference: 'INV-3' });
  await shows(page, 'alice sent 4,321 to bob');
  while ((await client.get('/v1/status')).earliest_block <= old.height) await alice.send({ kind: 'transfer', to: 'cd'.repeat(32), amount: 1 }, { newAddress: true });
  // The history already began after block 1 while it still had the payment.
  await shows(page, /^(?!.*sent 4,321).*✓ verified here.*This history begins at block \d+/s);
  assert.doesNotMatch(await page.locator('main').innerText(), /sent 4,321|There is none/);

  for (const [path, title] of [
    [`block/${old.height}`, 'This data is no longer stored'],
    [`search/${old.id}`, 'Not found, but older blocks are not stored here'],
    [`search/alice%2FINV-3`, `“INV-3” was paid in block ${old.height}, which is not stored here`],
    [`blocks/${old.height}`, 'This data is no longer stored'],
    [`transaction/${old.id}`, 'Not found, but older blocks are not stored here'],
  ]) {
    await page.goto(`${testnet.url}/#chain=${testnet.chain}/${path}`);
    await shows(page, title, 'h1');
    await shows(page, /The nodes keep the blocks from \d+ on/);
  }
  await page.goto(`${testnet.url}/#chain=${testnet.chain}/reference/bob/INV-3`);
  await shows(page, 'Whether bob has received such a payment is unknown: older blocks are not stored here');
  await page.getByRole('link', { name: 'Now', exact: true }).click();
  await shows(page, /with the certified state.*node0agrees at/);
  await shows(page, '✓', '#trust');
});

test('a list of blocks begins later if the node has pruned since its last status', async (t) => {
  const page = await open(t, null, { isAlone: true });
  await alterAnswers(page, (answer, { pathname }) => {
    if (pathname === '/v1/status') answer.earliest_block -= 2;
  });
  // The page opens first, so that the block stays for eight of the slow blocks configured above.
  await page.goto(`${testnet.url}/#chain=${testnet.chain}/account/${bob}`);
  await shows(page, 'bob', 'h1');
  const { height } = await client.get('/v1/status');
  await page.goto(`${testnet.url}/#chain=${testnet.chain}/blocks/${height}`);
  await shows(page, ` to ${height}`, 'h1');
});
