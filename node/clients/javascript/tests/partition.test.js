// The README's test of a partition passes in an app's folder.

import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { PROGRAM, reservePorts } from './testnet.js';

/** On its default ports, the testnet could take those of another test's stopped node. */
const WRAPPER = `#!/bin/sh
[ "$2" != --detach ] || set -- "$@" --base-port "$BASE_PORT"
exec "$BINARY" "$@"
`;
/** Only a hang reaches this limit. */
const TIMEOUT_MS = 180_000;

test('the README pays once across a partition', async (t) => {
  const readme = await readFile(new URL('../README.md', import.meta.url), 'utf8');
  const [, block] = /^## Test your app.*?^```js\n(.*?)^```/ms.exec(readme) ?? [];
  const app = await mkdtemp(join(tmpdir(), 'tintype-app-'));
  t.after(() => rm(app, { recursive: true }));
  await mkdir(join(app, 'node_modules'));
  await symlink(new URL('..', import.meta.url), join(app, 'node_modules/tintype'));
  await writeFile(join(app, 'tintype'), WRAPPER, { mode: 0o755 });
  await writeFile(join(app, 'partition.test.mjs'), block);

  const env = { PATH: `${app}:${process.env.PATH}`, TMPDIR: tmpdir(), BINARY: resolve(PROGRAM), BASE_PORT: `${await reservePorts()}` };
  const words = ['--test-reporter', 'tap', 'partition.test.mjs'];
  const { status, stdout, stderr } = spawnSync(process.execPath, words, { cwd: app, env, encoding: 'utf8', timeout: TIMEOUT_MS });
  assert.equal(status, 0, stdout + stderr);
  assert.match(stdout, /^# pass 1$/m);
});
