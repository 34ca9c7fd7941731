// Pictures: which transactions waited where in the whole network (docs/internals/pictures.md).

import { decode } from '../../clients/javascript/src/codec.js';
import { invalid } from '../../clients/javascript/src/error.js';
import { hash, Tag } from '../../clients/javascript/src/hash.js';
import { certifies, PREFIX_DIGITS, reporting } from '../../clients/javascript/src/picture.js';
import { provenEntry } from '../../clients/javascript/src/state.js';

/**
 * What waited at a height. `parts` says how many waited with each node, and `in_flight` what a node had accepted and another did not have yet.
 * `missing` are the nodes without a complete report, except the followers that have left, which are `gone`. The chain expects
 * those for 128 more pictures. `waiting` has the first digits of an id where no report has all of them.
 * @typedef {{ height: number, complete: boolean, missing: string[], gone: string[], waiting: string[], parts: { node: string, waiting: number }[],
 *   in_flight: { from: string, to: string, transactions: string[] }[], verified: boolean }} Picture
 */

/**
 * The nodes that had a waiting transaction, and those that did not have it yet.
 * @type {(picture: Picture, id: string) => { having: string[], lacking: string[] }}
 */
export function holders({ parts, in_flight }, id) {
  const lacking = [...new Set(in_flight.filter(({ transactions }) => transactions.includes(id)).map(({ to }) => to))];
  return { having: parts.map(({ node }) => node).filter((node) => !lacking.includes(node)), lacking };
}

/** What waited, by a node's unverified answer with its reports. @type {(shown: { waiting: string[], reports?: string[] }) => string[]} */
export const allWaiting = ({ waiting, reports = [] }) =>
  withPrefixes(
    waiting,
    reports.flatMap((text) => decode(reporting, text).report.from_validators),
  );

/**
 * Lists each transaction once. If the validator that accepted it did not report, only a prefix is known.
 * @type {(ids: string[], prefixes: string[]) => string[]}
 */
function withPrefixes(ids, prefixes) {
  const known = new Set(ids.map((one) => one.slice(0, PREFIX_DIGITS)));
  return [...new Set([...ids, ...prefixes.filter((prefix) => !known.has(prefix))])];
}

/** @type {(chain: Chain, height: number, nodes: NetworkNode[]) => Promise<Picture>} */
export async function readPicture(chain, height, nodes) {
  const { proof, header, certificate } = await chain.client.get('/v1/pictures?proof=true');
  // A picture grows for some blocks. So it is read after its proof, and not the other way round.
  const shown = await chain.client.get(`/v1/pictures/${height}?proof=true`);
  const verified = await chain.verified(header, certificate);
  if (!verified || !(await isCertified(shown.certified, height, verified.state_root, proof))) {
    return withoutGone({ ...shown, waiting: allWaiting(shown), verified: false }, nodes);
  }
  // From here on, only the reports count, and not what the node says about them.
  return withoutGone({ ...shown, height, ...(await readReports(shown.certified, shown.reports ?? [])), verified: true }, nodes);
}

/** Only a testnet lists all its nodes, and so shows that a follower has left. The commands have the same rule. @type {(picture: any, nodes: NetworkNode[]) => Picture} */
function withoutGone(picture, nodes) {
  const silent = picture.certified.reports.filter(({ is_validator, pages }) => !is_validator && pages.length === 0).map(({ node }) => node);
  const listsAll = nodes.some(({ isTestnet }) => isTestnet);
  const gone = silent.filter((/** @type {string} */ node) => listsAll && !nodes.some(({ address }) => address === node));
  const missing = picture.missing.filter((/** @type {string} */ node) => !gone.includes(node));
  return { ...picture, complete: missing.length === 0, missing, gone };
}

/**
 * Whether the state with this root lists the picture. False if it still grows, and the answers are a block apart.
 * @type {(shown: any, height: number, root: string, proof: string) => Promise<boolean>}
 */
async function isCertified(shown, height, root, proof) {
  const pictures = await provenEntry(root, { kind: 'pictures' }, proof);
  if (pictures && shown.height === height && (await certifies(pictures, shown))) return true;
  if (pictures?.newest.height === height) return false;
  throw invalid('the state does not certify this picture');
}

/** @type {(shown: any, reports: string[]) => Promise<Partial<Picture>>} */
export async function readReports(shown, reports) {
  const pages = new Map();
  for (const text of reports) pages.set(await hash(Tag.transactionId, text), decode(reporting, text).report);
  const parts = shown.reports.map(({ node, is_validator, is_complete, pages: ids }) => {
    const found = ids.map((one) => pages.get(one));
    if (found.includes(undefined)) throw invalid('a report is missing');
    const all = (field) => found.flatMap((page) => page[field]);
    // Transactions from other validators are listed by the first digits of their ids, after all others. A node that is not a validator may have
    // no room for them.
    const prefixes = all('from_validators');
    const is_missing = !is_complete && (is_validator || prefixes.length === 0);
    return { node, is_complete, is_missing, accepted: all('from_clients'), others: all('from_other_nodes'), prefixes };
  });
  const complete = parts.filter(({ is_complete }) => is_complete);
  const flights = parts.flatMap((from) =>
    complete.map((to) => {
      const had = new Set([...to.accepted, ...to.others, ...to.prefixes]);
      const transactions = from === to ? [] : from.accepted.filter((one) => !had.has(one) && !had.has(one.slice(0, PREFIX_DIGITS)));
      return { from: from.node, to: to.node, transactions };
    }),
  );
  const [missing, reported] = [true, false].map((wanted) => parts.filter(({ is_missing }) => is_missing === wanted));
  return {
    complete: missing.length === 0,
    missing: missing.map(({ node }) => node),
    waiting: withPrefixes(
      parts.flatMap(({ accepted, others }) => [...accepted, ...others]),
      parts.flatMap(({ prefixes }) => prefixes),
    ),
    parts: reported.map(({ node, accepted, others, prefixes }) => ({ node, waiting: accepted.length + others.length + prefixes.length })),
    in_flight: flights.filter(({ transactions }) => transactions.length > 0),
  };
}
