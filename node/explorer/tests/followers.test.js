// Followers that join and leave.

import { test } from 'node:test';
import { client, newestPicture, open, shows, testnet, until, useTestnet } from './pages.js';

// A regular snapshot could close a picture before the follower has reported.
useTestnet('--validators', '2', '--snapshot-interval', '1000');

test('a follower that has left makes no picture incomplete, and its page leads to another node', async (t) => {
  const { http } = await testnet.run('testnet', 'add', 'newcomer');
  // The chain expects a follower's reports once it has got one.
  const height = await newestPicture(true);
  await until(async () => (await client.get(`/v1/pictures/${height}`)).certified.reports.length === 3);
  const page = await open(t, null);
  await page.goto(`${http}/#chain=${testnet.chain}`);
  await shows(page, 'All nodes agree');

  await testnet.run('testnet', 'remove', 'newcomer');
  await shows(page, /The node of this page does not answer.*run, but no longer allow this page/, '.title');
  await page.getByRole('link', { name: 'Open the page of node0' }).click();
  await shows(page, 'The chain is running', 'h1');

  await page.goto(`${testnet.url}/#/snapshot/${await newestPicture(true)}`);
  await shows(page, /was pending\. This is without followers that have left: tt1\w+\./);
});

test('a node that joined faster than one can see is shown with its chunks', async (t) => {
  await newestPicture(true);
  const page = await open(t, null);
  // The new node allows the pages of other nodes, and not that of the tests' server.
  await page.goto(testnet.nodes[0].http);
  // The page shows this only for a while, which may be over when the command returns.
  await Promise.all([
    testnet.run('testnet', 'add', 'late', '--sync', 'snapshot'),
    shows(page, /late has joined.*chunks?, each verified on arrival · from node/s),
  ]);
});
