// The pages by the first part of their addresses.
//
// A view shows what it has loaded. It is loaded again when the network has news, at most once a second. If its
// data has a count of `requests`, the pause grows with it.

import { account } from './account.js';
import { block } from './block.js';
import { blocks } from './blocks.js';
import { changes, difference } from './changes.js';
import { node } from './node.js';
import { nodes } from './nodes.js';
import { now } from './now.js';
import { program } from './program.js';
import { savedProof } from './proof.js';
import { record } from './record.js';
import { reference } from './reference.js';
import { results } from './search.js';
import { snapshot } from './snapshot.js';
import { snapshots } from './snapshots.js';
import { space } from './space.js';
import { state } from './state.js';
import { transaction } from './transaction.js';
import { verification } from './verification.js';

/**
 * What the views get.
 * - `chain` reads and verifies. `network` is the newest summary
 * - `local` is what a view remembers while it is shown, such as the length of a list
 * - `redraw` and `reload` are to be called after a change of `local`
 * @typedef {{ route: import('../lib/routes.js').Route, network: Summary, chain:
 *   Chain, names: Names, samples: import('../network/samples.js').Samples, local: any,
 *   redraw: () => void, reload: () => void }} Context
 */
/**
 * @typedef {object} View
 * @property {(context: Context) => Promise<any>} [load]
 * @property {(context: Context, data: any) => Content} show
 * @property {(summary: Summary, data: any) => string} [newsOf] narrows the news that make it out of date (`network/news.js`)
 */

/** @type {Record<string, View>} */
export const views = {
  '': now,
  blocks,
  block,
  transaction,
  state,
  account,
  space,
  program,
  record,
  reference,
  snapshots,
  snapshot,
  changes,
  difference,
  nodes,
  node,
  proof: savedProof,
  search: results,
  verification,
};
