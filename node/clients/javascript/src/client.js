// Reads the chain from several nodes, and verifies the answers.
// The file is long because it is one public class, with a method for each kind of read.

import { checkAge, MAX_AGE_MS, maxAgeOf } from './age.js';
import { checkedBlock, requestDetailedBlock } from './block.js';
import { mostTelling, newerNodes } from './choice.js';
import { checkPlainHttp, Endpoint, endpointsOf } from './endpoint.js';
import { readEntry, readPage, source } from './entries.js';
import { TintypeError } from './error.js';
import { follow } from './events.js';
import { FOR_SENDERS } from './evidence.js';
import { ABSENT, Freshness } from './freshness.js';
import { hasCryptography } from './hash.js';
import { toHex } from './hex.js';
import { despitePruning, joinPages, withoutGaps } from './history.js';
import { genesisIn, query, request } from './http.js';
import { readIdentity } from './identity.js';
import { withPaths } from './inclusion.js';
import { asRequest, checkOptions, flag, hasAll, isMapped, nodeUrl, unicode } from './input.js';
import { rangeQuery, readRange } from './key-range.js';
import { checkpointIn, headerHash } from './light.js';
import { checkedHistory, lookUp, lookUpReceipt } from './lookup.js';
import { resultSeen } from './notes.js';
import { addressOrPrefix, digitsOf, historyOf, isPrefix, pathOf } from './paths.js';
import { contradicts, headOf } from './position.js';
import { methodName, programAddress, programFailure, programName, programsAmong, queryArguments, withExactJson } from './programs.js';
import { AT_ONE_NODE, isAbsence, readReference, readUnit } from './references.js';
import { readerOf, saveProof } from './save-proof.js';
import { checkKey, Sender } from './sender.js';
import { checkComplete, momentText, readStatement } from './statement.js';
import { Verifier } from './verifier.js';

/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {import('./entries.js').CheckedNode} CheckedNode */
/** @typedef {import('./age.js').Duration} Duration */
/**
 * The state that an answer comes from. `time` is that of its block, in milliseconds since 1970. The genesis state has none.
 * @typedef {{ height: number, state_root: string, time: number | null, verified: boolean }} Source
 */
/** @typedef {{ address: string, name: string | null, balance: bigint, nonce: number, entries: number, deposit: number }} Account */
/** @typedef {{ space: string, owner: string, writers: string[], changes: number, deposit: number, records: number }} Space */
/**
 * `value` is null if it is not UTF-8.
 * @typedef {{ space: string, key: string, key_hex: string, value: string | null, value_hex: string, version: number, writer: string,
 *   written_at: number, deposit: number }} SpaceRecord
 */
/** @typedef {{ sender: string, nonce: number, operations: import('./transaction.js').Operation[], transaction: string } & Partial<import('./meaning.js').Facts>} Content */
/** @typedef {Content & MovementFacts & { id: string, height: number, index: number, time: number, outcome: string }} TransactionDetail */
/**
 * `outcomes` has an item for each of the `transactions`. A verified block has `sent_transactions` only with its details.
 * @typedef {{ height: number, hash: string, parent: string, time: number, proposer: string, state_root: string, transactions: string[],
 *   outcomes: string[], transactions_detail?: TransactionDetail[], sent_transactions?: number, protocol_version: number, verified: boolean }} Block
 */
/**
 * `code`, `message` and `help` say why it failed, and `failed_operation` where, counted from 0.
 * @typedef {Partial<Content> & MovementFacts & { id: string, status: 'committed' | 'failed' | 'pending' | 'unknown', code: string | null, message: string,
 *   help?: string, failed_operation?: number | null, height: number | null, index: number | null,
 *   last_valid?: number, verified: boolean }} TransactionStatus
 */
/**
 * `minHeight` refuses answers from a state before this height. `maxAge` refuses a read of the present
 * from an older block, by default one minute.
 * @typedef {{ minHeight?: number, maxAge?: Duration }} Fresh
 */
