// The page draws the network as it is, and blames the node that has failed.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { client, newestPicture, open, shows, testnet, useTestnet } from './pages.js';

useTestnet('--sentries');

/** The links and the movements of the drawing, each as the sorted names of the nodes at its ends. */
const readDrawing = (page) =>
  page.locator('.network-graph').evaluate((graph) => {
    const nodes = [...graph.querySelectorAll('.node')].map((node) => [node.getAttribute('href').split('/').at(-1), node.querySelector('.disc')]);
    const nameAt = (x, y) => nodes.find(([, disc]) => disc.getAttribute('cx') === x && disc.getAttribute('cy') === y)[0];
    const ends = (text) => {
      const [a, b, c, d] = text.match(/[\d.]+/g);
      return [nameAt(a, b), nameAt(c, d)].sort().join(' ');
    };
    return {
      links: [...graph.querySelectorAll('.link')].map((link) => ends(link.getAttribute('d'))),
      moves: [...graph.querySelectorAll('.vote')].map(({ style }) => ends(`${style.getPropertyValue('--from')} ${style.getPropertyValue('--to')}`)),
    };
  });

test('validators are linked only to their sentries, and votes take these links', async (t) => {
  const page = await open(t, '');
  await page.locator('.network-graph .link').nth(9).waitFor({ state: 'attached' });
  let drawing;
  do drawing = await readDrawing(page);
  while (drawing.moves.length === 0);
  const numbers = [0, 1, 2, 3];
  const expected = numbers.flatMap((a) => [`node${a} node${a}-sentry`, ...numbers.slice(a + 1).map((b) => `node${a}-sentry node${b}-sentry`)]);
  assert.deepEqual(drawing.links.sort(), expected.sort());
  assert.deepEqual(drawing.moves.filter((move) => !expected.includes(move)), []);
});

test('a failed sentry is blamed for its validator, with the command that helps', async (t) => {
  const page = await open(t, '');
  await shows(page, 'The chain is running', 'h1');
  for (const fault of ['kill', 'pause']) {
    await testnet.run('testnet', fault, 'node0-sentry');
    if (fault === 'kill') await page.reload();
    await shows(page, 'node0-sentry does not answer, so node0 is cut off', '.title');
    const advice = page.locator('.title .command', { hasText: fault === 'kill' ? 'start' : 'resume' });
    await testnet.run(...(await advice.innerText()).split(' ').slice(1));
    await shows(page, /^The chain is running. It would survive/, 'h1');
  }
});

test('a follower that has left makes no picture incomplete, and its page leads to another node', async (t) => {
  const { http } = await testnet.run('testnet', 'add', 'newcomer');
  for (let height = 0; !height || (await client.get(`/v1/pictures/${height}`)).certified.reports.length < 9; ) height = await newestPicture(true);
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
