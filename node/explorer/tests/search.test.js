// The bounds of a search. It takes a request for each space, so the nodes are made up here.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { textOf } from '../lib/element.js';
import { Names } from '../lib/names.js';
import { parse } from '../lib/routes.js';
import { results } from '../views/search.js';

const SPACES = Array.from({ length: 1024 }, (_, index) => ({ space: `s${index}` }));

const absent = () => Promise.reject({ code: 'not_found', details: {} });
const client = {
  get: absent,
  record: absent,
  space: absent,
  async spaces({ after = 0, limit }) {
    const end = after + limit;
    return { spaces: SPACES.slice(after, end), height: 7, next_after: end < SPACES.length ? end : null };
  },
};

const elementsOf = (content) => [content].flat(Infinity).flatMap((one) => (one?.tag ? [one, ...elementsOf(one.children)] : []));

test('a search stops after 1,000 spaces, and continues on demand', async (t) => {
  globalThis.location = { hash: '#/search/nowhere' };
  const [names, reload] = [new Names(), t.mock.fn()];
  const chain = { client, names, async readNames() {} };
  const context = { route: parse(location.hash), chain, names, network: { height: 7, earliest: 1, nodes: [] }, local: {}, reload };
  const show = async () => results.show(context, await results.load(context));

  const first = await show();
  assert.match(textOf(first), /The search is incomplete.*only in the first 1,000 spaces/s);
  elementsOf(first).find((one) => one.tag === 'button' && textOf(one) === 'Search further').attributes.onclick();
  assert.equal(reload.mock.callCount(), 1);
  assert.match(textOf(await show()), /Nothing was found.*in all spaces \(1,024\)/s);
});
