// Builds an example program. This needs Rust's target wasm32-unknown-unknown.

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';

/** @param {string} name */
export async function example(name) {
  const words = ['build', '--release', '--locked', '--target=wasm32-unknown-unknown', '--message-format=json', '-p', name];
  const { stdout } = await promisify(execFile)('cargo', words, { cwd: new URL('../../../../ledger/programs', import.meta.url) });
  return readFile(JSON.parse(stdout.trim().split('\n').at(-2) ?? '').filenames[0]);
}
