// The calls of `send`: checks their arguments, and ends them when their time is up or they are closed. `delivery.js` does the sending.

import { checkSignal, closed, onAbort } from './closing.js';
import { Delivery } from './delivery.js';
import { isOnLoopback } from './endpoint.js';
import { TintypeError } from './error.js';
import { FOR_SENDERS } from './evidence.js';
import { operation } from './formats.js';
import { fromText } from './hex.js';
import { checkFields, flag, hasAll, isMapped, malformed, typeOf } from './input.js';
import { referenceIn } from './meaning.js';
import { FirstResult, unknownResult } from './once.js';
import { checkOperations } from './operations.js';
import { Payment } from './payment.js';

/** @typedef {import('./once.js').CommittedOnce} CommittedOnce */
/**
 * `timeout_ms` bounds the whole call. By default, it ends when no transaction of the sender has got into a block for a minute.
 * `memo` is for the last operation, and has 1 to 256 bytes without control characters. `again` makes a further payment although an identical
 * call has ended without a result. `newAddress` confirms hex that neither the chain nor a `Key` knows, and that `parseAddress` or
 * `parsePublicKey` has not read with a checksum.
 * @typedef {{ timeout_ms?: number | string, signal?: AbortSignal, memo?: string | null, again?: boolean, newAddress?: boolean }} PlainSendOptions
 */
/** @typedef {PlainSendOptions & { reference?: string | null }} SendOptions */
/** @typedef {import('./formats.js').GivenOperation} GivenOperation */
/** @typedef {{ id: string, height: number, index: number, block_hash: string, verified: boolean, repeated: boolean }} Committed where it is in the chain */
/** @typedef {import('./programs.js').Receipt & { height: number, verified: boolean, repeated?: boolean }} CallResult */
/** @typedef {import('./payment.js').Call} Call */

/** Hex digits of a transaction. Larger ones would not fit into a request. */
const TRANSACTION_DIGITS_MAX = 2 ** 21;
/** Without a `timeout_ms`, a call ends when no transaction of the sender has got into a block for this long. */
const TIMEOUT_MS = 60_000;
/** A timer for a longer time fires at once. */
const TIMER_MAX_MS = 2 ** 31 - 1;
/** The first secret bytes of a key from `tintype testnet --seed`. */
const SEEDED_KEY_MARK = fromText('tintype testnet!');

// TypeScript drops the comments of an overloaded method, so the class has that of `send`.
/**
 * `send` sends a transaction, and waits until it is in a block. Either all of its operations are applied, or none. Calls need not wait for each
 * other, and take effect in their order. The sender keeps about two seconds of the chain's work in flight, and signs each further transaction
 * when its turn comes. A refused one does not block later ones, because a transfer of 0 fills its nonce. A key with a custom `sign` method
 * gets a `salt` operation, so that identical payments have different ids.
 *
 * These mistakes are `malformed`, and nothing is signed: an unknown or missing field; operations as several arguments; a wrong type or
 * checksum; a fraction, or a number that may have been rounded; a lone surrogate; a space, key or value that contains the sender's seed; a
 * `key` or `value` that differs from the hex beside it; a public key in place of an address, or the reverse.
 * `details.failed_operation` is the index of the operation that caused an error, from 0. Each memo counts as an operation.
 *
 * After the error `timeout` with `details.id`, the transaction may still be applied until the height
 * `details.last_valid`. An identical call within ten minutes takes it over, and returns its result
 * with `repeated`. A later one fails with `already_sent` and `details.first`, unless it has `again`. The sender remembers up to 10,000
 * such transactions, or 64 MiB. `details.reason` of a `timeout` is the code with which nodes refused or dropped the transaction, or
 * `not_found` if all have pruned the block that used its nonce.
 *
 * The chain applies a `reference` once for the account, also across processes. After any error or crash, send it again: a repeat returns
 * the first result. With other operations or memos, the error is `reference_used`, with `details.first`. With a reference, the result is
 * unknown even after a `timeout` without `details.id`.
 *
 * `close()`, `await using` and a `signal` end a call like a timeout, with `details.reason` set to `closed`.
 */
