// Follows the blocks, and looks into some of them: whose votes they have, and what their transactions do.
//
// Under load there are more blocks and transactions than anybody can read. Then this is a sample.

import { withText } from '../../clients/javascript/src/formats.js';
import { hasCryptography } from '../../clients/javascript/src/hash.js';
import { LightClient, trustGenesis } from '../../clients/javascript/src/light.js';
import { actionOf, isSent } from '../../clients/javascript/src/meaning.js';
import { shortened } from '../lib/text.js';
import { PageClient } from './page-client.js';

/** Blocks before the newest one that are read at the start. Under load they are large. */
const HISTORY = 200;
const HISTORY_LOADED = 20;
const LOADED = 50;
/** Pauses between two blocks that are opened. With many transactions in a second, the list would run away. */
const OPEN_MS = 200;
const OPEN_BUSY_MS = 700;
const BUSY_PER_SECOND = 5;
const BUSY_SHOWN = 2;
const RETRY_MS = 1000;
/** A stream on a slow link needs some time for its first blocks. */
const SILENCE_MAX_MS = 3000;
/** This many blocks wait to be opened. Of the others, empty ones are skipped first, and then the oldest. */
const WAITING_MAX = 16;
/** At the start, many blocks come at once, and the newest one comes last. */
const FIRST_MS = 30;
/** Longer values are cut off. The page of the transaction shows them in full. */
const VALUE_LENGTH_MAX = 200;

export class BlockReader {
  #network;
  #client;
  #repeater;
  #changed;
  /** It has connections of its own, so that one knows which node sends the events. */
  #stream = new PageClient([]);
  #connection = new AbortController();
  #connectedAt = 0;
  /** The next block. 0 if this is not known yet. */
  #from = 0;
  /** Blocks up to this height were there before the page was opened. */
  #oldHeight = 0;
  /** Those of them that have arrived. They are shown when all are there, so that none of them looks like the newest block. @type {any[]} */
  #old = [];
  /** Blocks to be opened, the newest one last. @type {any[]} */
  #waiting = [];
  #isOpening = false;
  /** @type {LightClient | null} */
  #light = null;

  /**
   * @param {import('./network.js').Network} network
   * @param {Client} client
   * @param {import('./repeater.js').Repeater} repeater
   * @param {() => void} changed is called when the network has news
   */
  constructor(network, client, repeater, changed) {
    this.#network = network;
    this.#client = client;
    this.#repeater = repeater;
    this.#changed = changed;
  }

