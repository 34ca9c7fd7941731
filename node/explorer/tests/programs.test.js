// What the page shows of programs, and of records in the order of their keys.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { example } from '../../clients/javascript/tests/example.js';
import { alice, client, go, shows, useTestnet, visit } from './pages.js';

useTestnet('--validators', '1');

const counter = await example('counter');

test('calls are sentences, and have a verified receipt', async (t) => {
  await alice.send({ kind: 'deploy', program: 'counter', code: counter });
  const { id } = await alice.call('counter', 'add', { by: 41 });
  const failed = await alice.call('counter', 'add', {}, { amount: 3 }).catch((error) => error.details.id);
  const page = await visit(t, '/space/counter');
  await shows(page, /alice called add of counter with “\{"by":41\}”.*alice deployed the program counter/s);
  await go(page, `/transaction/${id}`);
  await shows(page, /Receipt.*✓ verified here.*results\s*41.*events\s*added 41.*fuel/s);
  await go(page, `/transaction/${failed}`);
  await shows(page, /could not call add of counter with “\{\}”, paying 3: the program failed.*the counter takes no money/s);
});

test('a program has a page, with who can replace it and its failed calls', async (t) => {
  await alice.send({ kind: 'deploy', program: 'tally', code: counter });
  await assert.rejects(alice.call('tally', 'add', { by: -7 }), { code: 'program_failed' });
  const { code_hash } = await client.program('tally');
  const page = await visit(t, '/search/tally');
  await shows(page, new RegExp(`✓ verified here.*alice, who can replace the code.*balance\\s*0.*add, count, reset.*${code_hash}`, 's'));
  await shows(page, /could not call add of tally with “\{"by":-7\}”.*deployed the program tally/s);
  await alice.send({ kind: 'renounce', program: 'tally' });
  await shows(page, 'none: the code is final');
});

test('a space lists a range of its keys', async (t) => {
  const keys = Array.from({ length: 40 }, (_, at) => `${'ab'[at % 2]}/${10 + at}`);
  await alice.send([{ kind: 'create_space', space: 'log', writers: [] }, ...keys.map((key) => ({ kind: 'put', space: 'log', key, value: '' }))]);
  const page = await visit(t, '/space/log');
  const listed = () => page.locator('table[aria-label="Records"] td.key').allInnerTexts();
  await shows(page, 'a node says that none is missing');
  assert.deepEqual(await listed(), keys.toSorted().slice(0, 25));
  await page.getByLabel('Keys begin with').fill('b/');
  await page.getByLabel('To key').fill('b/15');
  await page.getByRole('button', { name: 'Highest key first' }).click();
  await shows(page, /^b\/15.*b\/13.*b\/11[^/]*$/s, 'table[aria-label="Records"]');
});
