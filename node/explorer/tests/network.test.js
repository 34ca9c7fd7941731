// What the page says about the network, from the facts that the watcher reports.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { chart } from '../drawings/chart.js';
import { activity } from '../drawings/network-graph.js';
import { textOf } from '../lib/element.js';
import { Names } from '../lib/names.js';
import { findBarrier } from '../network/access.js';
import { describeFault, isCut, isSlow } from '../network/faults.js';
import { headline } from '../network/headline.js';
import { Network } from '../network/network.js';
import { validatorsNeeded } from '../network/quorum.js';
import { Samples } from '../network/samples.js';
import { verdicts } from '../network/verdict.js';
import { nodes } from '../views/nodes.js';
import { now } from '../views/now.js';

const START = 1_000_000;

/** A network of validators with the addresses `a0`, `a1` and so on, in which everything has just worked. @param {number} size */
function testnet(size) {
  const network = new Network();
  const names = Array.from({ length: size }, (_, index) => `node${index}`);
  network.add(names.map((name) => listed(name)));
  network.nameValidators(names.map((name, index) => ({ name, address: `a${index}`, public_key: `k${index}`, power: 1 })));
  for (const name of names) network.answered(urlOf(name), statusOf(name, figure(size)), START);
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
  problem_details: [],
  ...figure(4),
  ...changes,
});

/** What a node says about validators with the power 1. @type {(size: number, ...absent: number[]) => any} */
function figure(size, ...absent) {
  const spare_power = size - absent.length - Math.floor((2 * size) / 3) - 1;
  return {
    absent_validators: absent.map((index) => ({ address: `a${index}`, absent_since: START - 240_000, absent_since_height: 3 })),
    fault_tolerance: { total_power: size, absent_power: absent.length, spare_power, spare_validators: Math.max(spare_power, 0), source: 'votes' },
  };
}

const UNKNOWN = { absent_validators: null, fault_tolerance: null };
const BY_VOTES = 'By the last votes, it would survive the failure of one validator.';
const FINE = 'The chain is running. It would survive the failure of one validator.';

/** @type {(network: Network, name: string, changes: any) => void} */
const says = (network, name, changes) => network.answered(urlOf(name), statusOf(name, changes), START);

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

/** @type {(network: Network, outages?: any) => string} */
const nodesPage = (network, outages = { outages: [] }) =>
  textOf(nodes.show(/** @type {any} */ ({ network: network.summary(START), names: new Names(), local: {} }), outages));

/** @type {(network: Network, name: string, at: number) => void} */
const kill = (network, name, at) => network.failed(urlOf(name), START + at);

/** The certified root is `r`. @type {(network: Network, height: number, claims: Record<string, string>) => void} */
function claim({ roots }, height, claims) {
  roots.headers.set(height, { state_root: 'r', time: START - 5000 });
  for (const [name, root] of Object.entries(claims)) roots.claimed.set(urlOf(name), new Map([[height, root]]));
}

/** @type {(network: Network) => Content[]} */
const firstPage = (network) => now.show({ network: network.summary(START), names: new Names(), samples: new Samples() });

/** @type {(network: Network) => string} */
const firstLine = (network) => textOf(firstPage(network)[0].children[0]);

test('the first line says how many more failures the network can bear', () => {
  assert.equal(sentence(testnet(4), 100), 'The chain is running. It would survive the failure of one validator.');
  assert.equal(sentence(testnet(7), 100), 'The chain is running. It would survive the failure of two validators.');
  assert.equal(sentence(testnet(3), 100), 'The chain is running. It needs all 3 validators.');
  assert.equal(sentence(testnet(1), 100), 'The chain is running. It depends on a single validator.');
  assert.equal(validatorsNeeded([5, 1, 1, 1, 1, 1]), 3);
});

