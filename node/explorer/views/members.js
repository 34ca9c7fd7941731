// Who may connect to the nodes, and who has connected to one of them. Both are the word of that node.

import { request } from '../../clients/javascript/src/http.js';
import { h } from '../lib/element.js';
import { foreign } from '../lib/sentences.js';
import { counted } from '../lib/text.js';
import { withToken } from '../network/page-client.js';
import { card, columns, empty } from './parts.js';

const TITLES = ['Peer', 'Role', 'Address', 'Direction', 'Version'].map((text) => ({ text }));

/** @typedef {{ url: string, listed: any, peers?: any[] }} Members what the node at `url` says. One of an earlier release says nothing */

export const members = {
  /** @type {(network: Summary) => Promise<Members>} */
  async load({ urls: [url] }) {
    const [listed, connected] = await Promise.all(['/v1/members', '/v1/peers'].map((path) => request(withToken(url), path).catch(() => null)));
    return { url, listed, peers: connected?.peers };
  },

  /** @type {(context: Context, loaded: Members) => Content} */
  show({ network, names }, { url, listed, peers }) {
    const name = network.nodes.find((node) => node.url === url)?.name ?? 'a node';
    return [listed && memberCard(listed, names), peers && card('list', 'Peers', ['of ', foreign(name)], peerTable(peers, names))];
  },
};

/** @type {(listed: { private: boolean, members: string[] }, names: Names) => Content} */
function memberCard({ private: isPrivate, members: keys }, names) {
  const who = isPrivate
    ? `The network is private: only its validators and ${counted(keys.length, 'member')} can connect, and each of them reads everything.`
    : 'The network is open: any node can connect, and read everything.';
  const line = (/** @type {string} */ key) =>
    h('p', { key }, names.has(key) && [foreign(names.ofKey(key)), ' '], h('code', null, names.forms.formatPublicKey(key)));
  return card('text', 'Members', null, h('p', null, who), keys.map(line));
}

/** @type {(peers: any[], names: Names) => Content} */
function peerTable(peers, names) {
  const rows = peers.map(({ public_key, validator, role, address, outbound, version }) => ({
    key: `${public_key} ${address}`,
    cells: [
      h('span', { title: names.forms.formatPublicKey(public_key) }, foreign(names.ofKey(validator ?? public_key))),
      role,
      h('code', null, address),
      outbound ? 'outbound' : 'inbound',
      version && foreign(version),
    ],
  }));
  return rows.length > 0 ? columns('Peers', TITLES, rows) : empty('None is connected.');
}
