// A program: who can change it, what it holds, and its calls.

import { isProgram } from '../../clients/javascript/src/programs.js';
import { h } from '../lib/element.js';
import { methodsOf } from '../lib/module.js';
import { atHeight, link, text } from '../lib/routes.js';
import { account, bytesOf, foreign } from '../lib/sentences.js';
import { size } from '../lib/text.js';
import { history } from './history.js';
import { card, facts, hash, heading, source } from './parts.js';

/** The bytes of the code in one record (docs/internals/formats-programs.md). */
const PART_BYTES = 64 * 1024;

/** A page over plain HTTP cannot hash, and shows only the space. @type {typeof isProgram} */
export const hasProgram = (space) => isProgram(space).catch(() => false);

/**
 * Like `client.program`, but the space names the address, so this works without hashing.
 * @type {(client: Client, name: string, at?: number) => Promise<any>}
 */
async function readProgram(client, name, at) {
  const { owner: address, height, time } = await client.space(name, { height: at });
  const { value, verified } = await client.record(`program/${address}`, 'program', { height }).catch((error) => {
    throw error.code === 'not_found' ? Object.assign(error, { message: `there is no program ${name}` }) : error;
  });
  return { ...JSON.parse(`${value}`), name, address, height, time, verified };
}

/** @type {(client: Client, program: any) => Promise<any>} */
async function readCode(client, { address, code_hash, code_bytes, height }) {
  const read = (_, part) => client.record(`program/${address}`, `code/${part}`, { height });
  const parts = await Promise.all(Array.from({ length: Math.ceil(code_bytes / PART_BYTES) }, read));
  const methods = methodsOf(bytesOf(parts.map((part) => part.value_hex).join('')));
  return { code_hash, methods, verified: parts.every((part) => part.verified) };
}

/** @type {View} */
export const program = {
  async load({ route, chain, local }) {
    const { client } = chain;
    const found = await readProgram(client, text(route.names[0]), route.at);
    const { balance, verified } = await client.account(found.address, { height: found.height });
    // The page is loaded after each block, and the code is large.
    const code = local.code?.code_hash === found.code_hash ? local.code : await readCode(client, found);
    local.code = code;
    const past = await history.load(chain, { space: found.name }, local, route.at, true);
    return { ...found, balance, methods: code.methods, verified: found.verified && verified && code.verified, past };
  },

  show(context, found) {
    const { chain, names, route } = context;
    const { name, address, owner, balance, methods, code_hash, code_bytes, past } = found;
    const power = ', who can replace the code at any time, and so take whatever the program holds';
    const about = facts([
      ['owner', owner ? [account(owner, names, route.at), power] : 'none: the code is final'],
      ['balance', names.amount(balance)],
      ['methods', methods.length > 0 ? h('code', null, methods.join(', ')) : 'none'],
      ['SHA-256 of the code', hash(code_hash)],
      ['size of the code', size(code_bytes)],
      ['account', account(address, names, route.at)],
      ['records', h('a', { href: atHeight(link('space', name), route.at) }, 'in its space')],
    ]);
    return [
      heading(foreign(name), source(link('program', name), route.at, found, chain)),
      h('div', { class: 'column aside' }, card('list', 'Program', null, about)),
      h('div', { class: 'column two-thirds' }, history.show(context, past, 'Calls and deployments')),
    ];
  },
};
