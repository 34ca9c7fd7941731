// A light client: verifies headers from a genesis or a trusted block on, and follows changes of the validators (docs/internals/formats.md, "Light
// block").

import { amount, hash as id, list, normalize, option, struct, text, u32, u64 } from './codec.js';
import { invalid, TintypeError } from './error.js';
import { certificate, header, lightBlock, MIGRATED_PROTOCOL, parameters, validators } from './formats.js';
import { hash, signedBytes, Tag } from './hash.js';
import { parsePublicKey, readIdentity } from './identity.js';
import { whole } from './input.js';
import { isValidSignature } from './keys.js';

/** @template C @typedef {import('./codec.js').Value<C>} Value */
/** @typedef {Value<typeof header>} Header */
/** @typedef {Value<typeof certificate>} Certificate */
/** @typedef {Value<typeof validators>} Validators */
/** @typedef {Value<typeof lightBlock>} LightBlock */
/**
 * Requests the light block of a height. `query` belongs at the end of the path.
 * @typedef {(height: number, query?: string) => Promise<LightBlock>} FetchBlock
 */
/**
 * A verified block, or the genesis, which has the height 0. The genesis of a restored chain has its first block at `baseHeight`,
 * and `continues` names the block before it.
 * @typedef {{ hash: string, header: Pick<Header, 'chain' | 'height' | 'time' | 'validators' | 'next_validators'>, validators: Validators,
 *   baseHeight?: number, continues?: { height: number, block: string } }} Trusted
 */

/** The versions of the chain protocol that this library verifies. They share all encodings (docs/internals/formats.md, "Newer versions"). */
const PROTOCOL_VERSION_MIN = 5;
const PROTOCOL_VERSION_MAX = 999;

/** Verified headers that are remembered, so that their certificates are checked once. A page of a history has up to 100. */
const VERIFIED_MAX = 256;

const vote = struct({ chain: id, kind: u32, height: u64, round: u32, block: option(id), validator: id });
const genesisHead = struct({
  protocol_version: u32,
  chain_name: text,
  time: u64,
  parameters,
  validators: list(struct({ name: text, public_key: id, power: u64 })),
  accounts: list(struct({ name: text, address: id, balance: amount })),
});
const generated = option(struct({ seed: amount, count: u64 }));
const continues = option(struct({ chain_id: id, height: u64, block: id, state_root: id }));

/** @type {(header: Header) => Promise<string>} */
export const headerHash = (block) => hash(Tag.header, header.write(block));

/** @type {(set: Validators) => Promise<string>} */
const validatorsHash = (set) => hash(Tag.validators, validators.write(set));

/** @type {(set: Validators) => number} */
const totalPower = (set) => set.reduce((sum, { power }) => sum + power, 0);

/**
 * Refuses a header or genesis of an incompatible protocol. This comes before all other checks: another
 * version may have other encodings, so an honest answer would look false.
 * @type {(content: { protocol_version: number }) => void}
 */
function checkProtocol({ protocol_version: protocol }) {
  if (protocol < PROTOCOL_VERSION_MIN || protocol > PROTOCOL_VERSION_MAX) {
    const message = `the chain needs protocol ${protocol}, and this library supports ${PROTOCOL_VERSION_MIN} to ${PROTOCOL_VERSION_MAX}`;
    const help = protocol > PROTOCOL_VERSION_MAX ? 'update the tintype library' : 'use a library that supports this protocol';
    throw new TintypeError('unverified', message, help, { protocol });
  }
}

/** Also accepts a header from before a migration. @type {(header: Header) => void} */
export function checkPastProtocol(header) {
  if (header.protocol_version !== MIGRATED_PROTOCOL) checkProtocol(header);
}

/** Nodes also read a genesis with the forms that people type. @type {(value: any, name?: string) => any} */
export function inPlainForms(value, name = '') {
  if (Array.isArray(value)) return value.map((item) => inPlainForms(item));
  if (value && typeof value === 'object') return Object.fromEntries(Object.entries(value).map(([key, v]) => [key, inPlainForms(v, key)]));
  if (typeof value !== 'string') return value;
  if (['balance', 'power', 'time', 'height'].includes(name)) return whole(name, value);
  if (!['address', 'impersonator', 'public_key'].includes(name) || /^[0-9a-f]{64}$/.test(value)) return value;
  return readIdentity(name === 'public_key' ? 'ttpub' : 'tt', value, name);
}

