// The types of a client's options and answers.

/** @import { Duration } from './age.js' */
/** @import { Facts } from './meaning.js' */
/** @import { MovementFacts } from './movements.js' */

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
/**
 * An operation as the chain has it. `value` is null if it is not UTF-8.
 * @typedef {{ kind: 'transfer', to: string, amount: bigint }
 *   | { kind: 'put', space: string, key: string, key_hex: string, value: string | null, value_hex: string, if_version: number | null }
 *   | { kind: 'delete', space: string, key: string, key_hex: string, if_version: number | null }
 *   | Exclude<import('./formats.js').Operation, { kind: 'transfer' | 'put' | 'delete' }>} ChainOperation
 */
/** @typedef {{ sender: string, nonce: number, operations: ChainOperation[], transaction: string } & Facts} Content */
/** @typedef {Content & MovementFacts & { id: string, height: number, index: number, time: number, outcome: string }} TransactionDetail */
/**
 * `outcomes` has an item for each of the `transactions`. A verified block has `sent_transactions` only with its details.
 * @typedef {{ height: number, hash: string, parent: string, time: number, proposer: string, state_root: string, transactions: string[],
 *   outcomes: string[], transactions_detail?: TransactionDetail[], sent_transactions?: number, protocol_version: number, verified: boolean }} Block
 */
/**
 * What became of a transaction. One that has `failed` without a `height` was refused by the node.
 * @typedef {CommittedTransaction | FailedTransaction | OpenTransaction} TransactionStatus
 */
/** @typedef {MovementFacts & { id: string, message: string, help?: string, verified: boolean }} LookedUp */
/** @typedef {LookedUp & Content & { status: 'committed', code: null, height: number, index: number, block_hash: string, time: number }} CommittedTransaction */
/**
 * `failed_operation` counts from 0.
 * @typedef {LookedUp & Partial<Content> & { status: 'failed', code: string, failed_operation?: number | null, height: number | null,
 *   index: number | null }} FailedTransaction
 */
/** @typedef {LookedUp & Partial<Content> & { status: 'pending' | 'unknown', code: string | null, height: null, index: null, last_valid?: number }} OpenTransaction */
/**
 * `minHeight` refuses answers from a state before this height. `maxAge` refuses a read of the present
 * from an older block, by default one minute.
 * @typedef {{ minHeight?: number, maxAge?: Duration }} Fresh
 */
/** @typedef {{ height?: number, minHeight?: number, maxAge?: Duration }} AtHeight `height` names a recent state, or that of a snapshot */
/** @typedef {AtHeight & { after?: string | null, limit?: number }} PageOptions `after` is `next_after` of the page before */
/**
 * @typedef {object} OwnOptions
 * @property {string} [trust] the text of the genesis file, or a block as `HEIGHT:HASH`. Answers are verified from there on
 * @property {boolean} [unverified] takes the word of the nodes where nothing can be verified. Otherwise such reads fail
 * @property {import('./endpoint.js').Tokens | null} [token] that of the only node, or an object with one for each URL. It is sent as
 *   `Authorization: Bearer`, or as `Tintype-Token` if the URL has a password. Neither appears in `nodes` or an error, or follows a redirect
 *   out of the node's URL
 * @property {boolean} [allowHttp] allows a token or a password for an `http://` URL of another host, or of loopback if
 *   `NODE_USE_ENV_PROXY` sends its requests to a proxy. So does `TINTYPE_ALLOW_HTTP=1`. Otherwise the error is `plain_http`
 * @property {(string | URL)[]} [spaceFollowers] the nodes that follow only some spaces. They are as old as their snapshots, so `maxAge` does not apply
 * @property {AbortSignal} [signal] closes the client
 */
/** @typedef {Fresh & OwnOptions} ClientOptions */

// Without an export, TypeScript would not take this file for a module.
// oxlint-disable-next-line unicorn/require-module-specifiers
export {};
