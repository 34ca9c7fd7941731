// Finds the seed in the content of a key file. No error repeats any of it.
// `docs/vectors/forms.json` has the verdicts that all readers share.

import { subtle } from './hash.js';
import { fromBase64, fromBytes, fromText, plainHex, toBytes } from './hex.js';
import { kindOf } from './identity.js';
import { malformed, typeOf, unicode } from './input.js';

/**
 * The seed in hex, and what the file says that it belongs to.
 * @typedef {{ seed: string, address?: string, account?: string, public_key?: string }} KeyFile
 */

/** What precedes the seed of a key in PKCS #8 (RFC 8410). */
export const PKCS8_HEAD = '302e020100300506032b657004220420';

/** Large enough for any RSA key, so that its error can name the cause. */
const KEY_FILE_BYTES_MAX = 64 << 10;
const HELP = 'give 64 hex digits, the output of `tintype keys export`, or an Ed25519 key of OpenSSL or ssh-keygen';

const unknown = () => malformed('this is not a secret key', HELP);
const onlyPublic = () => malformed('this is a public key, not a secret key', HELP);
const otherAlgorithm = () => malformed('this is not an Ed25519 key', 'create one: `openssl genpkey -algorithm ed25519`');
const encrypted = () =>
  malformed('this key is encrypted', 'for PKCS #8 in PEM, give the option `passphrase`; else remove it from a copy, with `openssl pkey` or `ssh-keygen -p`');
export const damaged = () => malformed('this key is damaged, or its secret does not belong to its public key', 'copy it again');

/** @type {(content: unknown) => KeyFile} */
export function readKeyFile(content) {
  if (typeof content === 'string') return fromFileText(content);
  if (!ArrayBuffer.isView(content)) throw malformed(`a key file is a text, not ${typeOf(content)}`, HELP);
  if (content.byteLength > KEY_FILE_BYTES_MAX) throw unknown();
  const bytes = new Uint8Array(content.buffer, content.byteOffset, content.byteLength);
  return fromDer(fromBytes(bytes)) ?? fromFileText(textOf(bytes));
}

/** PBES2 with PBKDF2, SHA-256 and AES-256-CBC (RFC 8018) in DER: the salt, the iterations and the initial vector. */
const PBES2 = /^06092a864886f70d01050d30..30..06092a864886f70d01050c30..04(?:08(\w{16})|10(\w{32}))020[1-3](\w{2,6})300c06082a864886f70d02090500301d060960864801650304012a0410(\w{32})$/;

/** Like `readKeyFile`, but also opens encrypted PKCS #8 in PEM. @type {(content: unknown, passphrase?: string) => Promise<KeyFile>} */
export async function openKeyFile(content, passphrase) {
  if (passphrase == null) return readKeyFile(content);
  const text = ArrayBuffer.isView(content) ? textOf(new Uint8Array(content.buffer, content.byteOffset, content.byteLength)) : content;
  const exported = typeof text === 'string' && text.length <= KEY_FILE_BYTES_MAX && text.trim().startsWith('{') && parseDocument(text.trim()).encrypted_key;
  if (typeof exported === 'string') return openKeyFile(exported, passphrase);
  const [, body] = (typeof text === 'string' && /-----BEGIN ENCRYPTED PRIVATE KEY-----([^-]*)/.exec(text)) || [];
  if (body === undefined) return readKeyFile(content);
  const [scheme, secret] = derValues(derValues(fromPemBody(body))[0]?.[1] ?? '');
  if (!secret) throw damaged();
  const [, shortSalt, salt = shortSalt, iterations, iv] = PBES2.exec(scheme[1]) ?? [];
  if (!iv) throw malformed('this key is encrypted with another method than PBKDF2 and AES-256-CBC', 'convert it: `openssl pkcs8 -topk8 -v2 aes-256-cbc`');
  const words = await subtle().importKey('raw', toBytes(fromText(unicode('the passphrase', passphrase))), 'PBKDF2', false, ['deriveKey']);
  const derivation = { name: 'PBKDF2', hash: 'SHA-256', salt: toBytes(salt), iterations: parseInt(iterations, 16) };
  const key = await subtle().deriveKey(derivation, words, { name: 'AES-CBC', length: 256 }, false, ['decrypt']);
  const plain = await subtle().decrypt({ name: 'AES-CBC', iv: toBytes(iv) }, key, toBytes(secret[1])).catch(() => null);
  const file = plain && fromDer(fromBytes(new Uint8Array(plain)));
  if (!file) throw malformed('the passphrase of this key is wrong', 'give it without a line break at its end');
  const account = /^\s*Account: (tt1\S*)/m.exec(`${text}`)?.[1];
  return { ...file, account, public_key: /^\s*Public key: (\S+)/m.exec(`${text}`)?.[1] ?? file.public_key };
}

/** PowerShell saves UTF-16. The words around a key may be in any encoding. @type {(bytes: Uint8Array) => string} */
function textOf(bytes) {
  const start = fromBytes(bytes.subarray(0, 2));
  const encoding = /fffe|[0-7].00/.test(start) ? 'utf-16le' : /feff|00[0-7]./.test(start) ? 'utf-16be' : 'utf-8';
  return new TextDecoder(bytes.length % 2 ? 'utf-8' : encoding).decode(bytes);
}

/** @type {(content: string) => KeyFile} */
function fromFileText(content) {
  if (content.length > KEY_FILE_BYTES_MAX) throw unknown();
  const text = content.trim();
  if (text.startsWith('{')) return fromDocument(text);
  if (text.includes('-----BEGIN ')) return fromPem(text);
  if (/^(ssh-|ecdsa-|sk-|---- begin ssh2 public)/i.test(text)) throw onlyPublic();
  return { seed: fromHex(text) };
}

