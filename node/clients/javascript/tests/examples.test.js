// Runs the examples on a testnet.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Client } from '../src/index.js';
import { interceptFetch } from './fake-node.js';
import { startTestnet } from './testnet.js';

/** @type {Awaited<ReturnType<typeof startTestnet>>} */
let testnet;

before(async () => (testnet = await startTestnet('--validators', '1')));
after(() => testnet?.stop());

const example = (/** @type {string} */ name) => new URL(`../examples/${name}`, import.meta.url);

test('export-space.js saves all records of a space', async () => {
  const sender = new Client(testnet.urls).sender(await testnet.key('alice'));
  const records = Array.from({ length: 1100 }, (_, index) => ({
    kind: /** @type {const} */ ('put'),
    space: 'notes',
    key: `${index}`,
    value: '',
  }));
  await sender.send({ kind: 'create_space', space: 'notes', writers: [] });
  await Promise.all(Array.from({ length: 22 }, (_, page) => sender.send(records.slice(50 * page, 50 * page + 50))));
  const command = [fileURLToPath(example('export-space.js')), 'notes', join(testnet.dir, 'genesis.json'), ...testnet.urls];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command);
  const keys = stdout
    .trim()
    .split('\n')
    .map((line) => Buffer.from(JSON.parse(line).key_hex, 'hex').toString());
  assert.deepEqual(keys.sort(), records.map(({ key }) => key).sort());
  assert.match(stderr, /^1100 records of height/);
});

test('payment.html pays, and shows what arrives', async (t) => {
  const page = await readFile(example('payment.html'), 'utf8');
  const { document, form, texts, lines } = fakeDocument(page);
  Object.assign(globalThis, { document });
  const choose = (/** @type {string} */ name) => [{ text: () => readFile(join(testnet.dir, name), 'utf8') }];
  const bob = await testnet.key('bob');
  form.nodes.value = testnet.urls.join(' ');
  form.genesis.files = choose('genesis.json');
  form.key.files = choose('keys/carol');
  form.to.value = bob.address;
  form.amount.value = '5';

  const [, script] = /<script type="module">(.*)<\/script>/s.exec(page) ?? [];
  const library = String(new URL('../src/index.js', import.meta.url));
  await import(`data:text/javascript,${encodeURIComponent(script.replace('../src/index.js', library))}`);
  form.dispatchEvent(new Event('change'));
  await until(() => /^Your balance in block \d+: 1000000$/.test(texts.balance));
  form.dispatchEvent(new Event('submit'));
  await until(() => /^Paid in block \d+\.$/.test(texts.status) && / 999995$/.test(texts.balance) && lines.length > 0);
  assert.match(lines[0], new RegExp(`^block \\d+: sent 5 to ${bob.address}$`));

  // The page follows the chain until it is closed. This answer ends that.
  interceptFetch(t, async () => Response.json({ error: { code: 'bad_request', message: 'the test is over' } }, { status: 400 }));
  await testnet.run('testnet', 'down');
  await until(() => texts.status.startsWith('the test is over'));
});

/**
 * The parts of a document that the script of the page uses.
 * @param {string} page
 */
function fakeDocument(page) {
  const form = /** @type {any} */ (Object.assign(new EventTarget(), { name: 'key' }));
  for (const [, name] of page.matchAll(/<input name="(\w+)"/g)) form[name] = { files: [] };
  const texts = /** @type {Record<string, string>} */ ({});
  const lines = /** @type {string[]} */ ([]);
  const elements = new Map();
  for (const [, id] of page.matchAll(/ id="(\w+)"/g)) {
    elements.set(id, {
      set textContent(/** @type {string} */ text) {
        texts[id] = text;
      },
      prepend: (/** @type {any} */ line) => lines.unshift(line.textContent),
    });
  }
  const document = {
    querySelector: () => form,
    getElementById: (/** @type {string} */ id) => elements.get(id),
    createElement: () => ({ textContent: '' }),
  };
  return { document, form, texts, lines };
}

/** Waits for a condition. @type {(isTrue: () => boolean) => Promise<void>} */
async function until(isTrue) {
  for (const deadline = Date.now() + 20_000; !isTrue();) {
    assert.ok(Date.now() < deadline, String(isTrue));
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}
