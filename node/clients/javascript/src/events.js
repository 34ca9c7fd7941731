// Follows the events of the chain. When a node fails or lags, another one continues after the last block that arrived.

import { LagWatch } from './choice.js';
import { isDenied } from './endpoint.js';
import { escape, open, parseJson, query } from './http.js';
import { readIdentity } from './identity.js';
import { asRequest, checkOptions, malformed, spaceName } from './input.js';
import { headAfter, headOf, positionAt } from './position.js';
import { withExactJson } from './programs.js';
import { readContent } from './transaction.js';

/** @typedef {import('./endpoint.js').Target} Target */
/**
 * @typedef {object} EventOptions
 * @property {number} [from] the height of the first block. By default the one after the newest block
 * @property {Position} [after] the last block of an earlier stream. This one
 *   continues after it, and fails if the chain does not have it any more
 * @property {string} [account] only blocks with transactions that concern this account
 * @property {string} [space] only blocks with changes in this space
 * @property {string | Uint8Array} [key] with `space`: only records whose keys begin with this
 * @property {boolean} [details] includes the `details` of the transactions, as with a filter
 * @property {boolean} [failed] with `space`: also the failed calls of its program
 * @property {AbortSignal} [signal] ends the stream
 */
/**
 * A final block. With a filter, it lists only the matching transactions. `reports` is how many transactions are reports of nodes, or pages
 * of receipts. `sent_transactions` counts the others. `receipts` says what the programs in `details` did.
 * @typedef {{ event: 'block', height: number, round: number, hash: string, state_root: string, proposer: string, time: number,
 *   transactions: number, reports: number, sent_transactions?: number, transaction_ids: string[], details?: import('./client.js').TransactionDetail[],
 *   receipts?: import('./programs.js').Receipt[] }} BlockEvent
 */
/**
 * What happens to one node. Comes only without a filter, except for the alarm `blocks_undone`: a restore
 * has replaced the block before `from`.
 * @typedef {{ event: 'snapshot' | 'sync' | 'alarm' | 'lagged', [field: string]: any }} NodeEvent
 */

/** @typedef {import('./position.js').Position} Position */

const ANSWER_MAX_MS = 5_000;
/** Nodes send at least a comment every 15 seconds. */
const SILENCE_MAX_MS = 20_000;
/** By default, an idle chain is never quiet for this long. */
const QUIET_MS = 1500;
/** What a stream yields after each `QUIET_MS` without data. */
const QUIET = Symbol('quiet');
const RETRY_MS = 500;
/** Attempts until nodes that do not answer no longer count, if all others have deleted the blocks or refuse the caller. */
const REFUSALS_MAX = 60;

/**
 * Each block comes once, in order, and none is left out. The stream ends with `signal`, or with an error if no node has the blocks any
 * more or accepts its token, or if the chain went back.
 * @param {import('./client.js').Client} client
 * @param {EventOptions} [options]
 * @returns {AsyncGenerator<BlockEvent | NodeEvent, void>}
 */
