// Earlier moments of the whole system.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { signedTransaction } from '../../clients/javascript/src/formats.js';
import { hash, Tag } from '../../clients/javascript/src/hash.js';
import { readReports } from '../lib/picture.js';
import { alice, alterAnswers, bob, client, go, newestPicture, open, openAnew, rowsOf, shows, testnet, useTestnet, visit } from './pages.js';

useTestnet('--validators', '2');

test('the lights of the traffic demo are a map, now and at an earlier moment', async (t) => {
  const lights = ['A1 north-south', 'A1 east-west', 'B1 north-south', 'B1 east-west'];
  const put = (/** @type {string} */ key, /** @type {string} */ value) => ({ kind: 'put', space: 'demo', key, value });
  const red = lights.map((key) => put(key, 'red'));
  await alice.send([{ kind: 'create_space', space: 'demo', writers: [] }, ...red, put(lights[0], 'green until 1000000')]);
  const moment = await newestPicture(true);
  await alice.send(put(lights[0], 'red'));
  const page = await visit(t, '/space/demo');
  await page.getByRole('img', { name: '0 of 4 lights are green' }).waitFor();
  await page.goto(`${testnet.url}/#/space/demo?at=${moment}`);
  await page.getByRole('img', { name: '1 of 4 lights are green' }).waitFor();
  await page.getByRole('link', { name: lights[0], exact: true }).first().click();
  await shows(page, 'green until', 'pre');
  await page.goto(`${testnet.url}/#/snapshot/${moment}`);
  await page.getByRole('img', { name: '1 of 4 lights are green' }).waitFor();
});

test('a slider moves through the pictures of the whole system', async (t) => {
  await newestPicture(true);
  await newestPicture(true);
  const page = await visit(t, '/snapshots');
  const slider = page.getByRole('slider');
  await slider.focus();
  await page.keyboard.press('ArrowLeft');
  await shows(page, 'Snapshot of block', 'h1');
  const title = await page.locator('h1').innerText();
  await page.getByRole('slider').focus();
  await page.keyboard.press('ArrowRight');
  await page.locator('h1').filter({ hasNotText: title }).waitFor();
  assert.ok(await page.getByRole('slider').evaluate((element) => element === document.activeElement), 'it keeps the focus');
  await shows(page, /pending/, '.timeline-card');
});

test('each snapshot is listed with its time', async (t) => {
  const height = await newestPicture(true);
  const { header } = await client.get(`/v1/light/${height}`);
  const page = await visit(t, '/snapshots');
  const time = page.locator(`[datetime="${new Date(header.time).toISOString()}"]`);
  await page.getByRole('row').filter({ has: time }).getByRole('link', { name: `${height}`, exact: true }).click();
  await shows(page, `Snapshot of block ${height}`, 'h1');
  await time.first().waitFor();
});

test('all changes between two snapshots are shown on demand', async (t) => {
  const from = await newestPicture(true);
  await alice.send({ kind: 'create_space', space: 'many', writers: [] });
  for (let batch = 0; batch < 5; batch++) {
    const put = (/** @type {any} */ _, /** @type {number} */ index) => ({ kind: 'put', space: 'many', key: `${batch}-${index}`, value: 'new' });
    await alice.send(Array.from({ length: 60 }, put));
  }
  const page = await visit(t, `/changes/${from}/${await newestPicture(true)}`);
  await shows(page, 'At least 2');
  await page.locator('button', { hasText: 'Show more' }).click();
  const rows = rowsOf(page, 'Entries').filter({ hasText: 'many / ' });
  await rows.nth(299).waitFor();
  await page.locator('button', { hasText: 'Show more' }).waitFor({ state: 'detached' });
});