/** Trusts a genesis: the parsed file. @type {(file: any) => Promise<Trusted>} */
export async function trustGenesis(file) {
  checkProtocol(file);
  const genesis = inPlainForms(file);
  // Fields that the genesis does not have are left out.
  const parts = [genesisHead.write(genesis)];
  if (genesis.generated) parts.push(generated.write(genesis.generated));
  if (genesis.continues) parts.push(continues.write(genesis.continues));
  if (genesis.continues?.impersonator) parts.push(option(id).write(genesis.continues.impersonator));
  // With the tag 1, three members would read as a predecessor.
  if (genesis.members) parts.push('02', list(id).write(genesis.members.map(parsePublicKey)));
  /** @type {Validators} */
  const set = [];
  for (const { public_key, power } of genesis.validators) set.push({ address: await hash(Tag.address, public_key), public_key, power });
  set.sort((a, b) => (a.address < b.address ? -1 : 1));
  const named = await validatorsHash(set);
  const chain = await hash(Tag.genesis, parts.join(''));
  return {
    hash: '0'.repeat(64),
    header: { chain, height: 0, time: Number(genesis.time), validators: named, next_validators: named },
    validators: set,
    ...(genesis.continues && {
      baseHeight: Number(genesis.continues.height) + 1,
      continues: normalize(continues, genesis.continues),
    }),
  };
}

/** The block that a text names as `HEIGHT:HASH`, or else null. @type {(text: string) => { height: number, hash: string } | null} */
export function checkpointIn(text) {
  const [, height, hash] = /^(\d+):(?:0x)?([0-9a-f]{64})$/.exec(text.toLowerCase()) ?? [];
  return hash ? { height: Number(height), hash } : null;
}

/** Trusts the block with this hash. @type {(trustedHash: string, block: LightBlock) => Promise<Trusted>} */
export async function trustBlock(trustedHash, block) {
  checkPastProtocol(block.header);
  const trusted = await verifyAlone(normalize(lightBlock, block));
  if (trusted.hash !== trustedHash) throw invalid('it is not the trusted block');
  return trusted;
}

/**
 * Verifies a block after a trusted one. Returns null if too few of the trusted validators signed it: then a block between the two must be
 * verified first.
 * @type {(from: Trusted, block: LightBlock) => Promise<Trusted | null>}
 */
export async function verifyLightBlock(from, block) {
  const { header } = block;
  checkProtocol(header);
  if (header.chain !== from.header.chain) throw invalid(`it belongs to another chain, ${header.chain.slice(0, 12)}`);
  if (header.height <= from.header.height) throw invalid('it does not come after the trusted block');
  const isNext = header.height === from.header.height + 1;
  if (isNext && (header.parent !== from.hash || header.validators !== from.header.next_validators)) {
    throw invalid('it does not follow the block before it');
  }
  const trusted = await verifyAlone(block);
  if (!isNext && !(await hasTrustedSigners(from, block))) return null;
  if (header.time <= from.header.time) throw invalid('it is not later than the trusted block');
  return trusted;
}

/**
 * Whether over a third of the trusted power signed a block that has passed `verifyAlone`.
 * @type {(from: Pick<Trusted, 'header' | 'validators'>, block: LightBlock) => Promise<boolean>}
 */
async function hasTrustedSigners(from, { header, certificate }) {
  if (header.validators === from.header.validators) return true;
  const known = certificate.signatures.filter(({ validator }) => from.validators.some(({ address }) => address === validator));
  return 3 * (await signedPower(header.chain, { ...certificate, signatures: known }, from.validators)) > totalPower(from.validators);
}

/**
 * Verifies that more than two thirds of the validators that a header names have signed it.
 * @type {(block: LightBlock) => Promise<Trusted>}
 */
export async function verifyAlone({ header, certificate, validators }) {
  const hash = await headerHash(header);
  if (certificate.height !== header.height || certificate.block !== hash) throw invalid('its certificate is for another block');
  if ((await validatorsHash(validators)) !== header.validators) throw invalid('its header names other validators');
  if (3 * (await signedPower(header.chain, certificate, validators)) <= 2 * totalPower(validators))
    throw invalid('too few validators signed it');
  return { hash, header, validators };
}

/**
 * The power of those who signed a certificate. Every signature must be valid.
 * @type {(chain: string, certificate: Certificate, set: Validators) => Promise<number>}
 */
async function signedPower(chain, { height, round, block, signatures }, set) {
  const wrong = () => invalid('its certificate has a wrong signature');
  const signers = signatures.map(({ validator }, index) => {
    const signer = set.find(({ address }) => address === validator);
    if (!signer || validator <= (signatures[index - 1]?.validator ?? '')) throw wrong();
    return signer;
  });
  const checks = signers.map(({ address: validator, public_key }, index) =>
    isValidSignature(public_key, signedBytes(Tag.vote, vote.write({ chain, kind: 1, height, round, block, validator })), signatures[index].signature),
  );
  if ((await Promise.all(checks)).includes(false)) throw wrong();
  return totalPower(signers);
}

