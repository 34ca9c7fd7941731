// Finds the entries in which two states differ: those of two nodes at one height, or of one node at two heights. It fetches only the parts
// of the state that differ.
//
// Nothing here is verified. A node could hide a difference by calling two parts equal, and no proof would show this.

import { bytes, decode, hash as place, list, option, struct, u16, u32, u64 } from '../../clients/javascript/src/codec.js';
import { account, record, space, stateKey } from '../../clients/javascript/src/formats.js';
import { toText } from '../../clients/javascript/src/hex.js';
import { request } from '../../clients/javascript/src/http.js';
import { withToken } from '../network/page-client.js';

/** @typedef {{ node: string, height: number }} State the URL of a node, and a height */
/** @typedef {{ kind: string, name: any, before: any, after: any }} Difference `before` and `after` are null if there is no such entry */
/** @typedef {{ bits: string, length: number }} Prefix */

const parts = list(struct({ bits: place, length: u16, hash: place, entries: u64, bytes: u64 }));
const steps = list(struct({ bit: u16, sibling: struct({ hash: place, entries: u64, bytes: u64 }) }));
const leaf = struct({ place, key: bytes, value_length: u32, value_hash: place });
/** Entries with their proof (docs/internals/formats.md, "Range proof"). `after` is the next entry of the state. */
const range = struct({
  left: steps,
  before: option(leaf),
  entries: list(struct({ place, key: bytes, value: bytes })),
  after: option(leaf),
  right: steps,
});
/** Parts with more entries are split further. */
const READ_ENTRIES_MAX = 64;
/** @type {Record<string, import('../../clients/javascript/src/codec.js').Codec<any>>} */
const VALUES = { account, space, record };
/** Entries that this page does not read, by their kinds. */
const OTHERS = ['parameters', 'validators', 'approvals', '', '', '', 'open changes', 'pictures', 'impersonator'];

/** The search ends after `max` differences, or a few more. @type {(a: State, b: State, max: number) => Promise<Difference[]>} */
export async function differences(a, b, max) {
  /** @type {Difference[]} */
  const found = [];
  const pending = [{ bits: '0'.repeat(64), length: 0 }];
  for (let prefix = pending.pop(); prefix && found.length < max; prefix = pending.pop()) {
    const [before, after] = await Promise.all([partsBelow(a, prefix), partsBelow(b, prefix)]);
    const [olds, news] = [before, after].map((all) => new Set(all.map(({ hash }) => hash)));
    const differing = [...before.filter(({ hash }) => !news.has(hash)), ...after.filter(({ hash }) => !olds.has(hash))];
    const entries = Math.max(...[before, after].map((all) => all.reduce((sum, part) => sum + part.entries, 0)));
    if (differing.length > 0 && entries <= READ_ENTRIES_MAX) found.push(...(await compareEntries(a, b, prefix)));
    else pending.push(...widest(differing, prefix).reverse());
  }
  return found;
}

/** @type {(state: State, below: Prefix) => Promise<import('../../clients/javascript/src/codec.js').Value<typeof parts>>} */
async function partsBelow({ node, height }, { bits, length }) {
  return decode(parts, (await request(withToken(node), `/v1/states/${height}/parts?prefix=${bits}&bits=${length}`)).parts_hex);
}

/**
 * The prefixes that cover all others. Each is longer than the one above, so the search ends.
 * @type {(all: Prefix[], above: Prefix) => Prefix[]}
 */
function widest(all, above) {
  const sorted = all.filter(({ length }) => length > above.length).sort((a, b) => a.length - b.length);
  /** @type {Prefix[]} */
  const kept = [];
  for (const one of sorted) if (!kept.some((wider) => one.bits >= wider.bits && one.bits <= lastPlace(wider))) kept.push(one);
  return kept.sort((a, b) => (a.bits < b.bits ? -1 : 1));
}

/** The last place with a prefix. @type {(prefix: Prefix) => string} */
const lastPlace = ({ bits, length }) => (BigInt(`0x${bits}`) | ((1n << BigInt(256 - length)) - 1n)).toString(16).padStart(64, '0');

/** @type {(a: State, b: State, prefix: Prefix) => Promise<Difference[]>} */
async function compareEntries(a, b, prefix) {
  const [before, after] = await Promise.all([entriesBelow(a, prefix), entriesBelow(b, prefix)]);
  const places = [...new Set([...before.keys(), ...after.keys()])].sort();
  return places.flatMap((place) => {
    const [old, now] = [before.get(place), after.get(place)];
    if (old?.value === now?.value) return [];
    const { key } = /** @type {{ key: string }} */ (old ?? now);
    const number = parseInt(key.slice(0, 8), 16);
    if (number < 3 || number > 5)
      return [{ kind: OTHERS[number] ?? 'something new', name: {}, before: old ? {} : null, after: now ? {} : null }];
    const { kind, ...name } = decode(stateKey, key);
    return [{ kind, name, before: old ? read(kind, old.value) : null, after: now ? read(kind, now.value) : null }];
  });
}

/** Decodes an account, a space or a record. @type {(kind: string, value: string) => any} */
export function read(kind, value) {
  const entry = decode(VALUES[kind], value);
  return 'value_hex' in entry ? { ...entry, value: toText(entry.value_hex) } : entry;
}

/** The entries with a prefix, by their places. @type {(state: State, prefix: Prefix) => Promise<Map<string, { key: string, value: string }>>} */
export async function entriesBelow({ node, height }, prefix) {
  const [all, to] = [new Map(), lastPlace(prefix)];
  /** @type {string | null} */
  let from = prefix.bits;
  while (from) {
    const { entries, after } = decode(range, (await request(withToken(node), `/v1/states/${height}/entries?from=${from}&to=${to}`)).proof);
    for (const entry of entries) all.set(entry.place, entry);
    // Without an entry, a false answer would never end this.
    from = after && entries.length > 0 && after.place > from && after.place <= to ? after.place : null;
  }
  return all;
}
