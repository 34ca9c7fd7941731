// Sends the transactions of one account through several nodes, any of which may fail at any time.
//
// Each transaction is applied once:
// - The sender chooses the nonces. The chain accepts one transaction for each nonce.
// - If a node does not answer, the same signed bytes go to the next one. The chain can have them only once.
// - Only a well-formed verdict about the transaction counts as an answer. All else may hide that it
// is committed.
// - A transaction is signed again only if no block has it and none ever will: no node has kept it, another transaction used its nonce, or
//   its last valid height has passed.
// - `not_found` says that the nonce was used in a block that the node lacks. That block may have the
//   transaction, so it is never signed again.
// - Signatures are salted. So equal operations of two programs are two transactions, even with the
//   same nonce.
// - Only a block shows what became of a transaction. If the client has a genesis or a block to trust, it verifies that block.

import { isDenied } from './endpoint.js';
import { invalid, TintypeError } from './error.js';
import { operation, withText } from './formats.js';
import { request } from './http.js';
import { checkFields, hasAll, isMapped, malformed, typeOf } from './input.js';
import { Key } from './keys.js';
import { failureOf, PROGRAM_FAILED, REFERENCE_USED, referenceIn, REFERENCES_PROTOCOL, withSalt } from './meaning.js';
import { MixUps } from './mix-ups.js';
import { FirstResult, unknownResult, withUpgradeAdvice } from './once.js';
import { checkOperations, inOperation } from './operations.js';
import { programFailure } from './programs.js';
import { warnOfMissingReference } from './references.js';
import { signTransaction } from './transaction.js';
import { errorOf, INVALID, isVerdict, post, unclear } from './verdicts.js';
import { SendWindow } from './window.js';

/** @typedef {import('./once.js').CommittedOnce} CommittedOnce */
/** @typedef {{ timeout_ms?: number | string, reference?: string | null, memo?: string | null }} SendOptions */
/** @typedef {import('./formats.js').Operation} Operation */
/** @typedef {import('./formats.js').GivenOperation} GivenOperation */
/** @typedef {{ id: string, height: number, index: number, block_hash: string, verified: boolean, repeated: boolean }} Committed where it is in the chain */
/**
 * A transaction without an outcome. `sent` says whether any node may have it, and `holders` are the nodes that have accepted it.
 * `waits` counts the requests that have waited for its block in vain. `isLate` says
 * that the caller waits no longer, and knows its id. `failure` is the error of one that has failed
 * in a block. `lacking` are the nodes without the block that used its nonce. `unpaid` counts the
 * refusals for its fee or its key. `isFiller` says that it only uses a nonce for which later ones wait,
 * or its caller if `isAwaited`.
 * @typedef {{ operations: Operation[], bare: import('./operations.js').Bare[], resolve: (committed:
 *   Committed) => void, reject: (error:
 *   TintypeError) => void, nonce: number, signed?: import('./transaction.js').Signed, sent: boolean,
 *   bytes?: number, holders?: Set<string>, waits?: number, isLate?: boolean, lacking?: Set<string>, first?: FirstResult,
 *   failure?: TintypeError, last_valid?: number, unpaid?: number, isFiller?: boolean, isAwaited?: boolean }} Pending
 */

/** The codes of limits that validators can change. A node may have accepted the transaction before. */
const OVER_LIMIT = /^(too_large|operation_count|out_of_bounds)$/;
/** The codes that count once each node has had a turn: one that is behind may not know of the money or the new key. */
const OF_ACCOUNT = /^(insufficient_for_fee|wrong_key)$/;
/** The codes of transactions that the node did not keep, but that may be accepted later. After other codes it may have kept them. */
const NOT_KEPT = /^(nonce_taken|stale_nonce|future_nonce|expired|unknown_account|wrong_chain|pool_full|sender_full|not_followed|insufficient_for_fee|wrong_key)$/;
/** The codes of errors that rarely pass. If all nodes have one, the sender tries only for some seconds. */
const LASTING = /^(unknown_account|wrong_chain|verification_failed|forbidden|unauthorized)$/;
const LASTING_FAILURES_MAX = 8;
/** Attempts until nodes that do not answer no longer count, if all others refuse the caller. They take half a minute. */
const DENIALS_MAX = 35;

