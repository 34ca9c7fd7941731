// Sentences, addresses, and text that wants to deceive.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { decode } from '../../clients/javascript/src/codec.js';
import { operation } from '../../clients/javascript/src/formats.js';
import { h, textOf } from '../lib/element.js';
import { Names } from '../lib/names.js';
import { atHeight, chainIn, link, parse, text } from '../lib/routes.js';
import { sentence } from '../lib/sentences.js';
import { count, duration, listed, size, unescaped, visible } from '../lib/text.js';
import { transactions } from '../views/parts.js';

const [ALICE, BOB, NODE] = ['a', 'b', 'c'].map((digit) => digit.repeat(64));
const names = new Names();
names.add([
  { name: 'alice', address: ALICE },
  { name: 'bob', address: BOB },
]);

/** @type {(operations: any[], outcome?: string) => string} */
const say = (operations, outcome = 'applied') => textOf(sentence({ sender: ALICE, operations, outcome }, names));

test('each kind of operation has a sentence', () => {
  const { vectors } = JSON.parse(readFileSync(new URL('../../../docs/vectors/operations.json', import.meta.url), 'utf8'));
  for (const vector of vectors) assert.doesNotMatch(say([decode(operation, vector.operation)]), /does not know|undefined|wrote {2}/, vector.name);
});

test('amounts are exact in any unit', () => {
  const shown = (decimals, amount) => Object.assign(new Names(), { unit: { symbol: 'EUR', decimals } }).amount(amount);
  assert.deepEqual([shown(2, -5n), shown(2, 0), shown(0, 1200)], ['-0.05 EUR', '0.00 EUR', '1,200 EUR']);
  assert.equal(shown(18, 2n ** 64n - 1n), '18.446744073709551615 EUR');
});

