// Follows a chain whose validators are replaced one after the other.

import assert from 'node:assert/strict';
import { before, mock, test } from 'node:test';
import { hash as id, option, struct, u32, u64 } from '../src/codec.js';
import { validators as validatorsCodec } from '../src/formats.js';
import { hash, Tag } from '../src/hash.js';
import { Key } from '../src/index.js';
import { headerHash, LightClient, trustGenesis } from '../src/light.js';

const HEIGHTS = 64;
/** One of four validators is replaced after this many blocks. */
const BLOCKS_PER_CHANGE = 5;
const ZERO = '00'.repeat(32);

const vote = struct({ chain: id, kind: u32, height: u64, round: u32, block: option(id), validator: id });

/** @type {Key[]} */
let keys;
/** @type {import('../src/light.js').Trusted} */
let genesis;
/** The blocks by their heights. @type {import('../src/light.js').LightBlock[]} */
const chain = [];

/** The keys of the validators of a height. @param {number} height */
function signersOf(height) {
  const first = Math.floor(height / BLOCKS_PER_CHANGE);
  return keys.slice(first, first + 4).sort((a, b) => (a.address < b.address ? -1 : 1));
}

/** @param {Key[]} signers */
const validatorsOf = (signers) => signers.map(({ address, publicKey }) => ({ address, public_key: publicKey, power: 1 }));

/**
 * @param {import('../src/light.js').Header} header
 * @param {string} block its hash
 * @param {Key[]} signers
 */
async function certify({ chain, height }, block, signers) {
  const signatures = [];
  for (const key of signers) {
    const signature = await key.sign(Tag.vote, vote.write({ chain, kind: 1, height, round: 0, block, validator: key.address }));
    signatures.push({ validator: key.address, signature });
  }
  return { height, round: 0, block, signatures };
}

before(async () => {
  const seeds = Array.from({ length: HEIGHTS / BLOCKS_PER_CHANGE + 5 }, (_, index) => index.toString(16).padStart(64, '0'));
  keys = await Promise.all(seeds.map((seed) => Key.import(seed)));
  const parameters = {
    block_bytes_max: 1,
    transaction_bytes_max: 1,
    operations_max: 1,
    key_bytes_max: 1,
    value_bytes_max: 1,
    entries_per_account_max: 1,
    chunk_bytes_max: 1,
    snapshot_interval: 1,
    entry_deposit: 1,
  };
  const validators = signersOf(0).map(({ publicKey }, index) => ({ name: `node${index}`, public_key: publicKey, power: 1 }));
  genesis = await trustGenesis({ protocol_version: 5, chain_name: 'changing', time: 0, parameters, validators, accounts: [] });
  let parent = ZERO;
  for (let height = 1; height <= HEIGHTS; height++) {
    const [own, next] = [height, height + 1].map((at) => validatorsOf(signersOf(at)));
    const header = {
      protocol_version: height < HEIGHTS / 2 ? 5 : 6,
      chain: genesis.header.chain,
      height,
      round: 0,
      parent,
      parent_certificate: ZERO,
      time: height,
      proposer: ZERO,
      transaction_ids: ZERO,
      transactions_root: ZERO,
      state_root: ZERO,
      validators: await hash(Tag.validators, validatorsCodec.write(own)),
      next_validators: await hash(Tag.validators, validatorsCodec.write(next)),
    };
    parent = await headerHash(header);
    chain[height] = { header, certificate: await certify(header, parent, signersOf(height)), validators: own };
  }
});

/** Counts how many blocks are fetched. */
function fetcher() {
  const fetched = /** @type {number[]} */ ([]);
  const fetchBlock = async (/** @type {number} */ height) => {
    fetched.push(height);
    return chain[height];
  };
  return { fetched, fetchBlock };
}

test('changes of the validators are followed with few blocks', async () => {
  const client = new LightClient(genesis);
  const { fetched, fetchBlock } = fetcher();
  for (const height of [HEIGHTS, HEIGHTS - 1, 1, 30]) {
    const { header, certificate } = chain[height];
    assert.equal((await client.verify(header, certificate, fetchBlock)).height, height);
  }
  assert.ok(fetched.length < HEIGHTS / 2, `${fetched.length} blocks were fetched`);
  assert.equal(client.newest.header.height, HEIGHTS);
});

test('no block from before a restore is requested', async () => {
  const baseHeight = HEIGHTS - 4 * BLOCKS_PER_CHANGE;
  const client = new LightClient({ ...genesis, validators: validatorsOf(signersOf(baseHeight)), baseHeight });
  const { fetched, fetchBlock } = fetcher();
  const { header, certificate } = chain[HEIGHTS];
  assert.equal((await client.verify(header, certificate, fetchBlock)).height, HEIGHTS);
  assert.ok(fetched.length > 1 && Math.min(...fetched) > baseHeight, String(fetched));
});

