// Who gets a token or a password, and what happens when they are refused. The nodes are mocks.

import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { FOR_SENDERS } from '../src/evidence.js';
import { hash, Tag } from '../src/hash.js';
import { actionOf, Client, formatAddress, formatPublicKey, Key } from '../src/index.js';
import { usesPrograms } from '../src/meaning.js';
import { interceptFetch } from './fake-node.js';

const [ROME, OSLO] = ['http://localhost:1', 'http://localhost:2/chain'];
const SECRET = 'tttok_secret';
const refusal = (status, code) => Response.json({ error: { code, message: code } }, { status });
const hides = (value) => !/secret/.test(`${inspect(value, { depth: null, showHidden: true })} ${JSON.stringify(value)}`);

/** Returns the URLs and headers of all requests. */
function mock(t, answer) {
  const seen = [];
  interceptFetch(t, async (url, options) => (seen.push([url, options.headers]), answer(url, options)));
  return seen;
}

test('each node gets only its own token, beside the password of its proxy', async (t) => {
  const seen = mock(t, () => refusal(401, 'unauthorized'));
  const client = new Client(['app:secret%40ä@localhost:1', OSLO], { token: { [`${ROME}/`]: `${SECRET}1\r\n`, [OSLO]: `${SECRET}2` } });
  client.nodes.push('http://localhost:3');
  await assert.rejects(client.get('/v1/status'), (error) => error.code === 'unauthorized' && hides(error));
  await assert.rejects(new Client(OSLO).get('/v1/status'));
  assert.deepEqual(seen, [
    [`${ROME}/v1/status`, { Authorization: `Basic ${Buffer.from('app:secret@ä').toString('base64')}`, 'Tintype-Token': `${SECRET}1` }],
    [`${OSLO}/v1/status`, { Authorization: `Bearer ${SECRET}2` }],
    ['http://localhost:3/v1/status', {}],
    [`${OSLO}/v1/status`, {}],
  ]);
  assert.ok(hides(client) && hides(client.endpoint(ROME)));
});

test('a token that cannot be meant is refused, and not repeated', () => {
  for (const [nodes, token] of [
    [[ROME, OSLO], SECRET],
    [ROME, { [OSLO]: SECRET }],
    [ROME, `${SECRET}\nmore`],
    [ROME, Buffer.from(SECRET)],
    [ROME, ''],
  ]) {
    assert.throws(() => new Client(nodes, { token }), (error) => error.code === 'bad_request' && /token (is|of) /.test(error.message) && hides(error));
  }
});

test('no secret is for plain HTTP to another host or through a proxy, unless that is allowed', (t) => {
  const seen = mock(t, () => Response.json(1));
  const isRefusal = (error) => error.code === 'plain_http' && error.help.includes('allowHttp') && hides(error);
  const hosts = ['192.0.2.1:1', 'HTTP://a.localhost', '127.0.0.1.test:1', '[2001:db8::1]:1'];
  for (const [url, token] of [...hosts.map((host) => [host, SECRET]), ['http://localhost:secret@a.test', null]]) {
    assert.throws(() => new Client([ROME, url], { token: { [url]: token } }), isRefusal);
    assert.ok(new Client(url, { token, allowHttp: true }));
  }
  for (const url of ['https://a.test', 'LocalHost:1', '127.8.0.1:1', '[::1]:1']) assert.ok(new Client(url, { token: SECRET }));
  assert.ok(new Client('http://a.test'));

  const proxied = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: 'http://localhost:3', NO_PROXY: 'a.test, 127.0.0.1' };
  t.mock.property(process, 'env', proxied);
  assert.throws(() => new Client(ROME, { token: SECRET }), isRefusal);
  assert.ok(new Client('127.0.0.1:1', { token: SECRET }));
  proxied.TINTYPE_ALLOW_HTTP = '1';
  assert.ok(new Client('http://a.test', { token: SECRET }));
  assert.deepEqual(seen, []);
});

test('a token follows no redirect that leaves its node', async (t) => {
  let location;
  const seen = mock(t, (url) => (url === `${OSLO}/v1/status` ? new Response(null, { status: 307, headers: { location } }) : Response.json(1)));
  const client = new Client(OSLO, { token: SECRET });
  for (location of [`${ROME}/chain/v1/status`, '/chain2/v1/status']) await assert.rejects(client.get('/v1/status'), /redirects to/);
  assert.equal(seen.length, 2);
  location = '/chain/v1/status/';
  assert.equal(await client.get('/v1/status'), 1);
});

