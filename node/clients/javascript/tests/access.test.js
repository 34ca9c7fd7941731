// A private chain, with keys and owners that change.

import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Client, formatPublicKey, Key } from '../src/index.js';
import { trustGenesis } from '../src/light.js';
import { startTestnet } from './testnet.js';

let testnet, client;
const newToken = async (name, scope) => (await testnet.run('token', 'add', name, '--scope', scope)).token;
const clientWith = (token) => new Client(testnet.urls, { trust: testnet.genesis, token });

before(async () => {
  testnet = await startTestnet('--validators', '1', '--private');
  client = clientWith(await newToken('app', 'send'));
});
after(() => testnet?.stop());

test('a token reads and sends as far as its scope goes', async () => {
  const [alice, bob] = [await testnet.key('alice'), await testnet.key('bob')];
  const pay = (through) => through.sender(alice).send({ kind: 'transfer', to: bob.address, amount: 1 }, { timeout_ms: 20_000 });
  await assert.rejects(clientWith().account(bob.address), { code: 'unauthorized' });
  await assert.rejects(pay(clientWith('tttok_unknown')), { code: 'unauthorized' });
  const reader = clientWith(await newToken('reader', 'read'));
  await assert.rejects(pay(reader), { code: 'forbidden' });
  const { id, height } = await pay(client);
  assert.ok((await reader.transaction(id)).verified);
  assert.ok((await reader.statement(bob.address, height, height)).lines.length > 0);
});

test('a stream ends when its token is revoked', async () => {
  const events = clientWith(await newToken('stream', 'read')).events({ signal: AbortSignal.timeout(20_000) });
  await events.next();
  await testnet.run('token', 'remove', 'stream');
  await assert.rejects(async () => {
    while (!(await events.next()).done);
  }, { code: 'unauthorized' });
});

test('members are listed, and those of a genesis count for its id', async () => {
  const { publicKey } = await Key.create();
  const { id } = await testnet.run('tx', 'member', 'add', formatPublicKey(publicKey), '--from', 'node0');
  const { actions, height } = await client.transaction(id);
  assert.deepEqual(actions, [{ operation: 0, kind: 'approve_member', public_key: publicKey, member: true }]);
  const listed = await client.members({ minHeight: height });
  assert.deepEqual([listed.private, listed.members], [true, [publicKey]]);
  const [file, rome, oslo] = [join(testnet.dir, 'other.json'), formatPublicKey(publicKey), formatPublicKey((await Key.create()).publicKey)];
  const { chain_id } = await testnet.run('genesis', `rome=${rome}`, '--private', '--member', oslo, '--out', file);
  const genesis = JSON.parse(await readFile(file, 'utf8'));
  for (const members of [genesis.members, [oslo]]) assert.equal((await trustGenesis({ ...genesis, members })).header.chain, chain_id);
});

test('a new key signs for the account, and the old one is refused', async () => {
  const [old, dave, fresh] = [await testnet.key('carol'), await testnet.key('dave'), await Key.create()];
  const [key, pay] = [fresh.forAccount(old.address), { kind: 'transfer', to: dave.address, amount: 1 }];
  const send = (signer, operations) => client.sender(signer).send(operations, { timeout_ms: 20_000 });
  await assert.rejects(send(key, pay), { code: 'wrong_key' });
  await assert.rejects(send(old, { kind: 'replace_key', public_key: fresh.address }), { code: 'malformed' });
  await send(old, [{ kind: 'create_space', space: 'deeds', writers: [] }, { kind: 'replace_key', public_key: fresh.publicKey }]);
  await Promise.all([1, 2, 3].map(() => assert.rejects(send(old, pay), { code: 'wrong_key' })));
  const { id } = await send(key, { kind: 'set_space_owner', space: 'deeds', owner: dave.address });
  assert.equal((await client.space('deeds')).owner, dave.address);
  for (const of of [{ account: old.address }, { account: dave.address }, { space: 'deeds' }]) {
    const [newest] = (await client.history(of)).transactions;
    assert.deepEqual([newest.id, newest.sender, newest.verified], [id, old.address, true]);
  }
  for (const one of (await client.history({ space: 'deeds' })).transactions) {
    assert.deepEqual(one.actions, (await client.get(`/v1/transactions/${one.id}`)).actions);
  }
  await assert.rejects(send(key, { kind: 'set_program_owner', program: 'none', owner: dave.address }), { code: 'space_not_found' });
});

test('the key files of the command line are read', async () => {
  const [bob, passphrase] = [await testnet.key('bob'), join(testnet.dir, 'passphrase')];
  await testnet.run('keys', 'add', 'spare');
  await testnet.run('tx', 'key', 'replace', 'spare', '--from', 'bob');
  const key = await Key.import(JSON.stringify(await testnet.run('keys', 'export', 'spare')));
  assert.equal(key.address, bob.address);
  await writeFile(passphrase, 'open sesame\n', { mode: 0o600 });
  await testnet.run('keys', 'protect', 'spare', '--new-passphrase-file', passphrase);
  assert.equal((await Key.import(await readFile(join(testnet.dir, 'keys/spare')), { passphrase: 'open sesame' })).seed, key.seed);
  const exported = join(testnet.dir, 'exported');
  await testnet.run('keys', 'export', 'spare', exported, '--passphrase-file', passphrase);
  const document = JSON.stringify(await testnet.run('keys', 'export', 'spare', '--passphrase-file', passphrase));
  for (const text of [await readFile(exported), document]) assert.equal((await Key.import(text, { passphrase: 'open sesame' })).address, bob.address);
  await assert.rejects(Key.import(document), /is encrypted/);
});
