// The first page: how the network is, right now.

import { chart } from '../drawings/chart.js';
import { chunkGrid } from '../drawings/chunk-grid.js';
import { colorOf } from '../drawings/drawing.js';
import { flow, isQuiet } from '../drawings/flow.js';
import { linkSample, networkGraph } from '../drawings/network-graph.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { account } from '../lib/sentences.js';
import { count, counted, duration, listed, rough, size } from '../lib/text.js';
import { isLoopback } from '../network/access.js';
import { describeFault, HEAL } from '../network/faults.js';
import { headline } from '../network/headline.js';
import { revival } from '../network/links.js';
import { differsAt } from '../network/roots.js';
import { agreement } from './agreement.js';
import { blockTable } from './blocks.js';
import { accounts, card, command, empty, heading, otherPage, transactions, withCommands } from './parts.js';

/** A chain that pauses for longer may have stopped. */
const PAUSE_MAX_MS = 3000;
/** With fewer transactions, there is room for the blocks below them. */
const TRANSACTIONS_FEW = 3;
const TRANSACTIONS = 12;
/** The blocks take as much room as the transactions leave. */
const [BLOCKS_MIN, BLOCKS_MAX] = [3, 6];
const COMMANDS_MAX = 3;
const VERDICTS_MAX = 8;
const JOINING_MAX = 4;
const SIGNERS_MAX = 5;
/** The space in which `tintype demo` writes. */
const DEMO = 'demo';
/** A node that runs for longer has samples of the whole hour. */
const HOUR_MIN_MS = 58 * 60_000;

/** @type {View} */
export const now = {
  show(context) {
    const { network } = context;
    const hasRoom = network.transactions.length < TRANSACTIONS_FEW;
    return [
      title(network),
      card('graph', 'Network', composition(network), networkGraph(network), faultLegend(network), lastBlock(context)),
      card(
        'waiting',
        'Pending, then final',
        legend(network),
        flow(network),
        isQuiet(network) && (network.tolerance?.spare_power ?? 0) >= 0 && invitation(network),
      ),
      h('div', { class: 'column wide' }, agreement(context, VERDICTS_MAX), liveTransactions(context), hasRoom && latestBlocks(context)),
      h('div', { class: 'column narrow' }, joining(network), charts(context), !hasRoom && latestBlocks(context)),
    ];
  },
};

/** @type {(network: Summary) => Content} */
function title(network) {
  const parts = headline(network);
  const show = ({ text, isWrong = false }) => h('span', { class: isWrong ? 'bad' : null }, withCommands(text));
  const details = parts.filter(({ isDetail }) => isDetail).map(show);
  const odd = network.nodes.find((node) => node.answers && differsAt(node));
  if (odd) details.push(h('span', null, ' ', h('a', { href: link('difference', differsAt(odd) ?? 0, odd.name) }, 'See the entries that differ →')));
  const elsewhere = !network.nodes.some(({ answers }) => answers) && otherPage(network);
  if (elsewhere) details.push(h('span', null, ' ', elsewhere));
  return heading(
    h('span', { role: 'status' }, parts.filter(({ isDetail }) => !isDetail).map(show)),
    details.length > 0 && h('span', { class: 'details', role: 'status' }, details),
    figures(network),
  );
}

/** @type {(network: Summary) => Content} */
function figures({ last, now, speed, chain, nodes, height }) {
  if (!last) return null;
  const idle = height > last.height ? 0 : now - last.arrived;
  const block = ['Block ', h('a', { href: link('block', last.height) }, count(last.height))];
  const round = Math.max(...nodes.map(({ round, since }) => (since === null && round) || 0));
  const parts =
    idle > PAUSE_MAX_MS
      ? [[block, `, ${duration(idle)} ago`], round > 0 && `round ${count(round)} of the next one`]
      : [
          block,
          `${rough(speed.blocks)} ${rough(speed.blocks) === '1' ? 'block' : 'blocks'}/s`,
          speed.transactions > 0 ? `${rough(speed.transactions)} transactions/s` : 'no transactions',
        ];
  return [...parts, chain && h('span', { class: 'whole' }, chain.name)]
    .filter(Boolean)
    .flatMap((part, index) => [index > 0 && ' · ', part]);
}

