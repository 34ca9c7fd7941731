// What the page says about the network, from the facts that the watcher reports.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { activity } from '../drawings/network-graph.js';
import { textOf } from '../lib/element.js';
import { Names } from '../lib/names.js';
import { headline } from '../network/headline.js';
import { Network } from '../network/network.js';
import { failuresToBear, validatorsNeeded } from '../network/quorum.js';
import { Samples } from '../network/samples.js';
import { now } from '../views/now.js';

const START = 1_000_000;

/** A network of validators with the addresses `a0`, `a1` and so on, in which everything has just worked. @param {number} size */
function testnet(size) {
  const network = new Network();
  const names = Array.from({ length: size }, (_, index) => `node${index}`);
  network.add(names.map((name) => listed(name)));
  network.validators = names.map((name, index) => ({ name, address: `a${index}`, public_key: `k${index}`, power: 1 }));
  for (const name of names) network.answered(urlOf(name), statusOf(name), START);
  network.committed(blockOf(10), START);
  return network;
}

const urlOf = (/** @type {string} */ name) => `http://${name}`;

/** A node as it is in the list of a node that is connected to it, or not. */
const listed = (/** @type {string} */ name, isConnected = true) => ({ name, url: urlOf(name), public_key: name.replace('node', 'k'), address: null, isConnected });

const statusOf = (/** @type {string} */ name, changes = {}) => ({
  name,
  public_key: name.replace('node', 'k'),
  chain_id: 'c',
  chain_name: 'test',
  height: 10,
  ready: true,
  voting: true,
  mempool: 0,
  peers: 3,
  problems: [],
  ...changes,
});

const blockOf = (/** @type {number} */ height, changes = {}) => ({
  height,
  hash: `h${height}`,
  proposer: `a${height % 4}`,
  round: 0,
  time: START + 1000 * height,
  transactions: 0,
  reports: 0,
  ...changes,
});

/** @type {(network: Network, after_ms: number) => string} */
const sentence = (network, after_ms) =>
  headline(network.summary(START + after_ms))
    .map(({ text }) => text)
    .join('');

/** @type {(network: Network, after_ms: number) => string[]} */
const conditions = (network, after_ms) => network.summary(START + after_ms).nodes.map(({ condition }) => condition);

/** @type {(network: Network, name: string, at: number) => void} */
const kill = (network, name, at) => network.failed(urlOf(name), false, START + at);

test('the first line says how many more failures the network can bear', () => {
  assert.equal(sentence(testnet(4), 100), 'The chain is running. It would survive the failure of one validator.');
  assert.equal(sentence(testnet(7), 100), 'The chain is running. It would survive the failure of two validators.');
  assert.equal(sentence(testnet(3), 100), 'The chain is running. It needs all 3 validators.');
  assert.equal(sentence(testnet(1), 100), 'The chain is running. It depends on a single validator.');
  assert.deepEqual([failuresToBear([1, 1, 1, 1], 4), failuresToBear([1, 1, 1], 4), failuresToBear([1, 1], 4)], [1, 0, -1]);
  assert.equal(failuresToBear([5, 1, 1, 1, 1, 1], 10), 0, 'the strongest validator can stop it alone');
  assert.equal(validatorsNeeded([5, 1, 1, 1, 1, 1]), 3);
});

test('one node after the other fails, until the chain stops', () => {
  const network = testnet(4);
  kill(network, 'node2', 200);
  assert.equal(sentence(network, 300), 'The chain is running. node2 is down, and any further failure would stop it.');
  network.failed(urlOf('node0'), true, START + 400);
  const why = 'node2 is down and node0 does not answer. Only 2 of 4 validators can vote, and a block needs 3.';
  assert.equal(sentence(network, 500), why, 'one more block may be on its way');
  for (const name of ['node1', 'node3']) {
    network.answered(urlOf(name), statusOf(name, { ready: false, stands_still_seconds: 2 }), START + 1900);
  }
  assert.equal(sentence(network, 2000), `The chain has stopped. ${why}`);
  network.answered(urlOf('node0'), statusOf('node0'), START);
  network.answered(urlOf('node2'), statusOf('node2', { sync: { mode: 'blocks' } }), START);
  network.committed(blockOf(11), START + 1000);
  assert.equal(sentence(network, 1000), 'The chain is running. node2 is catching up, and any further failure would stop it.');
  for (const name of ['node0', 'node1', 'node2', 'node3']) kill(network, name, 2000);
  assert.equal(sentence(network, 2100), 'No node answers.');
});