/** @type {(text: string) => string} */
function fromHex(text) {
  const kind = kindOf(text);
  if (kind && kind !== 'a secret key') throw malformed(`this is ${kind}, not a secret key`, HELP);
  if (!/^[0-9a-f]{64}$/.test(plainHex(text))) throw unknown();
  return plainHex(text);
}

/** @type {(text: string) => any} */
function parseDocument(text) {
  try {
    return JSON.parse(text);
  } catch {
    // The error of the parser quotes its input.
    throw damaged();
  }
}

/** Reads the document of `tintype keys export --json`. @type {(text: string) => KeyFile} */
function fromDocument(text) {
  const { seed, address, account, public_key, encrypted_key } = parseDocument(text);
  if (typeof encrypted_key === 'string') throw encrypted();
  if (seed == null) throw public_key == null ? unknown() : onlyPublic();
  if (typeof seed !== 'string') throw unknown();
  return { seed: fromHex(seed), address, account, public_key };
}

/** Reads the one secret key among the blocks, however their lines are wrapped. @type {(text: string) => KeyFile} */
function fromPem(text) {
  const blocks = [...text.matchAll(/-----BEGIN ([^-]*)-----([^-]*)/g)];
  const secret = blocks.filter(([, label]) => label.endsWith('PRIVATE KEY'));
  if (secret.length > 1) throw malformed('this file has several secret keys', 'keep one of them in the file');
  if (secret.length === 0) throw blocks.some(([, label]) => /(PUBLIC KEY|CERTIFICATE)$/.test(label)) ? onlyPublic() : unknown();
  const [[, label, body]] = secret;
  if (label === 'ENCRYPTED PRIVATE KEY') throw encrypted();
  if (label !== 'PRIVATE KEY' && label !== 'OPENSSH PRIVATE KEY') throw otherAlgorithm();
  const key = (label === 'PRIVATE KEY' ? fromDer : fromOpenSsh)(fromPemBody(body));
  if (!key) throw damaged();
  return key;
}

/** @type {(body: string) => string} */
function fromPemBody(body) {
  const base64 = /^([A-Za-z0-9+/]*)=*$/.exec(body.replace(/\s/g, ''))?.[1];
  if (base64 === undefined || base64.length % 4 === 1) throw damaged();
  return fromBase64(base64);
}

/** The tags and contents of the DER values in hex. None if it is not DER. @type {(hex: string) => string[][]} */
function derValues(hex) {
  const values = [];
  for (let at = 0; at < hex.length; ) {
    const [head, tag, length] = /^(..)([0-7].|81[89a-f].|82(?!00)....)/.exec(hex.slice(at, at + 8)) ?? [];
    if (!head) return [];
    const start = at + head.length;
    at = start + 2 * parseInt(length.slice(2) || length, 16);
    if (at > hex.length) return [];
    values.push([tag, hex.slice(start, at)]);
  }
  return values;
}

/** Reads PKCS #8 of version 1 or 2 (RFC 5958). Null if this is no key in DER. @type {(hex: string) => KeyFile | null} */
function fromDer(hex) {
  const outer = derValues(hex);
  const fields = outer.length === 1 && outer[0][0] === '30' ? derValues(outer[0][1]) : [];
  const tags = fields.map(([tag]) => tag).join(' ');
  if (tags === '30 03') throw onlyPublic();
  if (tags === '30 04') throw encrypted();
  if (!tags.startsWith('02 30 04')) return null;
  const [[, version], [, algorithm], [, secret], ...rest] = fields;
  if (!algorithm.startsWith('06032b6570')) throw otherAlgorithm();
  const seed = /^0420(.{64})$/.exec(secret)?.[1];
  // The attributes, and the public key. Older versions of the library ring wrap that once more.
  const more = /^(?:a0:\w* )?(?:(?:81:|a1:0321)00(\w{64}) )?$/.exec(rest.map(([tag, value]) => `${tag}:${value} `).join(''));
  if (!seed || !more || !['00', '01'].includes(version)) throw damaged();
  return { seed, public_key: more[1] };
}

/** Reads the format of OpenSSH's `PROTOCOL.key`. @type {(hex: string) => KeyFile | null} */
function fromOpenSsh(hex) {
  let at = 0;
  const take = (/** @type {number} */ bytes) => {
    if (at + 2 * bytes > hex.length) throw damaged();
    return hex.slice(at, (at += 2 * bytes));
  };
  const sized = () => take(parseInt(take(4), 16));
  if (take(15) !== fromText('openssh-key-v1\0')) return null;
  const [cipher, derivation, options, count, open] = [sized(), sized(), sized(), take(4), sized()];
  const type = `0000000b${fromText('ssh-ed25519')}`;
  if (cipher !== fromText('none')) throw encrypted();
  if (!open.startsWith(type)) throw otherAlgorithm();
  const size = parseInt(take(4), 16);
  if (derivation !== cipher || options || count !== '00000001' || size % 8 || at + 2 * size !== hex.length) return null;
  const [check, checkAgain, openAgain, pair] = [take(4), take(4), take(open.length / 2), sized(), sized()];
  const [seed, public_key] = [pair.slice(0, 64), pair.slice(64)];
  const isWhole = check === checkAgain && open === openAgain && open === `${type}00000020${public_key}` && pair.length === 128;
  return isWhole && '0102030405060708090a0b0c0d0e0f10'.startsWith(hex.slice(at)) ? { seed, public_key } : null;
}
