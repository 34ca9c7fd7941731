// The README's files and commands work in an app's folder.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { PROGRAM, reservePorts } from './testnet.js';

/** Only a hang reaches this limit. */
const TIMEOUT_MS = 180_000;

test('the README pays, receives and tests', async (t) => {
  const readme = await readFile(new URL('../README.md', import.meta.url), 'utf8');
  const app = await mkdtemp(join(tmpdir(), 'tintype-app-'));
  t.after(() => rm(app, { recursive: true }));
  await mkdir(join(app, 'node_modules'));
  await symlink(new URL('..', import.meta.url), join(app, 'node_modules/tintype'));
  for (const [, text, name] of readme.matchAll(/^```js\n(\/\/ (\S+\.mjs)\n.*?)^```/gms)) await writeFile(join(app, name), text);

  const printed = [];
  for (const [, words] of readme.matchAll(/^tintype testnet run (.*)$/gm)) {
    // On its default ports, the testnet could take those of another test's stopped node.
    const command = ['testnet', 'run', '--base-port', `${await reservePorts()}`, ...words.split(' ')];
    const env = { PATH: process.env.PATH, TMPDIR: tmpdir(), NODE_OPTIONS: '--test-reporter=tap' };
    printed.push(execFileSync(resolve(PROGRAM), command, { cwd: app, env, encoding: 'utf8', timeout: TIMEOUT_MS }));
  }
  assert.equal(printed.length, 2);
  assert.match(printed[0], /^paid in block \d+; bob has 1000005\n$/);
  assert.match(printed[1], /^# pass 1$/m);
});
