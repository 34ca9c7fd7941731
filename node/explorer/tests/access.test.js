// A private network whose nodes require tokens.

import assert from 'node:assert/strict';
import { request } from 'node:http';
import { pipeline } from 'node:stream';
import { test } from 'node:test';
import { formatPublicKey, Key } from '../../clients/javascript/src/index.js';
import { alterAnswers, bob, open, shows, testnet, useTestnet } from './pages.js';
import { serve } from './proxy.js';

useTestnet('--validators', '2', '--private');

let closing;
const requireTokens = () => (closing ??= testnet.requireTokens('node0').then(() => testnet.requireTokens('node1')));
const newToken = async (name, scope, node) => (await testnet.run('token', 'add', name, '--scope', scope, '--node', node)).token;

async function enter(page, url, token) {
  await page.getByLabel(`Token for ${url}`).fill(token);
  await page.keyboard.press('Enter');
}

test('the page asks for the token of each node, and again when it is revoked', async (t) => {
  await requireTokens();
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

test("a token works beside the browser's login at a proxy", async (t) => {
  await requireTokens();
  const login = `Basic ${btoa('app:word')}`;
  const home = await serve(t, (incoming, response) => {
    const { origin: _, ...headers } = incoming.headers;
    if (headers.authorization !== login) return response.writeHead(401, { 'WWW-Authenticate': 'Basic' }).end();
    const outgoing = request(testnet.url + incoming.url, { headers }, (answer) => {
      response.writeHead(answer.statusCode, answer.headers);
      pipeline(answer, response, () => {});
    });
    outgoing.on('error', () => response.destroy()).end();
    response.on('close', () => outgoing.destroy());
  });
  const page = await open(t, null, { isAlone: true });
  await page.context().setHTTPCredentials({ username: 'app', password: 'word' });
  await page.goto(`${home}/#chain=${testnet.chain}/account/${bob}`);
  await enter(page, home, await newToken('proxied', 'read', 'node0'));
  await shows(page, /bob.*✓ verified here/s);
});

test('the page shows members, peers and signers', async (t) => {
  await requireTokens();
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
