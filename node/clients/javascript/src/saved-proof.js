// Verifies a saved answer offline, like `tintype verify answer` (docs/internals/formats.md, "Saved proof").
//
// The check for each kind of answer returns the fields that it has verified, decoded from the proof
// and never copied from the file. Whatever else the file contains is reported as not proven.

import { TintypeError } from './error.js';
import { genesisIn } from './http.js';
import { asRequest, unicode } from './input.js';
import { checkpointIn, headerHash, trustGenesis } from './light.js';
import { checkBlock, checkTransaction } from './saved-block.js';
import { parseAnswer, unprovenFields, unreadable } from './saved-fields.js';
import { checkAbsence, checkAccount, checkParameters, checkPending, checkRecord, checkReference, checkSpace, checkValidators } from './saved-state.js';

/** @typedef {import('./trust-path.js').Trust} Trust */
/**
 * `evidence` has the verified fields that the answer is not about, such as the proof itself.
 * `neverProven` names the fields that this kind of answer never proves.
 * @typedef {{ about: string, height: number, state_root: string, header?: import('./light.js').Header,
 *   trust_path?: import('./trust-path.js').TrustPath | null, proven: any, evidence: any, neverProven: string[] }} Checked
 */
/** @typedef {(trust: Trust, document: any, path: any) => Promise<Checked>} Check */
/**
 * Rely only on `proven`. `not_proven` names the fields of the file that no proof covers. `assumption`
 * says what must be true of old keys, and is null if the result rests on no signature. The genesis
 * state has no `block_hash` and no `time`.
 * @typedef {{ about: string, height: number, state_root: string, block_hash: string | null, time: number | null, verified: true,
 *   proven: any, not_proven: string[], assumption: string | null }} VerifiedAnswer
 */

const OLD_KEYS_ASSUMPTION =
  'no keys with a third of the voting power, at any height since the genesis, have signed a false chain, even after they were retired. ' +
  'To do without this assumption, trust the hash of this block from a source that you trust';

/** The check for each kind of answer, by the field that only this kind has. @type {Record<string, Check>} */
const CHECKS = {
  operations: checkTransaction,
  transactions: checkBlock,
  balance: checkAccount,
  key_hex: checkRecord,
  owner: checkSpace,
  operations_hash: checkReference,
  absent: checkAbsence,
  validators: checkValidators,
  parameters: checkParameters,
  waited_with: checkPending,
};

/**
 * Verifies a saved proof without any node. The error is `verification_failed` if the answer is false,
 * `unverified` if its proof is incomplete or needs another genesis, and `bad_answer` if the text is no saved proof.
 * Read the facts from `proven`, and check that they are about what you asked.
 * @param {string} text the file that `saveProof` or `tintype query --proof --json` wrote
 * @param {string} trust the text of the genesis file, or the answer's own block as `HEIGHT:HASH`
 * @returns {Promise<VerifiedAnswer>}
 */
export async function verifyAnswer(text, trust) {
  const given = asRequest(() => unicode('trust', trust).trim());
  const block = checkpointIn(given);
  const document = parseAnswer(asRequest(() => unicode('the saved proof', text)));
  return (await verifyDocument(document, block ? { block } : await trustOf(genesisIn(given)))).answer;
}

/** @type {(genesis: any) => Promise<Trust>} */
export const trustOf = async (genesis) => ({ genesis, start: await trustGenesis(genesis) });

/** `fields` has all that was verified, in the form of a file. @type {(document: any, trust: Trust) => Promise<{ answer: VerifiedAnswer, fields: any }>} */
export async function verifyDocument(document, trust) {
  // A forged payment must not pass because the file also contains a true block.
  const kinds = Object.keys(CHECKS).filter((field) => field in document);
  if (kinds.length > 1) throw unreadable('it mixes several types of answer');
  const kind = kinds[0] ?? ('status' in document && 'id' in document ? 'operations' : undefined);
  if (!kind) throw unreadable('unknown type of answer');
  const checked = await CHECKS[kind](trust, document, document.trust_path).catch((error) => Promise.reject(explained(error, document, trust)));
  const { about, height, state_root, header, trust_path, proven, evidence, neverProven } = checked;
  const fields = { verified: true, ...proven, ...evidence, trust_path };
  /** @type {VerifiedAnswer} */
  const answer = {
    about,
    height,
    state_root,
    block_hash: header ? await headerHash(header) : null,
    time: header?.time ?? null,
    verified: true,
    proven,
    not_proven: unprovenFields(document, { node_says: {}, ...fields }, neverProven),
    assumption: trust.start && header ? OLD_KEYS_ASSUMPTION : null,
  };
  return { answer, fields };
}

/** Tells a false answer from a damaged one, and from one that needs another genesis. @type {(error: any, document: any, trust: Trust) => TintypeError} */
function explained(error, document, { start }) {
  if (['bad_answer', 'no_cryptography'].includes(error.code)) return error;
  if (!['verification_failed', 'unverified'].includes(error.code)) return unreadable('a field is missing or malformed');
  const { header } = document.block ?? document.record ?? document;
  const needed = document.trust_path?.chain_id ?? header?.chain;
  if (start && header && typeof needed === 'string' && needed !== start.header.chain) {
    const message = `cannot verify the answer: it needs the genesis of chain ${needed.slice(0, 64)}, not that of chain ${start.header.chain.slice(0, 12)}`;
    const help = 'use the genesis.json that was in use when the answer was saved, from a source that you trust; each restore makes a new one';
    return new TintypeError('unverified', message, help, { needed_chain_id: needed });
  }
  if (error.code === 'verification_failed') error.help = 'do not rely on this file';
  return error;
}
