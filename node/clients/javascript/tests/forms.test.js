// Typed forms and key files get the verdicts that all readers share.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { parseJson } from '../src/http.js';
import { formatAddress, formatPublicKey, Key, parseAddress, parsePublicKey, TintypeError } from '../src/index.js';
import { whole } from '../src/input.js';
import { trustGenesis } from '../src/light.js';

const read = (name) => parseJson(readFileSync(new URL(`../../../../docs/vectors/${name}.json`, import.meta.url), 'utf8'));
const table = read('forms');
const CAUSES = {
  public: /is (a public key|an address)/,
  encrypted: /is encrypted/,
  algorithm: /not an Ed25519 key/,
  damaged: /is damaged/,
  several: /several secret keys/,
  unknown: /is not a secret key/,
};

test('typed forms', () => {
  const readers = { addresses: parseAddress, public_keys: parsePublicKey, numbers: (text) => `${whole('it', text)}` };
  for (const [kind, parse] of Object.entries(readers)) {
    for (const { text, result } of table[kind]) {
      if (result === 'invalid') assert.throws(() => parse(text), TintypeError, text);
      else assert.equal(parse(text), result, text);
    }
  }
});

test('key files', async () => {
  for (const { about, content, result } of table.key_files) {
    const found = await Key.import(Buffer.from(content, 'hex')).then(
      (key) => key.publicKey,
      (error) => {
        assert.ok(error instanceof TintypeError, error);
        assert.doesNotMatch(inspect({ ...error, message: error.message, cause: error.cause }), /[A-Za-z0-9+]{20}/, about);
        return Object.keys(CAUSES).find((cause) => CAUSES[cause].test(error.message));
      },
    );
    assert.equal(found, result, about);
  }
});

test('a genesis may have the typed forms', async () => {
  const { genesis } = read('light-blocks');
  const address = table.addresses[0].result;
  genesis.accounts = [{ name: 'a', address, balance: 1000 }];
  const plain = await trustGenesis(genesis);
  for (const item of genesis.validators) Object.assign(item, { public_key: formatPublicKey(item.public_key), power: `0_${item.power}` });
  genesis.accounts = [{ name: 'a', address: formatAddress(address), balance: '1,000' }];
  const typed = await trustGenesis({ ...genesis, time: `${genesis.time}` });
  assert.deepEqual(typed.header, plain.header);
});
