// Starts the page, and follows its address.

import { listenToDrops } from './lib/dropped.js';
import { chainIn, nameChain, withChain } from './lib/routes.js';
import { throttle } from './lib/throttle.js';
import { takeTokenOfLink, watch } from './network/connection.js';
import { reloadForNewRemotes } from './network/new-remotes.js';
import { Page } from './page.js';
import { drawTop, listenToTop } from './top.js';

const main = /** @type {HTMLElement} */ (document.querySelector('main'));
const named = chainIn(location.hash);
const page = new Page(main, named);
nameChain(named);

/** Where the person was on each page, to return there. */
const positions = new Map();
let followsLink = false;
addEventListener('click', ({ target }) => (followsLink = target instanceof Element && target.closest('a') !== null));
addEventListener('submit', () => (followsLink = true));

addEventListener('hashchange', async ({ oldURL }) => {
  takeTokenOfLink();
  // The address of another chain was entered.
  if ((chainIn(location.hash) ?? named) !== named) location.reload();
  // Somebody has typed an address without the chain.
  history.replaceState(null, '', withChain(location.hash));
  positions.set(new URL(oldURL).hash, scrollY);
  const isNew = followsLink;
  await page.open();
  // A search leads to its result. So this is reset late.
  followsLink = false;
  drawTop(page.context);
  scrollTo(0, isNew ? 0 : (positions.get(location.hash) ?? scrollY));
  // Screen readers then say the title of the new page. Somebody may type the next search already.
  if (isNew && !document.activeElement?.matches('input')) main.querySelector('h1')?.focus({ preventScroll: true });
});

/** @param {Summary} summary */
function draw(summary) {
  reloadForNewRemotes(summary);
  page.update(summary);
  drawTop(page.context);
}

await page.open();
listenToTop(() => page.reload());
listenToDrops(() => page.context.redraw());
watch(throttle(draw));