/** @typedef {{ height?: number, minHeight?: number, maxAge?: Duration }} AtHeight */
/** @typedef {AtHeight & { after?: string | null, limit?: number }} PageOptions `after` is `next_after` of the page before */

/** @typedef {import('./programs.js').Receipt} Receipt */
/** @typedef {import('./movements.js').Movement} Movement */
/** @typedef {Partial<import('./movements.js').MovementFacts>} MovementFacts */
/** @typedef {import('./statement.js').Statement} Statement */
/** @typedef {import('./statement.js').StatementLine} StatementLine */

const FRESH = ['minHeight', 'maxAge'];

/** The paths that answer from the newest state, unless they name a height. */
const STATE_PATH = /^\/v1\/(accounts|spaces|validators|parameters|members)\b(?!.*[?&]height=)/;

/** Reads one chain. If a node does not answer, lacks the data, or answers wrongly, the next one is asked. */
export class Client {
  /** @type {Verifier | undefined} */
  #verifier;
  #allowsUnverified;
  /** @type {import('./evidence.js').SenderAccess | undefined} */
  #senderAccess;
  /** @type {Map<string, Sender>} */
  #senders = new Map();
  #minHeight;
  #maxAge_ms;
  /** The URLs of the nodes whose blocks may have any age. @type {string[]} */
  #spaceFollowers;
  #endpoints;
  #freshness = new Freshness(this, (node, head, written) => this.#hasGoneBack(node, head, written));

