// Runs the server of the page beside a testnet of the client's tests.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { startTestnet as startNodes } from '../../clients/javascript/tests/testnet.js';
import { bundle } from './bundle.js';
import { startServer } from './server.js';

/** @param {string[]} flags further flags of `tintype testnet` */
export async function startTestnet(...flags) {
  /** @type {{ name: string, http: string }[]} */
  const nodes = [];
  const server = await startServer(nodes, { scripts: bundle('/explorer/main.js', '/explorer/network/worker.js') });
  const interval = flags.includes('--snapshot-interval') ? [] : ['--snapshot-interval', '10'];
  const testnet = await startNodes(...interval, '--allow-origin', server.url, ...flags).catch((error) => {
    // A server that listens would keep the failed test from ending.
    server.stop();
    throw error;
  });
  nodes.push(...testnet.nodes);
  return {
    ...testnet,
    nodes,
    url: server.url,
    /** The secret of an account. @type {(name: string) => Promise<string>} */
    key: (name) => readFile(join(testnet.dir, 'keys', name), 'utf8'),
    async stop() {
      server.stop();
      await testnet.stop();
    },
  };
}
