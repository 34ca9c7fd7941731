// Reads the chain from several nodes, and verifies the answers.
// The file is long because it is one public class, with a method for each kind of read.

import { cachedBlocks, checkedBlock } from './block.js';
import { mostTelling, newerNodes } from './choice.js';
import { Endpoint, endpointsOf } from './endpoint.js';
import { readEntry, readPage, source } from './entries.js';
import { invalid, TintypeError } from './error.js';
import { follow } from './events.js';
import { Freshness } from './freshness.js';
import { hasCryptography } from './hash.js';
import { toHex } from './hex.js';
import { despitePruning, joinPages } from './history.js';
import { escape, genesisIn, query, request } from './http.js';
import { readIdentity } from './identity.js';
import { asRequest, checkOptions, hasAll, isMapped, unicode } from './input.js';
import { rangeQuery, readRange } from './key-range.js';
import { checkpointIn, headerHash, LightClient, trustBlock, trustGenesis } from './light.js';
import { usesPrograms, withFacts } from './meaning.js';
import { addressOrPrefix, digitsOf, historyOf, isPrefix, pathOf } from './paths.js';
import { contradicts, headOf } from './position.js';
import { concernsByProgram, methodName, programAddress, programFailure, programName, programsAmong, queryArguments, receiptIn, withExactJson } from './programs.js';
import { AT_ONE_NODE, isAbsence, readReference, readUnit } from './references.js';
import { readerOf, saveProof } from './save-proof.js';
import { checkKey, Sender } from './sender.js';
import { momentText, readStatement } from './statement.js';
import { asExecuted, concerns, isInBlock, readContent } from './transaction.js';

/** @typedef {import('./endpoint.js').Target} Target */
/** @typedef {{ height: number, state_root: string, verified: boolean }} Source the state that an answer comes from */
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
 * @typedef {{ minHeight?: number }} Fresh `minHeight` refuses answers from a state before this
 *   height
 */
/** @typedef {{ height?: number, minHeight?: number }} AtHeight */
/** @typedef {AtHeight & { after?: string | null, limit?: number }} PageOptions `after` is `next_after` of the page before */

/** @typedef {import('./programs.js').Receipt} Receipt */
/** @typedef {import('./movements.js').Movement} Movement */
/** @typedef {Partial<import('./movements.js').MovementFacts>} MovementFacts */
/** @typedef {import('./statement.js').Statement} Statement */
/** @typedef {import('./statement.js').StatementLine} StatementLine */

/** The paths that answer from the newest state, unless they name a height. */
const STATE_PATH = /^\/v1\/(accounts|spaces|validators|parameters|members)\b(?!.*[?&]height=)/;

/** Reads one chain. If a node does not answer, lacks the data, or answers wrongly, the next one is asked. */
export class Client {
  #trust;
  /** @type {Promise<LightClient> | undefined} */
  #light;
  /** @type {Map<string, Sender>} */
  #senders = new Map();
  #blockAt = cachedBlocks((height) => this.block(height));
  #minHeight;
  #endpoints;
  #freshness = new Freshness(this, (node, head, written) => this.#hasGoneBack(node, head, written));

