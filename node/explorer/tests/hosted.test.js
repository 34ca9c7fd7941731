// The page as the program serves it on a real network: behind a proxy, with remotes, and pruned.

import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { bob, client, open, shows, testnet, useTestnet } from './pages.js';
import { serve, startProxy } from './proxy.js';

useTestnet('--validators', '1', '--keep-blocks', '8');

test('the page works under a path prefix, and watches the remotes that allow it', async (t) => {
  const home = await startProxy(t, testnet.nodes[0].http, '/tintype');
  const status = { ...(await client.get('/v1/status')), public_key: '11'.repeat(32), version: '9.9.9' };
  const rome = await serve(t, ({ url }, response) => {
    response.setHeader('Access-Control-Allow-Origin', new URL(home).origin);
    response.writeHead(url === '/chain/v1/status' ? 200 : 404).end(JSON.stringify(status));
  });
  const oslo = await serve(t, (_, response) => response.writeHead(403).end());
  /** @type {(urls: Record<string, string>) => Promise<void>} */
  const setRemotes = async (urls) => {
    const remotes = Object.entries(urls).map(([name, url]) => ({ name, url }));
    await writeFile(join(testnet.dir, 'node0', 'remotes.json'), JSON.stringify({ remotes }));
    while ((await client.get('/v1/network')).nodes.at(-1).name !== remotes.at(-1)?.name);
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

  await setRemotes({ bern: await serve(t, (_, response) => response.end()) });
  await shows(page, /bern at \S+ was added after this page was loaded/);
  assert.doesNotMatch(await page.locator('main').innerText(), /rome|oslo|down/);

  await page.goto(`${home}/explorer/index.html#/account/${bob}`);
  await shows(page, /bob.*✓ verified here/s);
});
