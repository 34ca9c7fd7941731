// Pays 5 with the script of payment.html, in the few parts of a document that it uses.
//
//   node page.mjs PAGE NODE_URL GENESIS_FILE KEY_FILE TO_ADDRESS

import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';

const [page, url, genesis, key, to] = process.argv.slice(2);
const chosen = (file) => ({ files: [{ text: () => readFile(file, 'utf8') }] });
const inputs = { nodes: { value: url }, genesis: chosen(genesis), key: chosen(key), to: { value: to }, amount: { value: '5' } };
const form = Object.assign(new EventTarget(), { name: 'key' }, inputs);
const elements = { balance: {}, status: {}, transactions: { prepend: (line) => Object.assign(elements.transactions, line) } };
globalThis.document = { querySelector: () => form, getElementById: (id) => elements[id], createElement: () => ({}) };

async function shows(id, pattern) {
  for (const deadline = Date.now() + 60_000; !pattern.test(elements[id].textContent); await setTimeout(20)) {
    if (Date.now() > deadline) throw new Error(`the page does not show ${pattern}: ${JSON.stringify(elements)}`);
  }
}

await writeFile(`${page}.mjs`, /<script type="module">(.*)<\/script>/s.exec(await readFile(page, 'utf8'))[1]);
await import(pathToFileURL(`${page}.mjs`));
form.dispatchEvent(new Event('change'));
await shows('balance', /: \d+$/);
form.dispatchEvent(new Event('submit'));
await shows('status', /^Paid in block/);
await shows('transactions', /sent 5 to/);
// The page follows the chain until it is closed.
process.exit();