test('a validator with much voting power can stop the chain alone', () => {
  const network = testnet(6);
  network.validators[0].power = 5;
  kill(network, 'node0', 0);
  assert.equal(sentence(network, 2000), 'The chain has stopped. node0 is down. The others do not have enough voting power.');
});

test('a validator that only this browser cannot reach is not counted as failed', () => {
  const network = testnet(4);
  kill(network, 'node2', 0);
  network.certificates.add({ height: 11, round: 0, proposer: 'a0', signers: ['a0', 'a1', 'a2'], arrived: START + 5000 });
  network.committed(blockOf(11), START + 5000);
  assert.equal(network.summary(START + 5000).failuresToBear, 1);
});

test('a page that is opened after the chain has stopped says so at once', () => {
  const network = new Network();
  const names = ['node0', 'node1', 'node2', 'node3'];
  network.add(names.map((name, index) => listed(name, index < 2)));
  network.validators = names.map((name, index) => ({ name, address: `a${index}`, public_key: `k${index}`, power: 1 }));
  network.committed(blockOf(9), START - 60_000);
  network.answered(urlOf('node0'), statusOf('node0'), START);
  assert.equal(sentence(network, 5), 'Connecting to the network…', 'the node may not have noticed yet');
  const status = { ready: false, stands_still_seconds: 60 };
  for (const name of names.slice(0, 2)) network.answered(urlOf(name), { ...statusOf(name), ...status }, START);
  assert.equal(sentence(network, 10), 'The chain stands still.');
  for (const name of names.slice(2)) kill(network, name, 20);
  network.committed(blockOf(10), START - 60_000);
  assert.equal(sentence(network, 30), 'node2 and node3 are down. Only 2 of 4 validators can vote, and a block needs 3.');
  assert.equal(sentence(network, 2000), 'The chain has stopped. node2 and node3 are down. Only 2 of 4 validators can vote, and a block needs 3.');
});

test('a page that is opened after a node died names it at once', () => {
  const network = new Network();
  const names = ['node0', 'node1', 'node2', 'node3'];
  network.add(names.map((name) => listed(name, name !== 'node3')));
  network.validators = names.map((name, index) => ({ name, address: `a${index}`, public_key: `k${index}`, power: 1 }));
  for (const name of names.slice(0, 3)) network.answered(urlOf(name), statusOf(name), START);
  kill(network, 'node3', 0);
  network.committed(blockOf(10), START);
  assert.equal(sentence(network, 1), 'The chain is running. node3 is down, and any further failure would stop it.');
});

test('a page that reaches only its own node knows from it which others run', () => {
  const network = new Network();
  const names = ['node0', 'node1', 'node2', 'node3'];
  // The chain does not know the names of validators that were added later.
  network.add([...names, 'node4'].map((name) => listed(name)));
  network.validators = names.map((name, index) => ({ name, address: `a${index}`, public_key: `k${index}`, power: 1 }));
  network.validators[3].name = null;
  network.answered(urlOf('node0'), statusOf('node0'), START);
  for (const name of [...names, 'node4'].slice(1)) kill(network, name, 0);
  network.committed(blockOf(10), START);
  const fine = 'The chain is running. It would survive the failure of one validator.';
  assert.equal(sentence(network, 1), fine);
  assert.deepEqual(
    network.summary(START).nodes.map(({ name, isValidator }) => [name, isValidator]),
    [...names.map((name) => [name, true]), ['node4', false]],
  );
  const sign = (/** @type {number} */ height, /** @type {string[]} */ signers) => {
    const arrived = START + 1000 * (height - 10);
    network.certificates.add({ height, round: 0, proposer: 'a0', signers, arrived });
    network.committed(blockOf(height), arrived);
  };
  sign(12, ['a0', 'a1', 'a2']);
  sign(13, ['a0', 'a2', 'a3']);
  assert.equal(sentence(network, 3000), fine);
  assert.deepEqual(conditions(network, 3000), ['votes', 'unreachable', 'unreachable', 'unreachable', 'unreachable']);
  for (let height = 14; height < 40; height++) sign(height, ['a0', 'a1', 'a2']);
  assert.deepEqual(conditions(network, 30_000), ['votes', 'unreachable', 'unreachable', 'silent', 'unreachable']);
});

