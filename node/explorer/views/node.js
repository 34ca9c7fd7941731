// A node: its role and verdict, what it stores, its peers and its problems. All but the verdict is its own word.

import { formatPublicKey } from '../../clients/javascript/src/identity.js';
import { activity, isFailing } from '../drawings/network-graph.js';
import { h } from '../lib/element.js';
import { link, text } from '../lib/routes.js';
import { account, foreign } from '../lib/sentences.js';
import { asSentence, count, counted, listed, short, size } from '../lib/text.js';
import { askNode } from '../network/survey.js';
import { describeVerdict } from './agreement.js';
import { peerTable } from './members.js';
import { barrierOf, withRemedy } from './nodes.js';
import { block, card, columns, empty, facts, hash, heading, withCommands } from './parts.js';

const SNAPSHOT_TITLES = [{ text: 'Block' }, { text: 'State root' }, ...['Entries', 'Chunks', 'Size'].map((text) => ({ text, isNumber: true }))];

/** @type {(context: Context) => NetworkNode | undefined} */
const nodeOf = ({ route, network }) => network.nodes.find(({ name }) => name === text(route.names[0]));

/** @type {View} */
export const node = {
  async load(context) {
    const found = nodeOf(context);
    const ask = (/** @type {string} */ path) => (found?.answers ? askNode(found, path).catch(() => null) : null);
    const [status, stored, connected] = await Promise.all(['/v1/status', '/v1/snapshots', '/v1/peers'].map(ask));
    return { status, snapshots: stored?.snapshots, peers: connected?.peers };
  },

  show(context, loaded) {
    const { network, names, route } = context;
    const found = nodeOf(context);
    if (!found) return heading(['There is no node named ', foreign(text(route.names[0]))], h('a', { href: link('nodes') }, 'See all nodes'));
    const { status, snapshots, peers } = found.answers ? loaded : { status: null, snapshots: null, peers: null };
    const nameOf = (/** @type {string} */ key) => network.nodes.find(({ public_key }) => public_key === key)?.name;
    return [
      heading(
        foreign(found.name),
        [roleOf(found, status), ' · ', h('span', { class: isFailing(found) ? 'bad' : null }, activity(found, network))],
        !found.answers && [foreign(found.name), ' ', barrierOf(found)],
      ),
      card('half', 'Agreement on the state', null, verdictFacts(found, network)),
      card('half', 'Details', status && 'as it says', detailFacts(found, status, names)),
      found.answers && card('text', 'Problems', null, problems(found)),
      snapshots && card('list', 'Stored snapshots', null, snapshotTable(snapshots)),
      peers && card('list', 'Peers', null, peerTable(peers, names, nameOf)),
    ];
  },
};

/** @type {(node: NetworkNode, status: any) => Content} */
function roleOf({ isValidator, power }, status) {
  if (isValidator) return `Validator with power ${count(power)}`;
  return status?.spaces?.length > 0 ? ['Follower of the spaces ', listed(status.spaces.map(foreign))] : 'Follower';
}

/** @type {(node: NetworkNode, network: Summary) => Content} */
function verdictFacts(node, network) {
  const { verdict } = node;
  const { root = null, expected_root = null, compared_with = null } = verdict.result === 'unknown' ? {} : verdict;
  return facts([
    ['verdict', describeVerdict(node, network)],
    ['its root', root && hash(root)],
    [compared_with === 'nodes' ? 'root of most nodes' : 'certified root', expected_root && hash(expected_root)],
  ]);
}

/** @type {(node: NetworkNode, status: any, names: Names) => Content} */
function detailFacts({ address, public_key, url, signer }, status, names) {
  const { height, earliest_block: first, mempool, origin, version } = status ?? {};
  return facts([
    ['height', status && (height > 0 ? block(height) : '0')],
    ['stored blocks', status && (first && first <= height ? [block(first), ' to ', block(height)] : 'none')],
    ['started from', origin ? describeOrigin(origin) : null],
    ['pending', status && counted(mempool, 'transaction')],
    ['signer', signer],
    ['version', version ? foreign(version) : null],
    ['API', url && h('code', null, url)],
    ['account', address && account(address, names)],
    ['public key', public_key && hash(formatPublicKey(public_key))],
  ]);
}

/** @type {(origin: { from: string, height: number, why: string }) => Content} */
function describeOrigin({ from, height, why }) {
  const snapshot = h('a', { href: link('snapshot', height) }, `the snapshot of block ${count(height)}`);
  const source = { genesis: 'the genesis', snapshot }[from] ?? `the state of block ${count(height)} in its folder`;
  return [source, h('span', { class: 'soft' }, ' · ', foreign(why))];
}

/** @type {(node: NetworkNode) => Content} */
function problems(node) {
  const all = [...node.problems, ...node.reports];
  return [
    all.length > 0 ? h('p', { class: 'bad' }, withRemedy(all, node)) : empty('It reports none of its own.'),
    node.notices.map((notice) => h('p', null, 'Notice: ', withCommands(asSentence(notice)))),
  ];
}

/** @type {(snapshots: any[]) => Content} */
function snapshotTable(snapshots) {
  const rows = snapshots.map(({ height, root, entries, chunks, bytes }) => ({
    key: height,
    cells: [h('a', { href: link('snapshot', height) }, count(height)), h('code', { title: root }, short(root)), count(entries), count(chunks), size(bytes)],
  }));
  return rows.length > 0 ? columns('Stored snapshots', SNAPSHOT_TITLES, rows) : empty('It has none yet.');
}
