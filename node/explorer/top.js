// The top of every page: its title, the list of pages, the search, and what is verified.

import { h, render } from './lib/element.js';
import { link, parse } from './lib/routes.js';
import { trustNote } from './views/verification.js';

/** The address and title of each page in the list, and the pages that belong to it. */
const PAGES = [
  ['', 'Now'],
  ['blocks', 'Blocks', 'block', 'transaction'],
  ['state', 'State', 'account', 'space', 'program', 'record'],
  ['snapshots', 'Snapshots', 'snapshot', 'changes'],
  ['nodes', 'Nodes', 'node', 'difference'],
  ['proof', 'Verify'],
];

/** @type {(context: Context) => void} */
export function drawTop({ route, chain, network }) {
  const links = PAGES.map(([name, title, ...others]) => {
    const current = name === route.page ? 'page' : others.includes(route.page) && 'true';
    return h('a', { href: link(name), 'aria-current': current }, title);
  });
  render(document.querySelector('#pages'), links);
  document.querySelector('.brand')?.setAttribute('href', link(''));
  render(document.querySelector('#trust'), trustNote(chain, network));
  document.title = `${document.querySelector('h1')?.textContent ?? ''} · Tintype`;
}

/** @param {() => void} reload repeats the search that is shown */
export function listenToTop(reload) {
  const form = /** @type {HTMLFormElement} */ (document.querySelector('#search'));
  const skip = /** @type {HTMLElement} */ (document.querySelector('.skip'));
  form.addEventListener('submit', (event) => {
    event.preventDefault();
    const query = form.query.value.trim();
    if (!query) return;
    form.query.blur();
    if (location.hash === link('search', query)) reload();
    else location.hash = link('search', query);
  });
  addEventListener('hashchange', () => {
    if (parse(location.hash).page !== 'search') form.reset();
  });
  addEventListener('keydown', (event) => {
    const isTyping = event.target instanceof Element && event.target.matches('input, textarea');
    if (event.key !== '/' || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    form.query.select();
  });
  // The address belongs to the pages, so this link must not change it.
  skip.addEventListener('click', (event) => {
    event.preventDefault();
    document.querySelector('main')?.focus();
  });
}