test('nothing is covered in the drawing of a busy moment, whatever its width', async (t) => {
  const page = await visit(t, '/verification');
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    const covered = await page.evaluate(async () => {
      const load = (/** @type {string} */ path) => import(`/explorer/${path}.js`);
      const [{ drawPicture }, { measure }, { render }, { card }] = await Promise.all(
        ['drawings/picture', 'drawings/drawing', 'lib/element', 'views/parts'].map(load),
      );
      const place = document.body.appendChild(document.createElement('main'));
      /** @type {string[]} */
      const found = [];
      for (const [size, waiting] of [[4, 30], [4, 400], [5, 90], [6, 35], [7, 900]]) {
        const nodes = Array.from({ length: size }, (_, number) => ({ number, address: `a${number}`, name: `node${number}` }));
        const parts = nodes.map(({ address: node }) => ({ node, waiting }));
        const transactions = new Array(Math.ceil(waiting / 4)).fill('a');
        const in_flight = parts.flatMap(({ node: from }) => parts.flatMap(({ node: to }) => (from === to ? [] : [{ from, to, transactions }])));
        const draw = () => render(place, card('picture-card', '', null, drawPicture({ parts, missing: [], in_flight }, nodes)));
        draw();
        measure(place);
        draw();
        const texts = [.../** @type {NodeListOf<SVGGraphicsElement>} */ (place.querySelectorAll('.picture text'))];
        const visible = texts.filter((text) => text.getClientRects().length > 0);
        const boxes = visible.map((text) => ({ text: `${text.textContent} of ${size} nodes`, box: text.getBBox() }));
        const circles = [.../** @type {NodeListOf<SVGCircleElement>} */ (place.querySelectorAll('.picture circle'))].map((one) => one.getBBox());
        for (const { text, box } of boxes) {
          const clamp = (/** @type {number} */ value, /** @type {number} */ start, /** @type {number} */ size) => Math.min(Math.max(value, start), start + size);
          for (const circle of circles) {
            const [radius, x, y] = [circle.width / 2, circle.x + circle.width / 2, circle.y + circle.width / 2];
            if (Math.hypot(clamp(x, box.x, box.width) - x, clamp(y, box.y, box.height) - y) < radius) found.push(`${text} and a circle`);
          }
          for (const other of boxes) {
            const isApart = other.box.x >= box.x + box.width || other.box.y >= box.y + box.height;
            const isBefore = other.box.x + other.box.width <= box.x || other.box.y + other.box.height <= box.y;
            if (other.box !== box && !isApart && !isBefore) found.push(`${text} and ${other.text}`);
          }
        }
      }
      place.remove();
      return found;
    });
    assert.deepEqual(covered, [], `${width} pixels`);
  }
});

test('a snapshot without a picture is on all pages', async (t) => {
  await newestPicture(true);
  const { pictures } = await client.get('/v1/pictures');
  const heights = [...pictures.earlier, pictures.newest].map((/** @type {{ height: number }} */ one) => one.height);
  let height = pictures.newest.height;
  while (heights.includes(height)) height -= 1;
  const { root } = await client.get(`/v1/roots/${height}`);
  const page = await open(t, null, { isAlone: true });
  await alterAnswers(page, (answer, { pathname }) => {
    if (pathname === '/v1/snapshots') answer.snapshots.push({ height, root, entries: 300_000, bytes: 48e6, new_bytes: 48e6 });
  });
  await openAnew(page, '');
  await page.getByRole('link', { name: `node1 at block ${height}: agrees`, exact: true }).waitFor({ state: 'attached' });
  await shows(page, 'All nodes agree with the certified state');
  await go(page, '/snapshots');
  await page.locator('.timeline').getByRole('link', { name: new RegExp(`^block ${height} ·`), includeHidden: true }).waitFor({ state: 'attached' });
  await go(page, `/snapshot/${height}`);
  await shows(page, 'There is no picture of what was pending then.');
  await shows(page, '300,000');
  await go(page, '/snapshot/1');
  await shows(page, 'There is no snapshot of block 1.');
});

