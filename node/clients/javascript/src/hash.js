// SHA-256 with a tag for each purpose (docs/internals/formats.md, "Hashes").

import { TintypeError } from './error.js';
import { fromBytes, fromText, toBytes, toPooledBytes } from './hex.js';

export const Tag = {
  emptyTree: '00',
  leaf: '01',
  innerNode: '02',
  value: '03',
  place: '04',
  genesis: '10',
  address: '11',
  signedTransaction: '12',
  transactionId: '13',
  outcome: '14',
  outcomes: '15',
  header: '16',
  validators: '18',
  transactionIds: '19',
  generated: '1a',
  vote: '21',
  attestation: '23',
  picture: '31',
};

/** Whether the page may use cryptography. Browsers allow it only over HTTPS and from localhost. */
export const hasCryptography = () => globalThis.crypto?.subtle !== undefined;

/** Typed as `any`, because its own types refuse bytes that may be in shared memory. @type {() => any} */
export function subtle() {
  if (hasCryptography()) return crypto.subtle;
  throw new TintypeError('no_cryptography', 'this page may not use cryptography', 'open it over HTTPS, or from localhost');
}

/** Node.js hashes twenty times as fast with its own module as with Web Crypto, which hands each call to another thread. */
const nodeCrypto = /** @type {any} */ (globalThis).process?.getBuiltinModule?.('node:crypto');

/** @type {(algorithm: 'SHA-256' | 'SHA-512', content: string) => Promise<string>} */
export async function digest(algorithm, content) {
  const bytes = toPooledBytes(content);
  if (!nodeCrypto) return fromBytes(new Uint8Array(await subtle().digest(algorithm, bytes)));
  const result = nodeCrypto.hash(algorithm, bytes);
  // The content may be a secret.
  bytes.fill(0);
  return result;
}

/** @type {(tag: string, content: string) => Promise<string>} */
export const hash = (tag, content) => digest('SHA-256', tag + content);

const SIGNED_PREFIX = fromText('tintype');

/** What a signature covers. @type {(tag: string, content: string) => string} */
export const signedHex = (tag, content) => SIGNED_PREFIX + tag + content;

/** @type {(tag: string, content: string) => Uint8Array} */
export const signedBytes = (tag, content) => toBytes(signedHex(tag, content));
