// The encodings of the chain's objects (docs/internals/formats.md). The objects have the same fields as in the JSON of the nodes.

import { amount, bool, bytes, chosen, fixed, hash, list, oneOf, option, struct, text, u32, u64 } from './codec.js';
import { toHex, toText } from './hex.js';

/** @template C @typedef {import('./codec.js').Value<C>} Value */

/** @typedef {import('./input.js').Whole} Whole */
/** @typedef {string | Uint8Array} Bytes text, or any other bytes */
/**
 * What a transaction does. Keys and values are text or bytes, or else hex. `if_version` is the version that the record must have; 0 means
 * that there must be none.
 * @typedef {{ kind: 'transfer', to: string, amount: number | bigint }
 *   | { kind: 'create_space' | 'set_writers', space: string, writers: string[] }
 *   | { kind: 'put', space: string, key?: Bytes, key_hex?: string, value?: Bytes | null, value_hex?: string, if_version?: number | null }
 *   | { kind: 'delete', space: string, key?: Bytes, key_hex?: string, if_version?: number | null }
 *   | { kind: 'approve_validator', public_key: string, power: number }
 *   | { kind: 'approve_parameters', parameters: Value<typeof parameters> }
 *   | { kind: 'report_waiting', height: number, transactions: number }
 *   | { kind: 'take_snapshot' }
 *   | { kind: 'act_as', account: string }} Operation
 */
/**
 * What `send` takes: an operation whose numbers may also be bigints or texts of digits.
 * @typedef {Operation | { kind: 'transfer', to: string, amount: Whole, memo?: string | null }
 *   | { kind: 'memo', text: string }
 *   | { kind: 'approve_validator', public_key: string, power: Whole }
 *   | { kind: 'deploy', program: string, code: Uint8Array }
 *   | { kind: 'call', program: string, method: string, arguments?: unknown, amount?: Whole }
 *   | { kind: 'renounce', program: string }
 *   | { kind: 'replace_key', public_key: string }
 *   | { kind: 'set_space_owner', space: string, owner: string }
 *   | { kind: 'set_program_owner', program: string, owner: string }
 *   | (Omit<Extract<Operation, { kind: 'put' }>, 'if_version'> & { if_version: Whole })
 *   | (Omit<Extract<Operation, { kind: 'delete' }>, 'if_version'> & { if_version: Whole })}
 *   GivenOperation
 */

/** The protocol of the blocks before a migration. It differs only in having no `entry_deposit`. */
export const MIGRATED_PROTOCOL = 2;

/** @type {typeof u64} */
const entryDeposit = { ...u64, read: (input) => (input.protocol === MIGRATED_PROTOCOL ? 0 : chosen.read(input)) };

export const parameters = struct({
  block_bytes_max: chosen,
  transaction_bytes_max: chosen,
  operations_max: u32,
  key_bytes_max: u32,
  value_bytes_max: u32,
  entries_per_account_max: chosen,
  chunk_bytes_max: chosen,
  snapshot_interval: chosen,
  entry_deposit: entryDeposit,
});

export const validators = list(struct({ address: hash, public_key: hash, power: u64 }));

export const header = struct({
  protocol_version: u32,
  chain: hash,
  height: u64,
  round: u32,
  parent: hash,
  parent_certificate: hash,
  time: u64,
  proposer: hash,
  transaction_ids: hash,
  transactions_root: hash,
  state_root: hash,
  validators: hash,
  next_validators: hash,
});

export const certificate = struct({
  height: u64,
  round: u32,
  block: hash,
  signatures: list(struct({ validator: hash, signature: fixed(64) })),
});

export const lightBlock = struct({ header, certificate, validators });

const proposal = oneOf({ validator: struct({ public_key: hash, power: chosen }), parameters: struct({ parameters }) });

export const report = struct({
  height: u64,
  page: u32,
  is_last: bool,
  from_clients: list(hash),
  from_other_nodes: list(hash),
  from_validators: list(fixed(16)),
});

const encodedOperation = oneOf({
  transfer: struct({ to: hash, amount }),
  create_space: struct({ space: text, writers: list(hash) }),
  set_writers: struct({ space: text, writers: list(hash) }),
  put: struct({ space: text, key_hex: bytes, value_hex: bytes, if_version: option(chosen) }),
  delete: struct({ space: text, key_hex: bytes, if_version: option(chosen) }),
  approve: struct({ proposal }),
  report_waiting: report,
  take_snapshot: struct({}),
  act_as: struct({ account: hash }),
});

/** Reads operations as the nodes show them. @type {import('./codec.js').Codec<Operation>} */
export const operation = {
  write(/** @type {any} */ value) {
    const { kind, key = '', key_hex = toHex(key), value: content, value_hex = toHex(content ?? '') } = value;
    const [, approved] = /^approve_(.*)/.exec(kind) ?? [];
    return encodedOperation.write(
      approved ? { kind: 'approve', proposal: { ...value, kind: approved } } : { ...value, key_hex, value_hex },
    );
  },
  read(input) {
    const value = encodedOperation.read(input);
    if (value.kind === 'approve') return /** @type {any} */ ({ ...value.proposal, kind: `approve_${value.proposal.kind}` });
    if (value.kind !== 'report_waiting') return withText(value);
    const { kind, height, from_clients, from_other_nodes, from_validators } = value;
    return { kind, height, transactions: from_clients.length + from_other_nodes.length + from_validators.length };
  },
};

/** Adds the key and the value as text. Text that is not UTF-8 is null. @type {(value: any) => any} */
export function withText(value) {
  if ('key_hex' in value) value.key = toText(value.key_hex);
  if ('value_hex' in value) value.value = toText(value.value_hex);
  return value;
}

const content = { chain: hash, public_key: hash, nonce: u64, last_valid: u64, operations: list(operation) };
export const transaction = struct(content);
export const signedTransaction = struct({ ...content, signature: fixed(64) });

/** The keys of the state's entries. */
export const stateKey = oneOf({
  parameters: struct({}),
  validators: struct({}),
  approvals: struct({ proposal }),
  account: struct({ address: hash }),
  space: struct({ space: text }),
  record: struct({ space: text, key_hex: bytes }),
  open_changes: struct({ address: hash }),
  pictures: struct({}),
});

export const account = struct({ balance: amount, nonce: u64, entries: u64, deposit: chosen });
export const space = struct({ owner: hash, writers: list(hash), changes: u64, deposit: chosen });
export const record = struct({ value_hex: bytes, version: u64, writer: hash, written_at: u64, deposit: chosen });
export const validatorSets = struct({ current: validators, next: validators, after_next: validators });
export const picture = struct({ height: u64, reports: list(struct({ node: hash, is_validator: bool, pages: list(hash), is_complete: bool })) });
export const pictures = struct({ newest: picture, earlier: list(struct({ height: u64, hash, absent: list(hash) })), is_requested: bool });