test('one node after the other fails, until the chain stops', () => {
  const network = testnet(4);
  kill(network, 'node2', 200);
  assert.equal(sentence(network, 300), `The chain is running. node2 does not answer this page. ${BY_VOTES}`);
  network.add([listed('node2', false)]);
  says(network, 'node0', figure(4, 2));
  assert.equal(sentence(network, 300), 'The chain is running. node2 is down, and any further failure would stall it.');
  kill(network, 'node0', 400);
  const standing = { ready: false, stands_still_seconds: 3 };
  for (const name of ['node1', 'node3']) says(network, name, { ...standing, ...figure(4, 2) });
  assert.equal(sentence(network, 4000), 'The chain is stalled. node2 is down and node0 does not answer this page.');
  says(network, 'node1', { ...standing, ...figure(4, 0, 2) });
  const why = 'node2 is down and node0 does not answer this page. Only 2 of 4 validators can vote, and a block needs 3.';
  assert.equal(sentence(network, 11_000), `The chain is stalled. ${why}`);
  says(network, 'node0', figure(4, 2));
  says(network, 'node2', { ...UNKNOWN, sync: { mode: 'blocks' } });
  network.committed(blockOf(11), START + 12_000);
  assert.equal(sentence(network, 12_000), 'The chain is running. node2 is catching up, and any further failure would stall it.');
  for (const name of ['node0', 'node1', 'node2', 'node3']) kill(network, name, 13_000);
  assert.equal(sentence(network, 13_100), 'No node answers.');
  assert.equal(network.summary(START).tolerance, undefined, 'the last word of a dead node does not count');
});

test('a validator with much voting power can stop the chain alone', () => {
  const network = testnet(6);
  network.validators[0].power = 5;
  says(network, 'node0', { fault_tolerance: { spare_power: 3, spare_validators: 0 } });
  assert.equal(sentence(network, 100), 'The chain is running. It could stall if one validator fails.');
  says(network, 'node0', { ...figure(6, 1), fault_tolerance: { spare_power: 2, spare_validators: 0 } });
  assert.equal(sentence(network, 100), 'The chain is running. node1 does not vote, and one more failure could stall it.');
  says(network, 'node0', { ...figure(6, 0), fault_tolerance: { spare_power: -2, spare_validators: 0 } });
  assert.equal(sentence(network, 2000), 'The chain is stalled. node0 does not vote. The others do not have enough voting power.');
});

test('a page that knows only its own node says at once who is absent', () => {
  const network = testnet(4);
  network.endpoints.splice(1);
  assert.equal(sentence(network, 100), FINE);
  says(network, 'node0', figure(4, 3));
  assert.equal(sentence(network, 100), 'The chain is running. node3 does not vote, and any further failure would stall it.');
  const shown = nodesPage(network);
  assert.match(shown, /power of 4, 1 is absent, and 0 more may fail. node0 knows this from the votes/);
  assert.match(shown, /node3absent 4 minabsent since block 3.*tintype remote add node3 URL/);
  kill(network, 'node0', 200);
  assert.equal(sentence(network, 300), 'This node does not answer.');
});

test("an absence is measured with the node's clock", () => {
  const network = testnet(4);
  says(network, 'node0', figure(4, 3));
  const browserNow = START + 3_600_000;
  network.readClock(new Date(START).toUTCString(), browserNow);
  network.readClock(null, browserNow);
  const summary = network.summary(browserNow);
  assert.equal(activity(summary.nodes[3], summary), 'absent 4 min');
});

test('what no node tells is unknown, whatever the certificates have', () => {
  const network = testnet(4);
  network.endpoints.splice(1);
  for (const fields of [UNKNOWN, { absent_validators: undefined, fault_tolerance: undefined }]) {
    says(network, 'node0', fields);
    network.certificates.add({ height: 11, round: 0, proposer: 'a0', signers: ['a0', 'a1', 'a2', 'a3'], arrived: START });
    assert.equal(sentence(network, 100), 'The chain is running. How many validators may fail is unknown.');
    assert.deepEqual(conditions(network, 100), ['running', 'unknown', 'unknown', 'unknown']);
    assert.match(nodesPage(network), /Who is absent is unknown/);
  }
});

