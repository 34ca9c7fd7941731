// Checks the types, and that `types/` is what `npm run types` generates. Needs TypeScript (`npm install`).

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual } from 'node:util';

const root = fileURLToPath(new URL('..', import.meta.url));

/** The path of the compiler. */
function compiler() {
  try {
    return join(dirname(createRequire(import.meta.url).resolve('typescript/package.json')), 'bin/tsc');
  } catch (cause) {
    throw new Error('TypeScript is not installed: run `npm install` in node/clients/javascript', { cause });
  }
}

test('the types are correct and current', () => {
  const made = mkdtempSync(join(tmpdir(), 'tintype-types-'));
  try {
    execFileSync(process.execPath, [compiler(), '--project', root, '--outDir', made], { stdio: 'inherit' });
    const read = (/** @type {string} */ folder) =>
      readdirSync(folder)
        .sort()
        .map((name) => [name, readFileSync(join(folder, name), 'utf8')]);
    assert.ok(isDeepStrictEqual(read(join(root, 'types')), read(made)), 'run `npm run types`');
  } finally {
    rmSync(made, { recursive: true });
  }
});

test('a settlement service compiles under strict rules, without assertions or casts', (t) => {
  const app = mkdtempSync(join(tmpdir(), 'tintype-service-'));
  t.after(() => rmSync(app, { recursive: true }));
  const service = readFileSync(join(root, 'tests/types/service.mts'), 'utf8');
  assert.doesNotMatch(service, /\bas\b|\bany\b|[\w)\]]!/);
  writeFileSync(join(app, 'service.mts'), service);
  mkdirSync(join(app, 'node_modules'));
  symlinkSync(root, join(app, 'node_modules/tintype'));
  const options = ['--noEmit', '--strict', '--noUncheckedIndexedAccess', '--module', 'nodenext', '--target', 'es2024'];
  execFileSync(process.execPath, [compiler(), ...options, 'service.mts'], { cwd: app, stdio: 'inherit' });
});

// With `@type` on a method, TypeScript declares such a parameter by its default, and so accepts any option.
test('no parameter with a default has lost its type', () => {
  for (const name of readdirSync(join(root, 'types'))) {
    assert.equal(readFileSync(join(root, 'types', name), 'utf8').match(/.*\?: (\{\}|never\[\])[,)].*/g), null, name);
  }
});