test('a busy moment shows all transactions on demand, and which nodes had them', async (t) => {
  const sent = await Promise.all(Array.from({ length: 35 }, (_, index) => alice.send({ kind: 'transfer', to: bob, amount: 100 + index })));
  const height = await newestPicture(true);
  const page = await open(t, null, { isAlone: true });
  // A page that cannot verify the reports shows what the node makes of them.
  await page.addInitScript(() => Object.defineProperty(Crypto.prototype, 'subtle', { value: undefined }));
  await alterAnswers(page, (answer, { pathname }) => {
    if (pathname !== `/v1/pictures/${height}`) return;
    const [from, ...others] = answer.parts.map((/** @type {{ node: string }} */ { node }) => node);
    const in_flight = others.map((/** @type {string} */ to) => ({ from, to, transactions: [sent[0].id] }));
    Object.assign(answer, { waiting: sent.map(({ id }) => id), in_flight });
  });
  await openAnew(page, `/snapshot/${height}`);
  const rows = page.getByRole('table', { name: 'Transactions' }).getByRole('row');
  await rows.filter({ hasText: /alice sent 100 to bob · only at node\d/ }).waitFor();
  await page.getByRole('button', { name: 'Show more of 35' }).click();
  await rows.nth(34).waitFor();
  assert.equal(await rows.filter({ hasText: 'only at' }).count(), 1);
});

test('transactions that reports list only by prefix count once', async (t) => {
  const sent = await Promise.all([201, 202].map((amount) => alice.send({ kind: 'transfer', to: bob, amount })));
  const [full, prefixes] = [sent[0].id, sent.map(({ id }) => id.slice(0, 32))];
  const height = await newestPicture(true);
  const reports = [
    { from_clients: [full], from_validators: [prefixes[1]] },
    { from_clients: [], from_validators: prefixes },
  ].map((lists) => {
    const operations = [{ kind: 'report_waiting', height, page: 0, is_last: true, from_other_nodes: [], ...lists }];
    return signedTransaction.write({ chain: bob, public_key: bob, nonce: 0, last_valid: 0, operations, signature: bob + bob });
  });
  const ids = await Promise.all(reports.map((report) => hash(Tag.transactionId, report)));
  const certified = { reports: ids.map((id) => ({ node: id, is_validator: true, is_complete: true, pages: [id] })) };
  assert.deepEqual((await readReports(certified, reports)).waiting, [full, prefixes[1]]);

  // The state does not certify these reports, so only a page without cryptography shows them.
  const page = await open(t, null, { isAlone: true });
  await page.addInitScript(() => Object.defineProperty(Crypto.prototype, 'subtle', { value: undefined }));
  await alterAnswers(page, (answer, { pathname, searchParams }) => {
    if (pathname !== `/v1/pictures/${height}`) return;
    Object.assign(answer, { complete: true, waiting: [full], reports: searchParams.has('proof') ? reports : [] });
  });
  await openAnew(page, `/snapshot/${height}`);
  await shows(page, /2 transactions were pending.*alice sent 202 to bob/s);
  await go(page, '/snapshots');
  const row = page.getByRole('row').filter({ has: page.getByRole('link', { name: `${height}`, exact: true }) });
  await row.getByRole('cell', { name: '2', exact: true }).waitFor();
});

test('without cryptography, the page works and says that nothing is verified', async (t) => {
  const [from, to] = [await newestPicture(), await newestPicture(true)];
  const page = await open(t, null, { isAlone: true });
  await page.addInitScript(() => Object.defineProperty(Crypto.prototype, 'subtle', { value: undefined }));
  for (const [address, title] of [
    [`/account/${bob}`, 'bob'],
    [`/changes/${from}/${to}`, `What changed between blocks ${from} and ${to}`],
    [`/snapshot/${to}`, `Snapshot of block ${to}`],
  ]) {
    await page.goto(`${testnet.url}/#${address}`);
    await shows(page, title, 'h1');
    await shows(page, 'not verified');
  }
  await shows(page, 'not verified', '#trust');
  await page.goto(`${testnet.url}/#/nodes`);
  await shows(page, 'All nodes agree with each other, without a certificate.');
  await page.locator('#trust a').click();
  await shows(page, /ssh -L.*http:.*#chain=ID/s);
  await openAnew(page, `chain=${testnet.chain}/verification`);
  await shows(page, new RegExp(`ssh -L.*http:.*#chain=${testnet.chain}`, 's'));
});