export class Sender {
  #key;
  #access;
  /** @type {Delivery} */
  #delivery;
  #isClosed = false;
  /** Closes each call that waits. Thousands of listeners would make a signal slow. @type {Set<() => void>} */
  #waiting = new Set();
  /** @type {(() => void) | undefined} */
  #unwatchClient;

  /**
   * @param {import('./client.js').Client} client
   * @param {import('./keys.js').Key} key
   * @param {Sender} [earlier] a closed sender of this client and key, whose undecided payments this one remembers
   */
  constructor(client, key, earlier) {
    checkKey(key, client.nodes);
    this.#key = key;
    this.#access = client[FOR_SENDERS]();
    this.#delivery = earlier ? earlier.#delivery : new Delivery(client, key);
  }

  /** Whether this sender or its client is closed. */
  get closed() {
    return this.#isClosed || this.#access.closing.aborted;
  }

  /** Ends the calls that wait, and refuses further ones. To repeat one of them, get a new sender from `client.sender(key)`. */
  close() {
    this.#isClosed = true;
    for (const close of this.#waiting) close();
  }

  async [Symbol.asyncDispose]() {
    this.close();
  }

  /**
   * @overload
   * @param {GivenOperation | GivenOperation[]} operations
   * @param {PlainSendOptions & { reference: string | null | undefined }} options
   * @returns {Promise<CommittedOnce>}
   */
  /**
   * @overload
   * @param {GivenOperation | GivenOperation[]} operations
   * @param {PlainSendOptions} [options]
   * @returns {Promise<Committed>}
   */
  /**
   * @param {GivenOperation | GivenOperation[]} given
   * @param {SendOptions} [options]
   * @returns {Promise<CommittedOnce>}
   */
  async send(given, options = {}) {
    const timeout_ms = isMapped(arguments) ? undefined : timeoutOf(options, arguments.length);
    return this.#access.demand.during(() => this.#pay(given, options, timeout_ms).result);
  }

  /**
   * Calls a method of a program, like `send`, and returns its receipt. If the program fails, the error has the code `program_failed`,
   * and `kind` and `fuel` in its details. If no node has the block of a repeated call, the error has its `id`, and the `status` `committed`.
   * Integers from 2^53 on are bigints. In queries and events, so is any integer that is named `amount`, `balance` or `seed`.
   * @param {string} program
   * @param {string} method
   * @param {unknown} [given] the arguments
   * @param {SendOptions & { amount?: number | bigint | string }} [options] `amount` is paid to the program
   * @returns {Promise<CallResult>}
   */
  async call(program, method, given, { amount, ...options } = {}) {
    return this.#access.demand.during(async () => {
      const { call, result } = this.#pay({ kind: 'call', program, method, arguments: given, amount }, options, timeoutOf(options, 2));
      const { id, repeated, verified } = await result;
      const receipt = await this.#delivery.evidence.receipt(id).catch(({ message }) => {
        this.#delivery.notes.add(call.payment, false);
        const help = 'ask for `client.receipt(id)`, or repeat the call with this sender within ten minutes';
        throw new TintypeError('timeout', `transaction ${id} is committed, but its receipt cannot be read: ${message}`, help, { id, status: 'committed' });
      });
      return { ...receipt, verified, ...((repeated || options.reference != null) && { repeated }) };
    });
  }

  /** @type {(given: unknown, options: SendOptions, timeout_ms: number | undefined) => { call: Call, result: Promise<CommittedOnce> }} */
  #pay(given, options, timeout_ms) {
    const [again, signal] = [flag('again', options.again), checkSignal(options.signal)];
    const payment = this.#paymentOf(given, options);
    if (this.closed || signal?.aborted) throw this.#refusal(payment);
    const { promise, resolve, reject } = Promise.withResolvers();
    /** @type {Call} */
    const call = { resolve, reject, payment, hasEnded: false };
    /** @type {TintypeError | undefined} */
    let failure;
    const { first } = payment;
    if (first) call.reject = (error) => failure ?? first.after((failure = error), this.#delivery.evidence.chain).then(resolve, reject);
    const giveUp = (/** @type {boolean} */ isClosed) => {
      if (!failure) this.#delivery.giveUp(call, isClosed);
      if (failure) reject(unknownResult(failure));
    };
    /** @type {any} */
    let timer;
    // Nodes that do not answer must not keep the caller waiting for longer.
    const timeOut = () => {
      const left_ms = this.#delivery.advancedAt + TIMEOUT_MS - performance.now();
      if (timeout_ms === undefined && left_ms > 0 && !failure) timer = setTimeout(timeOut, left_ms);
      else giveUp(false);
    };
    const limit_ms = timeout_ms ?? TIMEOUT_MS;
    if (limit_ms <= TIMER_MAX_MS) timer = setTimeout(timeOut, limit_ms);
    const unwatch = this.#watch(signal, () => giveUp(true));
    this.#delivery.begin(call, again).catch(reject);
    const cleanUp = () => {
      clearTimeout(timer);
      unwatch();
    };
    return { call, result: promise.finally(cleanUp) };
  }

  /** @type {(given: unknown, options: SendOptions) => Payment} */
  #paymentOf(given, options) {
    const { operations, bare } = checkOperations(given, this.#key.seed, options);
    const digits = operations.map(operation.write).join('').length;
    if (digits > TRANSACTION_DIGITS_MAX) {
      throw new TintypeError('too_large', 'a transaction has at most 1 MiB', 'split it into smaller transactions');
    }
    const first = referenceIn(operations) ? new FirstResult(this.#access, this.#key.address, operations) : undefined;
    return Object.assign(new Payment(operations, digits), { bare, first });
  }

  /**
   * Calls `close` when the signal, the sender or the client ends. Returns a function that stops watching.
   * @type {(signal: AbortSignal | undefined, close: () => void) => () => void}
   */
  #watch(signal, close) {
    if (this.#waiting.add(close).size === 1) this.#unwatchClient = onAbort([this.#access.closing], () => this.close());
    const unwatch = onAbort([signal], close);
    return () => {
      unwatch();
      this.#waiting.delete(close);
      if (this.#waiting.size === 0) this.#unwatchClient?.();
    };
  }

  /** The error for a call that comes after the end. It is no `timeout`, which apps repeat in a loop. @type {(payment: Payment) => TintypeError} */
  #refusal(payment) {
    const why = `the ${this.closed ? 'sender is closed' : 'signal is aborted'}, so this call has sent nothing`;
    const note = this.#delivery.notes.find(payment);
    if (!note && !payment.first) return closed(why);
    const earlier = note && { id: note.id, last_valid: note.payment.last_valid };
    return closed(`${why}; an earlier one may have paid, or may still pay`, { status: 'unknown', ...earlier });
  }
}