/** A node that does not answer may hold transactions. @type {(network: Summary) => Content} */
function invitation({ nodes }) {
  const none = nodes.every(({ answers }) => answers) && 'No pending transactions. ';
  return h('p', { class: 'caption' }, none, 'To see transactions flow: ', command('tintype bench --rate 50'));
}

/** @type {(network: Summary) => string} */
function legend({ bars }) {
  const blocks = bars.length > 1 ? bars[1].to - bars[1].from + 1 : 1;
  return blocks === 1 ? 'a bar is a block, and its color the proposer' : `a bar is ${blocks} blocks, and its colors the proposers`;
}

/** @type {(network: Summary) => Content} */
function composition({ nodes }) {
  const validators = nodes.filter(({ isValidator }) => isValidator).length;
  const others = nodes.length - validators;
  const unseen = nodes.filter(({ isSeen }) => !isSeen).length;
  return [
    counted(validators, 'validator'),
    others > 0 && `, ${counted(others, 'follower')}`,
    ' · ',
    h('a', { href: link('nodes') }, unseen > 0 ? `${unseen} cannot be asked from here →` : 'outages →'),
  ];
}

/** @type {(network: Summary) => Content} */
function faultLegend({ faults, nodes }) {
  if (faults.length === 0) return null;
  const remedies = new Set(faults.map((fault) => (fault.kind === 'diverged' ? `tintype testnet restart ${fault.node}` : HEAL)));
  return h(
    'div',
    { class: 'faults' },
    faults.map((fault) => h('p', { class: 'caption' }, linkSample(fault), describeFault(fault, nodes))),
    h('p', { class: 'caption' }, `To end ${faults.length === 1 ? 'this fault' : 'these faults'}, run `, listed([...remedies].map(command))),
  );
}

/** @type {(context: Context) => Content} */
function lastBlock({ network, names }) {
  const { certificate, nodes } = network;
  const down = nodes.filter(({ condition, url }) => condition === 'down' && url && isLoopback(url));
  if (down.length > COMMANDS_MAX)
    return h('p', { class: 'caption' }, 'If they run on your machine, start them again: ', command('tintype testnet'));
  if (down.length > 0)
    return h(
      'p',
      { class: 'caption' },
      down.length === 1 ? `If ${down[0].name} runs on your machine, start it again: ` : 'If they run on your machine, start them again: ',
      down.flatMap((node) => revival(node) ?? []).map((line) => [command(line), ' ']),
    );
  if (!certificate) return null;
  const { height, proposer, signers, round } = certificate;
  const delay = round > 0 && `, after ${counted(round, 'failed round')}`;
  return h(
    'p',
    { class: 'caption' },
    account(proposer, names),
    ' proposed ',
    h('a', { href: link('block', height) }, `block ${count(height)}`),
    delay,
    '. Its certificate has the votes of ',
    signers.length > SIGNERS_MAX ? counted(signers.length, 'validator') : listed(accounts(signers, names)),
    '.',
  );
}

/** @type {(context: Context) => Content} */
function liveTransactions({ network, names }) {
  const busy = network.speed.transactions > 5;
  const note = network.isHeld ? 'paused while you read' : busy ? 'a sample of them' : 'newest first';
  const nothing = empty('No recent transactions. Try ', command('tintype tx transfer alice bob 5'));
  const list = network.transactions.slice(0, TRANSACTIONS);
  const isDemo = list.some(({ operations = [] }) => operations.some(({ space }) => space === DEMO));
  const demo = isDemo && h('p', { class: 'caption' }, h('a', { href: link('space', DEMO) }, 'See the data of the demo'));
  return card('live', 'Transactions', note, list.length > 0 ? transactions(list, names) : nothing, demo);
}