/** Verifies headers in any order. It remembers the newest one, so that later ones need fewer steps. */
export class LightClient {
  /** The predecessor's block that was verified last. A history goes back from it. @type {LightBlock | undefined} */
  #past;
  /** Their hashes, oldest first. @type {Set<string>} */
  #verified = new Set();

  /** @param {Trusted} start */
  constructor(start) {
    this.start = start;
    this.newest = start;
  }

  /** Returns the verified header. @type {(header: Header, certificate: Certificate, fetchBlock: FetchBlock) => Promise<Header>} */
  async verify(untrusted, certificate, fetchBlock) {
    checkProtocol(untrusted);
    const target = normalize(header, untrusted);
    const targetHash = await headerHash(target);
    if ([this.start.hash, this.newest.hash].includes(targetHash) || this.#verified.has(targetHash)) return target;
    const from = target.height > this.newest.header.height ? this.newest : this.start;
    if (target.height <= from.header.height) {
      throw new TintypeError('unverified', `block ${target.height} is not after the trusted block`, 'trust an earlier block');
    }
    const known = [from, this.newest].find((block) => block.header.validators === target.validators);
    const { validators } = known ?? (await fetchBlock(target.height));
    const reached = await follow(from, normalize(lightBlock, { header: target, certificate, validators }), fetchBlock);
    if (target.height > this.newest.header.height) this.newest = reached;
    if (this.#verified.add(targetHash).size > VERIFIED_MAX) this.#verified.delete([...this.#verified][0]);
    return target;
  }

  /**
   * Like `verify`, but also accepts the headers of the chains that the genesis continues. Their
   * states are not states of this chain, so this is only for blocks.
   * @type {(header: Header, certificate: Certificate, fetchBlock: FetchBlock) => Promise<Header>}
   */
  async verifyWithPast(untrusted, certificate, fetchBlock) {
    checkPastProtocol(untrusted);
    const target = normalize(header, untrusted);
    const { continues } = this.start;
    if (!continues || target.height > continues.height) return this.verify(target, certificate, fetchBlock);
    let from = this.#past;
    if (!from || from.header.height < target.height) from = await withHash(continues.block, await fetchAt(continues.height, fetchBlock));
    if (from.header.height > target.height) from = await followBack(from, await fetchAt(target.height, fetchBlock), fetchBlock);
    this.#past = await withHash(await headerHash(target), from);
    return target;
  }
}

/**
 * Verifies a block with as few blocks in between as possible.
 * @type {(from: Trusted, block: LightBlock, fetchBlock: FetchBlock) => Promise<Trusted>}
 */
export async function follow(from, block, fetchBlock) {
  const reached = await verifyLightBlock(from, block);
  if (reached) return reached;
  const base = from.baseHeight ?? from.header.height;
  if (block.header.height <= base + 1) throw invalid('the first validators of the chain did not sign it');
  const halfWay = Math.floor((base + block.header.height) / 2);
  const between = await fetchAt(halfWay, fetchBlock).catch(async (error) => {
    // A pruned node keeps the headers around each change of the validators.
    const kept = error.code === 'pruned' && (await fetchBlock(base + 1, '?or_later=true').catch(() => null));
    if (kept && kept.header?.height > base && kept.header.height < block.header.height) return normalize(lightBlock, kept);
    throw error;
  });
  return follow(await follow(from, between, fetchBlock), block, fetchBlock);
}

/**
 * Verifies a block before a trusted one. Only a parent's hash leads into another chain: the same
 * keys may have signed any number of chains.
 * @type {(from: LightBlock, block: LightBlock, fetchBlock: FetchBlock) => Promise<LightBlock>}
 */
export async function followBack(from, block, fetchBlock) {
  const { chain, height } = block.header;
  if (height === from.header.height - 1) return withHash(from.header.parent, block);
  if (chain === from.header.chain) {
    await verifyAlone(block);
    if (await hasTrustedSigners(from, block)) return block;
  }
  const between = await fetchAt(Math.floor((height + from.header.height) / 2), fetchBlock);
  return followBack(await followBack(from, between, fetchBlock), block, fetchBlock);
}

/** Checks the hash of a block, and its validators. @type {(wanted: string, block: LightBlock) => Promise<LightBlock>} */
export async function withHash(wanted, block) {
  if ((await headerHash(block.header)) !== wanted) throw invalid('it is not in the history from before the restore');
  if ((await validatorsHash(block.validators)) !== block.header.validators) throw invalid('its header names other validators');
  return block;
}

/** @type {(height: number, fetchBlock: FetchBlock) => Promise<LightBlock>} */
async function fetchAt(height, fetchBlock) {
  const block = normalize(lightBlock, await fetchBlock(height));
  if (block.header.height !== height) throw invalid('it has another height than requested');
  return block;
}
