// What callers pass by mistake, and the forms in which people write things. No node is needed.

import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { decode } from '../src/codec.js';
import { operation } from '../src/formats.js';
import { parseJson } from '../src/http.js';
import { bech32m } from '../src/identity.js';
import { Client, formatAddress, formatPublicKey, Key, parseAddress, parsePublicKey, TintypeError } from '../src/index.js';
import { checkOperations } from '../src/operations.js';

const [alice, bob] = [await Key.create(), await Key.create()];
const pay = { kind: 'transfer', to: bob.address, amount: 1 };
const put = { kind: 'put', space: 's', key: 'k', value: 'v' };

/** Expects an error of this client that says this, and has no part of a secret. */
async function refuses(call, message, secret = alice.seed) {
  const error = await (async () => call())().then(
    () => assert.fail(`accepted instead of ${message}`),
    (thrown) => thrown,
  );
  assert.ok(error instanceof TintypeError, error);
  assert.match(error.message, message);
  const shown = inspect(error);
  for (let at = 0; at + 8 <= secret.length; at++) assert.ok(!shown.includes(secret.slice(at, at + 8)), shown);
  return error;
}

test('bech32m follows BIP 350', async () => {
  assert.equal(bech32m('a', []), 'a1lqfn3a');
  const descending = Array.from({ length: 32 }, (_, index) => 31 - index);
  assert.equal(bech32m('abcdef', descending), 'abcdef1l7aum6echk45nj3s0wdvt2fg8x9yrzpqzd3ryx');
  const address = formatAddress(bob.address);
  for (const form of [address, address.toUpperCase(), ` ${address}\n`, `0x${bob.address}`, bob.address.toUpperCase()]) {
    assert.equal(parseAddress(form), bob.address);
  }
  assert.equal(parsePublicKey(formatPublicKey(bob.publicKey)), bob.publicKey);
  for (let at = 3; at < address.length; at++) {
    for (const slip of ['', 'b', address[at] === 'q' ? 'p' : 'q', `q${address[at]}`]) {
      await refuses(() => parseAddress(address.slice(0, at) + slip + address.slice(at + 1)), /checksum/);
    }
  }
  const zeros = (length) => Array(length).fill(0);
  assert.equal(parseAddress(bech32m('tt', zeros(52))), '00'.repeat(32));
  for (const values of [[...zeros(51), 1], zeros(51), zeros(53), []]) await refuses(() => parseAddress(bech32m('tt', values)), /checksum/);
  await refuses(() => parseAddress(`T${address.slice(1)}`), /upper and lower/);
  await refuses(() => parseAddress(formatPublicKey(bob.publicKey)), /is a public key, not an address/);
  await refuses(() => parsePublicKey(address), /is an address, not a public key/);
});

