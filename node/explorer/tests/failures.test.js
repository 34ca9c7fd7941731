// What the page shows and verifies while nodes fail and lie.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { alice, alterAnswers, bob, client, newestPicture, open, openAnew, search, shows, testnet, useTestnet, visit } from './pages.js';

useTestnet();

test('while a page opens, it says no less than before, and shows no old block as the newest', async (t) => {
  await newestPicture();
  const page = await open(t, null, { isAlone: true });
  // On a slow machine, even the newest block would age while the page opens.
  const { height } = await client.get('/v1/status');
  await page.clock.setFixedTime((await client.block(height)).time);
  // The node writes this into the page.
  await page.route(`${testnet.url}/`, async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (await response.text()).replace('Connecting to the network…', 'The chain is running.') });
  });
  // The first old block comes at once, and the others after some answers of the nodes.
  /** @type {(value?: any) => void} */
  let goOn = () => {};
  const hasAnswered = new Promise((resolve) => (goOn = resolve));
  let [streams, answers] = [0, 0];
  await page.route('**/v1/status', async (route) => {
    await route.continue();
    if (streams > 1 && ++answers > 20) goOn();
  });
  await page.route('**/v1/events?from=*', async (route) => {
    if (++streams > 1) return hasAnswered.then(() => route.continue());
    // A stream begins with a comment.
    let text = '';
    for await (const part of /** @type {any} */ ((await fetch(route.request().url())).body)) {
      text += new TextDecoder().decode(part);
      if (text.split('\n\n').length > 2) break;
    }
    await route.fulfill({ contentType: 'text/event-stream', body: `${text.split('\n\n')[1]}\n\n` });
  });
  await page.addInitScript(() => {
    const shown = new Set();
    const observe = () => shown.add(document.querySelector('main')?.innerText ?? '');
    new MutationObserver(observe).observe(document, { subtree: true, childList: true, characterData: true });
    Object.assign(globalThis, { shown });
  });
  await openAnew(page, '');
  await shows(page, /would survive.*proposed block/s);
  const shown = await page.evaluate(() => [.../** @type {any} */ (globalThis).shown].join('\n'));
  assert.match(shown, /The chain is running/);
  assert.doesNotMatch(shown, /Connecting|is stalled|stopped|\d s ago|Block 1 ·|0 validators|does not exist yet|[0-9a-f]{8} proposed/);
});

test('stored text cannot become markup, or hide what it says', async (t) => {
  const [space, key, value] = ['<b>space</b>', '<img src=x onerror=alert(1)>\u202e', '<script>alert(1)</script> \u202egnp.exe'];
  const shownKey = '<img src=x onerror=alert(1)>⟨202E⟩';
  await alice.send([
    { kind: 'create_space', space, writers: [] },
    { kind: 'put', space, key, value },
  ]);
  const page = await open(t, '/state', { isAlone: true });
  page.on('dialog', () => assert.fail('a script has run'));
  await page.getByRole('link', { name: space }).click();
  await shows(page, '<script>alert(1)</script> ⟨202E⟩gnp.exe');
  await page.getByRole('link', { name: shownKey, exact: true }).first().click();
  await shows(page, `${space} / ${shownKey}`, 'h1');
  await shows(page, '<script>alert(1)</script> ⟨202E⟩gnp.exe', 'pre');
  await alterAnswers(page, (answer, { pathname }) => pathname === '/v1/validators' && answer.validators.forEach((one) => (one.name += '<b>\u2067')));
  await page.goto(`${testnet.url}/#/nodes`);
  await shows(page, 'node1<b>⟨2067⟩');
  assert.equal(await page.locator('main :is(img, script, b)').count(), 0);
});

