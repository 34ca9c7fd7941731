// The card with each node's verdict, and a cell for each height at which the nodes were compared.

import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { count, counted, duration, named, short } from '../lib/text.js';
import { hasCurrentNode } from '../network/roots.js';
import { card, proof } from './parts.js';

const RESULTS = ['differs', 'unknown', 'agrees'];
const REASONS = {
  no_root: 'no state root yet',
  no_certificate: 'no valid certificate',
  nothing_to_compare: 'nothing to compare with',
  absent: 'it has not attested the last snapshot',
};

/** @type {(context: Context, rowsMax?: number) => Content} */
export function agreement({ network, chain }, rowsMax = Infinity) {
  const { nodes, columns } = network;
  const groups = RESULTS.map((result) => nodes.filter(({ verdict }) => verdict.result === result));
  const agreeing = groups[2];
  const isCertified = agreeing.every(({ verdict }) => 'height' in verdict && verdict.compared_with === 'certificate');
  const ends = [...new Set([columns[0], columns.at(-1)])].map((column) => column && h('span', null, `block ${count(column.height)}`));
  return card(
    'agreement',
    'Agreement on the state',
    chain && agreeing.length > 0 && ['certificates: ', proof(isCertified && chain.id === network.chain?.id, chain)],
    h('p', null, summary(groups, isCertified)),
    h(
      'div',
      { class: 'verdicts' },
      groups.flat().slice(0, rowsMax).map((node) => row(node, network)),
      h('p', { class: 'soft ends' }, ends),
    ),
    nodes.length > rowsMax && h('p', { class: 'caption' }, h('a', { href: link('nodes') }, `all ${nodes.length} nodes →`)),
  );
}

/** @type {(groups: NetworkNode[][], isCertified: boolean) => Content} */
function summary([differing, unknown, agreeing], isCertified) {
  const who = differing.length + unknown.length === 0 ? 'All nodes agree' : named(agreeing, 'agrees', 'agree');
  return [
    differing.length > 0 && h('span', { class: 'bad' }, named(differing, 'differs. ', 'differ. ')),
    unknown.length > 0 && `The state of ${named(unknown, 'is unknown. ')}`,
    agreeing.length > 0 && `${who} with ${isCertified ? 'the certified state' : 'each other, without a certificate'}.`,
  ];
}

/** @type {(node: NetworkNode, network: Summary) => Content} */
function row(node, network) {
  const cells = network.columns.map(({ height, results }) => {
    const result = results[node.index];
    const page = network.snapshots.includes(height) ? 'snapshot' : 'block';
    const href = result === 'differs' ? link('difference', height, node.name) : link(page, height);
    const title = `${node.name} at block ${count(height)}: ${result}`;
    return h('a', { key: height, class: `cell ${result} ${results.includes('differs') ? 'disputed' : ''}`, href, title, tabindex: -1 }, result === 'differs' && '×');
  });
  return h('div', { key: node.name }, h('a', { href: link('node', node.name) }, h('bdi', null, node.name)), h('span', { class: 'cells' }, cells), describeVerdict(node, network));
}

/** @type {(node: NetworkNode, network: Summary) => Content} */
export function describeVerdict({ name, verdict, verdictTime, answers, isValidator, absence }, network) {
  if (verdict.result === 'unknown') {
    const isSilent = verdict.reason === 'no_root' && !answers;
    const halt = hasCurrentNode(network.nodes) ? absence && 'it has stopped voting' : 'no node gets new blocks';
    const reason = (verdict.reason === 'absent' && halt) || REASONS[verdict.reason];
    return h('span', { class: 'soft' }, 'unknown · ', isSilent ? ['no answer', isValidator && ' or attestation'] : reason);
  }
  const { result, height, root, evidence, compared_with } = verdict;
  const text = `${result} at ${count(height)}`;
  const source = compared_with === 'alarm' ? 'alarm' : evidence.replace('api', 'API');
  const age = verdictTime ? duration(Math.max(network.nodeNow - verdictTime, 1000)) : counted(Math.max(network.height - height, 0), 'block');
  return h(
    'span',
    null,
    result === 'differs' ? h('a', { class: 'bad', href: link('difference', height, name) }, text) : text,
    root && [' · ', h('code', { title: root }, short(root))],
    h('span', { class: 'soft' }, ` · its ${source}, ${age} old`),
  );
}