  /** Follows the blocks for ever, with one node after the other. */
  async follow() {
    for (;;) {
      this.#stream.nodes = this.#network.urls;
      this.#connection = new AbortController();
      this.#connectedAt = Date.now();
      try {
        this.#from ||= await this.#firstHeight();
        const { blocks, chain } = this.#network;
        const after = blocks.last && { ...blocks.last, chain: chain?.id };
        for await (const event of this.#stream.blocksFrom(this.#from, { after, signal: this.#connection.signal })) {
          // Events of the old chain may have been on their way.
          if (blocks !== this.#network.blocks) break;
          if (event.event === 'snapshot') this.#network.roots.addHeights([event.height]);
          if (event.event !== 'block') continue;
          this.#from = event.height + 1;
          this.#old.push(event);
          if (event.height < this.#oldHeight) continue;
          for (const block of this.#old.splice(0)) this.#add(block);
          this.#openAll();
          this.#changed();
        }
      } catch (/** @type {any} */ { code, details }) {
        // The watcher decides about another chain id, because only one node may have it.
        if (code === 'chain_went_back' && details.chain === this.#network.chain?.id) {
          this.#network.wentBack(false, details.seen_height);
          this.startAgain();
          this.#changed();
          continue;
        }
        // The node does not have these blocks any more, or the chain began anew.
        this.#from = 0;
        await this.#repeater.pause(RETRY_MS);
      }
    }
  }

  /** @type {(block: import('../../clients/javascript/src/block-event.js').BlockEvent) => void} */
  #add(block) {
    const now = Date.now();
    this.#network.committed(block, block.height > this.#oldHeight ? now : Math.min(block.time, now));
    this.#waiting.push(block);
    if (this.#waiting.length > WAITING_MAX) this.#skipOne();
  }

  /** Leaves a node that stopped answering, is cut off, or has begun a new chain. Its stream may stay open, and silent. */
  useOtherNode() {
    const { urls, blocks, height } = this.#network;
    const [first] = this.#stream.nodes;
    const missesBlocks = blocks.last && height > blocks.last.height + 1;
    if (missesBlocks || (first !== urls[0] && this.#network.hasFailed(first))) this.#connection.abort();
  }

  /** Opens the stream again if it is silent while the nodes get blocks, as after the browser has frozen this page. */
  checkStream() {
    const { blocks, height } = this.#network;
    const missed = height - (blocks.last?.height ?? height);
    if (missed <= 1 || Date.now() < Math.max(blocks.arrived, this.#connectedAt) + SILENCE_MAX_MS) return;
    if (missed > HISTORY_LOADED) this.#from = 0;
    this.#connectedAt = Date.now();
    this.#connection.abort();
  }

  /** The chain went back, or the node has begun a new one. */
  startAgain() {
    this.#light = null;
    this.#waiting = [];
    this.#from = 0;
    this.#connection.abort();
  }

  async #firstHeight() {
    // The node that will send the blocks has all up to this height.
    const { height, earliest_block, last_block_transactions } = await this.#stream.get('/v1/status');
    this.#oldHeight = height;
    this.#old = [];
    const history = last_block_transactions > LOADED ? HISTORY_LOADED : HISTORY;
    return Math.max(height - history, earliest_block ?? height + 1, 1);
  }

  #skipOne() {
    const empty = this.#waiting.slice(0, -1).findIndex(({ transactions }) => transactions === 0);
    this.#waiting.splice(Math.max(empty, 0), 1);
  }

  /** Opens the waiting blocks, the newest one first. */
  async #openAll() {
    if (this.#isOpening) return;
    this.#isOpening = true;
    await this.#repeater.pause(FIRST_MS);
    for (let block = this.#waiting.pop(); block; block = this.#waiting.pop()) {
      await this.#open(block).catch((error) => {
        if (error.code === 'verification_failed') this.#network.problem = error.message;
      });
      this.#changed();
      await this.#repeater.pause(this.#isBusy ? OPEN_BUSY_MS : OPEN_MS);
    }
    this.#isOpening = false;
  }

  /** Whether there are more transactions than one can read. */
  get #isBusy() {
    return !this.#network.lacksTransactions && this.#network.blocks.speed(Date.now()).transactions > BUSY_PER_SECOND;
  }

  /** @type {(block: any) => Promise<void>} */
  async #open({ height, transactions, transaction_ids }) {
    const { reset } = this.#network;
    const isGone = () => reset !== this.#network.reset;
    const answer = await this.#client.get(
      transactions === 0 || transactions > LOADED ? `/v1/light/${height}` : `/v1/blocks/${height}?details=true`,
    );
    if (isGone()) return;
    const { header, certificate, transactions_detail: details } = answer;
    const signers = certificate.signatures.map(({ validator }) => validator);
    this.#network.certificates.add({ height, round: certificate.round, proposer: header.proposer, signers, arrived: Date.now() });
    if (details)
      this.#network.contains(
        details
          .filter(isSent)
          .slice(0, this.#isBusy ? BUSY_SHOWN : undefined)
          .map(shorten),
      );
    else if (transactions > 0) {
      const one = await this.#client.get(`/v1/transactions/${transaction_ids[0]}`);
      if (isGone()) return;
      if (one.operations) this.#network.contains([shorten({ ...one, outcome: one.code ?? 'applied' })]);
    }
    await this.#verify(header, certificate);
  }

  /**
   * Checks the votes for a block, from the genesis on. Each page decides whether this is the chain that it was opened for.
   * @type {(header: any, certificate: any) => Promise<void>}
   */
  async #verify(header, certificate) {
    if (!hasCryptography()) return;
    this.#light ??= new LightClient(await trustGenesis(await this.#client.get('/v1/genesis')));
    const light = this.#light;
    const verified = await light.verify(header, certificate, (height, query = '') => this.#client.get(`/v1/light/${height}${query}`));
    if (light !== this.#light) return;
    this.#network.validators = light.newest.validators;
    // The newest blocks are opened first.
    const height = Math.max(verified.height, this.#network.verified?.height ?? 0);
    this.#network.verified = { height, chain: verified.chain };
    this.#network.problem = null;
  }
}

/** Cuts off long values, because each tab gets a copy of them. @type {(transaction: any) => any} */
function shorten({ id, height, index, sender, operations, outcome, failed_operation }) {
  const cut = operations.map((given) => {
    const operation = withText({ ...given });
    const { value, value_hex = '' } = operation;
    // The value of an approval is short, and is parsed.
    return value === undefined || actionOf(operation)?.kind.startsWith('approve')
      ? operation
      : { ...operation, value: value && shortened(value, VALUE_LENGTH_MAX), value_hex: value_hex.slice(0, 2 * VALUE_LENGTH_MAX) };
  });
  return { id, height, index, sender, operations: cut, outcome, failed_operation };
}
