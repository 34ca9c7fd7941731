// Verifies a picture of the waiting transactions (docs/internals/pictures.md). The client itself does not read pictures. This shows that its parts
// suffice.

import { bytes, decode, list, struct } from '../src/codec.js';
import { invalid } from '../src/error.js';
import { lightBlock, picture, signedTransaction, transaction } from '../src/formats.js';
import { hash, signedBytes, Tag } from '../src/hash.js';
import { isValidSignature } from '../src/keys.js';
import { verifyLightBlock } from '../src/light.js';
import { reporting } from '../src/picture.js';
import { provenEntry } from '../src/state.js';

/** A signed transaction as text. @type {import('../src/codec.js').Codec<string>} */
const signed = {
  write: (value) => value,
  read(input) {
    const start = input.at;
    signedTransaction.read(input);
    return input.text.slice(start, input.at);
  },
};

const record = struct({ block: lightBlock, proof: bytes, picture, reports: list(signed), transactions: list(signed) });

/**
 * @param {import('../src/light.js').Trusted} trusted the block of the picture's height
 * @param {string} encoded
 */
export async function verifyPicture(trusted, encoded) {
  const { block, proof, picture: shown, reports, transactions } = decode(record, encoded);
  if (shown.height !== trusted.header.height || !(await verifyLightBlock(trusted, block))) throw invalid('it is of another height');
  const entry = await provenEntry(block.header.state_root, { kind: 'pictures' }, proof);
  if (!entry || picture.write(entry.newest) !== picture.write(shown)) throw invalid('the state does not certify it');

  const idOf = (/** @type {string} */ text) => hash(Tag.transactionId, text);
  const pages = new Map();
  for (const text of reports) pages.set(await idOf(text), decode(reporting, text).report);
  const parts = shown.reports.map(({ node, is_validator, is_complete, pages: named }) => {
    const found = named.map((name) => pages.get(name));
    if (found.includes(undefined)) throw invalid('a report is missing');
    const all = (/** @type {string} */ field) => found.flatMap((page) => page[field]);
    return { node, is_validator, is_complete, from_clients: all('from_clients'), from_validators: all('from_validators') };
  });

  const unknown = new Set(parts.flatMap((part) => part.from_clients));
  const known = [];
  // What validators got from each other is listed by its first 16 bytes. This is all that is known of a validator that did not report.
  const inFull = new Set([...unknown].map((name) => name.slice(0, 32)));
  const prefixes = new Set(parts.flatMap((part) => part.from_validators).filter((prefix) => !inFull.has(prefix)));
  for (const text of transactions) {
    const name = await idOf(text);
    const content = text.slice(0, -128);
    const { public_key } = decode(transaction, content);
    const isValid = await isValidSignature(public_key, signedBytes(Tag.signedTransaction, content), text.slice(-128));
    if (!(unknown.delete(name) || prefixes.delete(name.slice(0, 32))) || !isValid) throw invalid('nobody reported this transaction');
    known.push(name);
  }
  return { height: shown.height, parts, transactions: known, unknown: [...unknown] };
}
