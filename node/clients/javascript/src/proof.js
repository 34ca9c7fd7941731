// Proofs of what the state contains (docs/internals/formats.md, "State tree" to "Range proof"). Places are hex, so they sort like their bytes.

import { bytes, decode, hash as place, list, oneOf, option, struct, u16, u32, u64 } from './codec.js';
import { invalid } from './error.js';
import { hash, Tag } from './hash.js';

const subtree = struct({ hash: place, entries: u64, bytes: u64 });
const step = struct({ bit: u16, sibling: subtree });
const leaf = struct({ place, key: bytes, value_length: u32, value_hash: place });
const proof = struct({
  steps: list(step),
  end: oneOf({ empty: struct({}), entry: struct({ key: bytes, value: bytes }), other: leaf }),
});
const rangeProof = struct({
  left: list(step),
  before: option(leaf),
  entries: list(struct({ place, key: bytes, value: bytes })),
  after: option(leaf),
  right: list(step),
});

/** @template C @typedef {import('./codec.js').Value<C>} Value */
/** @typedef {Value<typeof subtree>} Subtree its hash and size */
/** @typedef {Value<typeof step>[]} Steps the subtrees beside a path, and the bits at which they split off */
/** @typedef {Value<typeof leaf>} Leaf */
/** @typedef {{ place: string, key: string, value: string }} Entry */

/**
 * The entry at a place in the tree with this root, or null if there is none.
 * @type {(root: string, place: string, encoded: string) => Promise<Entry | null>}
 */
export async function verifyProof(root, place, encoded) {
  const { steps, end } = decode(proof, encoded);
  checkSteps(steps);
  if (end.kind === 'empty' ? steps.length > 0 : end.kind === 'other' && end.place === place) throw invalid('the proof contradicts itself');
  const entry = end.kind === 'entry' ? { place, key: end.key, value: end.value } : null;
  let found = end.kind === 'empty' ? await emptyTree() : end.kind === 'other' ? await ofLeaf(end) : await ofEntry({ place, ...end });
  for (const { bit, sibling } of steps.reverse()) {
    found = await (isSet(place, bit) ? parent(bit, sibling, found) : parent(bit, found, sibling));
  }
  if (found.hash !== root) throw invalid('the proof leads to another state root');
  return entry;
}

/**
 * All entries from one place to another, both included. If the proof has only the first ones, `next` is the place of the next one.
 * @type {(root: string, from: string, to: string, encoded: string) => Promise<{ entries: Entry[], next: string | null }>}
 */
export async function verifyRangeProof(root, from, to, encoded) {
  const { left, before, entries, after, right } = decode(rangeProof, encoded);
  const outside = entries.some((entry) => entry.place < from || entry.place > to);
  if (outside || (before && before.place >= from) || (after && after.place < from)) throw invalid('the proof is for another range');
  if ((!before && left.length > 0) || (!after && right.length > 0)) throw invalid('the proof hides a part of the range');
  const leaves = entries.map((entry) => ({ place: entry.place, subtree: ofEntry(entry) }));
  if (before) leaves.unshift({ place: before.place, subtree: ofLeaf(before) });
  if (after) leaves.push({ place: after.place, subtree: ofLeaf(after) });
  if ((await fold(left, leaves, right)) !== root) throw invalid('the proof leads to another state root');
  return { entries, next: after && after.place <= to ? after.place : null };
}

/**
 * The root of the tree with these neighbouring leaves, and with the subtrees on both sides of them.
 * @type {(left: Steps, leaves: { place: string, subtree: Promise<Subtree> }[], right: Steps) => Promise<string>}
 */
async function fold(left, [first, ...others], right) {
  if (!first) return (await emptyTree()).hash;
  checkSteps(left, first.place, true);
  // The subtrees to the left of `current`. Their bits ascend.
  const lefts = [...left];
  let current = await first.subtree;
  const joinBelow = async (/** @type {number} */ bit) => {
    for (let last = lefts.at(-1); last && last.bit > bit; last = lefts.at(-1)) {
      current = await parent(last.bit, last.sibling, current);
      lefts.pop();
    }
  };
  let last = first.place;
  for (const { place, subtree } of others) {
    if (place <= last) throw invalid('the entries are out of order');
    const bit = firstDifference(last, place);
    await joinBelow(bit);
    lefts.push({ bit, sibling: current });
    current = await subtree;
    last = place;
  }
  checkSteps(right, last, false);
  for (const { bit, sibling } of right.reverse()) {
    await joinBelow(bit);
    current = await parent(bit, current, sibling);
  }
  await joinBelow(-1);
  return current.hash;
}

/**
 * Checks that the bits ascend. If a place is given, all of them must be set in it, or none.
 * @type {(steps: Steps, place?: string, set?: boolean) => void}
 */
function checkSteps(steps, place, set) {
  let least = 0;
  for (const { bit } of steps) {
    if (bit < least || bit > 255 || (place && isSet(place, bit) !== set)) throw invalid('no tree has such a path');
    least = bit + 1;
  }
}

/** @type {(place: string, bit: number) => boolean} */
const isSet = (place, bit) => ((parseInt(place[bit >> 2], 16) >> (3 - (bit & 3))) & 1) === 1;

/** The first bit in which two different places differ. @type {(one: string, other: string) => number} */
function firstDifference(one, other) {
  let digit = 0;
  while (one.charCodeAt(digit) === other.charCodeAt(digit)) digit++;
  let bit = 4 * digit;
  while (isSet(one, bit) === isSet(other, bit)) bit++;
  return bit;
}

/** @type {() => Promise<Subtree>} */
const emptyTree = async () => ({ hash: await hash(Tag.emptyTree, ''), entries: 0, bytes: 0 });

/** @type {(entry: Entry) => Promise<Subtree>} */
async function ofEntry({ place, key, value }) {
  return ofLeaf({ place, key, value_length: value.length / 2, value_hash: await hash(Tag.value, value) });
}

/** @type {(leaf: Leaf) => Promise<Subtree>} */
async function ofLeaf({ place, key, value_length, value_hash }) {
  const key_length = key.length / 2;
  const content = place + u32.write(key_length) + u32.write(value_length) + key + value_hash;
  return { hash: await hash(Tag.leaf, content), entries: 1, bytes: key_length + value_length + 8 };
}

/** Like `subtree.write`, which would check the digits of each hash again. @type {(subtree: Subtree) => string} */
const writeSubtree = ({ hash, entries, bytes }) => hash + u64.write(entries) + u64.write(bytes);

/** The inner node whose children split at `bit`. @type {(bit: number, left: Subtree, right: Subtree) => Promise<Subtree>} */
async function parent(bit, left, right) {
  const content = u16.write(bit) + writeSubtree(left) + writeSubtree(right);
  return { hash: await hash(Tag.innerNode, content), entries: left.entries + right.entries, bytes: left.bytes + right.bytes };
}

/** The root of the tree with exactly these entries. @type {(entries: Entry[]) => Promise<string>} */
export function rootOf(entries) {
  const leaves = entries.map((entry) => ({ place: entry.place, subtree: ofEntry(entry) }));
  return fold([], leaves.sort((a, b) => (a.place < b.place ? -1 : 1)), []);
}
