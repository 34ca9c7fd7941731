// Measures how fast the page opens, and what it costs the node that serves it. Needs Linux and Chromium: `npm run figures`

import { readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { startBrowser } from './browser.js';
import { startTestnet } from './testnet.js';

const [VIEWS, TABS, SECONDS] = [15, 10, 20];
/** Linux counts processor time in this unit. */
const TICKS_PER_SECOND = 100;

const browser = await startBrowser();
const testnet = await startTestnet();
const [{ http: url }] = testnet.nodes;

/** Opens the page in a browser that has never seen it. Returns the milliseconds until the first paint, which says whether the chain runs, and until the nodes are shown. */
async function firstView() {
  const context = await browser.newContext();
  const page = await context.newPage();
  await page.goto(url, { waitUntil: 'commit' });
  const shown = await page.waitForFunction(() => {
    const hasNews = document.querySelector('[role=status]')?.textContent?.includes('validator');
    return hasNews && performance.now();
  });
  const painted = await page.evaluate(() => performance.getEntriesByName('first-contentful-paint')[0].startTime);
  const times = { painted, shown: Number(await shown.jsonValue()) };
  await context.close();
  return times;
}

/** @type {(values: number[]) => string} */
const median = (values) => values.sort((a, b) => a - b)[(values.length - 1) / 2].toFixed(0);

/** The share of a core that the first node uses, in percent. */
async function load() {
  const [{ pid }] = (await testnet.run('testnet', 'status')).nodes;
  const ticks = async () => {
    const fields = (await readFile(`/proc/${pid}/stat`, 'utf8')).split(') ')[1].split(' ');
    return Number(fields[11]) + Number(fields[12]);
  };
  const before = await ticks();
  await pause(1000 * SECONDS);
  return (((await ticks()) - before) / TICKS_PER_SECOND / SECONDS) * 100;
}

try {
  const views = [];
  for (let i = 0; i < VIEWS; i++) views.push(await firstView());
  const [painted, shown] = [median(views.map((view) => view.painted)), median(views.map((view) => view.shown))];
  console.log(`the page says whether the chain runs after ${painted} ms, and is live after ${shown} ms (medians of ${VIEWS})`);
  const alone = await load();
  const context = await browser.newContext();
  await Promise.all(Array.from({ length: TABS }, async () => (await context.newPage()).goto(url)));
  const watched = await load();
  console.log(`the node uses ${alone.toFixed(1)} % of a core, and ${watched.toFixed(1)} % while ${TABS} tabs show the page`);
} finally {
  await browser.close();
  await testnet.stop();
}