test('a block of untrusted validators, or of too few validators, is refused', async () => {
  // One of its validators is not in the genesis, so the node is asked for them.
  const height = BLOCKS_PER_CHANGE + 1;
  const { header, validators } = chain[height];
  const signers = signersOf(height);
  const isRefused = (/** @type {any} */ untrusted, /** @type {any} */ certificate, /** @type {any} */ set) => {
    const fetchBlock = async (/** @type {number} */ at) => (at === height ? { ...chain[at], validators: set } : chain[at]);
    return assert.rejects(new LightClient(genesis).verify(untrusted, certificate, fetchBlock), { code: 'verification_failed' });
  };
  const block = await headerHash(header);
  await isRefused(header, await certify(header, block, signers.slice(0, 2)), validators);
  // Texts that encode as 1, but make no number when they are added up.
  const tricky = validators.map((validator) => ({ ...validator, power: '0x1' }));
  await isRefused(header, await certify(header, block, signers.slice(0, 1)), tricky);

  const untrusted = keys.slice(-4).sort((a, b) => (a.address < b.address ? -1 : 1));
  const forged = { ...header, validators: await hash(Tag.validators, validatorsCodec.write(validatorsOf(untrusted))) };
  await isRefused(forged, await certify(forged, await headerHash(forged), untrusted), validatorsOf(untrusted));
});

/** The block of a height, changed and signed by these validators. @type {(height: number, signers: Key[], changes?: any) => Promise<any>} */
async function remake(height, signers, changes = { time: 0 }) {
  const sorted = signers.toSorted((a, b) => (a.address < b.address ? -1 : 1));
  const validators = validatorsOf(sorted);
  const header = { ...chain[height].header, validators: await hash(Tag.validators, validatorsCodec.write(validators)), ...changes };
  return { header, certificate: await certify(header, await headerHash(header), sorted), validators };
}

/** A client of the chain that continues these blocks. @param {typeof chain} past */
async function successorOf(past) {
  const continues = { height: HEIGHTS, block: await headerHash(past[HEIGHTS].header) };
  return new LightClient({ ...genesis, header: { ...genesis.header, chain: 'ff'.repeat(32) }, baseHeight: HEIGHTS + 1, continues });
}

test('the past is verified over changes of validators and chains, with few blocks', async () => {
  const past = /** @type {typeof chain} */ ([]);
  for (let height = 1, parent = ZERO; height <= HEIGHTS; height++) {
    past[height] = await remake(height, signersOf(height), { parent, ...(height <= 21 && { protocol_version: 2, chain: ZERO }) });
    parent = past[height].certificate.block;
  }
  const client = await successorOf(past);
  const fetchBlock = mock.fn(async (/** @type {number} */ height) => past[height]);
  for (const height of [1, HEIGHTS, 22, 21, 21, 20, HEIGHTS - 1]) {
    const { header, certificate } = past[height];
    assert.deepEqual(await client.verifyWithPast(header, certificate, fetchBlock), header);
    await assert.rejects(client.verify(header, certificate, fetchBlock), /another chain|protocol 2/);
    if (height === 1) assert.ok(fetchBlock.mock.callCount() < HEIGHTS / 3);
  }
});

test('a forged block of the past is refused', async () => {
  const [strangers, last] = [keys.slice(0, 2), signersOf(HEIGHTS)];
  const [byStrangers, byAll] = [await remake(50, strangers), await remake(50, last)];
  const cases = {
    'another last block': [await remake(HEIGHTS, last)],
    'another parent': [await remake(HEIGHTS - 1, last)],
    strangers: [byStrangers],
    'a quarter of the validators': [await remake(50, [last[0], ...strangers])],
    'no quorum': [{ ...byAll, certificate: await certify(byAll.header, byAll.certificate.block, last.slice(0, 2)) }],
    'another chain of the same keys': [await remake(50, last, { chain: ZERO })],
    'a true header with false validators': [byStrangers, { [HEIGHTS]: { ...chain[HEIGHTS], validators: byStrangers.validators } }],
    'a true light block': [byAll, { 50: chain[50] }],
  };
  for (const [name, [forged, others]] of Object.entries(cases)) {
    const served = { ...chain, [forged.header.height]: forged, ...others };
    const verified = (await successorOf(chain)).verifyWithPast(forged.header, forged.certificate, async (height) => served[height]);
    await assert.rejects(verified, { code: 'verification_failed' }, name);
  }
});