test('a slip is refused before anything is signed or requested', async (t) => {
  const [sign, fetch] = [t.mock.method(alice, 'sign'), t.mock.method(globalThis, 'fetch', async () => Response.json({}))];
  const sender = new Client('localhost:1').sender(alice);
  const amounts = ['', ' ', '1,5', '1.0', '0x', '0x1g', '1e3', 1.5, NaN, Infinity, null, undefined, true, [1]];
  const slips = [
    [/one argument/, pay, put],
    [/one argument/, pay, [put]],
    [/one argument/, pay, undefined, put],
    [/no field "timeout"/, pay, { timeout: 5 }],
    [/options must be an object/, pay, 5000],
    ...[NaN, '', '5 s', null].map((timeout_ms) => [/timeout_ms/, pay, { timeout_ms }]),
    ...amounts.map((amount) => [/^amount .*whole number/, { ...pay, amount }]),
    [/may have rounded/, { ...pay, amount: 2 ** 53 }],
    ...[-1, 2n ** 64n].map((amount) => [/negative or too large/, { ...pay, amount }]),
    [/no field "note"/, { ...pay, note: 'x' }],
    [/no field of this name/, { ...pay, [alice.seed]: 1 }],
    [/no kind/, { kind: alice.seed }],
    [/no kind "toString"/, { kind: 'toString' }],
    [/to is a public key/, { ...pay, to: bob.publicKey }],
    [/to is a secret key/, { ...pay, to: `0x${alice.seed}` }],
    [/to is not an address/, { ...pay, to: alice.seed.slice(1) }],
    [/to must be an address/, { ...pay, to: alice }],
    [/public_key is an address/, { kind: 'approve_validator', public_key: bob.address, power: 1 }],
    [/writers must be an array/, { kind: 'set_writers', space: 's', writers: '' }],
    [/writers\[0\] is a public key/, { kind: 'set_writers', space: 's', writers: [bob.publicKey] }],
    [/^block_bytes_max/, { kind: 'approve_parameters', parameters: {} }],
    ...[undefined, null, 5, {}, new Uint16Array(1)].map((value) => [/^value must be/, { ...put, value }]),
    [/^key must be/, { kind: 'delete', space: 's' }],
    [/^space must be/, { ...put, space: undefined }],
    ...['space', 'key', 'value'].map((name) => [/lone surrogate/, { ...put, [name]: '😀'.slice(0, 1) }]),
    ...['', NaN, false].map((if_version) => [/^if_version/, { ...put, if_version }]),
    [/no field "ifVersion"/, { ...put, ifVersion: 1 }],
    [/no field "ifVersion"/, { ...put, kind: 'delete', ifVersion: 1 }],
    ...[alice.seed, `0x${alice.seed.toUpperCase()}\n`, `{"seed":"${alice.seed}"}`, Buffer.from(alice.seed, 'hex')].flatMap((secret) => [
      [/^value has the sender's secret key/, { ...put, value: secret }],
      [/^operation 2 of 2: key has the sender's secret key/, [pay, { ...put, key: secret }]],
      [/^key has the sender's secret key/, { kind: 'delete', space: 's', key: secret }],
    ]),
    [/^value has the sender's secret key/, { ...put, value: null, value_hex: alice.seed }],
    [/^space has the sender's secret key/, { ...put, space: alice.seed }],
    [/key and key_hex differ/, { ...put, key_hex: '6c' }],
    [/value and value_hex differ/, { ...put, value: '', value_hex: '76' }],
    [/value_hex is not hex/, { ...put, value: null, value_hex: alice.seed.slice(1) }],
    ...[undefined, false, [put], Promise.resolve(put)].map((other) => [/^operation 2 of 2: an operation must be/, [pay, other]]),
  ];
  for (const [message, ...given] of slips) await refuses(() => sender.send(...given), message);
  assert.equal((await refuses(() => sender.send([pay, {}, pay]), /2 of 3/)).details.failed_operation, 1);
  assert.deepEqual([sign.mock.callCount(), fetch.mock.callCount()], [0, 0]);
});

test('what is meant is encoded exactly', () => {
  const encoded = (given) => decode(operation, operation.write(checkOperations(given).operations[0]));
  for (const amount of [9007199254740993n, '9007199254740993', '9,007,199,254,740,993', '9007_199_254_740_993']) {
    assert.deepEqual(encoded({ ...pay, to: formatAddress(bob.address), amount }), { ...pay, amount: 9007199254740993n });
  }
  const read = encoded({ kind: 'put', space: 's', key_hex: '0xFF', value: Buffer.from('v'), if_version: 2n ** 64n - 1n });
  assert.deepEqual(read, { kind: 'put', space: 's', key: null, key_hex: 'ff', value: 'v', value_hex: '76', if_version: 2n ** 64n - 1n });
  // As this client and as a node show it.
  for (const key of [null, '\ufffd']) assert.deepEqual(encoded({ ...read, key }), read);
  assert.equal(encoded({ ...put, value: '' }).value_hex, '');
});

test('large numbers in answers are not rounded', () => {
  const text = '{"deposit": 9007199254740993, "list":[9007199254740991,18446744073709551615], "value":"\\":9007199254740993", "amount":5}';
  const expected = { deposit: 9007199254740993n, list: [9007199254740991, 2n ** 64n - 1n], value: '":9007199254740993', amount: 5n };
  assert.deepEqual(parseJson(text), expected);
});

test('keys are imported as people save them, and no error shows one', async () => {
  const exported = { name: 'alice', address: alice.address, public_key: alice.publicKey, seed: alice.seed };
  const [json, marked] = [JSON.stringify(exported), `\ufeff${alice.seed}\r\n`];
  for (const content of [`0x${alice.seed}`, alice.seed.toUpperCase(), json, marked, Buffer.from(marked), Buffer.from(marked, 'utf16le')]) {
    assert.equal((await Key.import(content)).address, alice.address);
  }
  const pem = (type) => generateKeyPairSync(type).privateKey.export({ type: 'pkcs8', format: 'pem' });
  const { privateKey } = generateKeyPairSync('ed25519');
  const imported = await Key.import(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  assert.equal(Buffer.from(imported.publicKey, 'hex').toString('base64url'), privateKey.export({ format: 'jwk' }).x);

  for (const content of [alice.seed.slice(1), `${alice.seed}0`, json.slice(0, -2), `{${alice.seed}}`, pem('x25519'), '{}']) {
    await refuses(() => Key.import(content), /not a secret key|damaged|not an Ed25519 key/);
  }
  await refuses(() => Key.import(exported), /is a text, not an object/);
  await refuses(() => Key.import(bob.publicKey), /is a public key/);
  await refuses(() => Key.import(JSON.stringify({ ...exported, address: bob.address })), /does not belong/);
  await refuses(() => new Client('localhost:1', { trust: `f${alice.seed}` }).chain(), /neither a genesis/);
  await refuses(() => new Client('localhost:1').sender(alice.seed), /needs a Key/);
  await refuses(() => new Client('localhost:1').account(alice.seed), /is a secret key/);
  assert.ok(!`${inspect(alice, { showHidden: true })}${JSON.stringify(alice)}`.includes(alice.seed));
});

test('nodes are named as people copy them', async () => {
  for (const [given, url] of [
    ['localhost:26001', 'http://localhost:26001'],
    ['[::1]:26001/', 'http://[::1]:26001'],
    ['http://127.0.0.1:26001/#chain=ab/block/5?at=1', 'http://127.0.0.1:26001'],
    ['http://127.0.0.1:26001/explorer/index.html', 'http://127.0.0.1:26001'],
    [new URL('https://localhost/ledger/index.html?a=b'), 'https://localhost/ledger'],
    ['/ledger/', '/ledger'],
  ]) {
    assert.deepEqual(new Client(given).nodes, [url]);
  }
  for (const given of ['ftp://localhost', `ftp://alice:${alice.seed}@localhost`, alice.seed, 26001]) {
    await refuses(() => new Client(given), /address of a node/);
  }
});

test('misspelled options of reads are refused', async (t) => {
  const fetch = t.mock.method(globalThis, 'fetch', async () => Response.json({}));
  const client = new Client('localhost:1', { unverified: true });
  for (const call of [
    () => new Client('localhost:1', { genesis: '{}' }),
    () => client.account(bob.address, { min_height: 1 }),
    () => client.account(bob.address, { height: 1, min_height: 1 }),
    () => client.account(bob.address, { height: 1, max_age: 1 }),
    () => client.account(bob.address, 5),
    () => client.account(bob.address, { height: 1, minHeight: 2 }),
    () => client.record('s', 'k', { height: NaN }),
    () => client.record('s'),
    () => client.records('s', { next_after: 'ab' }),
    () => client.block('0x10'),
    () => client.block(1, { detail: true }),
    () => client.transaction('..'),
    () => client.history({ space: 's', ky: 'k' }),
    () => client.history({ space: 's', account: bob.address }),
    () => client.events({ acount: bob.address }).next(),
  ]) {
    assert.equal((await refuses(call, /./)).code, 'bad_request');
  }
  assert.equal(fetch.mock.callCount(), 0);
});