test('a node that is cut off, or does not know, leaves the word to another', () => {
  const network = testnet(4);
  says(network, 'node1', figure(4, 0));
  for (const status of [UNKNOWN, { ...figure(4, 1, 2, 3), stands_still_seconds: 20 }]) {
    says(network, 'node0', status);
    assert.equal(sentence(network, 100), 'The chain is running. node0 does not vote, and any further failure would stall it.');
  }
  says(network, 'node0', { height: 1 });
  assert.equal(sentence(network, 100), 'The chain is running. node0 is behind, and any further failure would stall it.');
});

test('nodes that this browser may not ask are not down, and the page says what helps', async () => {
  const network = testnet(4);
  network.endpoints.splice(1);
  // The page's node need not be connected to each one. A remote may have been added without its key.
  network.add([listed('node1', false), { ...listed('node2', null), public_key: null }, listed('node3')]);
  network.failed(urlOf('node1'), START, 'refused');
  network.failed(urlOf('node2'), START, await findBarrier(urlOf('node2'), 'https://node0'));
  kill(network, 'node3', 0);
  assert.equal(sentence(network, 100), FINE);
  assert.deepEqual(conditions(network, 100), ['votes', 'votes', 'votes', 'votes']);
  assert.deepEqual(network.urls, [urlOf('node0')]);
  claim(network, 10, { node0: 'r' });
  assert.match(nodesPage(network), /The state of node1, node2 and node3 is unknown. node0 agrees with the certified state/);
  assert.match(nodesPage(network), /node1 at .* allow_origins.*node2 at .* uses HTTP.*node3 at .* does not answer this browser/);
});

test('a page that is opened after a node died names it at once', () => {
  const network = new Network();
  const names = ['node0', 'node1', 'node2', 'node3'];
  network.add(names.map((name) => listed(name, name !== 'node3')));
  network.nameValidators(names.map((name, index) => ({ name, address: `a${index}`, public_key: `k${index}`, power: 1 })));
  says(network, 'node0', figure(4, 3));
  kill(network, 'node3', 0);
  network.committed(blockOf(10), START);
  assert.equal(sentence(network, 1), 'The chain is running. node3 is down, and any further failure would stall it.');
});

test('an added validator has the name that the chain gives it, and a removed remote goes', () => {
  const network = testnet(4);
  const added = { address: 'a4', public_key: 'k4', power: 1 };
  const named = [...network.validators, { ...added, name: 'oslo' }];
  Object.assign(network, { verified: { height: 10 }, validators: [...network.validators, added] });
  network.nameValidators(named);
  network.add([listed('node5')]);
  const names = () => network.summary(START).nodes.slice(4).map(({ name }) => name);
  assert.deepEqual(names(), ['node5', 'oslo']);
  network.keepOnly([]);
  assert.deepEqual(names(), ['oslo']);
});

test('past outages are listed with their times and blocks', () => {
  const outages = [
    { name: 'node3', address: 'a3', from: START - 240_000, to: null, from_height: 1300, to_height: null },
    { name: null, address: 'a9', from: START - 900_000, to: START - 870_000, from_height: 700, to_height: 951 },
  ];
  const shown = nodesPage(testnet(4), { url: urlOf('node1'), outages });
  assert.match(shown, /as node1 recorded them.*node3.*1970.*4 min so farfrom 1,300a9.*1970.*30 s700 to 951/);
  assert.match(nodesPage(testnet(4), { error: { code: 'not_found' } }), /OutagesUnknown/);
});

test('a chart has a scale of values with their unit, and one of times', () => {
  const start = new Date(2030, 0, 1, 9, 58).getTime();
  const points = [130, 170].map((value, index) => ({ time: start + 60_000 * index, value }));
  const drawn = chart('block time', points, 150, (value) => `${value} ms`, 'color-0', [start, start + 1_500_000]);
  assert.equal(textOf(drawn), ['200 ms', '0', '10:00', '10:10', '10:20', '150 ms', 'block time'].join(''));
});

