// Reads the chain from several nodes, and verifies the answers.
// The file is long because it is one public class, with a method for each kind of read.

import { checkedBlock, requestDetailedBlock } from './block.js';
import { mostTelling } from './choice.js';
import { checkSignal, closed, Demand, onAbort, streamOf } from './closing.js';
import { checkPlainHttp, Endpoint, endpointsOf } from './endpoint.js';
import { source } from './entries.js';
import { TintypeError } from './error.js';
import { follow } from './events.js';
import { FOR_SENDERS } from './evidence.js';
import { toHex } from './hex.js';
import { despitePruning, joinPages, withoutGaps } from './history.js';
import { query, request } from './http.js';
import { readIdentity } from './identity.js';
import { followPayments } from './incoming.js';
import { asRequest, checkOptions, flag, hasAll, isMapped } from './input.js';
import { rangeQuery, readRange } from './key-range.js';
import { checkedHistory, lookUp, lookUpReceipt } from './lookup.js';
import { resultSeen } from './notes.js';
import { addressOrPrefix, digitsOf, historyOf, isPrefix, pathOf } from './paths.js';
import { headOf } from './position.js';
import { methodName, programAddress, programFailure, programName, programsAmong, queryArguments, withExactJson } from './programs.js';
import { FRESH, Reads } from './reads.js';
import { readReference, readUnit } from './references.js';
import { readerOf, saveProof } from './save-proof.js';
import { checkKey, Sender } from './sender.js';
import { checkComplete, momentText, readStatement } from './statement.js';

/** @import { Account, AtHeight, Block, ClientOptions, Fresh, PageOptions, Source, Space, SpaceRecord, TransactionStatus } from './answers.js' */
/** @import { BlockEvent, DetailedBlockEvent, NodeEvent } from './block-event.js' */
/** @import { Stream } from './closing.js' */
/** @import { Target } from './endpoint.js' */
/** @import { CheckedNode } from './entries.js' */
/** @import { EventOptions } from './events.js' */
/** @import { Payment, PaymentOptions } from './incoming.js' */
/** @import { After } from './position.js' */
/** @import { Receipt } from './programs.js' */
/** @import { Statement } from './statement.js' */

/** The paths that answer from the newest state, unless they name a height. */
const STATE_PATH = /^\/v1\/(accounts|spaces|validators|parameters|members)\b(?!.*[?&]height=)/;

/**
 * Reads one chain. If a node does not answer, lacks the data, or answers wrongly, the next one is asked.
 *
 * An unknown option is `bad_request`, unless the object has every option of the method besides `minHeight` and `maxAge`. So you can pass an
 * answer or an event to read at its `height`. Reads and `send` can be passed to `Array.map`.
 *
 * No URL can name a key or space `.` or `..`, so it is read with a range proof, which needs cryptography. A page of such a key's history can
 * be short although `next` is set, and such a space has no `history`.
 */
export class Client {
  #reads;
  /** @type {import('./evidence.js').SenderAccess | undefined} */
  #senderAccess;
  /** @type {Map<string, Sender>} */
  #senders = new Map();
  #endpoints;
  #closing = new AbortController();
  /** @type {import('./closing.js').Lifetime} */
  #lifetime = this.#closing;

