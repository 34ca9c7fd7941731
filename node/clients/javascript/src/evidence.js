// What a sender can prove about its transactions. Nothing here takes a node's word.

import { decode } from './codec.js';
import { invalid, TintypeError } from './error.js';
import { signedTransaction } from './formats.js';
import { request } from './http.js';
import { lookupPath, verifyLookup } from './inclusion.js';
import { readContent } from './transaction.js';
import { isVerdict, unclear } from './verdicts.js';

/** @typedef {import('./inclusion.js').Included} Included */
/** @typedef {import('./payment.js').Payment} Payment */
/**
 * What a client gives its senders. `reader` is a client with the same nodes that always verifies, if
 * need be against a node's genesis, and has no limit on the age of blocks. `isTrusted` says whether
 * the caller has supplied the root of trust. The reader's requests last as long as `demand`. `closing` is aborted when the client is closed.
 * @typedef {{ reader: import('./client.js').Client, checked: (url: string) => import('./entries.js').CheckedNode, isTrusted: boolean,
 *   demand: import('./closing.js').Demand, closing: AbortSignal }} SenderAccess
 */

/** The method of a client that returns its `SenderAccess`. */
export const FOR_SENDERS = Symbol('for senders');

/** Whether a verified account shows that no block has a transaction, or ever will. @type {(payment: Payment, account: { nonce: number, height: number }) => boolean} */
export const hasExpired = ({ nonce, last_valid }, account) => account.nonce <= nonce && account.height >= last_valid;

export class Evidence {
  #access;
  #address;
  /** The id of the chain, which never changes, even if a URL leads to a node of another one. @type {string | undefined} */
  chain;

  /**
   * @param {SenderAccess} access
   * @param {string} address
   */
  constructor(access, address) {
    this.#access = access;
    this.#address = address;
  }

  /** The client reads its own writes, so the nonce is after those of all settled transactions. */
  async account() {
    const { reader, isTrusted } = this.#access;
    this.chain ??= await reader.chain();
    return reader.account(this.#address).catch(async (error) => {
      if (error.code === 'not_found') {
        throw new TintypeError('unknown_account', `account ${this.#address} does not exist`, 'the first transfer to an address creates its account');
      }
      const found = error.code === 'verification_failed' && !isTrusted ? (await reader.get('/v1/status')).chain_id : this.chain;
      if (found === this.chain) throw error;
      const message = `the nodes run another chain, ${`${found}`.slice(0, 12)}, and this sender signs for ${this.chain?.slice(0, 12)}`;
      throw new TintypeError('wrong_chain', message, 'create a new client and sender for that chain');
    });
  }

  /**
   * Waits for the block of a transaction. `included` is missing if it has none.
   * @type {(url: string, id: string, wait: number) => Promise<{ answer: any, included?: Included }>}
   */
  async waitFor(url, id, wait) {
    const from = this.#access.checked(url);
    const answer = await request(from.node, lookupPath(id, { wait, proof: true })).catch((error) => {
      throw error.code === 'bad_request' ? unclear(url) : error;
    });
    if (!isVerdict(answer, id)) throw unclear(url);
    return answer.height ? { answer, included: await verifyLookup(from, answer) } : { answer };
  }

  /** Those of these transactions that are in a block, by its list. @type {(height: number, ids: Set<string | undefined>) => Promise<Included[]>} */
  async inBlock(height, ids) {
    const { transactions, outcomes, hash, ...header } = /** @type {any} */ (await this.#access.reader.block(height));
    if (header.chain !== this.chain) throw invalid('its block belongs to another chain');
    const count = transactions.length;
    return transactions.flatMap((/** @type {string} */ id, /** @type {number} */ index) =>
      ids.has(id) ? [{ id, outcome: outcomes[index], index, count, block_hash: hash, header }] : [],
    );
  }

  /** The transaction that has used a nonce of the account. Null if no node proves one. @type {(nonce: number) => Promise<Included | null>} */
  userOf(nonce) {
    const { reader, checked } = this.#access;
    const read = async (/** @type {string} */ url) => {
      const from = checked(url);
      const answer = await request(from.node, `/v1/accounts/${this.#address}/nonces/${nonce}?proof=true`).catch(() => Promise.reject(unclear(url)));
      const content = await readContent(answer);
      const isUser = content.sender === this.#address && content.nonce === nonce && content.role === 'user';
      if (!isUser || decode(signedTransaction, answer.transaction).chain !== this.chain) throw invalid('its transaction has not used this nonce');
      return verifyLookup(from, answer);
    };
    return reader.ask(read).catch(() => null);
  }

  /**
   * Whether the transaction of a payment is `dead` (it was not applied, and never will be), or its
   * nonce is still `unused`. Sets the payment's `result` if a block has it.
   * @type {(payment: Payment) => Promise<'dead' | 'unused' | 'applied' | 'unknown'>}
   */
  async fateOf(payment) {
    if (!payment.result) {
      const account = await this.account().catch(() => null);
      if (!account) return 'unknown';
      if (account.nonce <= payment.nonce) return hasExpired(payment, account) ? 'dead' : 'unused';
      const user = await this.userOf(payment.nonce);
      if (!user) return 'unknown';
      if (user.id !== payment.signed?.id) return 'dead';
      payment.result = { height: user.header.height, outcome: user.outcome };
    }
    return payment.result.outcome === 'applied' ? 'applied' : 'dead';
  }

  /** The receipt of a committed transaction. @param {string} id */
  receipt(id) {
    return this.#access.reader.receipt(id);
  }
}
