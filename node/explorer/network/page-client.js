// Asks each node with the token that the person has entered for it.

import { Client } from '../../clients/javascript/src/client.js';
import { Endpoint } from '../../clients/javascript/src/endpoint.js';
import { SEEN_NOTHING } from '../../clients/javascript/src/events.js';
import { tokenOf } from './tokens.js';

/** `Authorization` stays free for the browser's login at a proxy. @type {(url: string) => Endpoint} */
export function withToken(url) {
  const token = tokenOf(url);
  return new Endpoint(url, token ? { 'Tintype-Token': token } : {});
}

/**
 * A client whose tokens can change while it runs. It refuses no answer for its age or for lack of a
 * proof: the page is needed most when a node is in trouble, and says both beside the answer.
 */
export class PageClient extends Client {
  /**
   * @param {string[]} nodes
   * @param {{ trust?: string }} [options]
   */
  constructor(nodes, options) {
    super(nodes, { ...options, unverified: true, maxAge: Infinity });
  }

  /** @param {string} url */
  endpoint(url) {
    return withToken(url);
  }

  /**
   * The events from a height on, also if a restore has replaced the block before it.
   * @param {number} from
   * @param {import('../../clients/javascript/src/events.js').EventOptions} [options]
   */
  blocksFrom(from, options) {
    const wanted = { ...options, from, [SEEN_NOTHING]: true };
    return this.events(wanted);
  }
}