/** Refuses all but a key, or something that signs like one, and a seeded key for other hosts. @type {(key: any, nodes: string[]) => void} */
export function checkKey(key, nodes) {
  if (typeof key?.sign !== 'function') throw malformed(`a sender needs a Key, not ${typeOf(key)}`, 'use `await Key.import(text)`');
  const remote = key.seed?.startsWith(SEEDED_KEY_MARK) && nodes.find((url) => !isOnLoopback(url));
  if (!remote) return;
  const message = `the key is from \`testnet --seed\`, so it is public; ${remote} is not on this host`;
  throw new TintypeError('seeded_key', message, 'use a key of your own, such as one from `tintype keys add NAME`');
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
  if (isMisspelt || !hasAll(options, ['timeout_ms'])) checkFields('the options', options, ['timeout_ms', 'reference', 'memo', 'again', 'newAddress', 'signal']);
  const { timeout_ms } = options;
  if (timeout_ms === undefined) return undefined;
  const time = typeof timeout_ms === 'string' && timeout_ms.trim() ? Number(timeout_ms) : timeout_ms;
  // What is left until a deadline may be negative.
  if (typeof time === 'number' && !Number.isNaN(time)) return Math.max(time, 0);
  throw malformed('timeout_ms is not a number', 'give milliseconds, or Infinity');
}
