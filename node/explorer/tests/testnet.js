// Runs a testnet in a temporary folder, and the server of the page beside it. `TINTYPE` is the path of the program.

import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { startServer } from './server.js';

const PROGRAM = process.env.TINTYPE ?? fileURLToPath(new URL('../../../target/release/tintype', import.meta.url));

/** @param {string[]} flags further flags of `tintype testnet` */
export async function startTestnet(...flags) {
  const dir = await mkdtemp(join(tmpdir(), 'tintype-explorer-'));
  /** Runs a command on this testnet, and returns its output. @type {(...command: string[]) => Promise<any>} */
  const run = async (...command) => {
    const options = { env: { ...process.env, TINTYPE_DIR: dir }, maxBuffer: 1 << 26 };
    return JSON.parse((await promisify(execFile)(PROGRAM, [...command, '--json'], options)).stdout);
  };
  /** @type {{ name: string, http: string }[]} */
  const nodes = [];
  const server = await startServer(nodes);
  const started = await run('testnet', '--detach', '--snapshot-interval', '10', '--allow-origin', server.url, ...flags).catch((error) => {
    // A server that listens would keep the failed test from ending.
    server.stop();
    throw error;
  });
  nodes.push(...started.nodes.map(({ name, http }) => ({ name, http })));
  return {
    run,
    dir,
    nodes,
    url: server.url,
    /** @type {string} */
    chain: started.chain_id,
    /** The secret of an account. @type {(name: string) => Promise<string>} */
    key: (name) => readFile(join(dir, 'keys', name), 'utf8'),
    async stop() {
      server.stop();
      await run('testnet', 'down');
      await rm(dir, { recursive: true });
    },
  };
}