test('a node that answers while its votes reach nobody does not count', () => {
  const network = testnet(4);
  for (let height = 11; height < 40; height++) {
    network.certificates.add({ height, round: 0, proposer: 'a0', signers: ['a0', 'a1', 'a2'], arrived: START + height });
  }
  assert.equal(sentence(network, 100), 'The chain is running. node3 does not vote, and any further failure would stop it.');
  // After a failure, it counts again until enough blocks have come without its vote.
  kill(network, 'node3', 200);
  network.answered(urlOf('node3'), statusOf('node3'), START + 300);
  assert.equal(sentence(network, 400), 'The chain is running. It would survive the failure of one validator.');
  for (const changes of [{ votes_included: { certificates: 50, included: 0 } }, { voting: false, problems: ['it has lost its data'] }]) {
    network.answered(urlOf('node3'), statusOf('node3', changes), START + 400);
    assert.equal(conditions(network, 400)[3], 'silent');
  }
});

test('a node with a false height does not make the others look as if they were behind', () => {
  const network = testnet(4);
  network.answered(urlOf('node3'), statusOf('node3', { height: 1_000_000 }), START);
  network.answered(urlOf('node0'), statusOf('node0'), START);
  assert.equal(network.height, 10);
  assert.equal(sentence(network, 100), 'The chain is running. It would survive the failure of one validator.');
});

test('where only one node can be asked, the votes in the blocks show how the others are', () => {
  const network = testnet(4);
  network.endpoints.splice(1);
  assert.equal(sentence(network, 100), 'The chain is running. It would survive the failure of one validator.');
  for (let height = 11; height < 40; height++) {
    network.certificates.add({ height, round: 0, proposer: 'a0', signers: ['a0', 'a1', 'a2'], arrived: START });
  }
  assert.equal(sentence(network, 100), 'The chain is running. node3 does not vote, and any further failure would stop it.');
  kill(network, 'node0', 200);
  assert.equal(sentence(network, 300), 'This node does not answer.');
});

test('nobody proposes while no block comes', () => {
  const network = testnet(4);
  network.certificates.add({ height: 10, round: 0, proposer: 'a2', signers: ['a0', 'a1', 'a2'], arrived: START });
  const does = (/** @type {number} */ after_ms) => {
    const summary = network.summary(START + after_ms);
    return summary.nodes.map((node) => activity(node, summary));
  };
  assert.deepEqual(does(100), ['votes', 'votes', 'proposes', 'votes']);
  assert.deepEqual(does(5000), ['votes', 'votes', 'votes', 'votes']);
});

test('a chain without blocks stands still, and the nodes say why', () => {
  const network = testnet(4);
  network.answered(urlOf('node0'), statusOf('node0', { problems: ['the disk is full'] }), START);
  assert.equal(sentence(network, 20_000), 'The chain stands still. The disk is full.');
});

test('a node keeps its place, also if it is known by two addresses or has begun a new chain', () => {
  const network = testnet(4);
  network.add([{ ...listed('node0'), url: 'http://localhost' }]);
  network.answered('http://localhost', statusOf('node0'), START);
  assert.deepEqual(
    network.summary(START).nodes.map(({ name, number }) => [name, number]),
    [0, 1, 2, 3].map((number) => [`node${number}`, number]),
  );
  assert.deepEqual(network.add([{ ...listed('node0'), url: 'http://localhost' }]), [], 'it is not asked twice');
  const other = statusOf('node0', { chain_id: 'd', height: 1 });
  network.answered(urlOf('node0'), other, START);
  assert.equal(sentence(network, 100), 'The chain is running. node0 is down, and any further failure would stop it.', 'the others go on');
  for (const name of ['node1', 'node2', 'node3']) kill(network, name, 100);
  network.answered(urlOf('node0'), other, START);
  assert.equal(network.summary(START).last, undefined);
});