test("a proxy's refusal ends reads, streams and senders", async (t) => {
  mock(t, () => new Response('<html>', { status: 401 }));
  const client = new Client('http://app:secret@localhost:1', { unverified: true });
  const isRefusal = (error) => error.code === 'unauthorized' && error.details.proxy && hides(error);
  await assert.rejects(client.members(), isRefusal);
  await assert.rejects(client.events({ from: 1, signal: AbortSignal.timeout(3000) }).next(), isRefusal);
  await assert.rejects(client.sender(await Key.create()).send({ kind: 'take_snapshot' }, { timeout_ms: 3000 }), isRefusal);
});

test('a transaction that a node has accepted stays undecided when the token is revoked', async (t) => {
  let isRevoked = false;
  mock(t, async (_, { body }) => {
    if (isRevoked) return refusal(401, 'unauthorized');
    isRevoked = true;
    return Response.json([{ id: await hash(Tag.transactionId, JSON.parse(body)[0]), status: 'pending' }]);
  });
  const client = new Client(ROME, { token: SECRET });
  Object.assign(client[FOR_SENDERS]().reader, { chain: async () => '11'.repeat(32), account: async () => ({ height: 1, nonce: 0 }) });
  const sending = client.sender(await Key.create()).send({ kind: 'take_snapshot' }, { timeout_ms: 3000 });
  await assert.rejects(sending, ({ code, details }) => code === 'timeout' && details.reason === 'unauthorized' && details.id.length === 64);
});

test('operations on members, keys and owners have one spelling', () => {
  const digits = 'ab'.repeat(32);
  const read = (key, value = '', if_version = null) => actionOf({ kind: 'put', space: '', key, value, if_version });
  assert.deepEqual(read('network', '"open"'), { kind: 'approve_network', private: false });
  assert.deepEqual(read('network', `{"remove_member":"${digits}"}`), { kind: 'approve_member', public_key: digits, member: false });
  assert.deepEqual(read(`space-owner/${digits}/a/b`), { kind: 'set_space_owner', space: 'a/b', owner: digits });
  assert.deepEqual(read(`program-owner/${digits}/a`), { kind: 'set_program_owner', program: 'a', owner: digits });
  assert.ok(!usesPrograms([{ kind: 'put', space: '', key: `program-owner/${digits}/a`, value: '' }]));
  const name = `for/${digits}`;
  for (const other of [[name, 'x'], [name, '', 0], [`${name}/`], [`for/${digits.toUpperCase()}`], [`space-owner/${digits}/${'ä'.repeat(33)}`], ['network', ' "open"']]) {
    assert.deepEqual(read(...other), { kind: 'unrecognized' });
  }
});

test('key files can name an account, or have a passphrase', async () => {
  const [key, other] = [await Key.create(), await Key.create()];
  const document = { seed: key.seed, public_key: key.publicKey, address: other.address, account: formatAddress(other.address) };
  const read = await Key.import(JSON.stringify(document));
  assert.deepEqual([read.address, read.signsFor, read.forAccount(key.address).signsFor], [other.address, other.address, null]);
  for (const wrong of [{ address: key.address }, { account: 5 }]) await assert.rejects(Key.import(JSON.stringify({ ...document, ...wrong })), /damaged/);

  const plain = createPrivateKey({ key: Buffer.from(`302e020100300506032b657004220420${key.seed}`, 'hex'), format: 'der', type: 'pkcs8' });
  const encrypt = (cipher) => plain.export({ type: 'pkcs8', format: 'pem', cipher, passphrase: 'secret ä' });
  const [pem, options] = [encrypt('aes-256-cbc'), { passphrase: 'secret ä' }];
  assert.equal((await Key.import(Buffer.from(`\ufeff${pem.replaceAll('\n', '\r\n')}`, 'utf16le'), options)).seed, key.seed);
  await assert.rejects(Key.import(pem), /is encrypted/);
  await assert.rejects(Key.import(pem, { passphrase: 'secret' }), (error) => /passphrase of this key is wrong/.test(error.message) && hides(error));
  await assert.rejects(Key.import(`Public key: ${formatPublicKey(other.publicKey)}\n${pem}`, options), /damaged/);
  await assert.rejects(Key.import(encrypt('aes-128-cbc'), options), /another method/);
});
