// Who may connect to the nodes, where they are, and who has connected to one of them. All is the word of that node.

import { request } from '../../clients/javascript/src/http.js';
import { h } from '../lib/element.js';
import { foreign } from '../lib/sentences.js';
import { counted } from '../lib/text.js';
import { withToken } from '../network/page-client.js';
import { card, columns, empty } from './parts.js';

const TITLES = ['Peer', 'Role', 'Address', 'Direction', 'Version'].map((text) => ({ text }));
const KNOWN_TITLES = ['Node', 'Role', 'API', 'Connected'].map((text) => ({ text }));

/** @typedef {{ url: string, listed: any, peers?: any[], nodes?: any[] }} Members what the node at `url` says, as far as it answers */
/** @typedef {(key: string) => string | undefined} NameOf the name in the record of a node */

export const members = {
  /** @type {(network: Summary) => Promise<Members>} */
  async load({ urls: [url] }) {
    const paths = ['/v1/members', '/v1/peers', '/v1/nodes'];
    const [listed, connected, known] = await Promise.all(paths.map((path) => request(withToken(url), path).catch(() => null)));
    return { url, listed, peers: connected?.peers, nodes: known?.nodes };
  },

  /** @type {(context: Context, loaded: Members) => Content} */
  show({ network, names }, { url, listed, peers, nodes = [] }) {
    const name = network.nodes.find((node) => node.url === url)?.name ?? 'a node';
    const nameOf = (/** @type {string} */ key) => nodes.find((node) => node.node_key === key)?.name;
    const heard = nodes.filter((node) => node.name && (node.validator || listed?.members.includes(node.node_key)));
    return [
      listed && memberCard(listed, names, nameOf),
      heard.length > 0 && card('list', 'Validators and members', ['as known to ', foreign(name)], knownTable(heard)),
      peers && card('list', 'Peers', ['of ', foreign(name)], peerTable(peers, names, nameOf)),
    ];
  },
};

/** @type {(listed: { private: boolean, members: string[] }, names: Names, nameOf: NameOf) => Content} */
function memberCard({ private: isPrivate, members: keys }, names, nameOf) {
  const who = isPrivate
    ? `The network is private: only its validators and ${counted(keys.length, 'member')} can connect, and each of them reads everything.`
    : 'The network is open: any node can connect, and read everything.';
  const line = (/** @type {string} */ key) =>
    h('p', { key }, (nameOf(key) || names.has(key)) && [foreign(nameOf(key) ?? names.ofKey(key)), ' '], h('code', null, names.forms.formatPublicKey(key)));
  return card('text', 'Members', null, h('p', null, who), keys.map(line));
}

/** The page has no node's key, so it cannot ask these nodes itself. @type {(nodes: any[]) => Content} */
function knownTable(nodes) {
  const rows = nodes.map(({ name, node_key, validator, http, connected }) => ({
    key: node_key,
    cells: [foreign(name), validator ? 'validator' : 'member', http && h('code', null, http), connected ? 'yes' : 'no'],
  }));
  return columns('Validators and members', KNOWN_TITLES, rows);
}

/** @type {(peers: any[], names: Names, nameOf: NameOf) => Content} */
export function peerTable(peers, names, nameOf) {
  const rows = peers.map(({ public_key, validator, role, address, outbound, version }) => ({
    key: `${public_key} ${address}`,
    cells: [
      h('span', { title: names.forms.formatPublicKey(public_key) }, foreign(nameOf(public_key) ?? names.ofKey(validator ?? public_key))),
      role === 'stranger' ? 'follower' : role,
      address ? h('code', null, address) : 'needs a token',
      outbound ? 'outbound' : 'inbound',
      version && foreign(version),
    ],
  }));
  return rows.length > 0 ? columns('Peers', TITLES, rows) : empty('None is connected.');
}