/** Transactions on their way at the same time. Nodes accept 4096 of one account. */
const IN_FLIGHT_MAX = 2000;
/** The bytes of a signed transaction without operations. */
const FRAME_BYTES = 152;
/** A large transaction needs time on slow links. For each so many bytes, its node gets 5 s more before the next one is tried. */
const BYTES_PER_WAIT = 80_000;
/** References that are looked up at the same time. Each takes a connection. */
const LOOKUPS_MAX = 16;
/** Hex digits in one request, before its last transaction. By default, nginx passes on 1 MiB. */
const REQUEST_DIGITS_MAX = 480_000;
/** Hex digits of a transaction. Larger ones would not fit into a request. */
const TRANSACTION_DIGITS_MAX = 2 ** 21;
/**
 * For how many blocks a transaction is valid, in addition to a random number. Before protocol 11,
 * only that number tells two equal payments of a device apart. This covers all steps of a long transaction.
 */
const VALID_BLOCKS = 300;
/** Without a `timeout_ms`, a call ends when no transaction of the sender has got into a block for this long. */
const TIMEOUT_MS = 60_000;
/** A timer for a longer time fires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;

// TypeScript drops the comments of an overloaded method, so the class has that of `send`.
/**
 * `send` sends a transaction, and waits until it is in a block. Either all of its operations are applied, or none. Calls need not wait for each
 * other, and take effect in their order.
 *
 * After an error, nothing was applied. An error with the code `timeout` and `details.id` is the
 * exception: the transaction may still be applied until the height `details.last_valid`. The
 * sender goes on with it, unless `details.reason` says why the nodes do not have it.
 *
 * The chain applies a `reference` once for the account. After any error or crash, send it again: a repeat returns the first result.
 * With other operations, the error is `reference_used`. After any `timeout`, the reference may be applied.
 */
export class Sender {
  #client;
  #key;
  /** @type {Pending[]} oldest first */
  #pending = [];
  #running = false;
  #window = new SendWindow();
  /** When a transaction was last found in a block. */
  #advancedAt = -Infinity;
  #mixUps;
  /** How many transactions were given up before a node had them. */
  #givenUp = 0;
  /** Why the last attempt failed. @type {TintypeError | undefined} */
  #trouble;
  /** @type {string | undefined} the id of the chain, which never changes, even if a URL leads to a node of another one */
  #chain;

  /**
   * @param {import('./client.js').Client} client
   * @param {import('./keys.js').Key} key
   */
  constructor(client, key) {
    checkKey(key);
    this.#client = client;
    this.#mixUps = new MixUps(client);
    this.#key = key;
  }

