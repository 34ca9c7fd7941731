// Collects an answer from one node with all that `verifyAnswer` needs to verify it later, and keeps only what is proven.

import { requestDetailedBlock } from './block.js';
import { decode } from './codec.js';
import { invalid, TintypeError } from './error.js';
import { toHex } from './hex.js';
import { parseExactly, query, request, stringifyExactly } from './http.js';
import { readIdentity } from './identity.js';
import { lacksPath, lookupPath } from './inclusion.js';
import { asRequest, checkFields, malformed } from './input.js';
import { referenceKey, REFERENCES_SPACE, referenceValue } from './meaning.js';
import { digitsOf, pathOf } from './paths.js';
import { noteText } from './references.js';
import { confirmedFields } from './saved-fields.js';
import { trustOf, verifyDocument } from './saved-proof.js';
import { recordPath } from './trust-path.js';

/** @typedef {import('./entries.js').CheckedNode} CheckedNode */
/**
 * @typedef {{ transaction: string } | { block: number | string } | { account: string, reference?: string }
 *   | { space: string, key?: string | Uint8Array } | { validators: true } | { parameters: true }} ProofSubject
 */
/** @typedef {(answer: any) => Promise<import('./trust-path.js').TrustPath>} PathTo */
/** Reads a document without its own `trust_path`. @typedef {(from: CheckedNode, height: number | undefined, pathTo: PathTo) => Promise<any>} Read */

/** Checks the subject of a proof, and says how to read it. @type {(of: any) => Read} */
export function readerOf(of) {
  return asRequest(() => {
    checkFields('the subject', of, ['transaction', 'block', 'account', 'reference', 'space', 'key', 'validators', 'parameters']);
    const { transaction, block, account, reference, space, key } = of;
    switch (Object.keys(of).sort().join(' ')) {
      case 'transaction':
        return transactionReader(digitsOf('the id of a transaction', transaction, /^[0-9a-f]{8,64}$/));
      case 'block':
        return blockReader(digitsOf('a block', `${block}`, /^(latest|\d{1,20}|[0-9a-f]{8,64})$/));
      case 'account': {
        const address = readIdentity('tt', account, 'the account');
        return entryReader(`/v1/accounts/${address}`, { kind: 'account', address }, 'balance');
      }
      case 'account reference':
        return referenceReader(readIdentity('tt', account, 'the account'), noteText('reference', reference));
      case 'space':
        return entryReader(pathOf(space), { kind: 'space', space }, 'owner');
      case 'key space':
        return entryReader(pathOf(space, key), { kind: 'record', space, key_hex: toHex(key, 'the key') }, 'key_hex');
      case 'validators':
        return entryReader('/v1/validators', { kind: 'validators' }, 'validators');
      case 'parameters':
        return entryReader('/v1/parameters', { kind: 'parameters' }, 'parameters');
      default:
        throw malformed('a proof is about one transaction, block, account, reference, space or record', 'give { transaction: id }, for example');
    }
  });
}

/**
 * Returns the text, and the height of its state. Without the trusted genesis, the node's own only selects the headers.
 * @type {(from: CheckedNode, read: Read, height: number | undefined, genesis?: any) => Promise<{ text: string, height: number }>}
 */
export async function saveProof(from, read, height, genesis) {
  const trust = await trustOf(genesis ?? (await request(from.node, '/v1/genesis')));
  const start = /** @type {import('./light.js').Trusted} */ (trust.start);
  /** @type {PathTo} */
  const pathTo = (answer) => recordPath(start, answer, (needed, rest = '') => request(from.node, `/v1/light/${needed}${rest}`));
  const document = await read(from, height, pathTo);
  const certified = document.record ?? document;
  if (certified.header) await from.verifyHeader(certified, height, 'transactions' in certified || 'inclusion' in certified);
  const text = stringifyExactly({ ...document, trust_path: certified.header ? await pathTo(certified) : null });
  const saved = parseExactly(text);
  const { answer, fields } = await verifyDocument(saved, trust);
  if (height != null && answer.height !== Number(height)) throw invalid('it is for another height than requested');
  return { text: stringifyExactly('inclusion' in saved ? fields : confirmedFields(saved, fields)), height: answer.height };
}

/** `field` is the one that tells this kind of answer from others. @type {(path: string | null, name: any, field: string) => Read} */
function entryReader(path, name, field) {
  if (!path) throw malformed('no URL can name this entry', 'use `tintype query --proof`');
  const { kind: _, ...asked } = name;
  return ({ node }, height) =>
    request(node, path + query({ height, proof: true })).then(
      (answer) => ({ [field]: null, ...answer, ...asked }),
      (error) => {
        if (!error.details?.absence) throw error;
        return { ...error.details.absence, absent: name };
      },
    );
}

/** @type {(account: string, reference: string) => Read} */
function referenceReader(account, reference) {
  const key = referenceKey(account, reference);
  const readRecord = entryReader(pathOf(REFERENCES_SPACE, key), { kind: 'record', space: REFERENCES_SPACE, key_hex: toHex(key) }, 'key_hex');
  return async (from, height, pathTo) => {
    const record = await readRecord(from, height, pathTo);
    if (record.absent) return { ...record, absent: { kind: 'reference', account, reference } };
    const document = { account, reference, ...decode(referenceValue, record.value_hex), height: record.written_at, record };
    try {
      const { header, certificate } = await request(from.node, `/v1/light/${Number(record.written_at)}`);
      return { ...document, applied_in: { header, certificate, trust_path: await pathTo({ header, certificate }) } };
    } catch (error) {
      // The reference outlives its block, and is then proven without the time.
      if (error instanceof TintypeError && ['pruned', 'not_found'].includes(error.code)) return document;
      throw error;
    }
  };
}

/** @type {(name: string) => Read} */
const blockReader = (name) => async ({ node }) => {
  const block = await requestDetailedBlock(node, name);
  const isAsked = name === 'latest' || name === `${block.height}` || (name.length >= 8 && block.hash.startsWith(name));
  if (!isAsked || !block.transactions) throw invalid('it is another block');
  return block;
};

/** @type {(name: string) => Read} */
const transactionReader = (name) => async ({ node }) => {
  const { id, status, height, transaction, inclusion, header, certificate } = await request(node, lookupPath(name, { proof: true }));
  if (!height) throw new TintypeError('not_found', `the transaction is in no block: its status is ${status}`, 'save its proof once it is committed');
  if (!id.startsWith(name) || !transaction) throw invalid('it is another transaction');
  if (!inclusion) throw lacksPath(node);
  return { id, status, transaction, inclusion, header, certificate };
};
