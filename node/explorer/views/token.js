// Asks for the token of a node that has refused this page.

import { h } from '../lib/element.js';
import { asSentence } from '../lib/text.js';
import { enterToken } from '../network/connection.js';
import { isExposed } from '../network/tokens.js';
import { command, heading } from './parts.js';

/** Only a node takes a token, and not the page's address: the field has no name. @type {(url: string) => Content} */
export function tokenForm(url) {
  const onsubmit = (/** @type {any} */ event) => {
    event.preventDefault();
    enterToken(url, event.target.querySelector('input').value.trim());
    event.target.reset();
  };
  const field = { type: 'password', required: true, pattern: '\\s*[!-~]+\\s*', autocomplete: 'off', placeholder: 'Token', 'aria-label': `Token for ${url}` };
  // The browser submits the form only if the box is ticked.
  const box = h('input', { type: 'checkbox', required: true });
  const consent = isExposed(url) && h('label', null, box, ' Allow plain HTTP: anybody on the network can read the token. Otherwise open an https:// address.');
  return h('form', { key: url, class: 'token', onsubmit }, h('input', field), consent, h('button', null, 'Use this token'));
}

/** @type {(locked: { url: string, refusal: string }) => Content} */
export const needsToken = ({ url, refusal }) => [
  heading('This node needs a token', asSentence(refusal), [
    'Its operator creates one with ',
    command('tintype token add NAME --scope read'),
    '. This browser sends it only to ',
    h('code', null, url),
    ', and forgets it with the last tab of this page. For a testnet, open the link that ',
    command('tintype testnet status'),
    ' prints.',
  ]),
  tokenForm(url),
];