test('a node with a false height does not make the others look as if they were behind', () => {
  const network = testnet(4);
  network.answered(urlOf('node3'), statusOf('node3', { height: 1_000_000 }), START);
  network.answered(urlOf('node0'), statusOf('node0'), START);
  assert.equal(network.height, 10);
  assert.equal(sentence(network, 100), 'The chain is running. It would survive the failure of one validator.');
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
  network.answered(urlOf('node0'), statusOf('node0', reporting([{ kind: 'folder', message: 'the disk is full' }], [])), START + 20_000);
  assert.equal(sentence(network, 20_000), 'The chain is stalled. The disk is full.');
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
  assert.equal(sentence(network, 100), `The chain is running. node0 does not answer this page. ${BY_VOTES}`, 'the others go on');
  assert.equal(network.summary(START).nodes[0].barrier, 'foreign');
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
  assert.match(shown(25_000), /20transactions\/s.*500 msblock time.*70 msuntil final.*4pending/);
  assert.match(shown(29_000), /0transactions\/s.*4 sblock time.*–until final.*4pending/);
});

test('a state root that is not that of the block is found', () => {
  const network = testnet(4);
  network.roots.addHeights([20, 40]);
  claim(network, 20, { node0: 'r', node1: 'r', node3: 'x' });
  assert.deepEqual(network.summary(START).columns, [
    { height: 20, results: ['agrees', 'agrees', 'unknown', 'differs'] },
    { height: 40, results: ['unknown', 'unknown', 'unknown', 'unknown'] },
  ]);
  assert.match(nodesPage(network), /node3×differs at 20 · \w+ · its API, 5 s oldnode2unknown · no state root yetnode0agrees at 20/);
});

/** The fields of a status for problems and remedies. */
const reporting = (/** @type {any[]} */ details, /** @type {string[]} */ remedies) => ({
  problems: details.map(({ message }) => message),
  problem_details: details,
  remedies: remedies.map((kind) => ({ kind, action: kind === 'find_diverged' ? 'Leave this node running' : 'Act' })),
});

test('the verdicts are those of the command line', () => {
  const { vectors } = JSON.parse(readFileSync(new URL('../../../docs/vectors/verdicts.json', import.meta.url), 'utf8'));
  assert.ok(vectors.length > 0);
  for (const vector of vectors) assert.deepEqual(verdicts(vector), vector.result, vector.name);
});

test('a diverged validator or follower is named, and the nodes that report it look healthy', () => {
  for (const [name, validator] of [['node2', 'a2'], ['node4', '']]) {
    const network = testnet(4);
    network.add([listed('node4')]);
    const problems = [
      { kind: 'root_differs', validator, message: `validator ${name} has signed another state root at height 9` },
      { kind: 'validator_absent', validator, message: `validator ${name} is absent since height 9` },
    ];
    says(network, 'node0', { ...reporting(problems, ['find_diverged', 'start_validators']), disputed: 9 });
    says(network, name, { height: 8, alarm: 'diverged', disputed: 9, sync: { mode: 'blocks', height: 10, peers: 3, bytes_per_second: 0 } });
    assert.equal(firstLine(network), `${name} has diverged at block 9. The chain is running.`);
    assert.doesNotMatch(textOf(firstPage(network)) + nodesPage(network), /catching up|has signed|absent since|Leave this|All nodes agree/);
    says(network, name, {});
    assert.match(sentence(network, 0), /node0 reports a problem: validator node\d has signed/, 'no verdict explains the report');
  }
});

test('a diverged node alone does not show that the chain is stalled', () => {
  const network = testnet(4);
  network.endpoints.splice(1);
  says(network, 'node0', { alarm: 'diverged', stands_still_seconds: 20 });
  assert.equal(sentence(network, 20_000), 'node0 has diverged at block 11. No other node answers.');
});

test('a node that stops answering is unknown, unless its attestation speaks for it', () => {
  const network = testnet(4);
  claim(network, 10, { node0: 'r', node1: 'r', node2: 'r', node3: 'r' });
  assert.match(nodesPage(network), /All nodes agree with the certified state/);
  kill(network, 'node3', 0);
  assert.match(nodesPage(network), /The state of node3 is unknown/);
  network.roots.attested.set('k3', { height: 10, root: 'r' });
  assert.match(nodesPage(network), /node3agrees at 10 · \w+ · its attestation/);
  network.roots.due = 11;
  assert.match(nodesPage(network), /node3unknown · it has not attested the last snapshot/);
  says(network, 'node0', figure(4, 3));
  assert.match(nodesPage(network), /node3unknown · it has stopped voting/);
});

