// The test vectors that every implementation shares (docs/internals/formats.md, "Test vectors").

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { test } from 'node:test';
import { decode } from '../src/codec.js';
import { lightBlock, operation } from '../src/formats.js';
import { toBytes } from '../src/hex.js';
import { parseJson } from '../src/http.js';
import { verifyPath } from '../src/inclusion.js';
import { isValidSignature } from '../src/keys.js';
import { trustGenesis, verifyLightBlock } from '../src/light.js';
import { paidBy, withFacts } from '../src/meaning.js';
import { concernsByProgram } from '../src/programs.js';
import { concerns } from '../src/transaction.js';
import { verifyProof, verifyRangeProof } from '../src/proof.js';
import { verify } from '../src/zip215.js';
import { verifyPicture } from './picture.js';

/** @param {string} name */
const read = async (name) => parseJson(await readFile(new URL(`../../../../docs/vectors/${name}.json`, import.meta.url), 'utf8'));

/**
 * What the function returns, or `refused` if it finds the input invalid.
 * @param {string} refused
 * @param {() => Promise<any>} verified
 */
const resultOf = (refused, verified) =>
  verified().catch((error) => {
    assert.equal(error.code, 'verification_failed', error);
    return refused;
  });

/**
 * Checks the result of each vector of a file.
 * @param {string} name
 * @param {(vector: any, document: any) => Promise<any>} result
 */
function testVectors(name, result) {
  test(`${name}.json`, async () => {
    const document = await read(name);
    assert.ok(document.vectors.length > 5);
    for (const vector of document.vectors) {
      assert.deepEqual(await result(vector, document), vector.result ?? vector.valid, vector.name);
    }
  });
}

testVectors('proofs', ({ root, place, proof }) => resultOf('invalid', async () => (await verifyProof(root, place, proof)) ?? 'absent'));

testVectors('range-proofs', ({ root, from, to, proof }) => resultOf('invalid', () => verifyRangeProof(root, from, to, proof)));

testVectors('light-blocks', ({ light_block }, { genesis, chain_id }) =>
  resultOf('false', async () => {
    const trusted = await trustGenesis(genesis);
    assert.equal(trusted.header.chain, chain_id);
    const block = decode(lightBlock, light_block);
    const verified = await verifyLightBlock(trusted, block);
    return verified ? { hash: verified.hash, height: block.header.height, state_root: block.header.state_root } : 'too far';
  }),
);

testVectors('signatures', async ({ public_key, message, signature }) => {
  const slow = await verify(toBytes(public_key), toBytes(message), toBytes(signature));
  assert.equal(await isValidSignature(public_key, toBytes(message), signature), slow);
  return slow;
});

testVectors('pictures', ({ picture }, { genesis, snapshot }) =>
  resultOf('invalid', async () => {
    const trusted = await verifyLightBlock(await trustGenesis(genesis), decode(lightBlock, snapshot));
    assert.ok(trusted);
    return verifyPicture(trusted, picture);
  }),
);

test('operations show, pay and concern what the ledger says', async () => {
  const { vectors } = await read('operations');
  for (const vector of vectors) {
    const given = decode(operation, vector.operation);
    const sent = await withFacts({ sender: '', outcome: 'applied', operations: [given] });
    assert.equal(sent.actions.length > 0, vector.is_action, vector.name);
    for (const [name, shown] of Object.entries(vector.shows)) {
      assert.deepEqual((sent.actions[0] ?? given)[name], name === 'arguments' ? JSON.parse(shown) : shown, vector.name);
    }
    assert.equal(paidBy(given), vector.pays?.amount ?? 0n, vector.name);
    for (const subject of vectors.flatMap((one) => one.concerns)) {
      const found = concerns(sent, subject) || (await concernsByProgram(sent, subject, async () => ({ calls: [] })));
      assert.equal(found, JSON.stringify(vector.concerns).includes(JSON.stringify(subject)), `${vector.name}: ${JSON.stringify(subject)}`);
    }
  }
});

test('inclusions.json', async () => {
  const { vectors } = await read('inclusions');
  assert.ok(vectors.length > 5);
  for (const { name, id, inclusion, transactions_root, valid } of vectors) {
    assert.equal(await resultOf('invalid', () => verifyPath(transactions_root, id, inclusion)), valid ? undefined : 'invalid', name);
  }
});

test('the nodes of an earlier path do not change the verdict on another', async () => {
  const { vectors } = await read('inclusions');
  const verdict = ({ transactions_root, id, inclusion }, last) => resultOf('invalid', () => verifyPath(transactions_root, id, inclusion, last));
  for (const earlier of vectors) {
    const { path } = earlier.inclusion;
    const withDigit = (at, digit) => ({ ...earlier, valid: false, inclusion: { ...earlier.inclusion, path: path.slice(0, at) + digit + path.slice(at + 1) } });
    const siblings = Array.from({ length: earlier.valid ? path.length / 64 : 0 }, (_, level) => 64 * level);
    const changed = siblings.flatMap((at) => [withDigit(at, path[at] === '0' ? '1' : '0'), withDigit(at, String.fromCharCode(256 + path.charCodeAt(at)))]);
    for (const later of [...vectors, ...changed]) {
      const last = [];
      await verdict(earlier, last);
      assert.equal(await verdict(later, last), later.valid ? undefined : 'invalid', `${later.name} after ${earlier.name}`);
    }
  }
});