  /**
   * @param {string | URL | (string | URL)[]} [nodes] URLs of nodes or their explorers, or `HOST:PORT`. By default the one that the
   *   page comes from. A path and a `USER:PASSWORD@` in one are for its proxy
   * @param {ClientOptions} [options]
   */
  constructor(nodes = '', options = {}) {
    const names = hasAll(options, ['trust']) ? ['trust'] : ['trust', 'unverified', 'spaceFollowers', 'token', 'allowHttp', 'signal'];
    checkOptions(options, [...names, ...FRESH]);
    this.#endpoints = asRequest(() => endpointsOf([nodes].flat(), options.token)).map((one) => one.during(this.#lifetime));
    if (!asRequest(() => flag('allowHttp', options.allowHttp))) checkPlainHttp(this.#endpoints);
    this.nodes = this.#endpoints.map(({ url }) => url);
    this.#reads = new Reads(this, options);
    const unwatch = onAbort([asRequest(() => checkSignal(options.signal))], () => this.close());
    onAbort([this.#closing.signal], unwatch);
  }

  /** Ends all reads with the error `closed`, and closes all senders and streams. */
  close() {
    this.#closing.abort();
  }

  async [Symbol.asyncDispose]() {
    this.close();
  }

  /** One of `nodes` with its token and password. A URL that was added later has none. @type {(url: string) => Endpoint} */
  endpoint(url) {
    return this.#endpoints.find((one) => one.url === url) ?? new Endpoint(url, {}, this.#lifetime);
  }

  /** @type {(node: Target) => Endpoint[]} */
  #others(node) {
    return this.nodes.filter((url) => url !== `${node}`).map((url) => this.endpoint(url));
  }

  /**
   * Calls `attempt` for one node after the other, until it succeeds. Nodes that fail are asked last from then on. If all fail, the error
   * has the codes of all in `details.codes`.
   * @template T
   * @param {(node: string) => Promise<T>} attempt
   */
  async ask(attempt) {
    /** @type {TintypeError[]} */
    const failures = [];
    for (const node of this.nodes) {
      try {
        return await attempt(node);
      } catch (thrown) {
        const unexpected = () => new TintypeError('bad_answer', `unexpected answer of ${node}: ${thrown}`, 'ask another node');
        const error = thrown instanceof TintypeError ? thrown : unexpected();
        if (error.code === 'bad_request' || error.details.verified) throw error;
        failures.push(error);
        this.nodes = [...this.nodes.filter((other) => other !== node), node];
        if (this.#lifetime.signal.aborted) throw closed('the client is closed');
      }
    }
    throw mostTelling(failures);
  }

  /** Later reads answer from this block or a newer one. Senders call this. @type {(block: import('./position.js').SeenBlock) => void} */
  noteWrite(block) {
    this.#reads.freshness.wrote(block);
  }

  /** Requests a path of the API. Nothing is verified. @type {(path: string) => Promise<any>} */
  get(path) {
    const attempt = (/** @type {Target} */ node) => request(node, path);
    return STATE_PATH.test(path) ? this.#reads.askFresh({}, attempt) : this.ask((url) => attempt(this.endpoint(url)));
  }

  /**
   * Whether the network is private, and the public keys and names of its members. This is the word of a node.
   * @returns {Promise<{ height: number, private: boolean, members: string[], names?: Record<string, string>, verified: boolean }>}
   */
  async members(/** @type {Fresh} */ options = {}) {
    checkOptions(options, FRESH);
    return { ...(await this.#reads.readUnproven(options, '/v1/members')), verified: false };
  }

  /**
   * No proof covers `name` and `next_nonce`.
   * @param {string} address
   * @param {AtHeight} [at]
   * @returns {Promise<Account & Source & { next_nonce: number }>}
   */
  async account(address, at = {}) {
    if (isMapped(arguments)) at = {};
    const digits = asRequest(() => addressOrPrefix(address));
    return this.#reads.entry(`/v1/accounts/${digits}`, { kind: 'account', address: digits }, at).catch((error) => {
      // The node repeats a prefix, and a long one may be a damaged secret.
      if (digits.length < 64) error.message = error.message.replaceAll(digits, `${digits.slice(0, 8)}...`);
      throw error;
    });
  }

  /**
   * No proof covers `records`.
   * @param {string} name
   * @param {AtHeight} [at]
   * @returns {Promise<Space & Source>}
   */
  async space(name, at = {}) {
    if (isMapped(arguments)) at = {};
    return this.#reads.entry(pathOf(name), { kind: 'space', space: name }, at);
  }

  /**
   * @param {string} space
   * @param {string | Uint8Array} key
   * @param {AtHeight} [at]
   * @returns {Promise<SpaceRecord & Source>}
   */
  async record(space, key, at = {}) {
    if (isMapped(arguments, 2)) at = {};
    const key_hex = asRequest(() => toHex(key, 'the key'));
    return this.#reads.entry(pathOf(space, key), { kind: 'record', space, key_hex }, at);
  }

  /** The transaction that an account has applied under a reference. The error is `not_found` if there is none. */
  async reference(/** @type {string} */ account, /** @type {string} */ text, /** @type {AtHeight} */ at = {}) {
    return this.#reads.readState(at, (ask) => readReference(ask, account, text));
  }

  /** The unit in which people write the chain's amounts, or null. */
  async unit(/** @type {AtHeight} */ at = {}) {
    return readUnit(this.#reads.askState(at));
  }

  /** A page of all accounts. @returns {Promise<Source & { accounts: Account[], next_after: string | null }>} */
  accounts(/** @type {PageOptions} */ page = {}) {
    return this.#reads.page('/v1/accounts', 'accounts', '', page);
  }

  /**
   * A page of all spaces.
   * @param {PageOptions} [page]
   * @returns {Promise<Source & { spaces: Space[], next_after: string | null }>}
   */
  async spaces(page = {}) {
    const answer = await this.#reads.page('/v1/spaces', 'spaces', '', page);
    // The list calls a space `name`, and all other answers call it `space`.
    return { ...answer, spaces: answer.spaces.map((/** @type {any} */ { name, ...item }) => ({ space: name, ...item })) };
  }

  /**
   * A page of a space.
   * @param {string} space
   * @param {PageOptions} [page]
   * @returns {Promise<Source & { records: SpaceRecord[], next_after: string | null }>}
   */
  async records(space, page = {}) {
    if (isMapped(arguments)) page = {};
    const path = pathOf(space);
    return this.#reads.page(path && `${path}/records`, 'records', space, page);
  }

  /**
   * A page of a space in the order of the keys. `next` is the `fromKey` of the next page, or with `reverse` its `toKey`. `complete` is false:
   * only `records` proves that none is missing.
   * @param {string} space
   * @param {import('./key-range.js').RangeOptions} [options]
   * @returns {Promise<Source & Awaited<ReturnType<typeof readRange>>>}
   */
  async range(space, options = {}) {
    const [path, keys, { height }] = [pathOf(space), rangeQuery(options), options];
    if (!path) throw new TintypeError('bad_request', 'no URL can name this space', 'use `records`');
    return this.#reads.read(options, async ({ node, verifyHeader }) => {
      const answer = await request(node, `${path}/range${keys}`).catch(async (error) => {
        // This proves that there is no such space.
        if (error.details.absence) await this.space(space, { height, maxAge: options.maxAge });
        throw error;
      });
      const header = await verifyHeader(answer, height);
      const page = await readRange(answer, header?.state_root, space, options);
      return { height: answer.height, state_root: answer.state_root, ...source(header, answer), ...page };
    });
  }

  /**
   * The owner of a program, which is null if its code is final, and the SHA-256 of the code.
   * @param {string} name
   * @param {AtHeight} [at]
   * @returns {Promise<Source & { name: string, address: string, owner: string | null, code_hash: string, code_bytes: number }>}
   */
  async program(name, at = {}) {
    const address = await programAddress(asRequest(() => programName(name)));
    const { value, height, state_root, time, verified } = await this.record(`program/${address}`, 'program', at).catch((error) => {
      throw error.code === 'not_found' ? new TintypeError(error.code, `there is no program ${name}`, 'check its name', error.details) : error;
    });
    return { name, address, ...JSON.parse(`${value}`), height, state_root, time, verified };
  }

  /**
   * The programs among a page of all spaces. A page can have none, although `next_after` is set.
   * @returns {Promise<Source & { programs: Awaited<ReturnType<Client['program']>>[], next_after: string | null }>}
   */
  async programs(/** @type {PageOptions} */ page = {}) {
    return programsAmong(this, await this.spaces(page));
  }

  /**
   * Has a node run a method that only reads. The result is that node's word.
   * @param {string} program
   * @param {string} method
   * @param {unknown} [given] the arguments
   * @param {Fresh & { caller?: string }} [options]
   * @returns {Promise<Omit<Source, 'time'> & Pick<Receipt, 'result' | 'fuel' | 'events'>>}
   */
  async query(program, method, given, options = {}) {
    checkOptions(options, ['caller', ...FRESH]);
    const path = asRequest(() => {
      const caller = options.caller == null ? null : readIdentity('tt', options.caller, 'caller');
      return `/v1/programs/${programName(program)}/query/${methodName(method)}${query({ arguments: queryArguments(given), caller })}`;
    });
    const { error, ...answer } = await this.#reads.readUnproven(options, path);
    if (error) throw programFailure({ error, fuel: answer.fuel }, { height: answer.height });
    return { ...withExactJson(answer), verified: false };
  }

  /**
   * The result, events and fuel of a transaction with programs. Its block proves them.
   * @returns {Promise<Receipt & { height: number, verified: boolean }>}
   */
  async receipt(/** @type {string} */ id, /** @type {Fresh} */ options = {}) {
    return this.#reads.lookUp(id, options, lookUpReceipt);
  }

  /**
   * A block by its height or hash. `details` adds the contents of its transactions. Its `protocol_version` is the one in force.
   * @param {number | string} [name]
   * @param {Fresh & { details?: boolean }} [options]
   * @returns {Promise<Block>}
   */
  async block(name = 'latest', options = {}) {
    if (isMapped(arguments)) options = {};
    checkOptions(options, ['details', ...FRESH]);
    const { details, minHeight } = options;
    name = digitsOf('a block', `${name}`, /^(latest|\d{1,20}|[0-9a-f]{8,64})$/);
    const read = async (/** @type {CheckedNode} */ from) => {
      const asked = details ? requestDetailedBlock(from.node, `${name}`) : request(from.node, `/v1/blocks/${name}`);
      const answer = await asked.catch((error) => this.#reads.failIfCurrent(from, options, error));
      const header = await from.verifyHeader(answer, undefined, name !== 'latest');
      return checkedBlock(answer, header, name, details);
    };
    return this.#reads.read({ minHeight, maxAge: Infinity }, read, ({ height }) => (name === 'latest' ? height : Infinity));
  }

  /**
   * If its block may be pruned, `not_found` has `details.first_height_searched`, and `details.complete` is false.
   * @returns {Promise<TransactionStatus>}
   */
  async transaction(/** @type {string} */ id, /** @type {Fresh} */ options = {}) {
    if (isMapped(arguments)) options = {};
    const found = await this.#reads.lookUp(id, options, async (from, digits, verify) => (await lookUp(from, digits, verify)).found);
    if (found.height) resultSeen(this, found.id);
    return found;
  }

  /**
   * The transactions of an account, a space or a record, newest first. `before` is `next` of the page before. Each one is verified with its
   * path, unless `verify` is false or it is before the trusted block. That none is missing is the word of the node. `past` includes the chains
   * that this one continues, and is true by default. What one node lacks comes from the others. A page that reaches blocks which no node has
   * searched is the error `incomplete`, unless `allowIncomplete` is set. With only `space`, `failed` adds the failed calls of its program.
   * @param {{ account: string } | { space: string, key?: string | Uint8Array }} of
   * @param {Fresh & { before?: string | null, limit?: number, verify?: boolean, past?: boolean, failed?: boolean,
   *   allowIncomplete?: boolean }} [page]
   * @returns {Promise<import('./history.js').HistoryPage>}
   */
  async history(of, page = {}) {
    if (isMapped(arguments)) page = {};
    checkOptions(page, ['before', 'limit', 'verify', 'past', 'failed', 'allowIncomplete', ...FRESH]);
    const { verify = true, before, limit, past = true, failed, allowIncomplete, minHeight, maxAge } = page;
    const { account } = /** @type {any} */ (of) ?? {};
    if (isPrefix(account)) of = { ...of, account: (await this.account(account, { minHeight, maxAge: Infinity })).address };
    const { subject, read } = historyOf(of);
    // What is before the trusted block cannot be verified.
    const start = (verify ? (await this.#reads.verifying()?.start())?.header.height : undefined) ?? Infinity;
    const readFrom = despitePruning(async (node, position, signal) => {
      const asked = { before: position, limit, past: past || null, failed: failed || null, proof: start !== Infinity || null };
      return checkedHistory(this.#reads.checked(node, Infinity), await read(node, asked, signal), { ...subject, failed }, start);
    });
    return this.#reads.read({ minHeight }, async (from) => {
      // The index of a history can lag behind the node's blocks.
      const head = before ? 0 : (await headOf(from.node)).height;
      const join = async () => {
        const [first] = await Promise.all([readFrom(from.node, before), before || this.#reads.checkAgeAt(from, { maxAge }, head)]);
        return joinPages(first, { before, limit, head }, this.#others(from.node), readFrom);
      };
      return allowIncomplete ? join() : withoutGaps(join, { limit, head });
    });
  }

  /**
   * The balance of an account before and after a period, and each change. Both ends are included; by default they are the first and the
   * latest block. If a node lacks a part, the others are asked. If none has all of it, the error is `incomplete`, unless
   * `allowIncomplete` is set. Lines that contradict the balances are `verification_failed`, and more than a million are `too_large`.
   * @param {string} account
   * @param {import('./statement.js').Moment | null} [since]
   * @param {import('./statement.js').Moment | null} [until]
   * @param {Fresh & { allowIncomplete?: boolean }} [options]
   * @returns {Promise<Statement>}
   */
  async statement(account, since, until, options = {}) {
    if (isMapped(arguments)) since = until = null;
    checkOptions(options, ['allowIncomplete', ...FRESH]);
    const { allowIncomplete, minHeight, maxAge } = options;
    const period = { since: momentText('since', since), until: momentText('until', until) };
    if (isPrefix(account)) account = (await this.account(account, { minHeight, maxAge: Infinity })).address;
    const address = asRequest(() => readIdentity('tt', account, 'the account'));
    const start = (await this.#reads.verifying()?.start())?.header.height ?? 0;
    const genesis = this.#reads.verifying() && this.#reads.genesis();
    const read = async (/** @type {CheckedNode} */ from) => {
      // A period that ends at a time does not show whether the node is behind.
      const { height } = await headOf(from.node);
      const others = this.#others(from.node).map((other) => this.#reads.checked(other, Infinity));
      const least = Math.max(Number(minHeight ?? 0), this.#reads.minHeight, this.#reads.freshness.written?.height ?? 0);
      const statement = await readStatement(from, others, { address, ...period, genesis, start }, least);
      // Only a period that can still grow is a read of the present. Another node may have supplied its end.
      if (!statement.closed) await this.ask((url) => this.#reads.checkAgeAt(this.#reads.checked(this.endpoint(url), Infinity), { maxAge }, statement.until));
      return { height, statement };
    };
    const { statement } = await this.#reads.read({ minHeight, maxAge: Infinity }, read);
    if (!allowIncomplete) checkComplete(statement, period.until);
    return statement;
  }

  /**
   * The text of a file that `verifyAnswer` and `tintype verify answer` verify without any node. For an entry that
   * does not exist, it proves the absence.
   * @param {import('./save-proof.js').ProofSubject} of
   * @param {AtHeight} [at] a transaction and a block take no `height`
   * @returns {Promise<string>}
   */
  async saveProof(of, at = {}) {
    const read = readerOf(of);
    const isOfState = !('transaction' in of || 'block' in of);
    checkOptions(at, isOfState ? ['height', ...FRESH] : FRESH);
    const [height, isLatest] = [isOfState ? at.height : undefined, isOfState || ('block' in of && of.block === 'latest')];
    const save = (/** @type {CheckedNode} */ from) => saveProof(from, read, height, this.#reads.genesis());
    const options = { height, minHeight: at.minHeight, maxAge: isOfState ? at.maxAge : Infinity };
    return (await this.#reads.read(options, save, (saved) => (isLatest ? saved.height : Infinity))).text;
  }

  /**
   * @overload
   * @param {EventOptions & ({ account: string } | { space: string })} options
   * @returns {Stream<DetailedBlockEvent>}
   */
  /**
   * @overload
   * @param {EventOptions & { details: true }} options
   * @returns {Stream<DetailedBlockEvent | NodeEvent>}
   */
  /**
   * @overload
   * @param {EventOptions} [options]
   * @returns {Stream<BlockEvent | NodeEvent>}
   */
  /**
   * Follows the events of the chain.
   * @param {EventOptions} [options]
   * @returns {Stream<BlockEvent | NodeEvent>}
   */
  events(options = {}) {
    return streamOf([this.#closing.signal, options?.signal], (signal) => follow(this, this.#reads, options, signal, async (event) => event));
  }

  /**
   * Follows the payments to an account, each once and in order. `after` is the last saved position. Without one, or with null, the
   * stream begins at `options.from`, or else at its first read. `undefined` is `bad_request`, because it could skip payments.
   * A node could omit a payment, which a `statement` would show.
   * @param {string} account
   * @param {[] | [after: After | null, options?: PaymentOptions]} start
   * @returns {Stream<Payment>}
   */
  payments(account, ...start) {
    const [after, options = {}] = start.length > 0 ? start : [null];
    return streamOf([this.#closing.signal, options?.signal], (signal) => followPayments(this, this.#reads, { account, after, options }, signal));
  }

  /** The sender of a key and its account: the same one, until it is closed. @type {(key: import('./keys.js').Key) => Sender} */
  sender(key) {
    checkKey(key, this.nodes);
    const name = `${key.address} ${key.publicKey}`;
    const known = this.#senders.get(name);
    const sender = known && !known.closed ? known : new Sender(this, key, known);
    this.#senders.set(name, sender);
    return sender;
  }

  /** The id of the chain: that of the trusted genesis or block, or else the one that a node names. @type {() => Promise<string>} */
  async chain() {
    return (await this.#reads.verifying()?.start())?.header.chain ?? (await this.get('/v1/status')).chain_id;
  }

  /** @returns {import('./evidence.js').SenderAccess} */
  [FOR_SENDERS]() {
    if (this.#senderAccess) return this.#senderAccess;
    const [reader, closing] = [new Client([]), this.#closing.signal];
    Object.defineProperty(reader, 'nodes', { get: () => this.nodes, set: (nodes) => (this.nodes = nodes) });
    const demand = (reader.#lifetime = new Demand(closing));
    reader.#endpoints = this.#endpoints.map((one) => one.during(demand));
    reader.#reads = this.#reads.forSenders(reader);
    const checked = (/** @type {string} */ url) => reader.#reads.checked(reader.endpoint(url), Infinity);
    return (this.#senderAccess = { reader, checked, isTrusted: this.#reads.verifier !== undefined, demand, closing });
  }
}