  /**
   * @param {string | URL | (string | URL)[]} [nodes] URLs of nodes. By default the one that the
   *   page comes from. A `USER:PASSWORD@` in one is for its proxy
   * @param {Fresh & { trust?: string, token?: import('./endpoint.js').Tokens | null }} [options] `trust` is the text of the genesis
   *   file, or a block as `HEIGHT:HASH`. Answers are verified from there on. Without it, nothing is verified. `token` is
   *   that of the only node, or an object with one for each URL
   */
  constructor(nodes = '', options = {}) {
    checkOptions(options, hasAll(options, ['trust']) ? ['trust', 'minHeight'] : ['trust', 'token', 'minHeight']);
    const { trust, token, minHeight } = options;
    this.#endpoints = asRequest(() => endpointsOf([nodes].flat(), token));
    this.nodes = this.#endpoints.map(({ url }) => url);
    this.#trust = trust == null ? undefined : asRequest(() => unicode('trust', trust).trim());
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
    if (!this.#canVerify()) return true;
    // The newest verified header may be one of the lost blocks.
    this.#light = undefined;
    const header = await this.#verifyHeader(node, await request(node, `/v1/light/${height}`), { height });
    return header !== null && contradicts(written, { ...header, hash: await headerHash(header) });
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
    checkOptions(options, ['minHeight']);
    return { ...(await this.#askFresh({ minHeight: options.minHeight }, (node) => request(node, '/v1/members'))), verified: false };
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
   * This does not cover payment lists, which record a reference only with `tx pay --reference-column`.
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
    return this.#askFresh(options, async (node) => {
      const answer = await request(node, `${path}/range${keys}`).catch(async (error) => {
        // This proves that there is no such space.
        if (error.details.absence) await this.space(space, { height });
        throw error;
      });
      const header = await this.#verifyHeader(node, answer, { height });
      const page = await readRange(answer, header?.state_root, space, options);
      return { height: answer.height, state_root: answer.state_root, verified: false, ...source(header), ...page };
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
    const { value, height, state_root, verified } = await this.record(`program/${address}`, 'program', at).catch((error) => {
      throw error.code === 'not_found' ? new TintypeError(error.code, `there is no program ${name}`, 'check its name', error.details) : error;
    });
    return { name, address, ...JSON.parse(`${value}`), height, state_root, verified };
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
   * @returns {Promise<Source & Pick<Receipt, 'result' | 'fuel' | 'events'>>}
   */
  async query(program, method, given, options = {}) {
    checkOptions(options, ['caller', 'minHeight']);
    const path = asRequest(() => {
      const caller = options.caller == null ? null : readIdentity('tt', options.caller, 'caller');
      return `/v1/programs/${programName(program)}/query/${methodName(method)}${query({ arguments: queryArguments(given), caller })}`;
    });
    const { error, ...answer } = await this.#askFresh(options, (node) => request(node, path));
    if (error) throw programFailure({ error, fuel: answer.fuel }, { height: answer.height });
    return { ...withExactJson(answer), verified: false };
  }

  /**
   * The result, events and fuel of a transaction with programs. Its block proves them.
   * @returns {Promise<Receipt & { height: number, verified: boolean }>}
   */
  async receipt(/** @type {string} */ id, /** @type {Fresh} */ options = {}) {
    /** @type {any} */
    const { id: full, height, block_hash, operations, verified } = await this.transaction(id, options);
    if (!height || (operations && !usesPrograms(operations))) {
      throw new TintypeError('not_found', `the transaction has no receipt: ${height ? 'it uses no program' : 'it is in no block'}`);
    }
    const { transactions } = await this.#blockAt(height, block_hash);
    return this.ask(async (url) => {
      const node = this.endpoint(url);
      const { receipt } = await request(node, `/v1/transactions/${full}`);
      const page = await readContent(await request(node, `/v1/transactions/${escape(receipt.page)}`));
      return { ...receiptIn(page, transactions, full), height, verified };
    });
  }

  /**
   * A block by its height or hash.
   * @param {number | string} [name]
   * @param {Fresh & { details?: boolean }} [options]
   * @returns {Promise<Block>}
   */
  async block(name = 'latest', options = {}) {
    if (isMapped(arguments)) options = {};
    checkOptions(options, ['details', 'minHeight']);
    const { details, minHeight } = options;
    name = digitsOf('a block', `${name}`, /^(latest|\d{1,20}|[0-9a-f]{8,64})$/);
    const read = async (/** @type {Target} */ node) => {
      const answer = await request(node, `/v1/blocks/${name}${query({ details })}`);
      const header = await this.#verifyHeader(node, answer, { past: name !== 'latest' });
      return checkedBlock(answer, header, name, details);
    };
    return this.#askFresh({ minHeight }, read, ({ height }) => (name === 'latest' ? height : Infinity));
  }

  /** @returns {Promise<TransactionStatus>} */
  async transaction(/** @type {string} */ id, /** @type {Fresh} */ options = {}) {
    if (isMapped(arguments)) options = {};
    checkOptions(options, ['minHeight']);
    id = digitsOf('the id of a transaction', id, /^[0-9a-f]{8,64}$/);
    const read = async (/** @type {Target} */ node) => {
      const { receipt: _, outcome: _outcome, ...answer } = await readContent(await request(node, `/v1/transactions/${id}`));
      if (!answer.height || !this.#canVerify()) return { ...answer, verified: false };
      const block = await this.#blockAt(answer.height, answer.block_hash);
      const { height, hash, time, transactions, outcomes } = block;
      const index = transactions.indexOf(answer.id);
      if (index < 0 || !answer.id.startsWith(id)) throw invalid('the transaction is not in this block');
      const code = outcomes[index] === 'applied' ? null : outcomes[index];
      return withFacts({ ...asExecuted(answer, block), status: code ? 'failed' : 'committed', code, height, block_hash: hash, time, index, verified: true });
    };
    return this.#askFresh({ minHeight: options.minHeight }, read, ({ height }) => (height ? Infinity : null));
  }

  /**
   * The transactions of an account, a space or a record, newest first. `before` is `next` of the page before. Each one is verified with its
   * block, unless `verify` is false. That none is missing is the word of the node. `past` adds the chains that this one continues.
   * What one node lacks comes from the others. With only `space`, `failed` adds the failed calls of its program.
   * @param {{ account: string } | { space: string, key?: string | Uint8Array }} of
   * @param {Fresh & { before?: string | null, limit?: number, verify?: boolean, past?: boolean, failed?: boolean }} [page]
   * @returns {Promise<{ transactions: (TransactionDetail & { verified: boolean })[], next: string | null, from_height: number,
   *   to_height: number, complete: boolean, missing: import('./history.js').Heights[] }>}
   */
  async history(of, page = {}) {
    if (isMapped(arguments)) page = {};
    checkOptions(page, ['before', 'limit', 'verify', 'past', 'failed', 'minHeight']);
    const { verify = true, before, limit, past, failed, minHeight } = page;
    const { account } = /** @type {any} */ (of) ?? {};
    if (isPrefix(account)) of = { ...of, account: (await this.account(account, { minHeight })).address };
    const { subject, read } = historyOf(of);
    // What is before the trusted block cannot be verified.
    const start = verify && this.#canVerify() ? (await this.#startLight()).start.header.height : Infinity;
    const readFrom = despitePruning(async (node, position, signal) => {
      const answer = await read(node, { before: position, limit, past: past || null, failed: failed || null }, signal);
      const transactions = [];
      for (let one of await Promise.all(answer.transactions.map(readContent))) {
        const verified = !start || one.height >= start;
        if (verified) {
          const block = await this.#blockAt(one.height, one.time);
          one = asExecuted(one, block);
          const isAbout = async () => concerns(one, subject) || concernsByProgram(one, { ...subject, failed }, () => this.receipt(one.id));
          if (!isInBlock(one, block) || !(await isAbout())) throw invalid('a transaction does not match its block');
        }
        transactions.push({ ...one, verified });
      }
      return { ...answer, transactions };
    });
    return this.#askFresh({ minHeight }, async (node) => {
      // The index of a history can lag behind the node's blocks.
      const head = before ? 0 : (await headOf(node)).height;
      return joinPages(await readFrom(node, before), { before, limit, head }, this.#others(node), readFrom);
    });
  }

  /**
   * The balance of an account before and after a period, and each change. Both ends are included; by default they are the first and the
   * latest block. If a node lacks a part, the others are asked. Lines that contradict the balances are the error `verification_failed`, and
   * more than a million are `too_large`.
   * @param {string} account
   * @param {import('./statement.js').Moment | null} [since]
   * @param {import('./statement.js').Moment | null} [until]
   * @param {Fresh} [options]
   * @returns {Promise<Statement>}
   */
  async statement(account, since, until, options = {}) {
    if (isMapped(arguments)) since = until = null;
    checkOptions(options, ['minHeight']);
    const { minHeight } = options;
    const period = { since: momentText('since', since), until: momentText('until', until) };
    if (isPrefix(account)) account = (await this.account(account, { minHeight })).address;
    const address = asRequest(() => readIdentity('tt', account, 'the account'));
    const start = this.#canVerify() ? (await this.#startLight()).start.header.height : 0;
    const genesis = this.#canVerify() && start === 0 ? genesisIn(`${this.#trust}`) : undefined;
    const read = async (/** @type {Target} */ node) => {
      // A period that ends at a time does not show whether the node is behind.
      const { height } = await headOf(node);
      const others = this.#others(node).map((other) => this.#checked(other));
      const least = Math.max(Number(minHeight ?? 0), this.#minHeight, this.#freshness.written?.height ?? 0);
      return { height, statement: await readStatement(this.#checked(node), others, { address, ...period, genesis, start }, least) };
    };
    return (await this.#askFresh({ minHeight }, read)).statement;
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
    checkOptions(at, isOfState ? ['height', 'minHeight'] : ['minHeight']);
    const [height, isLatest] = [isOfState ? at.height : undefined, isOfState || ('block' in of && of.block === 'latest')];
    const genesis = this.#trust === undefined || checkpointIn(this.#trust) ? undefined : genesisIn(this.#trust);
    const save = (/** @type {Target} */ node) => saveProof(this.#checked(node), read, height, genesis);
    return (await this.#askFresh({ height, minHeight: at.minHeight }, save, (saved) => (isLatest ? saved.height : Infinity))).text;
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
    return this.#canVerify() ? (await this.#startLight()).start.header.chain : (await this.get('/v1/status')).chain_id;
  }

  #canVerify() {
    return this.#trust !== undefined && hasCryptography();
  }

  /** @type {() => Promise<LightClient>} */
  #startLight() {
    const start = async (trust = '') => {
      const block = checkpointIn(trust);
      if (!block) return trustGenesis(genesisIn(trust));
      return this.ask(async (node) => trustBlock(block.hash, await request(this.endpoint(node), `/v1/light/${block.height}`)));
    };
    this.#light ??= start(this.#trust).then((trusted) => new LightClient(trusted));
    // A node that does not answer now may answer later.
    this.#light.catch(() => (this.#light = undefined));
    return this.#light;
  }

  /**
   * The verified header of an answer, or null if there is nothing to verify it with.
   * @type {(node: Target, answer: any, wanted: { height?: number, past?: boolean }) => Promise<import('./light.js').Header | null>}
   */
  async #verifyHeader(node, { header, certificate }, { height, past }) {
    if (!this.#canVerify()) return null;
    if (!header || !certificate) throw new TintypeError('unverified', 'the answer has no certificate', 'ask for another height');
    const light = await this.#startLight();
    const verified = await light[past ? 'verifyWithPast' : 'verify'](header, certificate, (needed, query = '') => request(node, `/v1/light/${needed}${query}`));
    if (height != null && Number(height) !== verified.height) throw invalid('it is for another height than requested');
    return verified;
  }

  /** @type {(node: Target) => import('./entries.js').CheckedNode} */
  #checked(node) {
    return { node, verifyHeader: (answer, height, past) => this.#verifyHeader(node, answer, { height, past }) };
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
          return await read((ask) => this.#freshness.askOne(node, wanted, () => ask(this.#checked(node))));
        } catch (other) {
          if (other instanceof TintypeError && isAbsence(other)) throw other;
        }
      }
      throw error;
    });
  }

  /** @type {(at: AtHeight) => import('./references.js').AskState} */
  #askState(at) {
    checkOptions(at, ['height', 'minHeight']);
    const { height } = at;
    return (read) => this.#askFresh(at, (node) => read(this.#checked(node), height));
  }

  /**
   * @type {(path: string | null, list: 'accounts' | 'spaces' | 'records', space: string, page:
   *   PageOptions) => Promise<any>}
   */
  async #page(path, list, space, page) {
    checkOptions(page, ['height', 'minHeight', 'after', 'limit']);
    const { height, after, limit } = page;
    return this.#askFresh(page, (node) => readPage(this.#checked(node), path, list, space, { height, after, limit }));
  }
}