test('the speed is that of the last ten seconds', () => {
  const network = testnet(4);
  for (let height = 11; height <= 30; height++) {
    network.committed(blockOf(height, { transactions: 6, reports: 1 }), START + 1000 * (height - 10));
  }
  const { speed } = network.summary(START + 20_000);
  assert.deepEqual([speed.blocks, speed.transactions], [1, 5]);
  assert.equal(network.summary(START + 40_000).speed.blocks, 0);
});

test('a fast chain has several blocks in a bar, and each proposer has its part', () => {
  const network = testnet(4);
  for (let height = 11; height <= 600; height++) {
    network.committed(blockOf(height, { time: START + 50 * height, transactions: 1 }), START + 50 * height);
  }
  const [newest, before] = network.summary(START + 30_000).bars;
  assert.deepEqual([newest.from, newest.to, newest.transactions], [596, 600, 5]);
  assert.deepEqual([before.from, before.to], [591, 595]);
  assert.equal(newest.proposers.length, 4);
});

test('a pause between blocks is measured from the last one', () => {
  const samples = new Samples();
  const heights = [10, 20, 20, 20, 22];
  for (const [index, height] of heights.entries()) samples.observe({ ...testnet(4).summary(START), now: START + 5000 * index, height });
  assert.deepEqual(
    samples.blockTimes().map(({ value }) => value),
    [500, 5000, 10_000, 7500],
  );
});

test('the charts say what is true now, and not what the last sample says', async () => {
  const network = testnet(4);
  const samples = new Samples();
  const old = [0, 5000, 10_000, 15_000].map((time) => ({ time, height: time / 1000, transactions: 680, mempool: 9, latency_ms: 70 }));
  await samples.refresh(/** @type {any} */ ({ get: async () => ({ samples: old }) }));
  const shown = (/** @type {number} */ after_ms) => {
    const context = { network: network.summary(START + after_ms), names: new Names(), samples };
    return textOf(now.show(/** @type {any} */ (context), null));
  };
  for (let height = 11; height <= 50; height++) {
    network.committed(blockOf(height, { time: START + 500 * height, transactions: 10 }), START + 500 * height);
  }
  network.answered(urlOf('node0'), statusOf('node0', { mempool: 4 }), START);
  assert.match(shown(25_000), /20transactions\/s.*500 msblock time.*70 msuntil final.*4waiting/);
  assert.match(shown(29_000), /0transactions\/s.*4 sblock time.*–until final.*4waiting/);
});

test('a state root that is not that of the block is found', () => {
  const network = testnet(4);
  network.roots.addHeights([20, 40]);
  network.roots.certify(20, 'r');
  for (const name of ['node0', 'node1', 'node3']) network.roots.add(urlOf(name), 20, name === 'node3' ? 'x' : 'r');
  const { heights, rows } = network.summary(START).agreement;
  assert.deepEqual(heights, [20, 40]);
  assert.deepEqual(
    rows.map(({ cells }) => cells[0]),
    ['same', 'same', 'none', 'differs'],
  );
});

test('a node that lacks the rules of the chain needs a newer program', () => {
  const network = testnet(4);
  const problems = ['the chain was upgraded: block 11 needs protocol version 7'];
  network.answered(urlOf('node2'), statusOf('node2', { ready: false, problems }), START);
  assert.equal(sentence(network, 100), 'The chain is running. node2 needs a newer program, and any further failure would stop it.');
});

test('before the first block, the first line says what the nodes wait for', () => {
  const network = new Network();
  network.add([listed('node0')]);
  network.answered(urlOf('node0'), statusOf('node0', { height: 0, ready: false, problems: ['waiting for the genesis time'] }), START);
  assert.equal(sentence(network, 100), 'The chain has no block yet. Waiting for the genesis time.');
});
