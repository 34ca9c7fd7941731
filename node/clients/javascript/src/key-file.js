// Finds the seed in the content of a key file. No error repeats any of it.

import { fromBase64, plainHex } from './hex.js';
import { kindOf } from './identity.js';
import { malformed, typeOf } from './input.js';

/** What precedes the seed of a key in PKCS #8 (RFC 8410). */
export const PKCS8_HEAD = '302e020100300506032b657004220420';

const HELP = 'give 64 hex digits, the output of `tintype keys export`, or an Ed25519 key of OpenSSL or ssh-keygen without a passphrase';

/** Where the seed is in the bytes of a PEM file, by its label. @type {Record<string, RegExp>} */
const PEM_SEEDS = {
  'PRIVATE KEY': new RegExp(`^${PKCS8_HEAD}(?<seed>.{64})$`),
  // The type `ssh-ed25519`, the public key, and then the seed with the public key again.
  'OPENSSH PRIVATE KEY': /7373682d6564323535313900000020(.{64})00000040(?<seed>.{64})\1/,
};

/**
 * The seed in hex, and what a JSON document says that it belongs to.
 * @type {(content: unknown) => { seed: string, address?: string, public_key?: string }}
 */
export function readKeyFile(content) {
  const text = textOf(content).trim();
  const { seed, address, public_key } = parse(text);
  const kind = typeof seed === 'string' ? kindOf(seed) : undefined;
  if (kind && kind !== 'a secret key') throw malformed(`this is ${kind}, not a secret key`, HELP);
  if (typeof seed !== 'string' || !/^[0-9a-f]{64}$/.test(plainHex(seed))) throw malformed('this is not a secret key', HELP);
  return { seed: plainHex(seed), address, public_key };
}

/** @type {(content: any) => string} */
function textOf(content) {
  if (typeof content === 'string') return content;
  if (!ArrayBuffer.isView(content)) throw malformed(`a key file is a text, not ${typeOf(content)}`, HELP);
  const bytes = new Uint8Array(content.buffer, content.byteOffset, content.byteLength);
  // PowerShell saves UTF-16, which begins with a byte order mark.
  return new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8').decode(bytes);
}

/** @type {(text: string) => any} */
function parse(text) {
  const [, label, body] = /-----BEGIN ([A-Z ]+)-----([^-]*)-----END/.exec(text) ?? [];
  try {
    if (label) return { ...PEM_SEEDS[label]?.exec(fromBase64(body))?.groups };
    return text.startsWith('{') ? JSON.parse(text) : { seed: text };
  } catch {
    // The errors of the parsers quote their input.
    return {};
  }
}
