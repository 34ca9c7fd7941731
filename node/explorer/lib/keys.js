// How the pages spell the keys of records, and which keys a typed text can mean.

import { toBytes, toText } from '../../clients/javascript/src/hex.js';
import { unescaped } from './text.js';

/** A key that is not text is spelled in hex. The API's own `key` replaces such bytes. @type {(key_hex: string) => string} */
export const spelled = (key_hex) => toText(key_hex) ?? `0x${key_hex}`;

/**
 * The text itself comes first, because `0xff` is also an ordinary key.
 * @type {(typed: string) => (string | Uint8Array)[]}
 */
export function keysSpelled(typed) {
  const texts = [...new Set([typed, unescaped(typed)])];
  return /^0x([0-9a-f]{2})+$/i.test(typed) ? [...texts, toBytes(typed.slice(2).toLowerCase())] : texts;
}
