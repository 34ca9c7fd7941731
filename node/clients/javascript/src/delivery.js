// Sends the transactions of one account through several nodes, any of which may fail at any time.
//
// Each payment is applied once, whatever the nodes say (docs/reference/transactions.md, "What a sender may conclude"):
// - The sender chooses the nonces. The chain accepts one transaction for each nonce.
// - If a node does not answer, the same signed bytes go to the next one. The chain can have them only once.
// - Only a verified block shows what became of a transaction (`evidence.js`).
// - A node that refuses a transaction may have passed it on. So a payment is signed again only on proof that
//   another transaction has used its nonce, or that its last valid height has passed.
// - A call that ends without a proven result leaves a note, and an identical call takes its transaction over (`notes.js`).
// - Signatures are salted. So equal operations of two programs are two transactions, even with the
//   same nonce.

import { pause } from './closing.js';
import { isDenied } from './endpoint.js';
import { invalid, TintypeError } from './error.js';
import { Evidence, FOR_SENDERS, hasExpired } from './evidence.js';
import { withText } from './formats.js';
import { Key } from './keys.js';
import { failureOf, meaningOf, PROGRAM_FAILED, REFERENCE_USED, REFERENCES_PROTOCOL, roleOf, withSalt } from './meaning.js';
import { MixUps } from './mix-ups.js';
import { isRecent, Notes } from './notes.js';
import { inOperation } from './operations.js';
import { programFailure } from './programs.js';
import { PaymentQueue } from './queue.js';
import { signTransaction } from './transaction.js';
import { errorOf, INVALID, post } from './verdicts.js';
import { SendWindow } from './window.js';

/** @typedef {import('./inclusion.js').Included} Included */
/** @typedef {import('./payment.js').Payment} Payment */
/** @typedef {import('./payment.js').Call} Call */
/** @typedef {{ payment: Payment, caller: Call, error: TintypeError }} Failed a payment that has failed in a block */

/** The codes that count once each node has had a turn: one that is behind may not know of the money or the new key. */
const OF_ACCOUNT = /^(insufficient_for_fee|wrong_key)$/;
/** The codes with which a node says that it has not kept a transaction, and that no block has it. */
const NOT_KEPT = /^(nonce_taken|future_nonce|unknown_account|wrong_chain|pool_full|sender_full|not_followed|insufficient_for_fee|wrong_key)$/;
/** The codes after which a block may show what has become of the nonce. */
const OF_NONCE = /^(stale_nonce|expired|nonce_taken|future_nonce)$/;
/** The codes of errors that rarely pass. If all nodes have one, the sender tries only for some seconds. */
const LASTING = /^(unknown_account|wrong_chain|verification_failed|forbidden|unauthorized)$/;
const LASTING_FAILURES_MAX = 8;
/** Attempts until nodes that do not answer no longer count, if all others refuse the caller. They take half a minute. */
const DENIALS_MAX = 35;

/** A large transaction needs time on slow links. For each so many bytes, its node gets 5 s more before the next one is tried. */
const BYTES_PER_WAIT = 80_000;
/** A block's list costs about as much as one lookup for each so many of its transactions. */
const IDS_PER_LOOKUP = 50;
/** References or nonces that are looked up at the same time. Each takes a connection. */
const LOOKUPS_MAX = 16;
/** Hex digits in one request, before its last transaction. By default, nginx passes on 1 MiB. */
const REQUEST_DIGITS_MAX = 480_000;
/**
 * For how many blocks a transaction is valid, in addition to a random number. Before protocol 11,
 * only that number tells two equal payments of a device apart. This covers all steps of a long transaction.
 */
const VALID_BLOCKS = 300;
/** The payments of a sender. It makes requests only while a call waits for one of them. */
export class Delivery {
  #client;
  #key;
  #access;
  evidence;
  notes;
  #pending = new PaymentQueue();
  #running = false;
  #window = new SendWindow();
  /** When a transaction was last found in a block. */
  advancedAt = -Infinity;
  #mixUps;
  /** Why the last attempt failed. @type {TintypeError | undefined} */
  #trouble;

