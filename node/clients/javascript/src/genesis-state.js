// The state at height 0, which has no block and follows from the genesis (docs/internals/formats.md, "Genesis").

import { bool, hash as id, list, struct, u64 } from './codec.js';
import { stateKey } from './formats.js';
import { hash, Tag } from './hash.js';
import { toHex } from './hex.js';
import { parsePublicKey } from './identity.js';
import { inPlainForms } from './light.js';
import { rootOf } from './proof.js';
import { entries as codecs, placeOfName } from './state.js';

const GENERATED_SPACE = 'generated';
const members = struct({ is_private: bool, keys: list(id) });

/** @type {(name: any, value: any) => Promise<import('./proof.js').Entry>} */
const entryOf = async (name, value) => ({ place: await placeOfName(name), key: stateKey.write(name), value: codecs[name.kind].write(value) });

/** @type {(space: string, key: string, value_hex: string, version: number, writer: string) => ReturnType<typeof entryOf>} */
const recordOf = (space, key, value_hex, version, writer) =>
  entryOf({ kind: 'record', space, key_hex: toHex(key) }, { value_hex, version, writer, written_at: 0, deposit: 0 });

/** @type {(file: any, validators: import('./light.js').Validators) => Promise<string>} */
export async function genesisStateRoot(file, validators) {
  const genesis = inPlainForms(file);
  const entries = [
    await entryOf({ kind: 'parameters' }, genesis.parameters),
    await entryOf({ kind: 'validators' }, { current: validators, next: validators, after_next: validators }),
  ];
  const owner = genesis.accounts[0]?.address ?? (await hash(Tag.address, genesis.validators[0].public_key));
  const count = Number(genesis.generated?.count ?? 0);
  if (genesis.generated) entries.push(await entryOf({ kind: 'space', space: GENERATED_SPACE }, { owner, writers: [], changes: count, deposit: 0 }));
  for (let number = 0; number < count; number++) {
    const content = u64.write(genesis.generated.seed) + u64.write(number);
    const [first, second] = await Promise.all(['00', '01'].map((part) => hash(Tag.generated, content + part)));
    entries.push(await recordOf(GENERATED_SPACE, first.slice(0, 32), first.slice(32) + second, number + 1, owner));
  }
  if (genesis.members) {
    const keys = /** @type {string[]} */ ([...new Set(genesis.members.map(parsePublicKey))].sort());
    entries.push(await recordOf('', 'members', members.write({ is_private: true, keys }), 1, '0'.repeat(64)));
  }
  const balances = new Map([...validators, ...genesis.accounts].map(({ address, balance = 0n }) => [address, balance]));
  for (const [address, balance] of balances) {
    const owned = genesis.generated && address === owner ? count + 1 : 0;
    entries.push(await entryOf({ kind: 'account', address }, { balance, nonce: 0, entries: owned, deposit: 0 }));
  }
  return rootOf(entries);
}