/** @type {(context: Context) => Content} */
function latestBlocks({ network, names }) {
  const shown = Math.min(Math.max(network.transactions.length - 2, BLOCKS_MIN), BLOCKS_MAX);
  if (network.blocks.length === 0) return null;
  return card('live', 'Blocks', h('a', { href: link('blocks') }, 'more →'), blockTable(network.blocks.slice(0, shown), names));
}

/** Nodes that fetch the state or blocks, or have fetched the state in the last minute. @type {(network: Summary) => Content} */
function joining({ nodes }) {
  const shown = nodes.filter(({ sync, fetched }) => sync || fetched).slice(0, JOINING_MAX);
  return shown.map(({ name, sync, fetched }) => {
    if (sync?.mode === 'snapshot') return fetching(name, 'is joining', speedOf(sync), sync, nodes);
    if (fetched) return fetching(name, 'has joined', size(fetched.bytes_total), fetched, nodes);
    const blocks = `Fetches the blocks up to ${count(sync.height)} · from ${counted(sync.peers, 'node')}`;
    return card('joining', `${name} is catching up`, speedOf(sync), h('p', { class: 'caption' }, blocks));
  });
}

/** The chunks of a state that a node fetches. @type {(name: string, what: string, note: string, sync: any, nodes: NetworkNode[]) => Content} */
function fetching(name, what, note, sync, nodes) {
  const senders = sync.senders.map((key) => nodes.find((node) => node.public_key === key));
  const names = senders.map((sender) => [h('span', { class: `dot ${colorOf(sender?.number)}` }), sender?.name ?? 'another node']);
  const done = sync.chunks_done === sync.chunks_total ? '' : `${count(sync.chunks_done)} of `;
  const chunks = `${done}${counted(sync.chunks_total, 'chunk')}, each verified on arrival`;
  const classes = sync.sampled_chunks.map((sender) => (sender === null ? '' : colorOf(senders[sender]?.number)));
  const caption = h('p', { class: 'caption' }, chunks, names.length > 0 && ' · from ', listed(names));
  return card('joining', `${name} ${what}`, note, chunkGrid(name, `${sync.chunks_done} of ${sync.chunks_total} chunks`, classes), caption);
}

/** @type {(sync: any) => string} */
function speedOf({ seconds_left: left, bytes_per_second: speed }) {
  return `${left === null ? '' : `${duration(1000 * left)} left · `}${size(speed)}/s`;
}

/** @type {(context: Context) => Content} */
function charts({ samples, network: { last, now, speed, nodes } }) {
  const idle = last ? now - last.arrived : 0;
  const hasPaused = idle > PAUSE_MAX_MS;
  const milliseconds = (value) => (value < 1000 ? `${rough(value)} ms` : value < 100_000 ? `${rough(value / 1000)} s` : duration(value));
  const { period } = samples;
  const length = period[1] - period[0];
  // A sample without transactions has no latency.
  const latencies = samples.points((sample) => sample.latency_ms ?? -1);
  const known = latencies.filter(({ value }) => value >= 0);
  const latency = hasPaused || latencies.at(-1) !== known.at(-1) ? null : (known.at(-1)?.value ?? null);
  const memory = samples.points((sample) => sample.memory_bytes ?? 0);
  return card(
    'charts',
    samples.isOwn ? 'Since you opened this page' : `The last ${length > HOUR_MIN_MS ? 'hour' : duration(length)}`,
    null,
    chart(
      'transactions/s',
      samples.points((sample, seconds) => sample.transactions / seconds),
      hasPaused ? 0 : speed.transactions,
      rough,
      'color-0',
      period,
    ),
    chart('block time', samples.blockTimes(), hasPaused || speed.blocks === 0 ? idle : 1000 / speed.blocks, milliseconds, 'color-1', period),
    known.length > 0 && chart('until final', known, latency, milliseconds, 'color-4', period),
    chart(
      'pending',
      samples.points((sample) => sample.mempool),
      Math.max(...nodes.map(({ waiting }) => waiting), 0),
      count,
      'color-3',
      period,
    ),
    !samples.isOwn && chart('memory', memory, memory.at(-1)?.value ?? null, size, 'color-2', period),
  );
}
