// The headers that lead from a genesis to a saved answer (docs/internals/formats.md, "Saved proof").
//
// A path records the steps that the light client took with a node. Offline, the light client takes
// the same steps again, so the path need not be trusted.

import { list, normalize } from './codec.js';
import { invalid } from './error.js';
import { certificate as certificateCodec, header as headerCodec, lightBlock, validators as validatorsCodec } from './formats.js';
import { checkPastProtocol, follow, followBack, headerHash, LightClient, verifyAlone, withHash } from './light.js';
import { incomplete } from './saved-fields.js';

/** @typedef {import('./light.js').Trusted} Trusted */
/** @typedef {{ chain_id: string, light_blocks: import('./light.js').LightBlock[], validators: import('./light.js').Validators }} TrustPath */
/**
 * A genesis with its parsed file, or else a trusted block.
 * @typedef {{ genesis: any, start: Trusted, block?: undefined } | { genesis?: undefined, start?: undefined, block: { height: number, hash: string } }} Trust
 */
/**
 * The fields that were verified. A trusted block needs only the header.
 * @typedef {{ header: import('./light.js').Header, certificate: import('./light.js').Certificate | null, trust_path: TrustPath | null }} Certified
 */

/** Whether a header is from before the restore that made the genesis. @type {(start: Trusted, height: number) => boolean} */
const isPast = ({ continues }, height) => continues !== undefined && height <= continues.height;

/** @type {(start: Trusted, answer: any, fetchBlock: import('./light.js').FetchBlock) => Promise<TrustPath>} */
export async function recordPath(start, { header, certificate }, fetchBlock) {
  /** @type {Map<number, import('./light.js').LightBlock>} */
  const fetched = new Map();
  const { height } = await new LightClient(start).verifyWithPast(header, certificate, async (wanted, query) => {
    const block = normalize(lightBlock, await fetchBlock(wanted, query));
    fetched.set(block.header.height, block);
    return block;
  });
  const { validators } = fetched.get(height) ?? start;
  fetched.delete(height);
  const ascending = [...fetched.values()].sort((a, b) => a.header.height - b.header.height);
  return { chain_id: start.header.chain, light_blocks: isPast(start, height) ? ascending.reverse() : ascending, validators };
}

/** Verifies the header of a saved answer. @type {(trust: Trust, answer: any, savedPath: any) => Promise<Certified>} */
export async function verifySavedHeader({ start, block }, answer, savedPath) {
  checkPastProtocol(answer.header);
  const header = normalize(headerCodec, answer.header);
  if (!start) {
    if (header.height !== block.height) throw incomplete(`it needs the block of height ${header.height}, and only that of height ${block.height} is trusted`);
    if ((await headerHash(header)) !== block.hash) throw invalid('its block is not the trusted one');
    return { header, certificate: null, trust_path: null };
  }
  const chain_id = start.header.chain;
  const trust_path =
    savedPath?.chain_id === chain_id
      ? { chain_id, light_blocks: normalize(list(lightBlock), savedPath.light_blocks), validators: normalize(validatorsCodec, savedPath.validators) }
      : null;
  if (!trust_path && (header.validators !== start.header.validators || isPast(start, header.height))) {
    throw incomplete(`the validators of height ${header.height} are not those of the genesis, and it has no \`trust_path\` that leads to them`);
  }
  const certificate = normalize(certificateCodec, answer.certificate);
  const steps = [...(trust_path?.light_blocks ?? []), { header, certificate, validators: (trust_path ?? start).validators }];
  await (isPast(start, header.height) ? verifyBackwards(start, steps) : verifyForwards(start, steps));
  return { header, certificate, trust_path };
}

/** @type {(height: number) => Promise<never>} */
async function missing(height) {
  throw incomplete(`the header of height ${height} is needed to verify it, but is missing from \`trust_path\``);
}

/** @type {(start: Trusted, steps: import('./light.js').LightBlock[]) => Promise<void>} */
async function verifyForwards(start, steps) {
  let from = start;
  for (const step of steps) from = await follow(from, step, missing);
}

/** @type {(start: Trusted, steps: import('./light.js').LightBlock[]) => Promise<void>} */
async function verifyBackwards({ continues = { height: 0, block: '' } }, steps) {
  let from = steps[0];
  if (from.header.height !== continues.height) await missing(continues.height);
  await verifyAlone(await withHash(continues.block, from));
  for (const step of steps.slice(1)) {
    // A path that turns round could lead into the blocks that the restore has undone.
    if (step.header.height >= from.header.height) throw invalid('its `trust_path` turns round');
    from = await followBack(from, step, missing);
    await verifyAlone(from);
  }
}
