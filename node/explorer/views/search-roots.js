// Finds state roots and references. The nodes have no index of either by its text alone.

import { isAbsence } from '../../clients/javascript/src/references.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { count, short } from '../lib/text.js';
import { readSnapshots } from '../network/root-reader.js';

/** @typedef {import('./search.js').Result} Result */

/** The newest blocks whose roots are searched, with one request each. */
export const ROOT_BLOCKS = 300;
const AT_ONCE = 20;

/** The snapshot, or else the newest block, whose root begins with these digits. @type {(digits: string, context: Context) => Promise<Result[]>} */
export async function findRoot(digits, { chain: { client }, network }) {
  const differing = network.nodes.filter(({ verdict }) => verdict.result === 'differs' && verdict.root?.startsWith(digits));
  if (differing.length > 0) return differing.map(({ name }) => ({ what: 'differing state root of', name, href: link('node', name) }));
  const snapshots = (await readSnapshots(client, network.earliest)).heights.reverse();
  const length = Math.min(ROOT_BLOCKS, network.height + 1 - Math.max(network.earliest, 1));
  const heights = [...new Set([...snapshots, ...Array.from({ length }, (_, back) => network.height - back)])];
  const has = async (/** @type {number} */ height) => (await client.get(`/v1/light/${height}`).catch(() => null))?.header.state_root.startsWith(digits);
  for (let start = 0; start < heights.length; start += AT_ONCE) {
    const some = heights.slice(start, start + AT_ONCE);
    const height = some[(await Promise.all(some.map(has))).indexOf(true)];
    const page = snapshots.includes(height) ? 'snapshot' : 'block';
    if (height) return [{ what: 'state root', name: `${short(digits)}, of ${page} ${count(height)}`, href: link(page, height) }];
  }
  return [];
}

/**
 * The transaction that an account has applied under a reference, or the error that says there is none.
 * @type {(address: string, reference: string, chain: Chain) => Promise<{ result?: Result, absence?: any }>}
 */
export function findReference(address, reference, { client, names }) {
  return client.reference(address, reference).then(
    ({ id }) => ({ result: { what: 'reference', name: `${reference} of ${names.of(address)}`, href: link('transaction', id) } }),
    (error) => (isAbsence(error) ? { absence: error } : error.code === 'bad_request' ? {} : Promise.reject(error)),
  );
}

/** A form that asks for the one of the two that is not given. @type {(given: { account?: string, reference?: string }) => Content} */
export function referenceForm({ account, reference }) {
  const label = account ? 'Find a reference of this account' : 'Name or address of the account that paid';
  const onsubmit = (/** @type {any} */ event) => {
    event.preventDefault();
    const typed = event.target.elements[0].value.trim();
    if (typed) location.hash = link('search', `${account ?? typed}/${reference ?? typed}`);
  };
  return h('form', { class: 'token', onsubmit }, h('input', { type: 'text', placeholder: label, 'aria-label': label, autocapitalize: 'none' }));
}
