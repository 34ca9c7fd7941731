// Writes all records of a space to the standard output as JSON, one a line. They are proven to be complete and of one moment.
//
//   node examples/export-space.js SPACE GENESIS_FILE NODE_URL... > backup.json

import { readFile } from 'node:fs/promises';
import { Client } from '../src/index.js';

const [space, genesis, ...nodes] = process.argv.slice(2);
if (!nodes.length) throw new Error('usage: node export-space.js SPACE GENESIS_FILE NODE_URL...');
const client = new Client(nodes, { trust: await readFile(genesis, 'utf8') });

let page = await client.records(space, { limit: 1000 });
let count = 0;
for (;;) {
  for (const { key_hex, value_hex, version } of page.records) console.log(JSON.stringify({ key_hex, value_hex, version }));
  count += page.records.length;
  if (!page.next_after) break;
  page = await client.records(space, { limit: 1000, height: page.height, after: page.next_after });
}
console.error(`${count} records of height ${page.height}, state root ${page.state_root}`);
