// A private network, whose nodes require tokens.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { formatPublicKey, Key } from '../../clients/javascript/src/index.js';
import { forward, serve } from '../../clients/javascript/tests/fake-node.js';
import { PROGRAM } from '../../clients/javascript/tests/testnet.js';
import { OTHER_HOST } from './browser.js';
import { alterAnswers, bob, open, shows, testnet, useTestnet } from './pages.js';

useTestnet('--validators', '2', '--private');

const newToken = async (name, scope, node) => (await testnet.run('token', 'add', name, '--scope', scope, '--node', node)).token;

async function enter(page, url, token) {
  await page.getByLabel(`Token for ${url}`).fill(token);
  await page.keyboard.press('Enter');
}

test('the page asks for the token of each node, and again when it is revoked', async (t) => {
  const [token, other] = [await newToken('page', 'read', 'node0'), testnet.nodes[1].http];
  const page = await open(t, `chain=${testnet.chain}/account/${bob}`);
  await shows(page, 'This node needs a token', 'h1');
  await enter(page, testnet.url, 'tttok_unknown');
  await shows(page, 'does not know the token');
  await enter(page, testnet.url, `${token} `);
  await shows(page, /bob.*✓ verified here/s);
  await shows(page, /Movements.*up to block.*There is none/s);
  assert.doesNotMatch(await page.content(), /cannot list them/);
  await page.reload();
  await shows(page, /bob.*✓ verified here/s);
  assert.ok(!`${page.url()} ${await page.content()} ${await page.evaluate(() => JSON.stringify(localStorage))}`.includes(token));

  const tab = await page.context().newPage();
  await tab.goto(`${testnet.url}/#/nodes`);
  await shows(tab, `node1 at ${other} needs a token.`);
  await enter(tab, other, await newToken('root', 'admin', 'node1'));
  await shows(tab, 'Pages of other origins cannot use');
  await enter(tab, other, await newToken('page', 'read', 'node1'));
  await tab.getByLabel(`Token for ${other}`).waitFor({ state: 'detached' });

  await testnet.run('token', 'remove', 'page');
  await shows(tab, 'This node needs a token', 'h1');
});

/** The link that `testnet status` prints. */
async function printedLink() {
  const { stderr } = await promisify(execFile)(PROGRAM, ['testnet', 'status', '--dir', testnet.dir]);
  return /see it live: (\S+)/.exec(stderr)[1];
}

test("the testnet's link opens all nodes, and its token can only read", async (t) => {
  const [link, page] = [await printedLink(), await open(t, null)];
  const [address, token] = link.split('/token=');
  await page.goto(link);
  await shows(page, /with the certified state.*node0agrees at.*node1agrees at/s);
  assert.equal(page.url(), address);
  assert.ok(!(await page.content()).includes(token));
  const sent = await fetch(`${testnet.urls[1]}/v1/transactions`, { method: 'POST', headers: { 'Tintype-Token': token } });
  assert.equal(sent.status, 403);
  assert.equal(await printedLink(), link);

  await testnet.run('token', 'remove', 'explorer-link');
  await shows(page, 'This node needs a token', 'h1');
  const next = await printedLink();
  assert.notEqual(next, link);
  await page.goto(next);
  await shows(page, /with the certified state.*node0agrees at.*node1agrees at/s);
  assert.equal(page.url(), address);
});

test('over plain HTTP from another host, no token is sent until the person allows it', async (t) => {
  const [token, seen] = [await newToken('plain', 'read', 'node0'), new Set()];
  const proxy = await serve(t, (incoming, response) => {
    const { origin: _, host: __, ...headers } = incoming.headers;
    seen.add(headers['tintype-token']);
    forward(testnet.url + incoming.url, headers, response);
  }, 'localhost');
  const [home, page] = [`http://${OTHER_HOST}:${new URL(proxy).port}`, await open(t, null)];
  await page.goto(`${home}/#chain=${testnet.chain}/token=${token}/nodes`);
  await enter(page, home, token);
  assert.equal(page.url(), `${home}/#chain=${testnet.chain}/nodes`);
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);
  assert.deepEqual([...seen], [undefined]);
  await page.getByLabel('Allow plain HTTP').check();
  await page.getByRole('button', { name: 'Use this token' }).click();
  await shows(page, /^node0/, 'tr');
  assert.ok(seen.has(token));
});

test("a token works beside the browser's login at a proxy", async (t) => {
  const login = `Basic ${btoa('app:word')}`;
  const home = await serve(t, (incoming, response) => {
    const { origin: _, ...headers } = incoming.headers;
    if (headers.authorization !== login) return response.writeHead(401, { 'WWW-Authenticate': 'Basic' }).end();
    forward(testnet.url + incoming.url, headers, response);
  }, 'localhost');
  const page = await open(t, null, { isAlone: true });
  await page.context().setHTTPCredentials({ username: 'app', password: 'word' });
  await page.goto(`${home}/#chain=${testnet.chain}/account/${bob}`);
  await enter(page, home, await newToken('proxied', 'read', 'node0'));
  await shows(page, /bob.*✓ verified here/s);
});

test('the page shows members, peers and signers', async (t) => {
  const member = formatPublicKey((await Key.create()).publicKey);
  for (const name of ['node0', 'node1']) await testnet.run('tx', 'member', 'add', member, '--from', name);
  const page = await open(t, null, { isAlone: true });
  await alterAnswers(page, (answer, { pathname }) => {
    if (pathname === '/v1/status' && answer.height) answer.signer = { node_key: answer.public_key, state: 'spare' };
  });
  await page.goto(`${testnet.url}/#/nodes`);
  await enter(page, testnet.url, await newToken('members', 'read', 'node0'));
  await shows(page, `The network is private: only its validators and 1 member can connect, and each of them reads everything.${member}`);
  await shows(page, /^node1validator\/ip4\/127\.0\.0\.1/, 'tr');
  await shows(page, /^node1validatorhttp:\/\/127\.0\.0\.1:\d+yes/, 'tr');
  await shows(page, /^node0.*signer: spare/, 'tr');
  await page.getByRole('link', { name: 'Now', exact: true }).click();
  await shows(page, 'node1 approved: add the member ttpub');
});
