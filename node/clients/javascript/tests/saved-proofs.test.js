// Saved proofs: the vectors that all implementations share, and what this client saves.

import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseExactly, stringifyExactly } from '../src/http.js';
import { Client, verifyAnswer } from '../src/index.js';
import { startTestnet } from './testnet.js';

const plain = (value) => parseExactly(stringifyExactly(value));

test('saved-proofs.json', async () => {
  const { genesis, answers, vectors } = parseExactly(await readFile(new URL('../../../../docs/vectors/saved-proofs.json', import.meta.url), 'utf8'));
  assert.ok(vectors.length > 5);
  for (const { name, answer, replace = ['', ''], trust, result } of vectors) {
    const found = await verifyAnswer(answers[answer].replace(...replace), genesis[trust] ?? trust).then(
      ({ height, state_root, block_hash, time, proven, not_proven }) => plain({ height, state_root, block_hash, time, proven, not_proven }),
      (error) => error.code,
    );
    assert.deepEqual(found, result, name);
  }
});

test('what the client saves verifies here and with the command, after a change of validators', async (t) => {
  const testnet = await startTestnet('--validators', '1', '--entries', '10');
  t.after(() => testnet.stop());
  const alice = (await testnet.key('alice')).address;
  const first = await new Client(testnet.urls, { unverified: true }).saveProof({ account: alice }, { height: 0 });
  assert.equal((await verifyAnswer(first, testnet.genesis)).block_hash, null);

  const paid = await testnet.run('tx', 'transfer', 'alice', 'bob', '5', '--reference', 'INV-7');
  await testnet.run('tx', 'space', 'create', 'notes', '--from', 'alice');
  await testnet.run('tx', 'put', 'notes', 'hello', 'world', '--from', 'alice');
  const { http } = await testnet.run('testnet', 'add', 'second', '--validator', '--sync', 'blocks');
  await testnet.run('testnet', 'remove', 'node0');
  const later = await testnet.run('tx', 'transfer', 'alice', 'bob', '6');
  const client = new Client(http, { trust: testnet.genesis });
  const { time } = await client.block(paid.height);
  const nobody = '11'.repeat(32);
  const file = join(testnet.dir, 'keys', '.proof.json');
  for (const [subject, shown] of [
    [{ transaction: paid.id }, { reference: 'INV-7', time }],
    [{ transaction: later.id.slice(0, 16) }, { id: later.id, status: 'committed' }],
    [{ block: later.height }, { transactions: (await client.block(later.height)).transactions }],
    [{ account: alice }, { balance: (await client.account(alice)).balance }],
    [{ account: nobody }, { absent: { kind: 'account', address: nobody } }],
    [{ account: alice, reference: 'INV-7' }, { id: paid.id, time }],
    [{ account: alice, reference: 'X' }, { absent: { kind: 'reference', account: alice, reference: 'X' } }],
    [{ space: 'notes' }, { owner: alice }],
    [{ space: 'notes', key: 'hello' }, { value: 'world' }],
    [{ validators: true }, { total_power: 1 }],
    [{ parameters: true }, { parameters: JSON.parse(testnet.genesis).parameters }],
  ]) {
    const text = await client.saveProof(subject);
    const { proven, not_proven } = await verifyAnswer(text, testnet.genesis);
    assert.deepEqual(not_proven, []);
    assert.deepEqual(proven, { ...proven, ...shown });
    await writeFile(file, text);
    const report = await testnet.run('verify', 'answer', file);
    assert.deepEqual([report.proven, report.not_proven], [plain(proven), []]);
  }
  await assert.rejects(client.saveProof({ account: alice, space: 'notes' }), { code: 'bad_request' });
  await assert.rejects(verifyAnswer('not JSON', testnet.genesis), { code: 'bad_answer' });
});
