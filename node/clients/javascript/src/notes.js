// The payments whose calls have ended without a proven result, so that a repeat does not pay again
// (docs/reference/transactions.md, "Repeating a call").

import { operation } from './formats.js';
import { ownOperations } from './meaning.js';

/** @typedef {import('./payment.js').Payment} Payment */
/** @typedef {{ payment: Payment, id: string, name: string, at: number, isRefusal: boolean }} Note `at` is when its last call ended */

/** For this long after a call has ended, an identical one is its repeat. */
const REPEAT_MS = 600_000;
/** The oldest notes are dropped beyond these limits. They hold five times what a sender has in flight. */
const NOTES_MAX = 10_000;
const BYTES_MAX = 64 << 20;

/** For each client, how to forget the note of a transaction. @type {WeakMap<object, Map<string, () => void>>} */
const byClient = new WeakMap();

/** The caller has looked a transaction up and knows its result, so an identical call is a new payment. @type {(client: object, id: string) => void} */
export const resultSeen = (client, id) => byClient.get(client)?.get(id)?.();

/** Identical calls have the same name. @type {(payment: Payment) => string} */
const nameOf = ({ operations }) => ownOperations(operations).map(operation.write).join('');

/** A clock that was set back must not make an old note recent. @type {(note: Note) => boolean} */
export const isRecent = ({ at }) => Math.abs(Date.now() - at) <= REPEAT_MS;

export class Notes {
  /** Oldest first. @type {Map<Payment, Note>} */
  #all = new Map();
  /** @type {Map<string, Set<Note>>} */
  #byName = new Map();
  #byId;
  #bytes = 0;

  /** @param {object} client */
  constructor(client) {
    this.#byId = byClient.get(client) ?? new Map();
    byClient.set(client, this.#byId);
  }

  payments() {
    return this.#all.keys();
  }

  /** A reference needs no note, because the chain applies it only once. @type {(payment: Payment, isRefusal: boolean) => void} */
  add(payment, isRefusal) {
    if (payment.first || !payment.signed || !payment.isSent) return;
    const note = { payment, id: payment.signed.id, name: nameOf(payment), at: Date.now(), isRefusal };
    this.#all.set(payment, note);
    this.#byName.set(note.name, (this.#byName.get(note.name) ?? new Set()).add(note));
    this.#byId.set(note.id, () => this.delete(payment));
    this.#bytes += payment.bytes;
    for (const oldest of this.#all.keys()) {
      if (this.#all.size <= NOTES_MAX && this.#bytes <= BYTES_MAX) break;
      this.delete(oldest);
    }
  }

  /** Returns whether there was a note. @type {(payment: Payment) => boolean} */
  delete(payment) {
    const note = this.#all.get(payment);
    if (!note) return false;
    const same = this.#byName.get(note.name);
    same?.delete(note);
    if (same?.size === 0) this.#byName.delete(note.name);
    this.#byId.delete(note.id);
    this.#bytes -= payment.bytes;
    return this.#all.delete(payment);
  }

  /** The note of an identical call: the first recent one, or else the oldest. @type {(payment: Payment) => Note | undefined} */
  find(payment) {
    if (this.#all.size === 0 || payment.first) return undefined;
    let oldest;
    for (const note of this.#byName.get(nameOf(payment)) ?? []) {
      if (isRecent(note)) return note;
      oldest ??= note;
    }
    return oldest;
  }
}
