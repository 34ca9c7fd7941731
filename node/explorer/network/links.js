// Which nodes are linked, as they list their peers, and which validators depend on a sentry.

import { isCut, isName } from './faults.js';

/** The links of more nodes would cover each other, so they are neither read nor drawn. */
export const LINKED_MAX = 8;

/**
 * `ends` are the indexes of two nodes. A link that is not `isUp` has been lost to a failure or a partition.
 * @typedef {{ ends: [number, number], isUp: boolean }} Link
 */

/** @type {(node: NetworkNode, other: NetworkNode) => boolean} */
const listsNow = (node, other) => node.answers && node.peerKeys.includes(`${other.public_key}`);

/** @type {(node: NetworkNode, other: NetworkNode) => boolean} */
const hasListed = (node, other) => node.formerPeerKeys.includes(`${other.public_key}`);

/** A testnet links all nodes, except that a validator with a sentry has no other peer. @type {(node: NetworkNode, other: NetworkNode) => boolean} */
const admits = (node, other) => node.sentry === null || node.sentry === other.name;

/** @type {(nodes: NetworkNode[], faults: import('./faults.js').Fault[]) => Link[]} */
export function findLinks(nodes, faults) {
  if (nodes.length > LINKED_MAX) return [];
  const isTestnet = nodes.some((node) => node.isTestnet);
  /** @type {(a: NetworkNode, b: NetworkNode) => Link[]} */
  const between = (a, b) => {
    const isUp = listsNow(a, b) || listsNow(b, a);
    const isExpected = hasListed(a, b) || hasListed(b, a) || (isTestnet && admits(a, b) && admits(b, a));
    const hasFault = a.since !== null || b.since !== null || isCut(faults, a.name, b.name) || isCut(faults, b.name, a.name);
    return isUp || (isExpected && hasFault) ? [{ ends: [a.index, b.index], isUp }] : [];
  };
  return nodes.flatMap((a) => nodes.slice(a.index + 1).flatMap((b) => between(a, b)));
}

/**
 * The command that brings back a silent node of a testnet, as in `tintype status`. A paused process
 * accepts connections, and so makes requests hang.
 * @type {(node: NetworkNode) => string | null}
 */
export const revival = ({ name, isHanging }) => (isName(name) ? `tintype testnet ${isHanging ? 'resume' : 'start'} ${name}` : null);

/**
 * Marks the validators whose sentry has failed. What they report is only an echo of that failure.
 * A testnet names each sentry. Elsewhere it is the one follower that a validator has had as a peer.
 * @param {NetworkNode[]} nodes
 */
export function blameSentries(nodes) {
  for (const node of nodes.filter(({ isValidator, condition }) => isValidator && ['votes', 'absent', 'behind', 'starting'].includes(condition))) {
    const isOnlyPeer = (/** @type {NetworkNode} */ other) => node.formerPeerKeys.length === 1 && hasListed(node, other) && !other.isValidator;
    const sentry = nodes.find((other) => (node.sentry === null ? isOnlyPeer(other) : node.sentry === other.name));
    if (!sentry || sentry.since === null || sentry.barrier) continue;
    // On a real network, only the way from this browser to the sentry may have failed.
    if (node.sentry === null && node.peers > 0 && node.isVoting !== false) continue;
    const command = node.sentry !== null && revival(sentry);
    node.condition = 'isolated';
    node.sentry = sentry.name;
    node.problems = [{ kind: 'sentry_down', message: `its sentry ${sentry.name} does not answer` }];
    node.reports = [];
    node.remedy = { action: command ? `run \`${command}\`` : `start ${sentry.name}`, condition: null };
  }
}

/**
 * The shortest ways from one node to the others. Each step leads to a node that no earlier step
 * has reached, and `hop` counts from 0.
 * @type {(links: Link[], origin: number) => { from: number, to: number, hop: number }[]}
 */
export function spread(links, origin) {
  const steps = [{ from: origin, to: origin, hop: -1 }];
  for (const { to: from, hop } of steps) {
    const neighbours = links.filter(({ ends }) => ends.includes(from)).map(({ ends }) => (ends[0] === from ? ends[1] : ends[0]));
    for (const to of neighbours) if (!steps.some((step) => step.to === to)) steps.push({ from, to, hop: hop + 1 });
  }
  return steps.slice(1);
}
