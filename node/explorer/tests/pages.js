// Opens pages in a browser, on a real testnet. Each file with tests has its own.

import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Client, Key } from '../../clients/javascript/src/index.js';
import { startBrowser, WAIT_MAX_MS } from './browser.js';
import { startTestnet } from './testnet.js';

const POLL_MS = 50;

const browser = await startBrowser();

/** @type {Awaited<ReturnType<typeof startTestnet>>} */
export let testnet;
/** @type {Client} */
export let client;
/** @type {import('../../clients/javascript/src/index.js').Sender} */
export let alice;
/** @type {string} */
export let bob;

/** Runs a testnet for the tests of a file. @param {string[]} flags further flags of `tintype testnet` */
export function useTestnet(...flags) {
  before(async () => {
    testnet = await startTestnet(...flags);
    client = new Client(testnet.nodes.map(({ http }) => http), { unverified: true });
    alice = client.sender(await Key.import(await testnet.key('alice')));
    bob = (await Key.import(await testnet.key('bob'))).address;
  });
  after(async () => {
    await browser.close();
    await testnet?.stop();
  });
}

/** The tab of `visit`. @type {import('playwright-core').Page | undefined} */
let sharedTab;
/** The errors of pages since the last test. @type {Error[]} */
const errors = [];

async function newProfile(isAlone = false) {
  const context = await browser.newContext({ reducedMotion: 'reduce' });
  context.setDefaultTimeout(WAIT_MAX_MS);
  if (isAlone) await context.addInitScript(() => Reflect.deleteProperty(globalThis, 'SharedWorker'));
  const page = await context.newPage();
  return page.on('pageerror', (error) => errors.push(error));
}

/**
 * Opens a page in a new profile. Each error of the page fails the test.
 * @param {import('node:test').TestContext} t
 * @param {string | null} address the part after the `#`, or null for an empty tab
 * @param {{ isAlone?: boolean }} [options] `isAlone` keeps all requests in the page, so that a test can change the answers
 */
export async function open(t, address, { isAlone = false } = {}) {
  // An open tab keeps asking the nodes.
  await sharedTab?.context().close();
  sharedTab = undefined;
  const page = await newProfile(isAlone);
  t.after(async () => {
    // Some answers may still be on their way to `alterAnswers`.
    await page.unrouteAll({ behavior: 'ignoreErrors' });
    await page.context().close();
    assert.deepEqual(errors.splice(0), []);
  });
  if (address !== null) await page.goto(`${testnet.url}/#${address}`);
  return page;
}

/**
 * Shows an address in a tab that knows the chain's id, and that consecutive tests share. This saves
 * most of a second of CPU time. A test that changes the tab or the answers needs `open`.
 * @type {(t: import('node:test').TestContext, address: string) => Promise<import('playwright-core').Page>}
 */
export async function visit(t, address) {
  t.after(() => assert.deepEqual(errors.splice(0), []));
  if (sharedTab) await go(sharedTab, address);
  else {
    sharedTab = await newProfile();
    await sharedTab.goto(`${testnet.url}/#chain=${testnet.chain}${address}`);
  }
  return sharedTab;
}

/** Shows another address without loading the page again. @type {(page: import('playwright-core').Page, address: string) => Promise<void>} */
export async function go(page, address) {
  // A view stays until the next one has loaded, and a test must not find its text there.
  await page.goto(`${testnet.url}/#/nowhere`);
  await shows(page, 'There is no such page', 'h1');
  await page.goto(`${testnet.url}/#${address}`);
}

/** Opens another address so that everything is read again. @type {(page: import('playwright-core').Page, address: string) => Promise<void>} */
export async function openAnew(page, address) {
  await page.goto('about:blank');
  await page.goto(`${testnet.url}/#${address}`);
}

/**
 * Waits until the page shows a text.
 * @type {(page: import('playwright-core').Page, text: string | RegExp, selector?: string) => Promise<void>}
 */
export async function shows(page, text, selector = 'main') {
  try {
    await page.locator(selector).filter({ hasText: text }).first().waitFor();
  } catch (cause) {
    const shown = await page.innerText('body', { timeout: 5000 }).catch(() => '(it does not respond)');
    throw new Error(`\`${selector}\` does not show ${text}. The page says:\n${shown}`, { cause });
  }
}

/**
 * Changes the answers of all nodes, but not their genesis.
 * @type {(page: import('playwright-core').Page, lie: (answer: any, url: URL) => void) => Promise<void>}
 */
export async function alterAnswers(page, lie) {
  await page.route('**/v1/**', async (route) => {
    const url = new URL(route.request().url());
    if (/events|genesis/.test(url.pathname)) return route.continue();
    const response = await route.fetch();
    const json = await response.json();
    lie(json, url);
    await route.fulfill({ response, json });
  });
}

/** The rows of a table. `getByRole` is slow among hundreds of them. @type {(page: import('playwright-core').Page, name: string) => import('playwright-core').Locator} */
export const rowsOf = (page, name) => page.locator(`table[aria-label="${name}"] tr`);

/** Waits for a condition. @type {(isTrue: () => Promise<unknown>) => Promise<void>} */
export async function until(isTrue) {
  for (const deadline = Date.now() + WAIT_MAX_MS; !(await isTrue()); await pause(POLL_MS)) assert.ok(Date.now() < deadline, `never true: ${isTrue}`);
}

/** The height of the newest picture, or of one that is taken now. @type {(isNew?: boolean) => Promise<number>} */
export async function newestPicture(isNew = false) {
  // Before the first one, the nodes answer with an error.
  const newest = () =>
    client.get('/v1/pictures').then(
      ({ pictures }) => pictures.newest.height,
      () => 0,
    );
  const before = await newest();
  if (before > 0 && !isNew) return before;
  await alice.send({ kind: 'take_snapshot' });
  await until(async () => (await newest()) > before);
  return newest();
}

/** Types a query into the search, and sends it. @type {(page: import('playwright-core').Page, query: string) => Promise<void>} */
export async function search(page, query) {
  await page.getByRole('searchbox', { name: 'Search' }).fill(query);
  await page.keyboard.press('Enter');
}

/** Changes the `tintype.toml` of a node, and restarts it. @type {(name: string, change: (text: string) => string) => Promise<void>} */
export async function reconfigure(name, change) {
  const file = join(testnet.dir, name, 'tintype.toml');
  await writeFile(file, change(await readFile(file, 'utf8')));
  await testnet.run('testnet', 'restart', name);
}

/** Sets the pause between the empty blocks of a single validator. @param {number} ms */
export const setIdleInterval = (ms) => reconfigure('node0', (text) => text.replace(/^idle_block_interval_ms = \d+/m, `idle_block_interval_ms = ${ms}`));