export async function* follow(client, options = {}) {
  checkOptions(options, ['from', 'after', 'account', 'space', 'key', 'details', 'failed', 'signal']);
  const { signal, from, after } = options;
  const filter = asRequest(() => filterOf(options));
  /**
   * The newest block that is known. It is never before the last one that was passed.
   * @type {Position | undefined}
   */
  let seen = after;
  if (from == null) seen ??= await client.ask((node) => headOf(client.endpoint(node)));
  let next = Number(from ?? (seen?.height ?? 0) + 1);
  let refusals = 0;
  let hasOnlyHeight = from != null && after?.height !== next - 1;
  while (!signal?.aborted) {
    const before = next;
    let wentBack;
    try {
      const path = `/v1/events?from=${next}${filter}`;
      const { node, head, events } = await client.ask((node) =>
        resume(client.endpoint(node), path, seen, signal).catch((error) => {
          if (error.code === 'chain_went_back') wentBack = error;
          throw error;
        }),
      );
      // Only this node has left the chain.
      wentBack = undefined;
      seen = head;
      const watch = new LagWatch();
      for await (const event of events) {
        if (event === QUIET) {
          if (await preferNodesAhead(client, `${node}`, watch, seen)) break;
          continue;
        }
        refusals = 0;
        if (event.alarm === 'blocks_undone') {
          if (!hasOnlyHeight) continue;
          // Most programs pass over the events that are no blocks.
          console.warn(`tintype: ${event.message}`);
        }
        hasOnlyHeight = false;
        if (event.event === 'nothing') {
          // Without the hash, blocks that replace the skipped ones would be missed.
          if (event.height > head.height) seen = await inTime(signal, (ended) => positionAt(node, event.height, ended));
          next = event.height + 1;
          continue;
        }
        if (event.event === 'block') {
          const { height, hash, time } = event;
          if (height < next) continue;
          if (height > head.height) seen = { chain: head.chain, height, hash, time };
          next = height + 1;
          event.sent_transactions = event.transactions - event.reports;
          event.details &&= await Promise.all(event.details.map(readContent));
          event.receipts &&= event.receipts.map(withExactJson);
        }
        yield event;
      }
    } catch (/** @type {any} */ error) {
      if (wentBack) throw wentBack;
      if (error.code === 'bad_request') throw error;
      // A node with another error may still have the blocks.
      const isLasting = (/** @type {string} */ code) => code === 'pruned' || isDenied(code);
      if (isLasting(error.code) && (error.details.codes?.every(isLasting) || ++refusals >= REFUSALS_MAX)) throw error;
    }
    if (next === before && !signal?.aborted) await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

/**
 * Puts the nodes first that have left `url` behind, and returns whether there are any.
 * @type {(client: import('./client.js').Client, url: string, watch: LagWatch, seen: Position) => Promise<boolean>}
 */
async function preferNodesAhead(client, url, watch, seen) {
  const others = client.nodes.filter((other) => other !== url).map((other) => client.endpoint(other));
  const ahead = (await watch.nodesAhead(client.endpoint(url), others, seen)).map((node) => node.url);
  if (ahead.length === 0) return false;
  // The list may have been replaced meanwhile.
  client.nodes = [...new Set([...ahead.filter((other) => client.nodes.includes(other)), ...client.nodes])];
  return true;
}

/** Whether a step takes longer than `QUIET_MS`. @type {(step: Promise<unknown>) => Promise<boolean>} */
function isQuiet(step) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(resolve, QUIET_MS, true);
    step.finally(() => clearTimeout(timer)).then(() => resolve(false), reject);
  });
}

/** The part of the query that selects transactions. @type {(options: EventOptions) => string} */
function filterOf({ account, space, key, details, failed, after }) {
  if (after != null && !(Number.isInteger(after.height) && Number.isInteger(after.time) && typeof after.hash === 'string')) {
    throw malformed('after is not a block', 'give a block event, or its height, hash and time');
  }
  const filter = {
    account: account == null ? null : readIdentity('tt', account, 'account'),
    space: space == null ? null : spaceName('space', space),
    details,
    failed: failed || null,
  };
  return query(filter).replace('?', '&') + (key === undefined ? '' : `&key=${escape(key)}`);
}

/**
 * Runs requests that end with `signal`, or if they take too long.
 * @type {<T>(signal: AbortSignal | undefined, step: (ended: AbortSignal) => Promise<T>) =>
 *   Promise<T>}
 */
function inTime(signal, step) {
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(), ANSWER_MAX_MS);
  return step(AbortSignal.any(signal ? [signal, limit.signal] : [limit.signal])).finally(() => clearTimeout(timer));
}

/**
 * Opens the stream of a node whose chain has the block `seen`.
 * @param {Target} node
 * @param {string} path
 * @param {Position | undefined} seen
 * @param {AbortSignal} [signal]
 */
async function resume(node, path, seen, signal) {
  const head = await inTime(signal, (ended) => headAfter(node, seen, ended));
  return { node, head, events: await connect(node, path, signal) };
}

/** Opens the stream of a node. @type {(node: Target, path: string, signal?: AbortSignal) => Promise<AsyncGenerator<any, void>>} */
async function connect(node, path, signal) {
  const connection = new AbortController();
  /** Waits for the node, but not for ever. @type {<T>(step: Promise<T>, limit_ms: number) => Promise<T>} */
  const within = (step, limit_ms) => {
    const timer = setTimeout(() => connection.abort(), limit_ms);
    return step.finally(() => clearTimeout(timer));
  };
  const ended = AbortSignal.any(signal ? [signal, connection.signal] : [connection.signal]);
  const { body } = await within(open(node, path, { signal: ended }), ANSWER_MAX_MS);
  const reader = /** @type {ReadableStream<any>} */ (body).pipeThrough(new TextDecoderStream()).getReader();
  return (async function* () {
    try {
      let text = '';
      for (;;) {
        const read = within(reader.read(), SILENCE_MAX_MS);
        while (await isQuiet(read)) yield QUIET;
        const { done, value } = await read;
        if (done) return;
        const events = (text + value).split('\n\n');
        text = events.pop() ?? '';
        for (const event of events) {
          const [, data] = /^data:(.*)$/m.exec(event) ?? [];
          const [, id] = /^id: *(\d+)$/m.exec(event) ?? [];
          if (data) yield parseJson(data);
          // No block up to this height has a matching transaction.
          else if (id) yield { event: 'nothing', height: Number(id) };
        }
      }
    } finally {
      connection.abort();
    }
  })();
}
