// Saves the proof of a transaction, and verifies a saved proof. No file leaves the browser.

import { hasCryptography } from '../../clients/javascript/src/hash.js';
import { genesisIn, stringifyExactly } from '../../clients/javascript/src/http.js';
import { trustGenesis } from '../../clients/javascript/src/light.js';
import { verifyAnswer } from '../../clients/javascript/src/saved-proof.js';
import { download } from '../lib/download.js';
import { takeDropped } from '../lib/dropped.js';
import { h } from '../lib/element.js';
import { link } from '../lib/routes.js';
import { foreign, sentence } from '../lib/sentences.js';
import { asSentence, count, short } from '../lib/text.js';
import { longText } from './long-text.js';
import { card, command, facts, hash, heading, time, withCommands } from './parts.js';

/** As for `tintype verify answer`. */
const FILE_BYTES_MAX = 64 << 20;
const PROVEN_LENGTH_MAX = 20_000;
const NO_CRYPTOGRAPHY = 'This browser has no Web Crypto on this page, which needs HTTPS or localhost.';
/** @type {Record<string, string>} */
const FAILURES = { verification_failed: 'This proof is false', unverified: 'This proof cannot be verified', too_many: 'Nothing was verified' };

/** @type {(id: string, context: Context) => Content} */
export function saveProofButton(id, { chain, local, redraw }) {
  if (!hasCryptography()) return h('p', { class: 'caption' }, NO_CRYPTOGRAPHY, ' Save its proof with ', command(`tintype query tx ${id} --proof --json`));
  const save = async () => {
    try {
      download(`proof-${short(id)}.json`, await chain.client.saveProof({ transaction: id }), 'application/json');
      local.saveError = null;
    } catch (/** @type {any} */ error) {
      local.saveError = error.message;
    }
    redraw();
  };
  return [
    h('button', { onclick: save }, 'Save its proof'),
    local.saveError && h('p', { class: 'caption bad' }, asSentence(local.saveError)),
    h('p', { class: 'caption' }, 'With the genesis, anybody can verify that file without a node: ', h('a', { href: link('proof') }, 'here'), ', or with ', command('tintype verify answer FILE')),
  ];
}

/** @type {(file: File) => Promise<{ name: string, content: string, isGenesis: boolean }>} */
async function readFile(file) {
  if (file.size > FILE_BYTES_MAX) throw { message: `${file.name} is larger than any saved proof` };
  const content = await file.text();
  try {
    return { name: file.name, content, isGenesis: 'chain_name' in JSON.parse(content) };
  } catch {
    throw { message: `${file.name} is neither a saved proof nor a genesis` };
  }
}

/**
 * Keeps the files in `local`, and verifies the proof with the genesis among them, or else the node's.
 * @type {(files: File[], context: Context) => Promise<void>}
 */
async function verify(files, { chain, local, redraw }) {
  const turn = (local.turn = {});
  let outcome;
  try {
    const read = await Promise.all(files.map(readFile));
    const [geneses, proofs] = [read.filter(({ isGenesis }) => isGenesis), read.filter(({ isGenesis }) => !isGenesis)];
    if (geneses.length > 1 || proofs.length > 1) throw { code: 'too_many', message: 'Give one proof at a time, and at most one genesis' };
    // One that is invalid is not kept.
    if (geneses[0]) await trustGenesis(genesisIn(geneses[0].content));
    local.genesis = geneses[0] ?? local.genesis;
    local.proof = proofs[0] ?? local.proof;
    const genesis = local.genesis?.content ?? stringifyExactly(chain.genesis);
    outcome = { chain: (await trustGenesis(genesisIn(genesis))).header.chain };
    if (local.proof) outcome.answer = await verifyAnswer(local.proof.content, genesis);
  } catch (error) {
    outcome = { ...outcome, error };
  }
  // Other files may have come in the meantime.
  if (turn === local.turn) local.outcome = outcome;
  redraw();
}

/** @type {View} */
export const savedProof = {
  show(context) {
    const { chain, local } = context;
    const files = takeDropped();
    if (!hasCryptography()) {
      const line = command('tintype verify answer FILE --genesis genesis.json');
      return heading('This page cannot verify a proof', NO_CRYPTOGRAPHY, ['Verify the file with ', line]);
    }
    if (files.length > 0) verify(files, context);
    const { answer, error, chain: trusted } = local.outcome ?? {};
    const choose = ({ target }) => verify([...target.files], context).then(() => (target.value = ''));
    return [
      error
        ? heading(h('span', { class: 'bad' }, FAILURES[error.code] ?? 'This file cannot be read'), withCommands(`${asSentence(`${error.message}`)} ${asSentence(`${error.help ?? ''}`)}`))
        : answer
          ? heading(h('span', { class: 'good' }, '✓ This proof is valid'), ['It is about ', foreign(answer.about), '.'])
          : heading('Verify a saved proof', 'It is verified in this browser, and is sent nowhere.'),
      answer && provenCard(answer, local.proof.name, context),
      trusted && card('half', 'Trusted genesis', null, facts([['chain', hash(trusted)], ['from', genesisSource(local.genesis, chain)], ['assumption', answer?.assumption && asSentence(answer.assumption)]])),
      card(
        'text drop',
        answer || error ? 'Another file' : 'The file',
        null,
        h('p', null, 'Drop a saved proof on this page, or choose it. To trust your own genesis.json instead of the node’s, add that, too.'),
        h('p', null, h('input', { type: 'file', multiple: true, 'aria-label': 'Saved proof', onchange: choose })),
        h('p', { class: 'soft' }, 'A transaction’s page saves its proof, and so does ', command('tintype query tx ID --proof --json')),
      ),
    ];
  },
};

/** @type {(file: { name: string } | undefined, chain: Chain) => Content} */
function genesisSource(file, { trust }) {
  if (file) return ['your file ', foreign(file.name)];
  return trust === 'verified' ? 'this node; its id is the one in the address that you opened' : 'this node; compare the id with one from a source that you trust';
}

/** @type {(answer: import('../../clients/javascript/src/saved-proof.js').VerifiedAnswer, file: string, context: Context) => Content} */
function provenCard({ proven, not_proven, height, state_root, time: stateTime }, file, context) {
  const { names, local } = context;
  const { sender, operations, failure } = proven;
  // The names and the unit are those of this node's chain.
  const story = operations && !local.genesis && sentence({ sender, operations, outcome: failure ?? 'applied' }, names);
  const ownTime = 'operations_hash' in proven ? proven.time : stateTime;
  const lines = Object.entries(proven).filter(([, value]) => value !== null).map(([name, value]) => `${name}: ${stringifyExactly(value)}`);
  return card(
    'half proven',
    'Proven',
    foreign(file),
    facts([
      ['what', story || null],
      ['time', ownTime ? time(ownTime) : null],
      ['proven at height', count(height)],
      ['state root', hash(state_root)],
      ['not proven', not_proven.length > 0 ? foreign(not_proven.join(', ')) : null],
    ]),
    longText(context, 'proven', lines.join('\n'), PROVEN_LENGTH_MAX, (shown) => h('pre', null, shown)),
  );
}