test('an attestation shows no agreement if no node gets new blocks', () => {
  const network = testnet(4);
  claim(network, 10, { node0: 'r', node1: 'r', node2: 'r' });
  kill(network, 'node3', 0);
  network.roots.attested.set('k3', { height: 10, root: 'r' });
  for (const name of ['node0', 'node1', 'node2']) says(network, name, { stands_still_seconds: 20 });
  assert.match(nodesPage(network), /node3unknown · no node gets new blocks/);
});

test('both halves of a split are alive, also outside a testnet', () => {
  for (const faults of [undefined, [partition('node0,node2')]]) {
    const network = testnet(4);
    for (const index of [0, 1, 2, 3]) {
      says(network, `node${index}`, { faults, stands_still_seconds: 20, ...figure(4, (index + 1) % 4, (index + 3) % 4) });
    }
    assert.deepEqual(conditions(network, 20_000), ['waiting', 'waiting', 'waiting', 'waiting']);
    assert.match(sentence(network, 20_000), /^A partition has stalled the chain/);
    assert.equal(sentence(network, 20_000).includes('testnet heal'), Boolean(faults));
  }
});

test("a node's problem is below the first line, and has no raw backticks", () => {
  const network = testnet(4);
  says(network, 'node1', reporting([{ kind: 'folder', message: 'a block is damaged: run `tintype doctor`' }], []));
  assert.equal(firstLine(network), FINE);
  for (const page of [textOf(firstPage(network)), nodesPage(network)]) assert.match(page, /run tintype doctor\./);
});

test('among 50 nodes, the first page names the odd one first', () => {
  const network = testnet(50);
  says(network, 'node37', { alarm: 'diverged' });
  assert.match(textOf(firstPage(network)), /node37 differs. The state of 49 nodes is unknown. node37×differs at 11 · its alarm.*all 50 nodes/);
});

test('a node that lacks the rules of the chain needs a newer binary', () => {
  const network = testnet(4);
  const fields = reporting([{ kind: 'needs_upgrade', message: 'in any words' }], ['update_program']);
  network.answered(urlOf('node2'), statusOf('node2', { ready: false, ...fields }), START);
  says(network, 'node0', figure(4, 2));
  assert.equal(sentence(network, 100), 'The chain is running. node2 needs a newer binary, and any further failure would stall it.');
});