  /**
   * @param {string | URL | (string | URL)[]} [nodes] URLs of nodes. By default the one that the
   *   page comes from. A `USER:PASSWORD@` in one is for its proxy
   * @param {Fresh & { trust?: string, unverified?: boolean, spaceFollowers?: (string | URL)[],
   *   token?: import('./endpoint.js').Tokens | null, allowHttp?: boolean }} [options] `trust` is the text of the genesis
   *   file, or a block as `HEIGHT:HASH`. Answers are verified from there on. Without it, reads fail unless
   *   `unverified` is true. `token` is that of the only node, or an object with one for each URL.
   *   A token or a password for an `http://` URL of another host needs `allowHttp`.
   *   `spaceFollowers` are those of `nodes` that follow only some spaces. They are as old as their snapshots, so `maxAge` does not apply
   */
  constructor(nodes = '', options = {}) {
    checkOptions(options, hasAll(options, ['trust']) ? ['trust', ...FRESH] : ['trust', 'unverified', 'spaceFollowers', 'token', 'allowHttp', ...FRESH]);
    const { trust, unverified, spaceFollowers, token, allowHttp, minHeight, maxAge } = options;
    this.#endpoints = asRequest(() => endpointsOf([nodes].flat(), token));
    if (!asRequest(() => flag('allowHttp', allowHttp))) checkPlainHttp(this.#endpoints);
    this.nodes = this.#endpoints.map(({ url }) => url);
    if (trust != null) this.#verifier = new Verifier(this, asRequest(() => unicode('trust', trust).trim()));
    this.#allowsUnverified = asRequest(() => flag('unverified', unverified));
    this.#maxAge_ms = maxAgeOf(maxAge, MAX_AGE_MS);
    this.#spaceFollowers = asRequest(() => [spaceFollowers ?? []].flat().map(nodeUrl));
    if (this.#spaceFollowers.some((url) => !this.nodes.includes(url))) {
      throw new TintypeError('bad_request', 'spaceFollowers has a URL that is not among the nodes', 'give it in both lists');
    }
    this.#minHeight = Number(minHeight ?? 0);
  }

  /** One of `nodes` with its token and password. A URL that was added later has none. @type {(url: string) => Endpoint} */
  endpoint(url) {
    return this.#endpoints.find((one) => one.url === url) ?? new Endpoint(url);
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
      }
    }
    throw mostTelling(failures);
  }

  /**
   * Like `ask`, but takes no answer from before `minHeight` or this client's last write.
   * @type {<T>(options: AtHeight, attempt: (node: Target) => Promise<T>, heightOf?: (answer: any)
   *   => number | null) => Promise<T>}
   */
  #askFresh({ height, minHeight }, attempt, heightOf = (/** @type {any} */ answer) => answer.to_height ?? answer.height) {
    if (height != null && Number(height) < Number(minHeight ?? 0)) throw new TintypeError('bad_request', 'height is below minHeight', 'give only one of them');
    const least = Math.max(Number(minHeight ?? 0), this.#minHeight);
    return this.#freshness.ask(height == null ? { minHeight: least, heightOf } : { minHeight: least, heightOf: () => Infinity, isPast: true }, attempt);
  }

  /**
   * Like `#askFresh`, for a read that is verified unless the caller has chosen otherwise.
   * @type {<T>(options: AtHeight, read: (from: CheckedNode) => Promise<T>, heightOf?: (answer: any) => number | null) => Promise<T>}
   */
  #read(options, read, heightOf) {
    const max_ms = this.#maxAgeIn(options);
    if (this.#verifying() || this.#allowsUnverified) return this.#askFresh(options, (node) => read(this.#checked(node, max_ms)), heightOf);
    const [why, remedy] = this.#verifier
      ? ['this page may not use cryptography', 'open it over HTTPS, or from localhost']
      : ['the client has no root of trust', "pass the text of the chain's genesis.json as `trust`; get that file from somebody whom you trust"];
    throw new TintypeError('unverified', `cannot verify the answer: ${why}`, `${remedy}. To take the word of the nodes, pass \`unverified: true\` to the client`);
  }

  /** @type {(options: Fresh) => number} */
  #maxAgeIn({ maxAge }) {
    return maxAgeOf(maxAge, this.#maxAge_ms);
  }

  /**
   * Checks the age of a node's block, for an answer that has no header of its own.
   * @type {(from: CheckedNode, options: Fresh, height: number) => Promise<void>}
   */
  async #checkAgeAt({ node, verifyHeader }, options, height) {
    const max_ms = this.#maxAgeIn(options);
    if (max_ms === Infinity || this.#spaceFollowers.includes(`${node}`)) return;
    const block = height > 0 ? await request(node, `/v1/light/${Number(height)}`) : null;
    await checkAge(node, block && ((await verifyHeader(block, height, true)) ?? block.header), max_ms);
  }

  /**
   * Throws a node's error, or `behind` if it says that something does not exist, and its block is old.
   * @type {(from: CheckedNode, options: Fresh, error: any) => Promise<never>}
   */
  async #failIfCurrent(from, options, error) {
    if (ABSENT.test(error.code) && this.#maxAgeIn(options) < Infinity) await this.#checkAgeAt(from, options, (await headOf(from.node)).height);
    throw error;
  }

  /** Later reads answer from this block or a newer one. Senders call this. @type {(block: import('./position.js').Position) => void} */
  noteWrite(block) {
    this.#freshness.wrote(block);
  }

  /**
   * Checks a node's claim that the chain went back, as far as this client verifies anything.
   * @type {(node: Target, head: import('./position.js').Position, written:
   *   import('./position.js').Position) => Promise<boolean>}
   */
  async #hasGoneBack(node, { height }, written) {
    const verifier = this.#verifying();
    // The newest verified header may be one of the lost blocks.
    (verifier ?? (this.#senderAccess && this.#senderAccess.reader.#verifier))?.reset();
    if (!verifier) return true;
    const header = await verifier.verifyHeader(node, await request(node, `/v1/light/${height}`), height);
    return contradicts(written, { ...header, hash: await headerHash(header) });
  }

  /** Requests a path of the API. Nothing is verified. @type {(path: string) => Promise<any>} */
  get(path) {
    const attempt = (/** @type {Target} */ node) => request(node, path);
    return STATE_PATH.test(path) ? this.#askFresh({}, attempt) : this.ask((url) => attempt(this.endpoint(url)));
  }

  /**
   * Whether the network is private, and the public keys and names of its members. This is the word of a node.
   * @returns {Promise<{ height: number, private: boolean, members: string[], names?: Record<string, string>, verified: boolean }>}
   */
  async members(/** @type {Fresh} */ options = {}) {
    checkOptions(options, FRESH);
    return { ...(await this.#readUnproven(options, '/v1/members')), verified: false };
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
    return this.#entry(`/v1/accounts/${digits}`, { kind: 'account', address: digits }, at).catch((error) => {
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
    return this.#entry(pathOf(name), { kind: 'space', space: name }, at);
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
    return this.#entry(pathOf(space, key), { kind: 'record', space, key_hex }, at);
  }

  /**
   * The transaction that an account has applied under a reference. The error is `not_found` if there is none.
   */
  async reference(/** @type {string} */ account, /** @type {string} */ text, /** @type {AtHeight} */ at = {}) {
    return this.#readState(at, (ask) => readReference(ask, account, text));
  }

  /** The unit in which people write the chain's amounts, or null. */
  async unit(/** @type {AtHeight} */ at = {}) {
    return readUnit(this.#askState(at));
  }

  /** A page of all accounts. @returns {Promise<Source & { accounts: Account[], next_after: string | null }>} */
  accounts(/** @type {PageOptions} */ page = {}) {
    return this.#page('/v1/accounts', 'accounts', '', page);
  }

  /**
   * A page of all spaces.
   * @param {PageOptions} [page]
   * @returns {Promise<Source & { spaces: Space[], next_after: string | null }>}
   */
  async spaces(page = {}) {
    const answer = await this.#page('/v1/spaces', 'spaces', '', page);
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
    return this.#page(path && `${path}/records`, 'records', space, page);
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
    return this.#read(options, async ({ node, verifyHeader }) => {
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
    const { error, ...answer } = await this.#readUnproven(options, path);
    if (error) throw programFailure({ error, fuel: answer.fuel }, { height: answer.height });
    return { ...withExactJson(answer), verified: false };
  }

  /**
   * The result, events and fuel of a transaction with programs. Its block proves them.
   * @returns {Promise<Receipt & { height: number, verified: boolean }>}
   */
  async receipt(/** @type {string} */ id, /** @type {Fresh} */ options = {}) {
    return this.#lookUp(id, options, lookUpReceipt);
  }

  /**
   * A block by its height or hash.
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
      const answer = await asked.catch((error) => this.#failIfCurrent(from, options, error));
      const header = await from.verifyHeader(answer, undefined, name !== 'latest');
      return checkedBlock(answer, header, name, details);
    };
    return this.#read({ minHeight, maxAge: Infinity }, read, ({ height }) => (name === 'latest' ? height : Infinity));
  }

  /** @returns {Promise<TransactionStatus>} */
  async transaction(/** @type {string} */ id, /** @type {Fresh} */ options = {}) {
    if (isMapped(arguments)) options = {};
    const found = await this.#lookUp(id, options, async (...asked) => (await lookUp(...asked)).found);
    if (found.height) resultSeen(this, found.id);
    return found;
  }

  /**
   * The transactions of an account, a space or a record, newest first. `before` is `next` of the page before. Each one is verified with its
   * path, unless `verify` is false. That none is missing is the word of the node. `past` includes the chains that this one continues,
   * and is true by default. What one node lacks comes from the others. A page that reaches blocks which no node has searched is the error
   * `incomplete`, unless `allowIncomplete` is set. With only `space`, `failed` adds the failed calls of its program.
   * @param {{ account: string } | { space: string, key?: string | Uint8Array }} of
   * @param {Fresh & { before?: string | null, limit?: number, verify?: boolean, past?: boolean, failed?: boolean,
   *   allowIncomplete?: boolean }} [page]
   * @returns {Promise<{ transactions: (TransactionDetail & { verified: boolean })[], next: string | null, from_height: number,
   *   to_height: number, complete: boolean, missing: import('./history.js').Heights[] }>}
   */
  async history(of, page = {}) {
    if (isMapped(arguments)) page = {};
    checkOptions(page, ['before', 'limit', 'verify', 'past', 'failed', 'allowIncomplete', ...FRESH]);
    const { verify = true, before, limit, past = true, failed, allowIncomplete, minHeight, maxAge } = page;
    const { account } = /** @type {any} */ (of) ?? {};
    if (isPrefix(account)) of = { ...of, account: (await this.account(account, { minHeight, maxAge: Infinity })).address };
    const { subject, read } = historyOf(of);
    // What is before the trusted block cannot be verified.
    const start = (verify ? (await this.#verifying()?.start())?.header.height : undefined) ?? Infinity;
    const readFrom = despitePruning(async (node, position, signal) => {
      const ask = (/** @type {true | null} */ proof) => read(node, { before: position, limit, past: past || null, failed: failed || null, proof }, signal);
      return checkedHistory(this.#checked(node, Infinity), await (start === Infinity ? ask(null) : withPaths(ask)), { ...subject, failed }, start);
    });
    return this.#read({ minHeight }, async (from) => {
      // The index of a history can lag behind the node's blocks.
      const head = before ? 0 : (await headOf(from.node)).height;
      const join = async () => {
        const [first] = await Promise.all([readFrom(from.node, before), before || this.#checkAgeAt(from, { maxAge }, head)]);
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
    const start = (await this.#verifying()?.start())?.header.height ?? 0;
    const genesis = this.#verifying() && this.#genesis();
    const read = async (/** @type {CheckedNode} */ from) => {
      // A period that ends at a time does not show whether the node is behind.
      const { height } = await headOf(from.node);
      const others = this.#others(from.node).map((other) => this.#checked(other, Infinity));
      const least = Math.max(Number(minHeight ?? 0), this.#minHeight, this.#freshness.written?.height ?? 0);
      const statement = await readStatement(from, others, { address, ...period, genesis, start }, least);
      // Only a period that can still grow is a read of the present. Another node may have supplied its end.
      if (!statement.closed) await this.ask((url) => this.#checkAgeAt(this.#checked(this.endpoint(url), Infinity), { maxAge }, statement.until));
      return { height, statement };
    };
    const { statement } = await this.#read({ minHeight, maxAge: Infinity }, read);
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
    const save = (/** @type {CheckedNode} */ from) => saveProof(from, read, height, this.#genesis());
    const options = { height, minHeight: at.minHeight, maxAge: isOfState ? at.maxAge : Infinity };
    return (await this.#read(options, save, (saved) => (isLatest ? saved.height : Infinity))).text;
  }

  /** Follows the events of the chain. @param {import('./events.js').EventOptions} [options] */
  events(options = {}) {
    return follow(this, options);
  }

  /** The sender of a key and its account, always the same one. @type {(key: import('./keys.js').Key) => Sender} */
  sender(key) {
    checkKey(key);
    const name = `${key.address} ${key.publicKey}`;
    const sender = this.#senders.get(name) ?? new Sender(this, key);
    this.#senders.set(name, sender);
    return sender;
  }

  /** The id of the chain: that of the trusted genesis or block, or else the one that a node names. @type {() => Promise<string>} */
  async chain() {
    return (await this.#verifying()?.start())?.header.chain ?? (await this.get('/v1/status')).chain_id;
  }

  /** @returns {import('./evidence.js').SenderAccess} */
  [FOR_SENDERS]() {
    if (this.#senderAccess) return this.#senderAccess;
    const reader = new Client([], { maxAge: Infinity, minHeight: this.#minHeight });
    Object.defineProperty(reader, 'nodes', { get: () => this.nodes, set: (nodes) => (this.nodes = nodes) });
    reader.endpoint = (url) => this.endpoint(url);
    reader.#freshness = this.#freshness;
    reader.#verifier = this.#verifier ?? new Verifier(this);
    const checked = (/** @type {string} */ url) => reader.#checked(this.endpoint(url), Infinity);
    return (this.#senderAccess = { reader, checked, isTrusted: this.#verifier !== undefined });
  }

  /** The verifier, if there is a root of trust and the page may use cryptography. */
  #verifying() {
    return hasCryptography() ? this.#verifier : undefined;
  }

  /** The trusted genesis, unless the client trusts a block or nothing. */
  #genesis() {
    const trust = this.#verifier?.trust;
    return trust === undefined || checkpointIn(trust) ? undefined : genesisIn(trust);
  }

  /** `max_ms` limits the age of a header for which no height was requested. @type {(node: Target, max_ms: number) => CheckedNode} */
  #checked(node, max_ms) {
    /** @type {CheckedNode['verifyHeader']} */
    const verifyHeader = async (answer, height, past) => {
      const header = (await this.#verifying()?.verifyHeader(node, answer, height, past)) ?? null;
      if (height == null && !this.#spaceFollowers.includes(`${node}`)) await checkAge(node, header ?? answer.header, max_ms);
      return header;
    };
    return { node, verifyHeader };
  }

  /** Reads an answer about the present that no proof covers. @type {(options: Fresh, path: string) => Promise<any>} */
  #readUnproven({ minHeight, maxAge }, path) {
    return this.#read({ minHeight }, async (from) => {
      const answer = await request(from.node, path);
      await this.#checkAgeAt(from, { maxAge }, answer.height);
      return answer;
    });
  }

  /** @type {(id: string, options: Fresh, read: (from: CheckedNode, id: string, verify: boolean) => Promise<any>) => Promise<any>} */
  #lookUp(id, options, read) {
    checkOptions(options, FRESH);
    const { minHeight, maxAge } = options;
    const digits = digitsOf('the id of a transaction', id, /^[0-9a-f]{8,64}$/);
    const readFrom = (/** @type {CheckedNode} */ from) =>
      read(from, digits, this.#verifying() !== undefined).catch((error) => this.#failIfCurrent(from, options, error));
    return this.#read({ minHeight, maxAge }, readFrom, ({ height }) => (height ? Infinity : null));
  }

  /** @type {(path: string | null, name: import('./state.js').Name, at: AtHeight) => Promise<any>} */
  #entry(path, name, at) {
    return this.#readState(at, (ask) => ask((from, height) => readEntry(from, path, name, height)));
  }

  /**
   * An entry that is missing in the latest state of one node is read again from the nodes that are ahead, the newest first.
   * @type {<T>(at: AtHeight, read: (ask: import('./references.js').AskState) => Promise<T>) => Promise<T>}
   */
  #readState(at, read) {
    return read(this.#askState(at)).catch(async (error) => {
      if (at.height != null || AT_ONE_NODE in Object(at) || this.nodes.length === 1 || !isAbsence(error)) throw error;
      const { height } = error.details;
      const wanted = { minHeight: height + 1, heightOf: (/** @type {any} */ answer) => answer.height };
      for (const node of await newerNodes(this.nodes.map((url) => this.endpoint(url)), height)) {
        try {
          return await read((ask) => this.#freshness.askOne(node, wanted, () => ask(this.#checked(node, this.#maxAgeIn(at)))));
        } catch (other) {
          if (other instanceof TintypeError && isAbsence(other)) throw other;
        }
      }
      throw error;
    });
  }

  /** @type {(at: AtHeight) => import('./references.js').AskState} */
  #askState(at) {
    checkOptions(at, ['height', ...FRESH]);
    const { height } = at;
    return (read) => this.#read(at, (from) => read(from, height));
  }

  /**
   * @type {(path: string | null, list: 'accounts' | 'spaces' | 'records', space: string, page:
   *   PageOptions) => Promise<any>}
   */
  async #page(path, list, space, page) {
    checkOptions(page, ['height', ...FRESH, 'after', 'limit']);
    const { height, after, limit } = page;
    return this.#read(page, (from) => readPage(from, path, list, space, { height, after, limit }));
  }
}