  /**
   * @overload
   * @param {GivenOperation | GivenOperation[]} operations
   * @param {SendOptions & { reference: string | null | undefined }} options
   * @returns {Promise<CommittedOnce>}
   */
  /**
   * @overload
   * @param {GivenOperation | GivenOperation[]} operations
   * @param {{ timeout_ms?: number | string, memo?: string | null }} [options] `memo` is for the last operation
   * @returns {Promise<Committed>}
   */
  /**
   * @param {GivenOperation | GivenOperation[]} operations
   * @param {SendOptions} [options]
   * @returns {Promise<CommittedOnce>}
   */
  async send(operations, options = {}) {
    const timeout_ms = isMapped(arguments) ? undefined : timeoutOf(options, arguments.length);
    const checked = checkOperations(operations, this.#key.seed, options);
    warnOfMissingReference(options);
    const digits = checked.operations.map(operation.write).join('').length;
    if (digits > TRANSACTION_DIGITS_MAX) {
      throw new TintypeError('too_large', 'a transaction has at most 1 MiB', 'split it into smaller transactions');
    }
    const first = referenceIn(checked.operations) ? new FirstResult(this.#client, this.#key.address, checked.operations) : undefined;
    /** @type {any} */
    let timer;
    return new Promise((resolve, reject) => {
      /** @type {Pending} */
      const item = { ...checked, first, resolve, reject, nonce: -1, sent: false, bytes: FRAME_BYTES + digits / 2 };
      /** @type {TintypeError | undefined} */
      let failure;
      if (first) item.reject = (error) => failure ?? first.after((failure = error), this.#chain).then(resolve, reject);
      // Nodes that do not answer must not keep the caller waiting for longer.
      const timeOut = () => {
        const left_ms = this.#advancedAt + TIMEOUT_MS - performance.now();
        if (timeout_ms === undefined && left_ms > 0 && !failure) {
          timer = setTimeout(timeOut, left_ms);
          return;
        }
        if (!failure) this.#timeOut(item);
        if (failure) reject(unknownResult(failure));
      };
      const limit_ms = timeout_ms ?? TIMEOUT_MS;
      if (limit_ms <= TIMER_MAX_MS) timer = setTimeout(timeOut, limit_ms);
      this.#pending.push(item);
      this.#run();
    }).finally(() => clearTimeout(timer));
  }

  /**
   * Calls a method of a program, like `send`, and returns its receipt. If the program fails, the error has the code `program_failed`.
   * @param {string} program
   * @param {string} method
   * @param {unknown} [given] the arguments
   * @param {SendOptions & { amount?: number | bigint | string }} [options] `amount` is paid to the program
   */
  async call(program, method, given, { amount, ...options } = {}) {
    const { id, repeated } = await this.send({ kind: 'call', program, method, arguments: given, amount }, options);
    const receipt = await this.#client.receipt(id).catch(({ message }) => {
      const help = 'do not send a new one: ask for `client.receipt(id)`';
      throw new TintypeError('timeout', `transaction ${id} is committed, but its receipt cannot be read: ${message}`, help, { id, status: 'committed' });
    });
    return { ...receipt, ...(options.reference != null && { repeated }) };
  }

  async #run() {
    if (this.#running) return;
    this.#running = true;
    this.#window = new SendWindow();
    for (let failures = 0; this.#pending.length > 0;) {
      try {
        await this.#client.ask((node) => this.#advance(node));
        failures = 0;
        this.#trouble = undefined;
      } catch (/** @type {any} */ error) {
        failures++;
        const isLasting = error.details.codes?.every((/** @type {string} */ code) => LASTING.test(code));
        this.#trouble = error;
        if (isLasting && failures >= LASTING_FAILURES_MAX) {
          for (const item of this.#pending.filter(({ sent }) => !sent)) this.#giveUp(item, error);
        }
        if (isDenied(error.code) && (error.details.codes?.every(isDenied) || failures >= DENIALS_MAX)) this.#endAll(error);
        if (this.#pending.length === 0) break;
        const pause_ms = Math.min(1000, 10 * 2 ** failures) * (0.5 + Math.random());
        await new Promise((resolve) => setTimeout(resolve, pause_ms));
      }
    }
    this.#running = false;
  }

  /** Ends all transactions, because no node will take them or say what became of them. @type {(error: TintypeError) => void} */
  #endAll(error) {
    for (const item of this.#pending.splice(0)) item.reject(item.sent ? undecided(item, error.message, error.code) : error);
  }

  /** Gives a node what it does not have yet, and waits for the next block with a transaction. @type {(node: string) => Promise<void>} */
  async #advance(node) {
    await this.#sign();
    await this.#submit(node);
    const oldest = this.#pending.find((item) => item.signed && item.holders?.has(node));
    // It may wait for a nonce that is not signed yet.
    if (!oldest || this.#pending.some((item) => item.isFiller && !item.signed)) return;
    const id = oldest.signed?.id;
    // A node that has lost this one may have lost the later ones, too. It gets them again, and then says why.
    const forget = () => this.#pending.forEach((item) => item.holders?.delete(node));
    const answer = await request(this.#client.endpoint(node), `/v1/transactions/${id}?wait=5`).catch((error) => {
      if (error.code !== 'unreachable') forget();
      throw error;
    });
    const isPending = answer?.id === id && answer.status === 'pending';
    if (!isPending && !answer?.height) forget();
    if (!isVerdict(answer, id)) throw unclear(node);
    if (answer.height) return this.#settle(node, answer.height);
    if (!isPending) return;
    oldest.waits = (oldest.waits ?? 0) + 1;
    if (oldest.waits * BYTES_PER_WAIT > Number(oldest.bytes)) throw new TintypeError('unreachable', `${node} has no new block with the transaction`);
  }

  /** The transactions that may be in flight: the oldest few seconds of work, and those that have had a nonce. */
  #inWindow() {
    let room = this.#window.limit;
    return this.#pending.slice(0, IN_FLIGHT_MAX).filter(({ nonce, bytes = 0 }) => {
      const fits = room > 0 || nonce >= 0;
      room -= bytes;
      return fits;
    });
  }

  /** Signs the transactions that no node has, with the lowest free nonces. */
  async #sign() {
    this.#pending = this.#pending.filter((item) => !item.isFiller || item.signed || item.isAwaited || this.#sentAfter(item).length > 0);
    if (this.#inWindow().every((item) => item.signed)) return;
    const { address } = this.#key;
    // The client reads its own writes, so this nonce is after those of all settled transactions.
    const account = await this.#client.account(address).catch(async (error) => {
      if (error.code !== 'not_found') throw error;
      const found = await this.#client.chain();
      if (this.#chain && found !== this.#chain) {
        const message = `the nodes run another chain, ${found.slice(0, 12)}, and this sender signs for ${this.#chain.slice(0, 12)}`;
        throw new TintypeError('wrong_chain', message, 'create a new client and sender for that chain');
      }
      throw new TintypeError(
        'unknown_account',
        `account ${address} does not exist`,
        'the first transfer to an address creates its account',
      );
    });
    const chain = (this.#chain ??= await this.#client.chain());
    const key = this.#key;
    // A program may have its own way to sign, such as a device.
    const canSalt = key.sign === Key.prototype.sign;
    const addsSalt = !canSalt && (await this.#client.get('/v1/light/latest')).header.protocol_version >= REFERENCES_PROTOCOL;
    const checked = await this.#refuseMixUps();
    await this.#endRepeats([...checked]);
    const unsigned = this.#pending.filter((item) => checked.has(item));
    const taken = new Set(this.#pending.map((item) => item.signed && item.nonce));
    let { nonce } = account;
    const signer = canSalt ? { publicKey: key.publicKey, signsFor: key.signsFor, sign: key.signSalted.bind(key) } : key;
    const sign = (/** @type {Pending} */ item) => {
      while (taken.has(nonce)) nonce++;
      item.nonce = nonce++;
      const last_valid = (item.last_valid = account.height + VALID_BLOCKS + Math.floor(Math.random() * 16384));
      return signTransaction(signer, { chain, nonce: item.nonce, last_valid, operations: addsSalt ? withSalt(item.operations) : item.operations });
    };
    const count = this.#givenUp;
    const signed = await Promise.all(unsigned.map(sign));
    // One that has timed out meanwhile would leave a gap in the nonces.
    if (count === this.#givenUp) unsigned.forEach((item, index) => Object.assign(item, { signed: signed[index], holders: new Set(), waits: 0 }));
  }

  /**
   * Refuses the transactions to be signed next in which hex is of the wrong kind, and returns the
   * others.
   */
  async #refuseMixUps() {
    const items = new Set(this.#inWindow().filter((item) => !item.signed));
    const errors = await this.#mixUps.find([...items].flatMap(({ bare }) => bare));
    for (const item of items) {
      const wrong = item.bare.find((bare) => errors.has(bare));
      const error = wrong && errors.get(wrong);
      if (error) this.#giveUp(item, inOperation(error, wrong.index, item.operations.length));
      item.bare = [];
    }
    return items;
  }

  /**
   * Ends the unsigned transactions whose references are applied, unless later ones wait for their nonces.
   * @type {(items: Pending[]) => Promise<void>}
   */
  async #endRepeats(items) {
    const open = items.filter((item) => item.first && !item.isFiller && (item.nonce < 0 || this.#sentAfter(item).length === 0));
    while (open.length > 0) {
      const some = open.splice(0, LOOKUPS_MAX);
      const found = await Promise.all(some.map(({ first }) => first?.find()));
      for (const item of some.filter((_, at) => found[at])) this.#giveUp(item, errorOf({}, REFERENCE_USED));
    }
  }

  /** @type {(node: string) => Promise<void>} */
  async #submit(node) {
    let digits = 0;
    const batch = this.#pending.filter((item) => {
      if (!item.signed || item.holders?.has(node) || digits > REQUEST_DIGITS_MAX) return false;
      digits += item.signed.transaction.length;
      return true;
    });
    if (batch.length === 0) return;
    const isNew = batch.map((item) => !item.sent);
    for (const item of batch) item.sent = true;
    const { answers, redirected } = await post(this.#client.endpoint(node), batch).catch((error) => {
      // A node checks the token before it reads the request.
      if (isDenied(error.code) && !error.details.redirected) batch.forEach((item, index) => (item.sent = !isNew[index]));
      throw error;
    });
    // Whoever redirected the request may also have passed it on.
    if (redirected) isNew.fill(false);
    const heights = new Set();
    /** @type {any} */
    let refusal;
    batch.forEach((item, index) => {
      const { status, height } = answers[index];
      if (height) heights.add(height);
      else if (status === 'pending') item.holders?.add(node);
      else if (!this.#refused(item, node, answers[index], isNew[index] && status === 'failed')) refusal = answers[index];
    });
    for (const height of heights) await this.#settle(node, height);
    if (refusal) throw errorOf(refusal, refusal.code);
  }

  /**
   * Handles a refusal, and returns whether it has ended the transaction. `isFirst` says that no node
   * has ever had it.
   * @type {(item: Pending, node: string, answer: any, isFirst: boolean) => boolean}
   */
  #refused(item, node, answer, isFirst) {
    const { code } = answer;
    if (code === 'not_found') return this.#endIfPruned(item, node);
    item.unpaid = OF_ACCOUNT.test(code) ? (item.unpaid ?? 0) + 1 : item.unpaid;
    const isUnpaid = OF_ACCOUNT.test(code) && Number(item.unpaid) >= this.#client.nodes.length;
    if (isUnpaid || INVALID.test(code)) {
      const mayBeHeld = !isFirst && (isUnpaid || OVER_LIMIT.test(code));
      const why = String(answer.message).split('; it may still be')[0];
      const { nonce, reject } = item;
      const [failed, open] = [withUpgradeAdvice(errorOf(answer, code), item.operations), undecided(item, why, code)];
      if (mayBeHeld && !isUnpaid) {
        // It has failed for certain as soon as a transfer of nothing has used its nonce.
        Object.assign(item, { isAwaited: true, resolve: () => reject(item.nonce === nonce ? failed : open), reject: () => reject(open) });
      } else reject(mayBeHeld ? open : failed);
      // If not even a transfer of nothing can be paid, the nonce stays unused.
      const stuck = item.isFiller ? this.#sentAfter(item) : [];
      for (const other of stuck) {
        other.reject(undecided(other, `it waits for a nonce that the sender cannot ${code === 'wrong_key' ? 'sign' : 'pay'} for: ${why}`, code));
        this.#remove(other);
      }
      this.#drop(item, !!item.isFiller);
      return true;
    }
    // The first two cannot be in any later block either, whichever nodes have them.
    const isGone = code === 'stale_nonce' || code === 'expired' || (isFirst && NOT_KEPT.test(code));
    // A caller that looks up the id would not find a transaction that was signed again.
    if (isGone && (item.isLate || item.isFiller)) this.#drop(item, code === 'stale_nonce');
    else if (isGone) Object.assign(item, { signed: undefined, sent: false });
    return false;
  }

  /** The transactions with later nonces that nodes may have. @type {(item: Pending) => Pending[]} */
  #sentAfter(item) {
    return this.#pending.filter((other) => other.sent && other.nonce > item.nonce);
  }

  /**
   * Notes that a node lacks the block that used a transaction's nonce. If all do, or the caller
   * waits no longer, the transaction ends undecided, so that it does not hold up later ones.
   * @type {(item: Pending, node: string) => boolean}
   */
  #endIfPruned(item, node) {
    const lacking = (item.lacking ??= new Set()).add(node);
    if (!item.isLate && !this.#client.nodes.every((other) => lacking.has(other))) return false;
    const id = item.signed?.id;
    const message = `transaction ${id} may be committed, so do not send a new one: no node has the block that used its nonce`;
    const details = { id, status: 'unknown', last_valid: item.last_valid, reason: 'not_found' };
    item.reject(new TintypeError('timeout', message, 'look it up on a node that keeps more blocks, or check its effects', details));
    this.#remove(item);
    return true;
  }

  /** Tells those who wait for a transaction in this block what became of it. @type {(node: string, height: number) => Promise<void>} */
  async #settle(node, height) {
    const { transactions, outcomes, hash, time, verified } = await this.#client.block(height);
    const positions = new Map(transactions.map((id, index) => [id, index]));
    const settled = this.#pending.filter((item) => item.signed && positions.has(item.signed.id));
    if (settled.length === 0) throw invalid('the transaction is not in this block');
    this.#client.noteWrite({ chain: this.#chain, height, hash, time });
    this.#window.record(settled.reduce((sum, { bytes = 0 }) => sum + bytes, 0));
    this.#advancedAt = performance.now();
    for (const item of settled) {
      const id = /** @type {string} */ (item.signed?.id);
      const index = /** @type {number} */ (positions.get(id));
      const committed = { id, height, index, block_hash: hash, verified };
      this.#remove(item);
      if (outcomes[index] === 'applied') item.resolve({ ...committed, repeated: false });
      else item.failure = errorOf({}, outcomes[index], committed);
    }
    const failed = settled.filter(({ failure }) => failure);
    if (failed.length === 0) return;
    // Sent again, they are answered with the reasons.
    const { answers } = await post(this.#client.endpoint(node), failed).catch(() => ({ answers: [] }));
    failed.forEach(({ failure, reject, operations }, index) => {
      const { code, details } = /** @type {TintypeError} */ (failure);
      const error = errorOf(answers[index]?.code === code ? answers[index] : {}, code, details);
      if (failureOf(code, operations.map((one) => withText({ ...one }))) === PROGRAM_FAILED) this.#withReceipt(error).then(reject);
      else reject(error);
    });
  }

  /** Only its receipt says whether a program has failed, and why. @type {(error: TintypeError) => Promise<TintypeError>} */
  async #withReceipt(error) {
    const receipt = await this.#client.receipt(error.details.id).catch(() => null);
    return receipt?.error ? programFailure(receipt, error.details) : error;
  }

  /**
   * Drops a transaction that is in no block. Nodes may have later ones, which wait until its nonce is used. So unless `isNonceSettled`, the
   * nonce is used for a transfer of nothing, as long as there are such.
   * @type {(item: Pending, isNonceSettled: boolean) => void}
   */
  #drop(item, isNonceSettled) {
    if (isNonceSettled && item.isAwaited) item.reject(undecided(item, 'its nonce is used'));
    if (isNonceSettled) return this.#remove(item);
    const nothing = { kind: 'transfer', to: this.#key.address, amount: 0 };
    Object.assign(item, { operations: [nothing], signed: undefined, sent: false, isLate: false, isFiller: true, unpaid: 0 });
  }

  /** @type {(item: Pending) => void} */
  #remove(item) {
    this.#pending = this.#pending.filter((other) => other !== item);
  }

  /**
   * Gives up a transaction that no node has.
   * @type {(item: Pending, error: TintypeError) => void}
   */
  #giveUp(item, error) {
    item.reject(error);
    this.#remove(item);
    this.#givenUp++;
    // Later ones would wait for its nonce.
    if (item.signed) for (const other of this.#pending) if (!other.sent) other.signed = undefined;
  }

  /** Tells a caller that it has waited long enough. @type {(item: Pending) => void} */
  #timeOut(item) {
    if (item.failure) return item.reject(item.failure);
    const why = this.#trouble?.message ?? 'no node has answered in time';
    if (!item.sent) return this.#giveUp(item, new TintypeError('timeout', `no node has the transaction: ${why}`, 'check the nodes, and send it again'));
    item.isLate = true;
    item.reject(undecided(item, why));
  }
}

