// The state's entry about pictures, and the reports that they consist of (docs/internals/pictures.md).

import { fixed, hash as id, struct, u32, u64 } from './codec.js';
import { picture, report } from './formats.js';
import { hash, Tag } from './hash.js';

/** Reports list the transactions of other validators by the first 16 bytes of their ids. */
export const PREFIX_DIGITS = 32;

/** A transaction whose only operation is a report. */
export const reporting = struct({ chain: id, key: id, nonce: u64, last_valid: u64, operations: u64, kind: u32, report, signature: fixed(64) });

/** Whether the state's entry certifies a picture. @type {(pictures: any, shown: any) => Promise<boolean>} */
export async function certifies({ newest, earlier }, shown) {
  const encoded = picture.write(shown);
  if (newest.height === shown.height) return picture.write(newest) === encoded;
  return earlier.find((/** @type {any} */ one) => one.height === shown.height)?.hash === (await hash(Tag.picture, encoded));
}
