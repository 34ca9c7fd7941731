// Ends the requests, pauses and streams of whatever is closed, so that Node.js can exit.

import { TintypeError } from './error.js';
import { asRequest, malformed, typeOf } from './input.js';

/** @typedef {{ readonly signal: AbortSignal }} Lifetime requests end with the signal that it has when they begin */
/**
 * Items for `for await`. `close()`, `break` and `await using` end the stream, also while it waits for an item.
 * @template T
 * @typedef {AsyncGenerator<T, void> & { close(): void }} Stream
 */

/** A repeat that comes this soon after a timeout continues with the requests of the call before. */
const IDLE_MS = 1000;

/** @type {(what: string, details?: object) => TintypeError} */
export const closed = (what, details) => new TintypeError('closed', what, 'use a client, sender and signal that are still open', details);

/** @type {(given: any) => AbortSignal | undefined} */
export function checkSignal(given) {
  if (given == null || typeof given.aborted === 'boolean') return given ?? undefined;
  throw malformed(`signal must be an AbortSignal, not ${typeOf(given)}`, 'give `controller.signal`');
}

/**
 * Calls `react` when one of the signals is aborted, and returns a function that stops watching. Unlike `AbortSignal.any`, it leaves
 * nothing behind in a signal that lives long.
 * @type {(signals: (AbortSignal | null | undefined)[], react: (reason: unknown) => void) => () => void}
 */
export function onAbort(signals, react) {
  const listener = () => react(signals.find((signal) => signal?.aborted)?.reason);
  if (signals.some((signal) => signal?.aborted)) listener();
  else for (const signal of signals) signal?.addEventListener('abort', listener);
  return () => signals.forEach((signal) => signal?.removeEventListener('abort', listener));
}

/** Waits for some time, or until `signal` is aborted. @type {(ms: number, signal: AbortSignal) => Promise<void>} */
export async function pause(ms, signal) {
  const { promise, resolve } = Promise.withResolvers();
  const [timer, unwatch] = [setTimeout(resolve, ms), onAbort([signal], resolve)];
  await promise;
  clearTimeout(timer);
  unwatch();
}

/**
 * Makes a stream of a generator that returns soon after its signal is aborted. A generator's own `return` would wait for the next item.
 * @type {<T>(signals: (AbortSignal | undefined)[], generate: (signal: AbortSignal) => AsyncGenerator<T, void>) => Stream<T>}
 */
export function streamOf(signals, generate) {
  const controller = new AbortController();
  const stream = (async function* () {
    const unwatch = onAbort(asRequest(() => signals.map(checkSignal)), () => controller.abort());
    try {
      for await (const item of generate(controller.signal)) {
        if (controller.signal.aborted) return;
        yield item;
      }
    } finally {
      unwatch();
    }
  })();
  const finish = stream.return.bind(stream);
  const end = () => {
    controller.abort();
    return finish();
  };
  return Object.assign(stream, { return: end, close: () => void end() });
}

/** The lifetime of requests that are of use only while a call waits. After a time without a call, its signal is aborted and then replaced. */
export class Demand {
  #controller = new AbortController();
  #owner;
  #calls = 0;
  /** @type {any} */
  #timer;

  /** @param {AbortSignal} owner ends the lifetime for good */
  constructor(owner) {
    this.#owner = owner;
    onAbort([owner], () => this.#controller.abort());
  }

  get signal() {
    return this.#controller.signal;
  }

  /**
   * @template T
   * @param {() => Promise<T>} call
   * @returns {Promise<T>}
   */
  async during(call) {
    clearTimeout(this.#timer);
    if (this.signal.aborted && !this.#owner.aborted) this.#controller = new AbortController();
    this.#calls++;
    try {
      return await call();
    } finally {
      if (--this.#calls === 0) {
        this.#timer = setTimeout(() => this.#controller.abort(), IDLE_MS);
        this.#timer.unref?.();
      }
    }
  }
}
