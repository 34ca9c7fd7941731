// Clients and senders stop, Node.js exits, and no undecided payment is called failed.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { getEventListeners, once } from 'node:events';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { Client, formatAddress, Key } from '../src/index.js';
import { forward, interceptFetch, serve } from './fake-node.js';
import { startTestnet } from './testnet.js';

/** Only a hang reaches this limit. */
const EXIT_MS = 60_000;

let testnet, alice;
before(async () => {
  testnet = await startTestnet('--validators', '1');
  alice = await testnet.key('alice');
});
after(() => testnet?.stop());

const newClient = (options) => new Client(testnet.urls, { trust: testnet.genesis, ...options });
const newPayment = async () => ({ kind: 'transfer', to: formatAddress((await Key.create()).address), amount: 5 });

/** Lets the next transaction reach the node, and withholds the answer. Resolves when the node has it, with a function that loses the answer. */
function withholdAnswer(t) {
  const { promise, resolve } = Promise.withResolvers();
  interceptFetch(t, async (url, options, next) => {
    const response = await next(url, options);
    if (!options.body) return response;
    interceptFetch(t, (later, laterOptions) => next(later, laterOptions));
    return new Promise((_, reject) => {
      resolve(reject);
      options.signal.addEventListener('abort', reject);
    });
  });
  return promise;
}

test('Node.js exits after a timeout, although the node stays silent', async (t) => {
  // The app's clock ends the call once its transaction is on the way. Requests have no time limit.
  const app = `
    import { Client, Key } from '${new URL('../src/index.js', import.meta.url)}';
    const [url, trust, seed] = process.argv.slice(1);
    const [key, realFetch, realTimer] = [await Key.import(seed), fetch, setTimeout];
    let timeOut;
    globalThis.setTimeout = (callback, ms, ...more) => {
      if (ms === 54_321) timeOut = callback;
      return realTimer(callback, ms > 9000 ? 2 ** 30 : ms, ...more);
    };
    globalThis.fetch = (target, options) => (options.body && timeOut(), realFetch(target, options));
    const error = await new Client(url, { trust }).sender(key).send({ kind: 'transfer', to: key.address, amount: 0 }, { timeout_ms: 54_321 }).catch((error) => error);
    console.log(error.code, error.details.status);`;
  const relay = await serve(t, ({ method, url }, response) => method === 'GET' && forward(testnet.urls[0] + url, {}, response));
  const words = ['--input-type=module', '--eval', app, relay, testnet.genesis, alice.seed];
  assert.equal((await promisify(execFile)(process.execPath, words, { timeout: EXIT_MS })).stdout, 'timeout unknown\n');
});

const ENDS = {
  'close()': ({ sender }) => sender.close(),
  'await using': ({ sender }) => sender[Symbol.asyncDispose](),
  'a signal': ({ controller }) => controller.abort(),
};

for (const [name, end] of Object.entries(ENDS)) {
  test(`${name} leaves a payment undecided, and its repeat pays once`, async (t) => {
    const [client, payment, controller] = [newClient(), await newPayment(), new AbortController()];
    const [sender, options, isSent] = [client.sender(alice), { signal: controller.signal }, withholdAnswer(t)];
    const ended = sender.send(payment, options).catch((error) => error);
    const loseAnswer = await isSent;
    await end({ sender, controller });
    const { code, details } = await ended;
    assert.deepEqual([code, details.status, details.reason], ['timeout', 'unknown', 'closed']);
    await assert.rejects(sender.send(payment, options), { code: 'closed', details: { status: 'unknown', id: details.id, last_valid: details.last_valid } });
    await assert.rejects(sender.send(await newPayment(), options), { code: 'closed', details: {} });

    loseAnswer();
    const { id, repeated } = await client.sender(alice).send(payment);
    assert.deepEqual([id, repeated, (await client.account(payment.to)).balance], [details.id, true, 5n]);
  });
}

test('a closed client ends its calls, and a reference stays undecided', async (t) => {
  const [controller, payment, isSent] = [new AbortController(), await newPayment(), withholdAnswer(t)];
  const client = newClient({ signal: controller.signal });
  const send = (reference, by = client) => by.sender(alice).send(payment, { reference }).catch((error) => error);
  const sent = send('sent');
  await isSent;
  const calls = [sent, send('queued'), client.sender(alice).send(payment).catch((error) => error)];
  controller.abort();
  const errors = [...(await Promise.all(calls)), await send('sent')];
  assert.deepEqual(
    errors.map(({ code, details }) => [code, details.status, 'id' in details]),
    [['timeout', 'unknown', true], ['timeout', 'unknown', false], ['closed', undefined, false], ['closed', 'unknown', false]],
  );
  await using other = newClient();
  await send('sent', other);
  assert.equal((await other.account(payment.to)).balance, 5n);
});

test('a closed client ends its reads, and their connections', async (t) => {
  const { promise: isAsked, resolve } = Promise.withResolvers();
  const client = new Client(await serve(t, (_, response) => resolve(response)), { trust: testnet.genesis });
  const read = assert.rejects(client.account(alice.address), { code: 'closed' });
  const response = await isAsked;
  await Promise.all([once(response, 'close'), client[Symbol.asyncDispose](), read]);
  await assert.rejects(client.block(), { code: 'closed' });
});

test('nothing stays behind in a signal that lives long', async () => {
  const { signal } = new AbortController();
  {
    await using client = newClient({ signal });
    const { height } = await client.sender(alice).send(await newPayment(), { signal });
    await using events = client.events({ from: height, signal });
    await events.next();
  }
  assert.deepEqual(getEventListeners(signal, 'abort'), []);
});

test('a payment whose answer breaks off is sent again, and is not taken for denied', async (t) => {
  const [client, payment] = [newClient(), await newPayment()];
  const broken = () => new ReadableStream({ pull: (stream) => stream.error(new TypeError('terminated')) });
  const statuses = [401, 200];
  interceptFetch(t, async (url, options, next) => {
    const response = await next(url, options);
    return options.body && statuses.length > 0 ? new Response(broken(), { status: statuses.shift() }) : response;
  });
  await client.sender(alice).send(payment);
  assert.equal((await client.account(payment.to)).balance, 5n);
});
