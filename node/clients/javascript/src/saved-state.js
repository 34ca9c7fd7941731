// Verifies saved answers about the state: an entry, its absence, a reference, or a picture.

import { decode, normalize } from './codec.js';
import { invalid } from './error.js';
import { picture as pictureCodec } from './formats.js';
import { genesisStateRoot } from './genesis-state.js';
import { hash, Tag } from './hash.js';
import { hex, toHex, toLossyText, toText } from './hex.js';
import { readIdentity } from './identity.js';
import { referenceKey, REFERENCES_SPACE, reservedName, reservedValue } from './meaning.js';
import { certifies, PREFIX_DIGITS, reporting } from './picture.js';
import { evidenceIn, incomplete, requireFields, unreadable } from './saved-fields.js';
import { provenEntry } from './state.js';
import { verifySavedHeader } from './trust-path.js';

/** @typedef {import('./saved-proof.js').Check} Check */
/** @typedef {import('./saved-proof.js').Checked} Checked */
/** @typedef {import('./trust-path.js').Trust} Trust */

const quoted = JSON.stringify;
/** The command line saves an absence with this error. */
const ABSENCE_ERROR = { code: 'not_found', message: 'the entry in the field absent does not exist (proven)', help: 'check this proof with tintype verify answer' };

/** @type {(trust: Trust, document: any, path: any) => Promise<{ height: number, state_root: string } & Partial<import('./trust-path.js').Certified>>} */
async function certifiedState(trust, document, path) {
  const { start, genesis } = trust;
  if (document.header && document.certificate) {
    const certified = await verifySavedHeader(trust, document, path);
    const { chain, height, state_root } = certified.header;
    // The blocks from before a restore can be verified, but their states are not those of this chain.
    if (start && chain !== start.header.chain) throw invalid(`it belongs to another chain, ${chain.slice(0, 12)}`);
    return { height, state_root, ...certified };
  }
  if (document.height !== 0 || !start || start.continues) throw incomplete(`it has no certificate for height ${document.height}`);
  return { height: 0, state_root: await genesisStateRoot(genesis, start.validators) };
}

/**
 * The entry that the proof shows, or null, and the parts of a result that name the state.
 * @type {(trust: Trust, document: any, path: any, name: import('./state.js').Name) =>
 *   Promise<{ entry: any, state: Omit<Checked, 'about' | 'proven'> }>}
 */
async function lookUp(trust, document, path, name) {
  const proof = evidenceIn(document, 'proof');
  const { trust_path, ...state } = await certifiedState(trust, document, path);
  const { height, state_root, header } = state;
  requireFields(document, { height, state_root });
  const entry = await provenEntry(state_root, name, proof);
  return { entry, state: { height, state_root, header, trust_path, evidence: { ...state, proof }, neverProven: [] } };
}

/**
 * The check for one kind of entry. `describe` says what the answer is about, and what is proven.
 * @type {(nameOf: (document: any) => any, describe: (entry: any) => [string, any], neverProven?: string[]) => Check}
 */
const entryCheck =
  (nameOf, describe, neverProven = []) =>
  async (trust, document, path) => {
    const { entry, state } = await lookUp(trust, document, path, nameOf(document));
    if (!entry) throw invalid('its proof shows no such entry');
    const [about, proven] = describe(entry);
    requireFields(document, proven);
    return { ...state, about, proven, neverProven };
  };

export const checkAccount = entryCheck(
  ({ address }) => ({ kind: 'account', address }),
  (entry) => [`account ${entry.address}`, entry],
  ['name', 'next_nonce'],
);

export const checkSpace = entryCheck(
  ({ space }) => ({ kind: 'space', space }),
  (entry) => [`space ${quoted(entry.space)}`, entry],
  ['records', 'bytes', 'records_root'],
);

export const checkRecord = entryCheck(
  ({ space, key_hex }) => ({ kind: 'record', space, key_hex }),
  (entry) => {
    const key = toLossyText(entry.key_hex);
    return [`record ${quoted(key)} in space ${quoted(entry.space)}`, { ...entry, key }];
  },
);

export const checkParameters = entryCheck(
  () => ({ kind: 'parameters' }),
  (parameters) => ['the parameters', { parameters }],
);

/** @type {Check} */
export async function checkValidators(trust, document, path) {
  const { entry, state } = await lookUp(trust, document, path, { kind: 'validators' });
  /** @type {import('./light.js').Validators} */
  const validators = entry.current;
  const total_power = validators.reduce((sum, { power }) => sum + power, 0);
  requireFields(document, { validators, total_power });
  const proven = { validators: validators.map((one) => ({ ...one, name: null })), total_power };
  return { ...state, about: 'the validators', proven, neverProven: ['name'] };
}

