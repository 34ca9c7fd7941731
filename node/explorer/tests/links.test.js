// The page draws the network as it is, and blames the node that has failed.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shows, testnet, until, useTestnet, visit } from './pages.js';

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
  const page = await visit(t, '');
  await page.locator('.network-graph .link').nth(9).waitFor({ state: 'attached' });
  let drawing;
  await until(async () => (drawing = await readDrawing(page)).moves.length > 0);
  const numbers = [0, 1, 2, 3];
  const expected = numbers.flatMap((a) => [`node${a} node${a}-sentry`, ...numbers.slice(a + 1).map((b) => `node${a}-sentry node${b}-sentry`)]);
  assert.deepEqual(drawing.links.sort(), expected.sort());
  assert.deepEqual(drawing.moves.filter((move) => !expected.includes(move)), []);
});

test('a failed sentry is blamed for its validator, with the command that helps', async (t) => {
  const page = await visit(t, '');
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
