// The nodes in detail: how they are, which of them this page cannot ask, their outages, and who may connect.

import { activity, isFailing } from '../drawings/network-graph.js';
import { h } from '../lib/element.js';
import { foreign } from '../lib/sentences.js';
import { asSentence, count, counted } from '../lib/text.js';
import { HOME } from '../network/access.js';
import { agreement } from './agreement.js';
import { members } from './members.js';
import { outages } from './outages.js';
import { card, columns, command, heading, nodeLink, withCommands } from './parts.js';
import { tokenForm } from './token.js';

/** @type {View} */
export const nodes = {
  async load({ network }) {
    const [past, connected] = await Promise.all([outages.load(network), members.load(network)]);
    return { ...past, connected };
  },

  show(context, { connected, ...past }) {
    const { network } = context;
    const { nodes: all, validatorsNeeded } = network;
    const validators = all.filter(({ isValidator }) => isValidator);
    const reporter = all.find(({ reports }) => reports.length > 0);
    return [
      heading(
        counted(all.length, 'node'),
        `${validatorsNeeded} of ${counted(validators.length, 'validator')} must vote for each block.`,
        describeTolerance(network),
        reporter && [reporter.name, ' reports: ', withRemedy(reporter.reports, reporter)],
      ),
      card('list', 'Nodes', null, table(network)),
      agreement(context),
      unseen(all),
      outages.show(context, past),
      connected && members.show(context, connected),
    ];
  },
};

/** @type {(network: Summary) => string} */
function describeTolerance({ tolerance, nodes }) {
  if (!tolerance) return 'Who is absent is unknown: no reachable node reports it.';
  const { total_power, absent_power, spare_power, source, url } = tolerance;
  const spare = spare_power < 0 ? `which is ${count(-spare_power)} too much` : `and ${count(spare_power)} more may fail`;
  const name = nodes.find((node) => node.url === url)?.name;
  const from = source === 'votes' ? 'the votes that it gets' : 'the reports of validators';
  return `Of a voting power of ${count(total_power)}, ${count(absent_power)} is absent, ${spare}. ${name} knows this from ${from}.`;
}

/**
 * Why the page cannot ask a node, and what helps.
 * @type {(node: NetworkNode) => Content}
 */
export function barrierOf({ name, url, barrier, refusal }) {
  if (!url) return ["has no known address. To watch it, run this in the folder of the page's node: ", command(`tintype remote add ${name} URL`)];
  const why = {
    insecure: 'uses HTTP, which browsers forbid to a page over HTTPS. Add it with an https:// address.',
    policy: 'was added after this page was loaded. Close all tabs of the page, and open it again.',
    local: "is known by an address on the host of the page's node. Add it with one that this browser can reach.",
    foreign: 'has another chain.',
    locked: `needs a token. ${asSentence(refusal)}`,
    refused: [
      `answers, but does not allow this page. If the node runs, add ${new URL(HOME).origin} to allow_origins in its tintype.toml, or run in its folder: `,
      command(`tintype remote add NAME ${HOME}`),
    ],
  };
  const silent = `does not answer this browser${url.startsWith('https:') ? ', or has a certificate that it does not trust' : ''}.`;
  return ['at ', h('code', null, url), ' ', barrier ? why[barrier] : silent];
}

/** @type {(nodes: NetworkNode[]) => Content} */
function unseen(nodes) {
  const lines = nodes
    .filter(({ url, since, isSeen, barrier }) => url === null || barrier || (since !== null && !isSeen))
    .map((node) => [h('p', null, foreign(node.name), ' ', barrierOf(node)), node.barrier === 'locked' && tokenForm(`${node.url}`)]);
  return lines.length > 0 && card('text', 'Nodes that this page cannot ask', 'they may still be running and voting', lines);
}

/** @type {(node: NetworkNode) => Content} */
function votes({ condition, isVoting, absence }) {
  if (condition === 'waiting') return 'in its group';
  return absence ? h('span', { class: 'bad' }, `absent since block ${count(absence.absent_since_height)}`) : isVoting ? 'yes' : 'unknown';
}

/** @type {(problems: NetworkNode['problems'], node: NetworkNode) => Content} */
export function withRemedy(problems, { remedy }) {
  const condition = remedy?.condition ? `, only if ${remedy.condition}` : '';
  const messages = problems.map(({ message }) => message);
  return withCommands([...messages, remedy ? `Remedy: ${remedy.action}${condition}` : ''].map(asSentence).join(' '));
}

const TITLES = [
  { text: 'Node' },
  { text: 'Status' },
  { text: 'Votes' },
  ...['Power', 'Block', 'Pending', 'Peers', 'Version'].map((text) => ({ text, isNumber: true })),
];

/** @type {(network: Summary) => Content} */
function table(network) {
  const rows = network.nodes.map((node) => {
    const { name, isValidator, power, height, waiting, peers, version, signer, problems } = node;
    const isKnown = height > 0;
    return {
      key: name,
      cells: [
        nodeLink(node),
        [
          h('span', { class: isFailing(node) ? 'bad' : null }, activity(node, network)),
          signer && h('span', { class: ['active', 'spare'].includes(signer) ? 'soft' : 'bad' }, ` · signer: ${signer}`),
        ],
        isValidator && votes(node),
        isValidator ? count(power) : 'none',
        isKnown && count(height),
        isKnown && count(waiting),
        isKnown && count(peers),
        version,
      ],
      problem: problems.length > 0 && withRemedy(problems, node),
    };
  });
  return columns('Nodes', TITLES, rows);
}