/**
 * The error for a transaction that may still be committed. Programs know such an error by its code,
 * so a node's code is its `reason`.
 * @type {(item: Pending, why: string, reason?: string) => TintypeError}
 */
function undecided({ signed, last_valid }, why, reason) {
  const id = signed?.id;
  const message = `transaction ${id} may still be committed until height ${last_valid}, so do not send a new one: ${why}`;
  const details = { id, status: 'unknown', last_valid, ...(reason && { reason }) };
  return new TintypeError('timeout', message, 'look it up later with `client.transaction(id)`', details);
}

/** Refuses all but a key, or something that signs like one. @type {(key: any) => void} */
export function checkKey(key) {
  if (typeof key?.sign !== 'function') throw malformed(`a sender needs a Key, not ${typeOf(key)}`, 'use `await Key.import(text)`');
}

/**
 * Checks the arguments of `send` after the first one.
 * @type {(options: any, count: number) => number | undefined}
 */
function timeoutOf(options, count) {
  if (count > 2 || Array.isArray(options) || options?.kind !== undefined) {
    throw malformed('send takes its operations as one argument', 'put them into an array: send([first, second])');
  }
  // Released programs pass further options, but a misspelt reference must not be ignored.
  const isMisspelt = Object.keys(options ?? {}).some((name) => name !== 'reference' && /^ref\w*[cs]e$/i.test(name));
  if (isMisspelt || !hasAll(options, ['timeout_ms'])) checkFields('the options', options, ['timeout_ms', 'reference', 'memo']);
  const { timeout_ms } = options;
  if (timeout_ms === undefined) return undefined;
  const time = typeof timeout_ms === 'string' && timeout_ms.trim() ? Number(timeout_ms) : timeout_ms;
  // What is left until a deadline may be negative.
  if (typeof time === 'number' && !Number.isNaN(time)) return Math.max(time, 0);
  throw malformed('timeout_ms is not a number', 'give milliseconds, or Infinity');
}
