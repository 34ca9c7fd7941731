// The client hashes with the modules of Node.js, or else with Web Crypto. Both must give the same results.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { hash, signedBytes, Tag } from '../src/hash.js';
import { isValidSignature } from '../src/keys.js';

/** Runs Node.js without what an older browser lacks, and returns its output. @type {(...words: string[]) => string} */
function runAsBrowser(...words) {
  const prelude = 'data:text/javascript,delete process.getBuiltinModule; delete Uint8Array.prototype.toHex';
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined };
  return execFileSync(process.execPath, ['--import', prelude, ...words], { encoding: 'utf8', env });
}

test('the vectors pass with Web Crypto alone', () => {
  assert.match(runAsBrowser('--test-reporter=tap', fileURLToPath(new URL('vectors.test.js', import.meta.url))), /^# pass [1-9]/m);
});

test('a salted signature from Web Crypto alone is valid', async () => {
  const script = `
    import { Key } from '${new URL('../src/index.js', import.meta.url)}';
    const key = await Key.create();
    console.log(JSON.stringify([key.publicKey, await key.signSalted('${Tag.signedTransaction}', '07')]));`;
  const [publicKey, signature] = JSON.parse(runAsBrowser('--input-type=module', '--eval', script));
  assert.ok(await isValidSignature(publicKey, signedBytes(Tag.signedTransaction, '07'), signature));
});

test('a hash never covers only the beginning of a text', async () => {
  for (const content of ['07zz', '070']) await assert.rejects(hash(Tag.value, content), { code: 'verification_failed' });
});
