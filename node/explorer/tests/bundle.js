// Joins the modules of the page into one script.
//
// Chromium spends about 7 ms on a request, so the 180 requests for modules cost more than the rest
// of a typical test. The tests that open a node's own page still load the modules one by one.
//
// Each module becomes an async function that returns its exports. This supports only the forms of
// `import` and `export` that the page uses, and no cycles. Any other form is a syntax error.

import { readFileSync } from 'node:fs';

const IMPORT = /^import (?:\* as )?(\w+|\{[^}]*\}) from '(.+)';/gm;
const EXPORT = /^export ((?:async )?(?:function\*?|const|class) (\w+))/gm;

/**
 * Returns `/bundle.js`, and for each module a script that takes its exports from there, by path.
 * @type {(...entries: string[]) => Map<string, string>}
 */
export function bundle(...entries) {
  const [scripts, functions] = [new Map(), []];

  /** @type {(path: string, importers: string[]) => void} */
  function add(path, importers) {
    if (importers.includes(path)) throw new Error(`modules import each other: ${[...importers, path].join(', ')}`);
    if (scripts.has(path)) return;
    const load = (specifier, chain) => {
      const imported = new URL(specifier, `file://${path}`).pathname;
      add(imported, chain);
      return `loadModule('${imported}')`;
    };
    // Comments name further modules, for their types.
    const source = readFileSync(new URL(`../..${path}`, import.meta.url), 'utf8').replace(/^ *\/\*\*[^]*?\*\//gm, '');
    const names = Array.from(source.matchAll(EXPORT), (match) => match[2]).join(', ');
    scripts.set(path, `import { loadModule } from '/bundle.js';\nexport const { ${names} } = await loadModule('${path}');`);
    const body = source
      .replace(IMPORT, (_, bound, specifier) => `const ${bound.replaceAll(' as ', ': ')} = await ${load(specifier, [...importers, path])};`)
      .replace(/\bimport\('([^']+)'\)(?!\.[A-Z])/g, (_, specifier) => load(specifier, []))
      .replaceAll('import.meta.url', `new URL('${path}', import.meta.url).href`)
      .replace(EXPORT, '$1');
    functions.push(`async '${path}'() {\n${body}\nreturn { ${names} };\n}`);
  }

  for (const path of entries) add(path, []);
  const loader = 'const loadedModules = {};\nexport const loadModule = (path) => (loadedModules[path] ??= allModules[path]());';
  return scripts.set('/bundle.js', `const allModules = {\n${functions.join(',\n')}\n};\n${loader}`);
}
