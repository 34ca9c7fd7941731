// The page as a node serves it to a browser on another host: over plain HTTP, and over TLS with a token.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { OTHER_HOST } from './browser.js';
import { alice, bob, open, reconfigure, search, shows, testnet, useTestnet } from './pages.js';

useTestnet('--validators', '1');

const withSettings = (lines) => (text) => {
  const others = text.split('\n').filter((line) => !lines.some((one) => line.startsWith(one.split(' ')[0])));
  return others.join('\n').replace('[http]', ['[http]', ...lines].join('\n'));
};
const hostAndPort = () => `${OTHER_HOST}:${new URL(testnet.nodes[0].http).port}`;

/** Looks for an invoice before it is paid, and waits for its payment. */
async function followInvoice(page, reference, pay) {
  await search(page, `alice/${reference}`);
  await shows(page, `No payment by alice has the reference “${reference}”`, 'h1');
  await pay();
  await shows(page, `alice sent 5 to bob (reference “${reference}”)`, 'h1');
}

test('over plain HTTP, the page searches and follows the chain, and calls nothing verified', async (t) => {
  await reconfigure('node0', withSettings([`allowed_hosts = ["${OTHER_HOST}"]`]));
  const page = await open(t, null);
  await page.goto(`http://${hostAndPort()}/#chain=${testnet.chain}`);
  await shows(page, 'The chain is running', 'h1');
  assert.equal(await page.evaluate(() => isSecureContext), false);
  await followInvoice(page, 'INV-1', () => alice.send({ kind: 'transfer', to: bob, amount: 5 }, { reference: 'INV-1' }));
  await shows(page, /Final in block.*not verified/, '.title');
  assert.doesNotMatch(await page.innerText('body'), /verified here/);
});

test('over TLS, the page asks for a token, and then verifies', async (t) => {
  const pem = join(testnet.dir, 'tls.pem');
  const subject = ['-subj', `/CN=${OTHER_HOST}`, '-addext', `subjectAltName=DNS:${OTHER_HOST}`];
  await promisify(execFile)('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', ...subject, '-keyout', pem, '-out', pem]);
  await reconfigure('node0', withSettings([`allowed_hosts = ["${OTHER_HOST}"]`, 'require_token = true', `tls_certificate = "${pem}"`, `tls_key = "${pem}"`]));
  const { token } = await testnet.run('token', 'add', 'page', '--scope', 'read', '--node', 'node0');
  const [page, home] = [await open(t, null), `https://${hostAndPort()}`];
  await page.goto(`${home}/#chain=${testnet.chain}`);
  await page.getByLabel(`Token for ${home}`).fill(token);
  await page.keyboard.press('Enter');
  await shows(page, 'The chain is running', 'h1');
  await followInvoice(page, 'INV-2', () => testnet.run('tx', 'transfer', 'alice', 'bob', '5', '--reference', 'INV-2'));
  await shows(page, /Final in block.*✓ verified here/, '.title');
});
