// An app on the JavaScript client. It answers the requests of `users.py`, one on each line.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { Client, Key, TintypeError } from '../../node/clients/javascript/src/index.js';

// The first argument is a genesis file, `unverified`, or empty.
const [root, ...nodes] = process.argv.slice(2);
const unverified = root === 'unverified';
const token = Object.fromEntries(nodes.map((url) => [url, process.env.TINTYPE_TOKEN]));
const client = new Client(nodes, root && !unverified ? { token, trust: await readFile(root, 'utf8') } : { token, unverified });
const senders = new Map();

// JSON.parse rounds long integers, and JSON.stringify refuses bigints. Both go through marked texts.
const parse = (line) =>
  JSON.parse(line.replace(/: (-?\d{16,})/g, ': "n:$1"'), (_, value) =>
    typeof value === 'string' && value.startsWith('n:') ? BigInt(value.slice(2)) : value,
  );
const show = (answer) => JSON.stringify(answer, (_, value) => (typeof value === 'bigint' ? `n:${value}` : value));

function failure(error) {
  if (!(error instanceof TintypeError)) throw error;
  return { ...error.details, error: { code: error.code, message: error.message } };
}

// The client reads no files, so its app looks for the account that `tintype keys account` has noted.
async function load(file) {
  const key = await Key.import(await readFile(file, 'utf8'));
  const link = join(dirname(file), `.${basename(file)}.account`);
  return existsSync(link) ? key.forAccount((await readFile(link, 'utf8')).trim()) : key;
}

async function send({ key, orders, seconds }) {
  if (!senders.has(key)) senders.set(key, client.sender(await load(key)));
  const withBytes = (operation) => (operation.code ? { ...operation, code: Buffer.from(operation.code, 'hex') } : operation);
  const sendOne = ({ operations, reference, again, new_address }) =>
    senders
      .get(key)
      .send(operations.map(withBytes), { timeout_ms: seconds * 1000, ...(reference && { reference }), ...(again && { again }), ...(new_address && { newAddress: true }) })
      .then(
        (committed) => ({ ...committed, status: 'committed' }),
        (error) => ({ ...failure(error), status: error.code === 'timeout' ? 'unknown' : 'failed' }),
      );
  return Promise.all(orders.map(sendOne));
}

/** Joins the pages of a list, which all have the height of the first. */
async function list(field, read, height) {
  const all = await read({ height, limit: 3 });
  for (let page = all; page.next_after; all[field].push(...page[field])) {
    page = await read({ height: all.height, after: page.next_after, limit: 3 });
  }
  return all;
}

async function history(subject) {
  const all = await client.history(subject, { allowIncomplete: true });
  for (let page = all; page.next; all.transactions.push(...page.transactions)) {
    page = await client.history(subject, { allowIncomplete: true, before: page.next });
    all.complete &&= page.complete;
  }
  return all;
}

async function events({ start, until, after, account, seconds }) {
  const blocks = [];
  const options = { ...(after ? { after } : { from: start }), account, details: true, signal: AbortSignal.timeout(seconds * 1000) };
  try {
    for await (const event of client.events(options)) {
      if (event.event !== 'block' || (account && event.details.length === 0)) continue;
      blocks.push(event);
      if (event.height >= until) break;
    }
  } catch (error) {
    return { ...failure(error), blocks };
  }
  return { blocks };
}

async function payments({ account, position, limit, seconds }) {
  const found = [];
  try {
    for await (const payment of client.payments(account, position, { signal: AbortSignal.timeout(seconds * 1000) })) {
      if (found.push(payment) === limit) break;
    }
  } catch (error) {
    return { ...failure(error), payments: found };
  }
  return { payments: found };
}

async function skip({ seconds }) {
  const now = Date.now;
  Date.now = () => now() + seconds * 1000;
  return {};
}

function answer(request) {
  const { name, space, account, height, limit, reverse } = request;
  const key = request.key_hex && Buffer.from(request.key_hex, 'hex');
  return {
    send: () => send(request),
    skip: () => skip(request),
    account: () => client.account(name, { height }),
    reference: () => client.reference(account, name),
    accounts: () => list('accounts', (page) => client.accounts(page), height),
    record: () => client.record(space, key, { height }),
    records: () => list('records', (page) => client.records(space, page), height),
    range: () => client.range(space, { height, limit, reverse }),
    history: () => history(account ? { account } : key ? { space, key } : { space }),
    statement: () => client.statement(name, ...request.period, { allowIncomplete: true }),
    tx: () => client.transaction(name),
    block: () => client.block(name),
    total: () => client.query(request.program, 'total'),
    receipt: async () => ({ receipt: await client.receipt(name) }),
    events: () => events(request),
    payments: () => payments(request),
  }[request.do]();
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(show(await answer(parse(line)).catch(failure)));
}
