// References, memos and the unit. The state has them as records, so their absence is proven, too.

import { decode } from './codec.js';
import { readEntry } from './entries.js';
import { invalid, TintypeError } from './error.js';
import { toHex } from './hex.js';
import { formatAddress, readIdentity } from './identity.js';
import { asRequest, malformed, unicode } from './input.js';
import { referenceKey, REFERENCES_SPACE as space, referenceValue, UNIT_KEY, unitIn } from './meaning.js';
import { pathOf } from './paths.js';

/**
 * The transaction that was applied under a reference. `height` is that of its block, and `paid` the sum of its payments.
 * @typedef {{ id: string, height: number, operations_hash: string, paid: bigint, verified: boolean }} AppliedReference
 */
/** @typedef {{ symbol: string, decimals: number, verified: boolean }} Unit with EUR and two decimals, the amount 1250 is 12.50 EUR */
/** @typedef {(read: (from: import('./entries.js').CheckedNode, height?: number) => Promise<any>) => Promise<any>} AskState */

const BYTES_MAX = { reference: 128, memo: 256 };
const ABSENCE_HELP = 'a transaction with this reference may still be pending; sending it with the same reference is safe';

/** @type {(kind: 'reference' | 'memo', given: unknown) => string} */
export function noteText(kind, given) {
  const text = unicode(`a ${kind}`, given);
  if (!/^\P{Cc}+$/u.test(text) || toHex(text).length > 2 * BYTES_MAX[kind]) {
    throw malformed(`a ${kind} has 1 to ${BYTES_MAX[kind]} bytes, and no control characters`);
  }
  if (kind === 'reference' && /^ | $/.test(text)) throw malformed('a reference has no space at either end');
  return text;
}

/** The option with which a sender takes one node's word that a reference is free. A mistake only costs a fee. */
export const AT_ONE_NODE = Symbol('at one node');

/** Whether the state lacks the entry. A proxy can say `not_found`, too. @type {(error: any) => boolean} */
export const isAbsence = ({ code, details }) => code === 'not_found' && 'verified' in details;

/** Absence is the usual answer, so it must not lead to the next node. @type {(ask: AskState, key: string) => Promise<any>} */
const readRecord = (ask, key) =>
  ask((from, height) =>
    readEntry(from, pathOf(space, key), { kind: 'record', space, key_hex: toHex(key) }, height).catch((error) => {
      if (!isAbsence(error)) throw error;
      return error.details;
    }),
  );

/** @type {(ask: AskState, account: string, text: string) => Promise<AppliedReference>} */
export async function readReference(ask, account, text) {
  const key = asRequest(() => referenceKey(readIdentity('tt', account, 'the account'), noteText('reference', text)));
  const { value_hex, written_at, height, time, verified } = await readRecord(ask, key);
  if (value_hex !== undefined) return { ...decode(referenceValue, value_hex), height: written_at, verified };
  const message = `${formatAddress(account)} has not applied this reference up to height ${height}`;
  throw new TintypeError('not_found', message, ABSENCE_HELP, { height, time, verified });
}

/** @type {(ask: AskState) => Promise<Unit | null>} */
export async function readUnit(ask) {
  const { value, verified } = await readRecord(ask, UNIT_KEY);
  if (value === undefined) return null;
  const unit = unitIn(value);
  if (!unit) throw invalid('its unit cannot be decoded');
  return { ...unit, verified };
}
