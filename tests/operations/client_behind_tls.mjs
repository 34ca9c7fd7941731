// Uses a node through the JavaScript client, and prints what happened. test_nginx.py runs it.

import { readFile } from 'node:fs/promises';
import { Client, Key } from '../../node/clients/javascript/src/index.js';

const [url, ...redirecting] = process.argv.slice(2);
const trust = await readFile('testnet/genesis.json', 'utf8');
const client = new Client([url], { trust });
const sender = client.sender(await Key.import(await readFile('testnet/keys/carol', 'utf8')));

// More than nginx takes in one request.
const put = (index) => sender.send({ kind: 'put', space: 'notes', key: 'js', value: `${index}`.padEnd(60_000) });
const [{ height }] = await Promise.all(Array.from({ length: 12 }, (_, index) => put(index)));
const { verified } = await client.record('notes', 'js');
const events = client.events({ from: height });
const { value: event } = await events.next();
await events.return();

const outcome = (node) => new Client([node]).get('/v1/status').then(() => 'followed', (error) => error.message);
console.log(JSON.stringify({ verified, isEventRight: event.height === height, redirects: await Promise.all(redirecting.map(outcome)) }));
