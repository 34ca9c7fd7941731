// Prints the exports of the JavaScript client in a folder, and its types, with their members.

import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';

const folder = process.argv[2];
const names = {};
for (const [name, item] of Object.entries(await import(pathToFileURL(`${folder}/src/index.js`)))) {
  const statics = Object.getOwnPropertyNames(item).map((member) => `static ${member}`);
  names[name] = [...statics, ...Object.getOwnPropertyNames(item.prototype ?? {})];
}
const types = readFileSync(`${folder}/types/client.d.ts`, 'utf8');
for (const declaration of types.split(/^export /m)) {
  const [, name] = /^(?:type|declare class) (\w+)/.exec(declaration) ?? [];
  if (name) names[`type ${name}`] = [...declaration.matchAll(/^ +(\w+)\??:/gm)].map(([, field]) => field);
}
console.log(JSON.stringify(names));
