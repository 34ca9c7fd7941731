// The faults that `tintype testnet` has injected, as the nodes list them in `/v1/status`.

import { firstOf } from '../lib/text.js';

/**
 * @typedef {{ kind: 'partition', groups: string[][], one_way: boolean }} Partition
 * @typedef {{ kind: 'link', nodes: string[], delay_ms: number | null,
 *   rate_bits_per_second: number | null }} LinkRule
 * @typedef {Partition | LinkRule | { kind: 'diverged', node: string }} Fault
 */

export const HEAL = 'tintype testnet heal';
const NAMES_MAX = 6;

/** The name becomes part of a command that people paste. @type {(name: any) => boolean} */
export const isName = (name) => typeof name === 'string' && /^[\w.-]+$/.test(name);

/** @type {(names: any) => boolean} */
const areNames = (names) => Array.isArray(names) && names.every(isName);

/** @type {(fault: any) => boolean} */
function isLinkFault(fault) {
  if (fault?.kind === 'link') return areNames(fault.nodes);
  return fault?.kind === 'partition' && Array.isArray(fault.groups) && fault.groups.length > 0 && fault.groups.every(areNames);
}

/**
 * Every node lists the faults of all links, but only its own divergence. Unknown kinds are ignored.
 * @type {(statuses: any[]) => Fault[]}
 */
export function activeFaults(statuses) {
  const lists = statuses.map(({ faults }) => faults).filter(Array.isArray);
  const diverged = lists.flat().filter((fault) => fault?.kind === 'diverged' && isName(fault.node));
  return [...(lists[0] ?? []).filter(isLinkFault), ...diverged];
}

/** Whether a partition drops these messages. @type {(faults: Fault[], from: string, to: string) => boolean} */
export function isCut(faults, from, to) {
  const partition = faults.find((fault) => fault.kind === 'partition');
  if (!partition) return false;
  const [sender, receiver] = [from, to].map((name) => partition.groups.findIndex((group) => group.includes(name)));
  return sender !== receiver && (sender === 0 || !partition.one_way);
}

/** @type {(faults: Fault[], a: string, b: string) => boolean} */
export const isSlow = (faults, a, b) =>
  faults.some((fault) => fault.kind === 'link' && fault.nodes.every((name) => name === a || name === b));

/** The same words as in `tintype testnet status`. @type {(fault: Fault, nodes?: { name: string }[]) => string} */
export function describeFault(fault, nodes = []) {
  if (fault.kind === 'diverged') return `diverged: ${fault.node} has a wrong balance`;
  if (fault.kind === 'link') return describeLink(fault);
  const groups = fault.groups.map((group) => firstOf(group, NAMES_MAX).join(', '));
  if (fault.one_way) return `one-way partition: messages from ${groups[0]} to all other nodes are lost`;
  const others = nodes.map(({ name }) => name).filter((name) => !fault.groups.flat().includes(name));
  if (groups.length === 1) groups.push('all other nodes');
  else if (others.length > 0) groups.push(firstOf(others, NAMES_MAX).join(', '));
  return `partition: ${groups.join(' | ')}`;
}

/** @type {(rule: LinkRule) => string} */
function describeLink({ nodes, delay_ms, rate_bits_per_second: rate }) {
  const links = ['links between all nodes', `links of ${nodes[0]}`][nodes.length] ?? `link between ${nodes.join(' and ')}`;
  const limits = [
    delay_ms !== null && `delay ${delay_ms} ms`,
    rate && `${nodes.length === 1 ? 'uplink' : 'rate'} ${bitRate(rate)}`,
  ];
  return `slow ${links}: ${limits.filter(Boolean).join(', ')}`;
}

/** @type {(bitsPerSecond: number) => string} */
function bitRate(bitsPerSecond) {
  const unit = Math.min(Math.floor(Math.log10(bitsPerSecond) / 3), 3);
  return `${bitsPerSecond / 1000 ** unit} ${['', 'k', 'M', 'G'][unit]}bit/s`;
}