test('lying nodes do not deceive a page that knows the chain', async (t) => {
  const { height } = await alice.send({ kind: 'transfer', to: bob, amount: 1 });
  const moment = await newestPicture();
  const other = 'ab'.repeat(32);
  /** The page, the lie, and what the page shows. @type {[string, (answer: any, url: URL) => void, string | RegExp][]} */
  const lies = [
    [`/account/${bob}`, (answer) => 'balance' in answer && (answer.balance = 777), /balance1,00\d,\d{3}/],
    [`/account/${bob}`, (answer) => 'balance' in answer && delete answer.proof, 'This did not work'],
    ['/state', ({ accounts }) => Array.isArray(accounts) && accounts.splice(0), 'alice'],
    [`/block/${height}`, ({ outcomes }) => outcomes?.fill('not_a_writer'), 'wrong answer'],
    [`/block/${height}`, ({ header }) => header && (header.state_root = other), 'wrong answer'],
    [`/block/${height}`, ({ certificate }, { pathname }) => /light/.test(pathname) && certificate.signatures.splice(2), 'wrong answer'],
    [`/snapshot/${moment}`, ({ header }, { pathname }) => pathname.endsWith(`light/${moment}`) && header.time++, 'wrong answer'],
    ['/', ({ validators }, { pathname }) => pathname === '/v1/validators' && validators.splice(1), 'the failure of one validator'],
  ];
  const page = await open(t, `chain=${testnet.chain}`, { isAlone: true });
  await shows(page, '✓', '#trust');
  for (const [address, lie, shown] of lies) {
    await t.test(`${address.slice(0, 9)}: ${lie}`, async () => {
      await page.unrouteAll({ behavior: 'ignoreErrors' });
      await alterAnswers(page, lie);
      await page.goto(`${testnet.url}/#/verification`);
      await shows(page, 'This page verifies', 'h1');
      // The first page believes a node only while it opens. The browser remembers the id of the chain.
      await (address === '/' ? openAnew(page, address) : page.goto(`${testnet.url}/#${address}`));
      await shows(page, shown);
      await shows(page, /✓|✗/, '#trust');
      assert.equal(await page.getByText('777', { exact: true }).count(), 0);
    });
  }
  await page.unrouteAll({ behavior: 'ignoreErrors' });
  await page.route('**/v1/accounts/**', (route) => route.fulfill({ status: 404, json: { error: { code: 'not_found', message: 'no' } } }));
  await page.goto(`${testnet.url}/#/account/${bob}`);
  await shows(page, 'Not found, according to the nodes', 'h1');
  await shows(page, 'not verified');
  await shows(await open(t, `chain=${other}`), 'This node belongs to another chain', 'h1');
});

test('agreement needs a valid certificate, and a valid attestation from a hidden validator', async (t) => {
  const snapshot = await newestPicture(true);
  const page = await open(t, null, { isAlone: true });
  let isForged = true;
  /** @type {any[] | null} */
  let heldBack = null;
  await alterAnswers(page, (answer, { pathname }) => {
    if (pathname === '/v1/network') answer.nodes = [];
    if (answer.attestations) answer.attestations = heldBack ?? answer.attestations;
    if (isForged) answer.certificate?.signatures.splice(1);
    const attestation = answer.attestations?.find(({ validator }) => validator === JSON.parse(testnet.genesis).validators[3].public_key);
    if (attestation) attestation.root = 'ab'.repeat(32);
  });
  await openAnew(page, `chain=${testnet.chain}`);
  await shows(page, 'node0unknown · no valid certificate', '.agreement');
  isForged = false;
  await shows(page, /✓ verified here.*node3unknown · no answer or attestation.*node2agrees at \d+ · \w+ · its attestation/, '.agreement');
  heldBack = (await client.get(`/v1/attestations?height=${snapshot - 1}`)).attestations;
  await shows(page, 'node2unknown · it has not attested the last snapshot', '.agreement');
});

test('a diverged node has a red cell that leads to the wrong entry, until it is restarted', async (t) => {
  const page = await visit(t, '');
  await shows(page, 'The chain is running', 'h1');
  await testnet.run('testnet', 'diverge', 'node2');
  await shows(page, /^node2 has diverged at block \d+\. The chain is running\.$/, 'h1');
  await page.locator('.cell.differs').dispatchEvent('click');
  await shows(page, /Compared with node\d.*alicebalance.*tintype testnet restart node2/);
  await testnet.run('testnet', 'restart', 'node2');
  await shows(page, 'node2 agrees with the chain', 'h1');
  assert.equal(await page.getByRole('table').count(), 0);
  await page.goBack();
  await shows(page, /All nodes agree.*node2agrees at \d+ · \w+ · its API/, '.agreement');
  assert.equal(await page.locator('.cell.differs').count(), 0);
});