  /**
   * @param {import('./client.js').Client} client
   * @param {import('./keys.js').Key} key
   */
  constructor(client, key) {
    this.#client = client;
    this.#key = key;
    this.#access = client[FOR_SENDERS]();
    this.evidence = new Evidence(this.#access, key.address);
    this.notes = new Notes(client);
    this.#mixUps = new MixUps(this.#access.reader);
  }

  /** Queues the payment of a call, or in its place that of an earlier identical call. @type {(call: Call, again: boolean) => Promise<void>} */
  async begin(call, again) {
    const fresh = call.payment;
    for (let note; (note = this.notes.find(fresh));) {
      const { payment, isRefusal } = note;
      if (again) {
        this.notes.delete(payment);
        // A further recent note belongs to a call that may yet be repeated.
        if (isRecent(note)) break;
        continue;
      }
      if (!isRecent(note)) {
        call.fallback = () => payment.alreadySent();
        const fate = await this.evidence.fateOf(payment);
        if (call.hasEnded) return;
        call.fallback = undefined;
        if (fate === 'dead') {
          this.notes.delete(payment);
          continue;
        }
        if (fate !== 'unused' || !isRefusal) throw payment.alreadySent();
      }
      // Another call may have been faster.
      if (!this.notes.delete(payment)) continue;
      // Its result is read again, because the chain may have gone back.
      call.payment = Object.assign(payment, { isRepeated: true, wasRefused: isRefusal, result: undefined, lacking: undefined, unpaid: 0 });
      this.#pending.mayHaveGap = true;
      break;
    }
    call.payment.caller = call;
    this.#pending.add(call.payment);
    this.#run();
  }

  /** Payments without a caller keep their nonces, and are sent on with the next call. */
  #isAwaited() {
    for (const { caller } of this.#pending) if (caller) return true;
    return false;
  }

  async #run() {
    if (this.#running) return;
    this.#running = true;
    this.#trouble = undefined;
    this.#window = new SendWindow();
    for (let failures = 0; this.#isAwaited();) {
      try {
        await this.#client.ask((node) => this.#advance(node));
        failures = 0;
        this.#trouble = undefined;
      } catch (/** @type {any} */ error) {
        failures++;
        this.#trouble = error;
        const isLasting = failures >= LASTING_FAILURES_MAX && error.details.codes?.every((/** @type {string} */ code) => LASTING.test(code));
        const isShutOut = isDenied(error.code) && (error.details.codes?.every(isDenied) || failures >= DENIALS_MAX);
        for (const payment of this.#pending) if (isShutOut || (isLasting && !payment.isAccepted)) this.#refuse(payment, error);
        if (this.#isAwaited()) await pause(Math.min(1000, 10 * 2 ** failures) * (0.5 + Math.random()), this.#access.demand.signal);
      }
    }
    this.#running = false;
  }

  /** Gives a node what it does not have yet, and waits for the next block with a transaction. @type {(node: string) => Promise<void>} */
  async #advance(node) {
    if (!this.#isAwaited()) return;
    await this.#sign();
    const refusal = await this.#submit(node);
    const inFlight = this.#pending.inFlight();
    const oldest = inFlight.find(({ holders }) => holders.has(node));
    // What did not fit into the request follows at once. The chain then works on one part while the sender signs the next.
    const seconds = refusal || inFlight.some(({ holders }) => !holders.has(node)) ? 0 : 5;
    // It may wait for a nonce that is not signed yet. And a refusal must not hide the results of the others.
    if (oldest && (refusal || !this.#pending.mayHaveGap) && (await this.#wait(node, oldest, seconds))) return;
    if (refusal) throw refusal;
  }

  /** Returns whether the transaction is in a block. @type {(node: string, oldest: Payment, seconds: number) => Promise<boolean>} */
  async #wait(node, oldest, seconds) {
    // A node that has lost this one may have lost the later ones, too. It gets them again, and then says why.
    const forget = () => this.#pending.forEach(({ holders }) => holders.delete(node));
    const { answer, included } = await this.evidence.waitFor(node, `${oldest.signed?.id}`, seconds).catch((error) => {
      if (error.code !== 'unreachable') forget();
      throw error;
    });
    if (included) {
      const ids = new Set(this.#pending.inFlight().map(({ signed }) => signed?.id));
      const isAlone = included.count === 1 || (ids.size - 1) * IDS_PER_LOOKUP < included.count;
      // The list only saves requests.
      const found = isAlone ? [included] : await this.evidence.inBlock(answer.height, ids).catch(() => [included]);
      if (found.length === 0) {
        forget();
        throw invalid('the transaction is not in this block');
      }
      await this.#settle(node, found, new Map(), answer);
      return true;
    }
    if (answer.status !== 'pending') {
      // A node may go on dropping what it has accepted.
      forget();
      if (++oldest.waits > 1) throw errorOf(answer, answer.code);
    } else if (seconds > 0 && ++oldest.waits * BYTES_PER_WAIT > oldest.bytes) {
      throw new TintypeError('unreachable', `${node} has no new block with the transaction`);
    }
    return false;
  }

  /** Signs the payments that have no transaction, and a transfer of nothing for each gap in the nonces. */
  async #sign() {
    this.#pending.dropIdleFillers();
    if (!this.#pending.mayHaveGap && this.#pending.unsigned(this.#window.limit).length === 0) return;
    const account = await this.evidence.account();
    const key = this.#key;
    // A program may have its own way to sign, such as a device.
    const canSalt = key.sign === Key.prototype.sign;
    const addsSalt = !canSalt && (await this.#access.reader.get('/v1/light/latest')).header.protocol_version >= REFERENCES_PROTOCOL;
    const checked = this.#pending.unsigned(this.#window.limit);
    await this.#refuseMixUps(checked);
    await this.#endRepeats(checked);
    const unsigned = checked.filter((payment) => this.#pending.has(payment));
    const fillers = this.#pending.assignNonces(unsigned, account);
    const signer = canSalt ? { publicKey: key.publicKey, signsFor: key.signsFor, sign: key.signSalted.bind(key) } : key;
    const sign = (/** @type {Payment} */ payment) => {
      const { nonce, operations } = payment;
      const last_valid = (payment.last_valid = account.height + VALID_BLOCKS + Math.floor(Math.random() * 16384));
      return signTransaction(signer, { chain: `${this.evidence.chain}`, nonce, last_valid, operations: addsSalt ? withSalt(operations) : operations });
    };
    const all = [...unsigned, ...fillers];
    const signed = await Promise.all(all.map(sign)).catch((error) => {
      this.#pending.mayHaveGap = true;
      throw error;
    });
    // One that has timed out meanwhile would leave a gap in the nonces.
    if (!unsigned.every((payment) => this.#pending.has(payment))) this.#pending.mayHaveGap = true;
    else all.forEach((payment, index) => this.#pending.add(Object.assign(payment, { signed: signed[index] })));
  }

  /** Refuses the payments in which hex is unknown, or of the wrong kind. @type {(payments: Payment[]) => Promise<void>} */
  async #refuseMixUps(payments) {
    const bareIn = (/** @type {Iterable<Payment>} */ some) => [...some].flatMap(({ bare }) => bare);
    const errors = await this.#mixUps.find(bareIn(payments), () => bareIn(this.#pending));
    for (const payment of payments) {
      const wrong = payment.bare.find((bare) => errors.has(bare));
      const error = wrong && errors.get(wrong);
      if (error) this.#refuse(payment, inOperation(error, wrong.index, payment.operations.length));
      payment.bare = [];
    }
  }

  /** Ends the unsigned payments whose references are applied. @type {(payments: Payment[]) => Promise<void>} */
  async #endRepeats(payments) {
    const open = payments.filter((payment) => payment.first && this.#pending.has(payment));
    while (open.length > 0) {
      const some = open.splice(0, LOOKUPS_MAX);
      const found = await Promise.all(some.map(({ first }) => first?.find()));
      for (const payment of some.filter((_, at) => found[at])) this.#refuse(payment, errorOf({}, REFERENCE_USED));
    }
  }

  /** Returns the error of a refusal that has decided nothing. @type {(node: string) => Promise<TintypeError | undefined>} */
  async #submit(node) {
    let digits = 0;
    const batch = this.#pending.inFlight().filter(({ signed, holders }) => {
      if (holders.has(node) || digits > REQUEST_DIGITS_MAX) return false;
      digits += Number(signed?.transaction.length);
      return true;
    });
    if (batch.length === 0) return undefined;
    const before = batch.map(({ isAccepted, caller }) => ({ isAccepted, caller }));
    // A call may time out during the request, and another may take its transaction over.
    const hasSameCaller = (/** @type {Payment} */ payment, /** @type {number} */ index) => payment.caller === before[index].caller;
    const notKept = (/** @type {Payment} */ payment, /** @type {number} */ index) => (payment.isAccepted = before[index].isAccepted || !hasSameCaller(payment, index));
    for (const payment of batch) payment.isSent = payment.isAccepted = true;
    const { answers, redirected } = await post(this.#access.reader.endpoint(node), batch).catch((error) => {
      // A node checks the token before it reads the request.
      if (isDenied(error.code) && !error.details.redirected) batch.forEach(notKept);
      throw error;
    });
    /** @type {Map<Payment, any>} */
    const refused = new Map();
    batch.forEach((payment, index) => {
      const { status, height, code } = answers[index];
      if (status === 'pending' && payment.wasRefused) payment.isRepeated = payment.wasRefused = false;
      if (height || status === 'pending') return payment.holders.add(node);
      if (!hasSameCaller(payment, index)) return undefined;
      // Whoever redirected the request may also have passed it on.
      if (status === 'failed' && !redirected && (NOT_KEPT.test(code) || INVALID.test(code))) notKept(payment, index);
      return refused.set(payment, answers[index]);
    });
    await this.#checkClaims(node, refused);
    for (const [payment, answer] of refused) if (this.#pending.has(payment) && payment.signed) this.#onRefusal(payment, node, answer);
    const [, open] = [...refused].find(([payment]) => this.#pending.isInFlight(payment)) ?? [];
    return open && errorOf(open, open.code);
  }

  /** Ends a payment that this refusal shows to be hopeless. @type {(payment: Payment, node: string, answer: any) => void} */
  #onRefusal(payment, node, answer) {
    const { code } = answer;
    const { length: nodes } = this.#client.nodes;
    if (code === 'future_nonce') this.#pending.mayHaveGap = true;
    // It would hold up the later ones.
    if (code === 'not_found' && (payment.lacking ??= new Set()).add(node).size >= (payment.caller ? nodes : 1)) {
      this.#end(payment, payment.undecided('no node has the block that used its nonce', code), false);
    }
    const isUnpaid = OF_ACCOUNT.test(code) && ++payment.unpaid >= nodes;
    if (!isUnpaid && !INVALID.test(code)) return;
    const error = errorOf(answer, code);
    if (payment.isAccepted && INVALID.test(code) && payment.caller) {
      // It has failed for certain as soon as a transfer of nothing has used its nonce.
      payment.refusal = error;
      this.#pending.mayHaveGap = true;
      return;
    }
    this.#refuse(payment, error);
    if (!payment.isFiller) return;
    // If not even a transfer of nothing can be paid, the nonce stays unused.
    const stuck = new TintypeError(code, `it waits for a nonce that the sender cannot ${code === 'wrong_key' ? 'sign' : 'pay'} for: ${error.message}`, error.help);
    for (const other of this.#pending) if (other.isSent && other.nonce >= payment.nonce) this.#refuse(other, other.refusal ?? stuck);
  }

  /**
   * Looks for proof of a node's claims that nonces are used, or that transactions have expired. If
   * it refuses a repeat, a block may have that transaction since the first call.
   * @type {(node: string, refused: Map<Payment, any>) => Promise<void>}
   */
  async #checkClaims(node, refused) {
    const claimed = [...refused].filter(([payment, { code }]) => this.#pending.has(payment) && (OF_NONCE.test(code) || payment.isRepeated));
    if (claimed.length === 0) return;
    const account = await this.evidence.account();
    for (const [payment] of claimed) if (hasExpired(payment, account)) this.#onDead(payment);
    const taken = claimed.filter(([{ signed, nonce }, { code }]) => signed && (nonce < account.nonce || code === 'stale_nonce'));
    // Its own transaction may have used the nonce, so no refusal can end it as failed.
    for (const [payment] of taken) payment.isAccepted = true;
    const nonces = [...new Set(taken.map(([{ nonce }]) => nonce))];
    // Without proof for the lowest nonces, there is hardly any for the others.
    for (let isProven = true; isProven && nonces.length > 0;) {
      const users = await Promise.all(nonces.splice(0, LOOKUPS_MAX).map(async (nonce) => /** @type {const} */ ([nonce, await this.evidence.userOf(nonce)])));
      const used = new Map(users.flatMap(([nonce, user]) => (user ? [[nonce, user.id]] : [])));
      await this.#settle(node, users.flatMap(([, user]) => user ?? []), used);
      isProven = used.size > 0;
    }
    // Nobody waits for these, and their notes stay.
    for (const [payment] of taken) if (!payment.caller && (!payment.isFiller || payment.nonce < account.nonce)) this.#pending.withdraw(payment);
  }

  /**
   * Ends the payments that have these transactions, and frees those that have lost their nonces to
   * them. `used` has the id for each nonce that is known to be used. `answer` may explain a failure.
   * @type {(node: string, found: Included[], used: Map<number, string>, answer?: any) => Promise<void>}
   */
  async #settle(node, found, used, answer) {
    const byId = new Map(found.map((one) => [one.id, one]));
    for (const { header, block_hash } of new Map(found.map((one) => [one.block_hash, one])).values()) {
      this.#client.noteWrite({ chain: header.chain, height: header.height, hash: block_hash, time: header.time });
    }
    const all = [...new Set([...this.#pending, ...this.notes.payments()])];
    /** @type {Failed[]} */
    const failed = [];
    let bytes = 0;
    for (const payment of all) {
      const included = payment.signed && byId.get(payment.signed.id);
      if (!included) continue;
      const { id, index, block_hash, outcome, header } = included;
      const { caller, nonce, isRepeated: repeated } = payment;
      if (roleOf({ operations: payment.operations.map(meaningOf), nonce }) === 'user') used.set(nonce, id);
      if (this.#pending.delete(payment)) bytes += payment.bytes;
      Object.assign(payment, { caller: undefined, refusal: undefined, result: { height: header.height, outcome } });
      const place = { id, height: header.height, index, block_hash, verified: this.#access.isTrusted };
      if (outcome === 'applied') caller?.resolve({ ...place, repeated });
      else if (caller) failed.push({ payment, caller, error: errorOf({}, outcome, { ...place, ...(repeated && { repeated }) }) });
    }
    for (const payment of all) if (payment.signed && !payment.result && (used.get(payment.nonce) ?? payment.signed.id) !== payment.signed.id) this.#onDead(payment);
    if (bytes > 0) {
      this.#window.record(bytes);
      this.advancedAt = performance.now();
    }
    if (failed.length > 0) await this.#explain(node, failed, answer);
  }

  /** Reports failures in a block, with a node's reasons. @type {(node: string, failed: Failed[], answer: any) => Promise<void>} */
  async #explain(node, failed, answer) {
    for (const { caller, error } of failed) caller.fallback = () => error;
    const isAnswered = failed.length === 1 && answer?.id === failed[0].error.details.id;
    // Sent again, they are answered with the reasons.
    const { answers } = isAnswered ? { answers: [answer] } : await post(this.#access.reader.endpoint(node), failed.map(({ payment }) => payment)).catch(() => ({ answers: [] }));
    failed.forEach(async ({ payment, caller, error: { code, details } }, index) => {
      const error = errorOf(answers[index]?.code === code ? answers[index] : {}, code, details);
      // Only its receipt says whether a program has failed, and why.
      const hasProgram = failureOf(code, payment.operations.map((one) => withText({ ...one }))) === PROGRAM_FAILED;
      const receipt = hasProgram ? await this.evidence.receipt(details.id).catch(() => null) : null;
      caller.reject(receipt?.error ? programFailure(receipt, error.details) : error);
    });
  }

  /** Handles proof that no block will ever contain the transaction of a payment. @type {(payment: Payment) => void} */
  #onDead(payment) {
    this.notes.delete(payment);
    payment.unsign();
    this.#pending.mayHaveGap = true;
    // A caller that looks up the id would not find a transaction that was signed again.
    if (!payment.caller) this.#pending.withdraw(payment);
    else if (payment.refusal) this.#end(payment, payment.refusal, true);
  }

  /** Ends a payment because of a refusal, which leaves it undecided if a node has accepted it. @type {(payment: Payment, error: TintypeError) => void} */
  #refuse(payment, error) {
    if (payment.isAccepted) this.#end(payment, payment.undecided(error.message.split('; it may still be')[0], error.code), false);
    else this.#end(payment, error, true);
  }

  /** Stops sending a payment that has no result. @type {(payment: Payment, error: TintypeError, isRefusal: boolean) => void} */
  #end(payment, error, isRefusal) {
    this.#release(payment, error, isRefusal);
    this.#pending.withdraw(payment);
  }

  /** Ends the call of a payment, and leaves its note. @type {(payment: Payment, error: TintypeError, isRefusal: boolean) => void} */
  #release(payment, error, isRefusal) {
    // What was reported as undecided must not be called failed after a mere refusal.
    payment.isAccepted ||= !isRefusal;
    if (payment.caller) this.notes.add(payment, isRefusal);
    payment.caller?.reject(error);
    payment.caller = undefined;
  }

  /** Ends a call that has waited long enough, or that is closed. @type {(call: Call, isClosed: boolean) => void} */
  giveUp(call, isClosed) {
    const { payment, fallback } = call;
    call.hasEnded = true;
    if (fallback) return call.reject(fallback());
    if (payment.caller !== call) return;
    const why = isClosed ? 'the call was closed' : (this.#trouble?.message ?? 'no node has answered in time');
    const reason = isClosed ? 'closed' : undefined;
    if (!payment.isSent) {
      const help = isClosed ? 'send it again' : 'check the nodes, and send it again';
      return this.#end(payment, new TintypeError(reason ?? 'timeout', `no node has the transaction: ${why}`, help), true);
    }
    // A transaction that nodes have accepted keeps its nonce.
    if (payment.isAccepted && !payment.refusal) return this.#release(payment, payment.undecided(why, reason), false);
    this.#end(payment, payment.undecided(why, reason ?? (payment.refusal ?? this.#trouble)?.code), false);
  }
}
