// Files that are dropped on any page lead to the page that verifies them.

import { link } from './routes.js';

/** @type {File[]} */
let dropped = [];

/** The files that have not been handled yet. */
export const takeDropped = () => dropped.splice(0);

/** @param {() => void} redraw */
export function listenToDrops(redraw) {
  addEventListener('dragover', (event) => event.dataTransfer?.types.includes('Files') && event.preventDefault());
  addEventListener('drop', (event) => {
    if (!event.dataTransfer?.files.length) return;
    event.preventDefault();
    dropped = [...event.dataTransfer.files];
    location.hash = link('proof');
    redraw();
  });
}
