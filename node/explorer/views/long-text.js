// A text that may be too long to show at once. It is never cut off without a mark.

import { h } from '../lib/element.js';
import { count, shortened } from '../lib/text.js';

/**
 * Shows the beginning of a text, and all of it on demand. `name` tells it from the view's other texts.
 * @type {(context: Context, name: string, text: string, length: number, show: (text: string) => Content) => Content}
 */
export function longText({ local, redraw }, name, text, length, show) {
  if (text.length <= length || local.wholeTexts?.has(name)) return show(text);
  const onclick = () => {
    (local.wholeTexts ??= new Set()).add(name);
    redraw();
  };
  return [
    show(shortened(text, length)),
    h('p', { class: 'caption' }, `These are the first ${count(length)} of ${count(text.length)} characters. `, h('button', { onclick }, 'Show all of it')),
  ];
}