test('the first line has a problem that does not stop the chain', () => {
  const network = testnet(4);
  const problems = [
    { kind: 'validator_absent', message: 'validator node3 is absent since height 3' },
    { kind: 'clock_wrong', message: "this node's clock is about 5 min behind the validators'" },
  ];
  network.answered(urlOf('node2'), statusOf('node2', reporting(problems, [])), START);
  assert.match(sentence(network, 100), /^The chain is running\..* node2 reports a problem: this node's clock is about 5 min behind/);
});

test('the first line has the notice of a saturated link', () => {
  const network = testnet(4);
  network.answered(urlOf('node2'), statusOf('node2', { notices: ['saturated link to node0'] }), START);
  assert.match(sentence(network, 100), /^The chain is running\..* Notice from node2: saturated link to node0\.$/);
});

test('before the first block, the first line says what the nodes wait for', () => {
  const network = new Network();
  network.add([listed('node0')]);
  network.answered(urlOf('node0'), statusOf('node0', { height: 0, ready: false, ...reporting([{ kind: 'before_genesis', message: 'waiting for the genesis time' }], []) }), START);
  assert.equal(sentence(network, 100), 'The chain has no block yet. Waiting for the genesis time.');
});

const partition = (/** @type {string} */ groups, one_way = false) => ({ kind: 'partition', groups: groups.split(' ').map((group) => group.split(',')), one_way });
const slow = (/** @type {string[]} */ nodes, delay_ms, rate_bits_per_second) => ({ kind: 'link', nodes, delay_ms, rate_bits_per_second });

test('the first line blames a partition only if healing it would resume the chain', () => {
  const advice = 'No group has more than two thirds of the voting power. To resume, run `tintype testnet heal`';
  const network = testnet(4);
  says(network, 'node0', { faults: [partition('node0,node1')], ...figure(4, 2, 3) });
  assert.equal(sentence(network, 20_000), `A partition has stalled the chain. ${advice}`);
  says(network, 'node0', { faults: [partition('node0,node1', true)] });
  assert.equal(sentence(network, 2000), `A one-way partition has stalled the chain. ${advice}`);
  says(network, 'node0', { faults: [partition('node3 node2', true), slow([], 50, null)] });
  assert.equal(sentence(network, 2000), `${FINE} The testnet simulates a partition and slow links.`);
  says(network, 'node0', { faults: [partition('node3')] });
  kill(network, 'node1', 100);
  assert.equal(sentence(network, 2000), `A partition has stalled the chain. node1 does not answer this page. ${advice}`);
  kill(network, 'node2', 100);
  network.answered(urlOf('node0'), network.find(urlOf('node0')).status, START + 20_000);
  assert.match(sentence(network, 20_000), /^The chain is stalled. node1 and node2 .* simulates a partition.$/);
});

test('faults have the words of the command line, and affect only their links', () => {
  for (const [fault, words] of [
    [partition('node3'), 'partition: node3 | all other nodes'],
    [partition('node0 node1'), 'partition: node0 | node1'],
    [slow([], 50, null), 'slow links between all nodes: delay 50 ms'],
    [slow(['node3'], null, 1500), 'slow links of node3: uplink 1.5 kbit/s'],
    [slow(['node0', 'node1'], 50, 5e6), 'slow link between node0 and node1: delay 50 ms, rate 5 Mbit/s'],
  ])
    assert.equal(describeFault(fault), words);
  const affected = (isAffected, fault) => ['ab', 'ba', 'bc', 'cd'].filter(([from, to]) => isAffected([fault], from, to));
  assert.deepEqual(affected(isCut, partition('a b')), ['ab', 'ba', 'bc']);
  assert.deepEqual(affected(isCut, partition('a b', true)), ['ab']);
  assert.deepEqual(affected(isSlow, slow(['a', 'b'], 50, null)), ['ab', 'ba']);
});

test('a diverged node lists its own fault, and unknown or malformed faults are ignored', () => {
  const network = testnet(4);
  says(network, 'node0', { faults: [{ kind: 'flood' }, null, { kind: 'link' }, { kind: 'partition', groups: [1] }] });
  says(network, 'node1', { faults: [{ kind: 'diverged', node: 'node1; echo' }] });
  assert.equal(sentence(network, 100), FINE);
  says(network, 'node2', { faults: [{ kind: 'diverged', node: 'node2' }] });
  assert.match(textOf(firstPage(network)), /node2 has a wrong balanceTo end this fault, run tintype testnet restart node2/);
});

test('a page that was frozen, or whose stream hangs, does not call a running chain stalled', () => {
  const network = testnet(4);
  assert.equal(sentence(network, 60_000), FINE);
  network.answered(urlOf('node0'), statusOf('node0', { height: 70 }), START + 60_000);
  assert.equal(sentence(network, 60_000), FINE);
  network.answered(urlOf('node0'), statusOf('node0', { height: 70 }), START + 80_000);
  assert.match(sentence(network, 80_000), /^The chain is stalled/);
});

test('a node keeps its number and color when others come and go', () => {
  const network = testnet(4);
  network.founders = ['node0', 'node1', 'node2', 'node3'];
  const looks = () => Object.fromEntries(network.summary(START).nodes.map(({ name, number, label }) => [name, [number, label]]));
  const before = looks();
  network.add(['newcomer', 'node0-sentry'].map((name) => ({ ...listed(name), public_key: name })));
  const after = looks();
  assert.deepEqual(after, { ...after, ...before, node2: [2, '2'] });
  assert.deepEqual([after.newcomer[1], after['node0-sentry'][1], after.newcomer[0] > 3], ['n', 's0', true]);
  network.keepOnly(['node1', 'node2', 'node3', 'node0-sentry'].map((name) => listed(name)));
  assert.deepEqual(looks()['node0-sentry'], after['node0-sentry']);
});
