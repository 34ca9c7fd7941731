// Finds the result of the transaction that has applied a reference.
//
// The chain alone keeps a reference from being applied twice. The lookup before signing only saves the
// fee. The lookup after a failure finds the transaction that has won a race.

import { TintypeError } from './error.js';
import { failureOf, operationsHash, REFERENCE_USED, referenceIn } from './meaning.js';
import { AT_ONE_NODE, isAbsence } from './references.js';

/**
 * `repeated` says that this is an earlier transaction. If no node has its block any more, `index` and `block_hash` are null.
 * @typedef {{ id: string, height: number, index: number | null, block_hash: string | null, verified: boolean, repeated: boolean }} CommittedOnce
 */

const SEND_AGAIN = 'send it again with the same reference: the chain applies it only once';

export class FirstResult {
  #client;
  #isTrusted;
  #account;
  #operations;
  /** @type {import('./references.js').AppliedReference | null} */
  #first = null;

  /**
   * @param {import('./evidence.js').SenderAccess} access
   * @param {string} sender
   * @param {any[]} operations they have a reference
   */
  constructor({ reader, isTrusted }, sender, operations) {
    this.#client = reader;
    this.#isTrusted = isTrusted;
    this.#account = operations.filter(({ kind }) => kind === 'act_as').at(-1)?.account ?? sender;
    this.#operations = operations;
  }

  /** Null while the reference is free. Throws if no node says. */
  async find(isAfterFailure = false) {
    /** @type {object} */
    const at = isAfterFailure ? {} : { [AT_ONE_NODE]: true };
    return (this.#first ??= await this.#client.reference(this.#account, `${referenceIn(this.#operations)}`, at).catch((error) => {
      if (!isAbsence(error)) throw error;
      return null;
    }));
  }

  /**
   * Throws the error of an attempt, unless the reference was applied or may have been.
   * @type {(error: TintypeError, chain?: string) => Promise<CommittedOnce>}
   */
  async after(error, chain) {
    const first = await this.find(true).catch(() => Promise.reject(unknownResult(error)));
    if (!first) throw ['timeout', REFERENCE_USED].includes(failureOf(error.code, this.#operations)) ? unknownResult(error) : error;
    const { id, height } = first;
    if (first.operations_hash !== (await operationsHash(this.#operations))) {
      const message = `transaction ${id} at height ${height} has this reference, and other operations`;
      const help = 'choose another reference only if you mean a further transaction';
      throw new TintypeError(REFERENCE_USED, message, help, { status: 'failed', first: { id, height } });
    }
    /** The block may be pruned. @type {any} */
    const found = await this.#client.transaction(id).catch(() => null);
    const { index = null, block_hash = null, time } = found?.height === height ? found : {};
    if (block_hash) this.#client.noteWrite({ chain, height, hash: block_hash, time });
    return { id, height, index, block_hash, verified: this.#isTrusted, repeated: id !== error.details.id };
  }
}

/** To call it failed could make the caller pay in another way. @type {(error: TintypeError) => TintypeError} */
export function unknownResult({ code, message, details }) {
  if (code === 'timeout') return new TintypeError(code, message, SEND_AGAIN, { ...details, status: 'unknown' });
  const why = `no node says whether another transaction has applied the reference; this attempt got ${code}: ${message}`;
  return new TintypeError('timeout', why, SEND_AGAIN, { status: 'unknown', reason: code });
}