/** @type {Check} */
export async function checkReference(trust, document, path) {
  const record = await checkRecord(trust, evidenceIn(document, 'record'), path);
  const { space, key, written_at: height } = record.proven;
  const { account, text } = reservedName(space, key);
  const applied = reservedValue(record.proven)?.reference;
  if (!applied || text === undefined) throw invalid('its record is not that of a reference');
  /** @type {any} */
  const proven = { account, reference: text, ...applied, height };
  /** @type {any} */
  const evidence = { record: { verified: true, ...record.evidence, ...record.proven } };
  if (document.applied_in && trust.start) {
    evidence.applied_in = await verifySavedHeader(trust, document.applied_in, document.applied_in.trust_path);
    if (evidence.applied_in.header.height !== height) throw invalid('`applied_in` is not the block that applied it');
    proven.time = evidence.applied_in.header.time;
  }
  requireFields(document, proven);
  return { ...record, about: `reference ${quoted(text)} of account ${account}, applied at height ${height}`, proven, evidence };
}

/** The entry that `absent` names, its own fields, and what its absence means. @type {(absent: any) => [any, any, string]} */
function absentEntry({ kind, address, space, key_hex, account, reference }) {
  if (kind === 'account') {
    const name = { kind, address: readIdentity('tt', address, 'the account') };
    return [name, name, `account ${name.address}, which does not exist`];
  }
  if (kind === 'space') return [{ kind, space }, { kind, space }, `space ${quoted(space)}, which does not exist`];
  if (kind === 'record') {
    const name = { kind, space, key_hex };
    return [name, name, `record ${quoted(toText(hex(key_hex)) ?? `0x${key_hex}`)} in space ${quoted(space)}, which does not exist`];
  }
  if (kind !== 'reference' || typeof reference !== 'string') throw unreadable('`absent` names no entry');
  const payer = readIdentity('tt', account, 'the account');
  const name = { kind: 'record', space: REFERENCES_SPACE, key_hex: toHex(referenceKey(payer, reference)) };
  const about = `reference ${quoted(reference)} of account ${payer}, which is not recorded up to this height`;
  return [name, { kind, account: payer, reference }, about];
}

/** @type {Check} */
export async function checkAbsence(trust, document, path) {
  const [name, absent, about] = absentEntry(document.absent);
  if ('space' in name && typeof name.space !== 'string') throw unreadable('`absent` names no entry');
  const { entry, state } = await lookUp(trust, document, path, name);
  if (entry) throw invalid('it reports that there is no such entry, but the proof shows one');
  return { ...state, about, proven: { absent }, evidence: { ...state.evidence, error: ABSENCE_ERROR } };
}

/** Verifies that a transaction was pending at some nodes at a snapshot height. @type {Check} */
export async function checkPending(trust, document, path) {
  const { entry: pictures, state } = await lookUp(trust, document, path, { kind: 'pictures' });
  const [picture, transaction] = [normalize(pictureCodec, document.picture), hex(document.transaction, 32)];
  if (!pictures || !(await certifies(pictures, picture))) throw invalid('the state does not certify this picture');
  const { reports } = document;
  const ids = new Set();
  const waited_with = [];
  let hasWholeId = false;
  for (const text of reports) {
    const { from_clients, from_other_nodes, from_validators } = decode(reporting, text).report;
    const id = await hash(Tag.transactionId, text);
    const isListed = from_clients.includes(transaction) || from_other_nodes.includes(transaction);
    const node = picture.reports.find((/** @type {any} */ { pages }) => pages.includes(id))?.node;
    if (!node || !(isListed || from_validators.includes(transaction.slice(0, PREFIX_DIGITS)))) throw invalid('the reports do not list the transaction');
    hasWholeId ||= isListed;
    waited_with.push(node);
    ids.add(id);
  }
  // Two transactions can have the same first bytes, so one report must have the whole id.
  if (!hasWholeId) throw invalid('the reports do not list the transaction');
  if (ids.size < reports.length) throw invalid('a report is repeated');
  requireFields(document, { waited_with, pictures });
  const about = `transaction ${transaction}, which was pending at ${waited_with.length} of the nodes at height ${picture.height}`;
  return { ...state, about, proven: { transaction, waited_with }, evidence: { ...state.evidence, picture, pictures, reports } };
}