test('the page draws slow and cut links, and explains the stall until the partition is healed', async (t) => {
  t.after(() => testnet.run('testnet', 'heal'));
  const page = await visit(t, '');
  const links = (/** @type {string} */ kind) => page.locator(`.network-graph .link.${kind}`).count();
  await testnet.run('testnet', 'link', 'node3', '--delay', '50ms', '--rate', '5mbit');
  await shows(page, 'slow links of node3: delay 50 ms, uplink 5 Mbit/s', '.faults');
  await shows(page, /The chain is running.*The testnet simulates slow links/, '.title');
  assert.equal(await links('slow'), 3);

  await testnet.run('testnet', 'partition', 'node3', '--one-way');
  await shows(page, 'one-way partition: messages from node3 to all other nodes are lost', '.faults');
  assert.deepEqual([await links('one-way'), await links('cut')], [3, 0]);

  // The page's own node still answers, but the blocks must come from another one.
  await testnet.run('testnet', 'partition', 'node0');
  await testnet.run('tx', 'transfer', 'carol', 'dave', '76', '--node', testnet.nodes[1].http);
  await shows(page, 'carol sent 76 to dave', '.live');
  await shows(page, /The chain is running.*simulates.* a partition/, '.title');

  await testnet.run('testnet', 'partition', 'node0,node1', 'node2,node3');
  await shows(page, 'partition: node0, node1 | node2, node3', '.faults');
  await shows(page, /A partition has stalled the chain.*tintype testnet heal/, '.title');
  assert.deepEqual([await links('cut'), await links('slow')], [4, 1]);
  assert.equal(await page.locator('.network-graph .side').count(), 2);
  assert.doesNotMatch(await page.locator('main').innerText(), /restore/i);

  await testnet.run('testnet', 'heal');
  const { height } = await alice.send({ kind: 'transfer', to: bob, amount: 1 });
  await page.locator('.faults').waitFor({ state: 'detached' });
  await shows(page, 'The chain is running. It would survive', 'h1');
  assert.deepEqual([await links('cut'), await links('slow')], [0, 0]);
  await page.goto(`${testnet.url}/#/block/${height}`);
  await shows(page, /^round(0 \(the first attempt|(\d+) \(after \2 failed round)/, 'dl div');
});

test('a stopped validator differs by its attestation, even if all nodes have pruned that block', async (t) => {
  const { height } = await testnet.run('testnet', 'diverge', 'node2');
  await testnet.run('testnet', 'stop', 'node2');
  t.after(() => testnet.run('testnet', 'start', 'node2'));
  for (const amount of [1, 2, 3]) await alice.send({ kind: 'transfer', to: bob, amount });
  const page = await open(t, null, { isAlone: true });
  await alterAnswers(page, (answer, { pathname }) => {
    if (pathname === '/v1/network') answer.nodes = [];
    if (pathname === '/v1/status') answer.earliest_block = height + 2;
  });
  await openAnew(page, `chain=${testnet.chain}`);
  await shows(page, /node2.*differs at \d+ · \w+ · its attestation/, '.agreement');
});

test('a joining node fills chunk by chunk', async (t) => {
  const page = await open(t, '', { isAlone: true });
  const sync = { mode: 'snapshot', height: 20, chunks_done: 3, chunks_total: 12, bytes_per_second: 48e6, seconds_left: 3, peers: 3 };
  const keys = new Map();
  await alterAnswers(page, (answer) => {
    if (!answer.name) return;
    keys.set(answer.name, answer.public_key);
    const senders = ['node1', 'node0'].map((name) => keys.get(name) ?? '');
    const sampled_chunks = [0, null, 0, 1, ...Array(8).fill(null)];
    if (answer.name === 'node3') Object.assign(answer, { sync: { ...sync, senders, sampled_chunks } });
  });
  const chunks = page.getByRole('img', { name: '3 of 12 chunks' });
  await chunks.locator('.color-1').nth(1).waitFor();
  await chunks.locator('.color-0').waitFor();
  await shows(page, 'node3 is joining');
  await shows(page, 'from node1 and node0');
  await shows(page, 'joining, 25 %', '.node');
});

test('a node with another state is seen at once, and what differs', async (t) => {
  const page = await open(t, null, { isAlone: true });
  const wrong = testnet.nodes[3].http;
  const height = await newestPicture(true);
  // The status of the node has the true root of its newest block.
  await testnet.run('tx', 'transfer', 'carol', 'dave', '1', '--node', wrong);
  // The node answers with its state of the block before.
  await page.route(`${wrong}/v1/**`, async (route) => {
    const url = new URL(route.request().url());
    const [, path, at] = /^\/v1\/(roots|states)\/(\d+)/.exec(url.pathname) ?? [];
    if (!path) return route.continue();
    if (Number(at) !== height) return route.continue();
    await route.fulfill({ response: await route.fetch({ url: url.href.replace(`/${at}`, `/${height - 1}`) }) });
  });
  await openAnew(page, '');
  await page.getByRole('link', { name: 'See the entries that differ' }).click();
  await shows(page, `The state of node3 at block ${height}`, 'h1');
  await shows(page, 'pictures');
});

test('the page doubts a chain without a quorum before the nodes do, and a search is repeated on demand', async (t) => {
  const page = await open(t, '', { isAlone: true });
  // The nodes never notice the stall.
  await page.route(`${testnet.url}/v1/status`, async (route) => unaware(route));
  await page.route(`${testnet.nodes[1].http}/v1/status`, async (route) => unaware(route));
  const { fault_tolerance } = await client.get('/v1/status');
  async function unaware(route) {
    const response = await route.fetch();
    const calm = { absent_validators: [], fault_tolerance: { ...fault_tolerance, absent_power: 0, spare_power: 1 }, stands_still_seconds: null };
    await route.fulfill({ response, json: { ...(await response.json()), ...calm } });
  }
  await shows(page, 'The chain is running', 'h1');
  await testnet.run('testnet', 'pause', 'node2');
  await testnet.run('testnet', 'kill', 'node3');
  t.after(async () => {
    await testnet.run('testnet', 'resume', 'node2');
    await testnet.run('testnet', 'start', 'node3');
  });
  await shows(page, /The chain seems to be stalled.*node2 and node3 do not answer this page/, '.title');

  await search(page, 'nothing');
  await shows(page, 'Nothing was found', 'h1');
  await Promise.all([page.waitForRequest('**/v1/spaces/*'), search(page, 'nothing')]);
});

test('the page shows which nodes failed, and outlives its own', async (t) => {
  const page = await open(t, '');
  await shows(page, 'would survive', 'h1');
  await testnet.run('testnet', 'kill', 'node0');
  await shows(page, /node0 (does not answer this page|is down)/, 'h1');
  const { height } = await alice.send({ kind: 'transfer', to: bob, amount: 5 });
  await shows(page, 'alice sent 5 to bob', '.live');
  await page.goto(`${testnet.url}/#/block/${height}`);
  await shows(page, `Block ${height}`, 'h1');
  await shows(page, 'alice sent 5 to bob');
  await page.goBack();
  await shows(page, 'node0 is down, and any further failure would stall it.', 'h1');
  // This page can ask only node2, as on a single host without remotes.
  const single = await open(t, null, { isAlone: true });
  await single.route('**/v1/network', (route) => route.fulfill({ json: { nodes: [] } }));
  await single.goto(testnet.nodes[2].http);
  await shows(single, 'node0 does not vote, and any further failure would stall it.', 'h1');
  await single.getByRole('link', { name: 'Nodes' }).click();
  await shows(single, /node0.*so far/, '[aria-label=Outages]');
  await single.goto('about:blank');
  await testnet.run('testnet', 'kill', 'node1');
  await shows(page, /The chain is stalled\. .*node1/, '.title');
  const { id } = await testnet.run('tx', 'transfer', 'alice', 'bob', '77', '--no-wait');
  await page.locator('.live tr').filter({ hasText: 'alice wants to send 77 to bob' }).filter({ hasText: 'pending' }).waitFor();
  await page.goto(`${testnet.url}/#/account/${bob}`);
  await shows(page, /The chain is stalled/, '.alarm');
  await shows(page, /Pending.*alice wants to send 77 to bob/s);
  await page.goto(`${testnet.url}/#/transaction/${id}`);
  await shows(page, 'alice wants to send 77 to bob', 'h1');
  assert.equal(await page.getByText(/^pending\b/i).count(), 1);
  await page.goBack();
  await page.goBack();
  await testnet.run('testnet', 'start', 'node1');
  await shows(page, 'The chain is running', 'h1');
});
