// The state of the chain, now or at a snapshot: its spaces and accounts.

import { h } from '../lib/element.js';
import { atHeight, link } from '../lib/routes.js';
import { account, program, space } from '../lib/sentences.js';
import { count, counted } from '../lib/text.js';
import { list } from './list.js';
import { card, command, heading, source } from './parts.js';
import { hasProgram } from './program.js';

/** Accounts with names are what people look for. So these are read first. */
const NAMED_MAX = 8;
const SNAPSHOTS_MAX = 12;

/** @type {View} */
export const state = {
  async load({ chain, route, local }) {
    const { client, genesis } = chain;
    const [spacesPart, accountsPart] = [list.part(local, 'Spaces'), list.part(local, 'Accounts')];
    const spaces = await client.spaces({ height: route.at, limit: spacesPart.limit, after: spacesPart.start });
    const { height } = spaces;
    const arePrograms = await Promise.all(spaces.spaces.map(hasProgram));
    const page = await client.accounts({ height, limit: accountsPart.limit, after: accountsPart.start });
    const known = genesis.accounts.slice(0, NAMED_MAX).map(({ address }) => client.account(address, { height }));
    const [{ snapshots }, ...named] = await Promise.all([client.get('/v1/snapshots'), ...known]);
    const heights = snapshots.map((snapshot) => snapshot.height).sort((a, b) => b - a);
    const others = page.accounts.filter(({ address }) => !named.some((one) => one.address === address));
    const verified = [spaces, page, ...named].every((answer) => answer.verified);
    const listed = {
      spaces: { part: spacesPart, length: spaces.spaces.length, next: spaces.next_after },
      accounts: { part: accountsPart, length: page.accounts.length, next: page.next_after },
    };
    return { spaces, arePrograms, accounts: accountsPart.before ? others : [...named, ...others], listed, height, verified, heights };
  },

  show(context, { spaces, arePrograms, accounts, listed, height, verified, heights }) {
    const { chain, names, route } = context;
    const spaceRow = ({ space: name, owner, records }, at) =>
      h(
        'tr',
        { key: name },
        h(
          'td',
          { class: 'what' },
          space(name, route.at),
          h('span', { class: 'soft' }, arePrograms[at] ? ' of the program ' : ' of '),
          arePrograms[at] ? program(name, route.at) : account(owner, names, route.at),
        ),
        h('td', { class: 'number' }, records === undefined ? null : counted(records, 'record')),
      );
    const accountRow = ({ address, balance }) =>
      h(
        'tr',
        { key: address },
        h('td', { class: 'what' }, account(address, names, route.at)),
        h('td', { class: 'number' }, names.amount(balance)),
      );
    const noSpaces = ['There are none. Try ', command('tintype tx space create notes --from alice')];
    return [
      heading('The state of the chain', source(link('state'), route.at, { height, time: spaces.time, verified }, chain)),
      h(
        'div',
        { class: 'column half' },
        list.show(context, 'Spaces', spaces.spaces.map(spaceRow), listed.spaces, noSpaces, 'records as counted by a node'),
        heights.length > 0 && earlier(heights, route.at),
      ),
      h('div', { class: 'column half' }, list.show(context, 'Accounts', accounts.map(accountRow), listed.accounts, 'There are none.')),
    ];
  },
};

/** Links to the states of the newest snapshots. @type {(heights: number[], current: number | undefined) => Content} */
const earlier = (heights, current) =>
  card(
    'list',
    'At an earlier snapshot',
    h('a', { href: link('snapshots') }, 'all snapshots →'),
    h(
      'p',
      { class: 'pager' },
      heights
        .slice(0, SNAPSHOTS_MAX)
        .map((height) =>
          h('a', { key: height, href: atHeight(link('state'), height), 'aria-current': height === current && 'page' }, `block ${count(height)}`),
        ),
    ),
  );