test('members, keys and owners are sentences', () => {
  const put = (key, value = '') => ({ kind: 'put', space: '', key, value });
  const pay = { kind: 'transfer', to: BOB, amount: 5n };
  assert.equal(say([put('network', '"private"')]), 'alice approved: make the network private');
  assert.equal(say([put('network', '"open"')]), 'alice approved: open the network');
  assert.match(say([put('network', `{"add_member":"${NODE}"}`)]), /^alice approved: add the member cccc/);
  assert.match(say([put('network', `{"remove_member":"${NODE}"}`)]), /^alice approved: remove the member cccc/);
  assert.match(say([put(`key/${NODE}`)]), /^alice replaced the account's key by cccc/);
  assert.equal(say([put(`space-owner/${BOB}/notes`)]), 'alice gave space notes to bob');
  assert.equal(say([put(`program-owner/${BOB}/counter`)], 'not_the_owner'), 'alice could not give program counter to bob: only the owner may do this');
  assert.equal(say([pay, put(`for/${ALICE}`)]), 'alice sent 5 to bob');
  assert.equal(say([put(`for/${ALICE}`)]), 'alice signed for alice');
});

test('a step names its long transaction', () => {
  assert.match(say([{ kind: 'put', space: '', key: `step/${NODE}`, value: null, value_hex: 'ff' }]), /ran a step of the long transaction cccc/);
});

test('transactions are sentences', () => {
  const pay = { kind: 'transfer', to: BOB, amount: 9000n };
  const put = { kind: 'put', space: 'notes', key: 'hello', key_hex: '68656c6c6f', value: 'world', value_hex: '' };
  assert.equal(say([pay]), 'alice sent 9,000 to bob');
  assert.equal(say([pay], 'insufficient_balance'), 'alice could not send 9,000 to bob: the balance was too low');
  assert.equal(say([pay, pay, { ...pay, to: NODE }]), 'alice sent 27,000 to 2 accounts');
  assert.equal(
    say([{ kind: 'create_space', space: 'notes', writers: [] }, put]),
    'alice created the space notes and wrote notes / hello = “world”',
  );
  assert.equal(say([put, put, put, put]), 'alice wrote notes / hello = “world”, wrote notes / hello = “world” and did 2 more things');
  assert.equal(say([put, pay], 'version_mismatch'), 'alice could not apply a batch of 2 operations: the record had changed');
  const second = { sender: ALICE, operations: [put, pay], outcome: 'insufficient_balance', failed_operation: 1 };
  assert.equal(textOf(sentence(second, names)), 'alice could not send 9,000 to bob, in a batch of 2: the balance was too low');
  assert.equal(say([{ ...put, value: null, value_hex: 'ff00' }]), 'alice wrote notes / hello = 2 bytes');
  assert.equal(
    say([{ kind: 'delete', space: 'notes', key: 'hello', key_hex: '' }], 'some_new_code'),
    'alice could not delete notes / hello: some new code',
  );
  assert.equal(say([{ ...put, space: '', key: 'upgrade', value: '6' }]), 'alice approves protocol 6');
  assert.equal(say([{ ...put, key: 'upgrade', key_hex: '75706772616465', value: '6' }]), 'alice wrote notes / upgrade = “6”');
  assert.equal(say([{ kind: 'put', space: '', key: 'from the future' }]), 'alice ran an unrecognized operation');
  const wait = (/** @type {any[]} */ ...operations) => textOf(sentence({ sender: ALICE, operations, status: 'pending' }, names));
  assert.equal(wait(pay), 'alice wants to send 9,000 to bob');
  assert.equal(wait(pay, pay), 'alice wants to send 18,000 to 1 account');
  assert.equal(wait(put, pay), 'alice wants to write notes / hello = “world” and send 9,000 to bob');
});

test('a transaction with unknown content is listed by its id', () => {
  const shown = (/** @type {any} */ one) => textOf(transactions([{ id: ALICE, ...one }], names));
  assert.equal(shown({}), 'aaaaaaaacontent unknownunknown');
  assert.equal(shown({ status: 'pending' }), 'aaaaaaaacontent unknownpending');
  assert.equal(shown({ height: 1200 }), 'aaaaaaaacontent unknown1,200');
});

test('a node cannot take the name of somebody else', () => {
  names.add([{ name: 'alice', address: NODE, public_key: 'k' }]);
  assert.equal(names.of(NODE), 'cccccccc');
  assert.deepEqual(names.find('ALI'), [{ name: 'alice', address: ALICE }]);
});

test('a validator takes over the name of the one that it has replaced, and of no other', () => {
  const [old, added] = [ALICE, BOB].map((address) => ({ name: 'rome', address, public_key: `k${address}`, isValidator: true }));
  const known = new Names();
  known.add([old, added]);
  assert.equal(known.of(BOB), 'bbbbbbbb');
  known.add([{ ...old, isValidator: false }, added]);
  assert.deepEqual([known.of(ALICE), known.of(BOB), known.find('rome')[0].address], ['rome', 'rome', BOB]);
});

test('approvals that name or replace a validator are sentences', () => {
  const approve = (/** @type {any} */ change) => say([{ kind: 'put', space: '', key: 'validator', key_hex: '', value: JSON.stringify(change) }]);
  assert.equal(approve({ public_key: NODE, power: 2, name: 'oslo', replaces: null }), 'alice approved oslo (cccccccc) as a validator with power 2');
  assert.equal(approve({ public_key: NODE, power: 1, name: null, replaces: BOB }), 'alice approved cccccccc in place of bob');
  for (const wrong of [null, { public_key: 'x', power: 1 }, { public_key: NODE }]) assert.match(approve(wrong), /unrecognized/);
});

test('characters that hide or reorder text are made visible', () => {
  assert.equal(visible('a\u202eb\u0000c\u200bd\u2067e\ufeff\u00ad'), 'a⟨202E⟩b⟨0000⟩c⟨200B⟩d⟨2067⟩e⟨FEFF⟩⟨00AD⟩');
  assert.equal(visible('\ud800 \u{e0041}\u2028'), '⟨D800⟩ ⟨E0041⟩⟨2028⟩');
  assert.equal(visible('line\n\ttext, שלום, 👩‍🚀 <b>'), 'line\n\ttext, שלום, 👩‍🚀 <b>');
  assert.equal(textOf(h('p', null, ['a\u202e', false, 1])), 'a⟨202E⟩1');
});

test('ordinary text keeps its joiners and line ends, but nothing can hide behind them', () => {
  const scotland = '\u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}';
  for (const text of ['می\u200cخواهم', 'क्\u200dष', 'one\r\ntwo\r\n', 'ภาษา\u200bไทย', scotland]) assert.equal(visible(text), text);
  assert.equal(visible('ali\u200cce one\rtwo می\u200c\u200cخ'), 'ali⟨200C⟩ce one⟨000D⟩two می\u200c⟨200C⟩خ');
  assert.equal(unescaped(visible('a\u202eb\u{e0041}')), 'a\u202eb\u{e0041}');
});

test('each page has an address, also for keys that are no text', () => {
  assert.equal(link('block', 120), '#/block/120');
  assert.equal(link(''), '#/');
  for (const key of ['a/ü?#&=%41', '', '..', 'two words', 'شكرا 👍']) {
    const { page, names, at } = parse(atHeight(link('record', 'my notes', key), 7));
    assert.deepEqual([page, ...names.map(text), at], ['record', 'my notes', key, 7]);
  }
  const bytes = Uint8Array.of(0, 255, 47, 37);
  assert.deepEqual(parse(link('record', 'x', bytes)).names[1], bytes);
  // Browsers may show an address decoded.
  assert.equal(text(parse('#/space/grüße').names[0]), 'grüße');
  assert.deepEqual(parse(''), { page: '', names: [], at: undefined });
  assert.equal(atHeight('#/state?at=3'), '#/state');
});

test('the address can name the chain', () => {
  assert.equal(chainIn(`#chain=${ALICE}`), ALICE);
  assert.equal(parse(`#chain=${ALICE}`).page, '');
  assert.equal(chainIn('#chain=abc'), undefined);
  assert.equal(chainIn('#/block/1'), undefined);
});

test('numbers are easy to read', () => {
  assert.deepEqual([count(12408), count(10n ** 18n)], ['12,408', '1,000,000,000,000,000,000']);
  assert.deepEqual([0, 1, 999, 1000, 48_200_000].map(size), ['0 bytes', '1 byte', '999 bytes', '1 KB', '48 MB']);
  assert.deepEqual([400, 3400, 42_000, 180_000, 1e9].map(duration), ['0.4 s', '3 s', '42 s', '3 min', '12 days']);
  assert.deepEqual(listed(['a', 'b', 'c']).join(''), 'a, b and c');
});
