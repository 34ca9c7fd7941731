// Asks each node with the token that the person has entered for it.

import { Client } from '../../clients/javascript/src/client.js';
import { Endpoint } from '../../clients/javascript/src/endpoint.js';
import { tokenOf } from './tokens.js';

/** `Authorization` stays free for the browser's login at a proxy. @type {(url: string) => Endpoint} */
export function withToken(url) {
  const token = tokenOf(url);
  return new Endpoint(url, token ? { 'Tintype-Token': token } : {});
}

/** A client whose tokens can change while it runs. */
export class PageClient extends Client {
  /** @param {string} url */
  endpoint(url) {
    return withToken(url);
  }
}
