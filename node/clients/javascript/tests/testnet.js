// Runs a testnet in a temporary folder. The environment variable `TINTYPE` is the path of the program.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Key } from '../src/index.js';

export const PROGRAM = process.env.TINTYPE ?? fileURLToPath(new URL('../../../../target/release/tintype', import.meta.url));

const PORTS_PER_RANGE = 32;

/**
 * Returns the first port of a free range. A testnet that chooses its own takes those of another's killed node.
 * As in tests/harness/python/harness/program.py, a socket below the range keeps other tests away, here until the process ends.
 * @returns {Promise<number>}
 */
export async function reservePorts() {
  const first = 12_000 + PORTS_PER_RANGE * Math.floor(Math.random() * (12_000 / PORTS_PER_RANGE));
  const servers = Array.from({ length: PORTS_PER_RANGE }, (_, index) => createServer().listen(first + index, '127.0.0.1').unref());
  const isFree = (await Promise.allSettled(servers.map((server) => once(server, 'listening')))).every(({ status }) => status === 'fulfilled');
  await Promise.all(servers.slice(isFree ? 1 : 0).map((server) => once(server.close(), 'close')));
  return isFree ? first + 2 : reservePorts();
}

/** Starts a testnet of four validators, with accounts for alice, bob, carol and dave. @param {string[]} flags */
export async function startTestnet(...flags) {
  const dir = await mkdtemp(join(tmpdir(), 'tintype-js-'));
  /** Runs a command on this testnet, and returns its output. @type {(...command: string[]) => Promise<any>} */
  const run = async (...command) => {
    const options = { env: { ...process.env, TINTYPE_DIR: dir }, maxBuffer: 1 << 26 };
    return JSON.parse((await promisify(execFile)(PROGRAM, [...command, '--json'], options)).stdout);
  };
  const { nodes, chain_id: chain } = await run('testnet', '--detach', '--base-port', String(await reservePorts()), ...flags);
  return {
    run,
    dir,
    /** @type {{ name: string, http: string }[]} */
    nodes: nodes.map((/** @type {any} */ { name, http }) => ({ name, http })),
    /** @type {string} */
    chain,
    /** The URLs of the nodes. @type {string[]} */
    urls: nodes.map((/** @type {any} */ node) => node.http),
    genesis: await readFile(join(dir, 'genesis.json'), 'utf8'),
    /** The key of an account. @type {(name: string) => Promise<Key>} */
    key: async (name) => Key.import(await readFile(join(dir, 'keys', name), 'utf8')),
    /** Kills the process of a node at once. @type {(url: string) => Promise<string>} */
    async kill(url) {
      const { nodes: current } = await run('testnet', 'status');
      const { name, pid } = current.find((/** @type {any} */ node) => node.http === url);
      process.kill(pid, 'SIGKILL');
      return name;
    },
    async stop() {
      await run('testnet', 'down');
      await rm(dir, { recursive: true });
    },
  };
}
