// Reads the blocks from before a migration with the JavaScript client, and with the explorer that
// the node serves. test_migrate.py writes the node's URL and what to expect to standard input.

import assert from 'node:assert/strict';
import { json } from 'node:stream/consumers';
import { Client } from '../../node/clients/javascript/src/index.js';
import { startBrowser, WAIT_MAX_MS } from '../../node/explorer/tests/browser.js';

const { url, genesis, old, ids } = await json(process.stdin);
const client = new Client(url, { trust: genesis });
const record = { space: 'notes', key: 'hello' };

await assert.rejects(client.history(record, { past: false }), { code: 'incomplete' });
const { transactions } = await client.history(record);
assert.deepEqual(
  transactions.map(({ id, verified }) => verified && id),
  ids,
);
for (const { height, hash } of old.blocks.toReversed()) {
  const found = await client.block(height, { details: true });
  assert.deepEqual([found.hash, found.protocol_version, found.verified], [hash, 2, true]);
}
const approval = await client.transaction(old.transactions.at(-2).id);
assert.ok(approval.verified);
assert.deepEqual(approval.operations, [{ kind: 'approve_parameters', parameters: { ...old.parameters, entry_deposit: 0 } }]);

const browser = await startBrowser();
try {
  const page = await browser.newPage();
  page.setDefaultTimeout(WAIT_MAX_MS);
  const chain = await client.chain();
  const shows = async (path, text) => {
    await page.goto(`${url}/#chain=${chain}${path}`);
    const main = page.locator('main');
    const explain = async () => assert.fail(`${path} lacks ${text}: ${await main.innerText()}`);
    await main.filter({ hasText: text }).waitFor().catch(explain);
  };
  await shows('/space/notes', ids.at(-1).slice(0, 8));
  await shows(`/transaction/${approval.id}`, /approved other parameters.*✓ verified here/s);
  await shows(`/block/${approval.height}`, /✓ verified here.*protocol\s*2/s);
  await shows(`/block/${old.height + 1}`, new RegExp(`Block ${old.height + 1}.*✓ verified here`, 's'));
  const forged = await client.get('/v1/blocks/2?details=true');
  forged.header.time += 1;
  await page.route('**/v1/blocks/**', (route) => route.fulfill({ json: forged }));
  await shows('/block/2', 'it is not in the history from before the restore');
} finally {
  await browser.close();
}
