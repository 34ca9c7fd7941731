"""Proofs of what is in the state tree (`docs/internals/formats.md`, "State tree", "Proof" and "Range proof").

The state tree is a binary radix tree. Each entry has a place of 32 bytes, and bit 0 of a place is the highest bit of
its first byte. Each node has a summary: its hash, and how many entries and bytes are below it. The hash of the topmost
node is the state root.

All functions raise `ValueError` if a proof is invalid.
"""

from __future__ import annotations

import hashlib
import struct
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from .codec import U16, U32, U64, Bytes32, Choice, decode, tagged_hash

EMPTY_TAG, LEAF_TAG, INNER_TAG, VALUE_TAG = 0, 1, 2, 3
PLACE_BITS = 256
TOTAL_MAX = 2**64 - 1
# Each entry counts as this many bytes more than its key and its value have.
ENTRY_OVERHEAD_BYTES = 8

# What the hash of a leaf covers before its key: the tag, the place, and the sizes of the key and the value.
_pack_leaf = struct.Struct(">B32sII").pack
# What the hash of an inner node covers: the tag, the bit, and the summaries of both children.
_pack_inner = struct.Struct(">BH32sQQ32sQQ").pack


@dataclass(frozen=True)
class Entry:
    """An entry of the state, with its encoded key and value."""

    place: Bytes32
    key: bytes
    value: bytes


class Summary(NamedTuple):
    """The hash of a subtree, and how many entries and bytes it has."""

    hash: bytes
    entries: int
    size: int


@dataclass(frozen=True)
class Step:
    """A node of a path. The children of the node differ in this bit of their places. The rest is the summary of the
    child that is not on the path."""

    bit: U16
    hash: Bytes32
    entries: U64
    size: U64

    @property
    def summary(self) -> Summary:
        return Summary(self.hash, self.entries, self.size)


@dataclass(frozen=True)
class Leaf:
    """An entry without its value."""

    place: Bytes32
    key: bytes
    value_bytes: U32
    value_hash: Bytes32

    @property
    def summary(self) -> Summary:
        return _leaf(self.place, self.key, self.value_bytes, self.value_hash)


class End(Choice):
    """The end of a path."""


@dataclass(frozen=True)
class EmptyTree(End):
    pass


@dataclass(frozen=True)
class RequestedEntry(End):
    key: bytes
    value: bytes


@dataclass(frozen=True)
class OtherEntry(End):
    leaf: Leaf


@dataclass(frozen=True)
class Proof:
    """The path from the root to the leaf that the bits of a place lead to."""

    steps: tuple[Step, ...]
    end: End


@dataclass(frozen=True)
class RangeProof:
    """The entries in a range of places, with their neighbours and the subtrees to the left and to the right."""

    left: tuple[Step, ...]
    before: Leaf | None
    entries: tuple[Entry, ...]
    after: Leaf | None
    right: tuple[Step, ...]


class ProvenRange(NamedTuple):
    entries: tuple[Entry, ...]
    next: bytes | None
    """The place of the next entry in the range, if the proof ends before the range does."""


def verify_proof(proof_bytes: bytes, root: bytes | None, place: bytes) -> Entry | None:
    """The entry at `place` in the tree with this root. `None` if the proof shows that there is none.

    Without a root, only the form of the proof is checked.
    """
    proof = decode(Proof, proof_bytes)
    _check_bits(proof.steps)
    found = None
    if isinstance(proof.end, RequestedEntry):
        found = Entry(place, proof.end.key, proof.end.value)
        summary = summary_of(found)
    elif isinstance(proof.end, OtherEntry):
        if proof.end.leaf.place == place:
            raise ValueError("the proof has the requested entry, but says that it is another one")
        summary = proof.end.leaf.summary
    else:
        if proof.steps:
            raise ValueError("the proof says that the tree is empty, but has nodes")
        summary = Summary(tagged_hash(EMPTY_TAG), 0, 0)
    for step in reversed(proof.steps):
        if bit(place, step.bit):
            summary = _parent(step.bit, step.summary, summary)
        else:
            summary = _parent(step.bit, summary, step.summary)
    _check_root(summary.hash, root)
    return found


def verify_range(proof_bytes: bytes, root: bytes | None, first: bytes, last: bytes) -> ProvenRange:
    """The entries from the place `first` to the place `last`, both included. They are complete unless the result has a
    `next` place.

    Without a root, only the form of the proof is checked.
    """
    proof = decode(RangeProof, proof_bytes)
    if proof.before is not None and proof.before.place >= first:
        raise ValueError("the proof begins inside the range")
    if not all(first <= entry.place <= last for entry in proof.entries):
        raise ValueError("the proof has an entry outside the range")
    if proof.after is not None and proof.after.place < first:
        raise ValueError("the proof ends before the range")
    if (proof.before is None and proof.left) or (proof.after is None and proof.right):
        raise ValueError("the proof has subtrees on a side where it says that the tree ends")
    leaves = [(entry.place, summary_of(entry)) for entry in proof.entries]
    if proof.before is not None:
        leaves.insert(0, (proof.before.place, proof.before.summary))
    if proof.after is not None:
        leaves.append((proof.after.place, proof.after.summary))
    _check_root(fold(leaves, proof.left, proof.right), root)
    has_more = proof.after is not None and proof.after.place <= last
    return ProvenRange(proof.entries, proof.after.place if proof.after is not None and has_more else None)


def summary_of(entry: Entry) -> Summary:
    return _leaf(entry.place, entry.key, len(entry.value), tagged_hash(VALUE_TAG, entry.value))


def fold(leaves: Iterable[tuple[bytes, Summary]], left: Sequence[Step] = (), right: Sequence[Step] = ()) -> bytes:
    """The root of the tree with these neighbouring leaves, and with the subtrees to the left and to the right of them.

    `lefts` has the subtrees to the left of the path to the current leaf, with the bits at which they split off.
    """
    lefts = [(step.bit, step.summary) for step in left]
    place: bytes | None = None
    current = Summary(tagged_hash(EMPTY_TAG), 0, 0)

    def join_lefts(above: int) -> None:
        nonlocal current
        while lefts and lefts[-1][0] > above:
            at, summary = lefts.pop()
            current = _parent(at, summary, current)

    for next_place, summary in leaves:
        if place is None:
            _check_bits(left, next_place, goes_right=True)
        else:
            if next_place <= place:
                raise ValueError("the entries are out of order")
            at = _first_difference(place, next_place)
            join_lefts(above=at)
            lefts.append((at, current))
        place, current = next_place, summary
    if place is not None:
        _check_bits(right, place, goes_right=False)
    for step in reversed(right):
        join_lefts(above=step.bit)
        current = _parent(step.bit, current, step.summary)
    join_lefts(above=-1)
    return current.hash


def bit(place: bytes, at: int) -> bool:
    return place[at // 8] >> (7 - at % 8) & 1 == 1


def _first_difference(a: bytes, b: bytes) -> int:
    return PLACE_BITS - (int.from_bytes(a, "big") ^ int.from_bytes(b, "big")).bit_length()


def _leaf(place: bytes, key: bytes, value_bytes: int, value_hash: bytes) -> Summary:
    digest = hashlib.sha256(_pack_leaf(LEAF_TAG, place, len(key), value_bytes) + key + value_hash).digest()
    return Summary(digest, 1, len(key) + value_bytes + ENTRY_OVERHEAD_BYTES)


def _parent(at: int, left: Summary, right: Summary) -> Summary:
    entries, size = left.entries + right.entries, left.size + right.size
    if entries > TOTAL_MAX or size > TOTAL_MAX:
        raise ValueError("the totals in the proof are too large")
    return Summary(hashlib.sha256(_pack_inner(INNER_TAG, at, *left, *right)).digest(), entries, size)


def _check_bits(steps: Sequence[Step], place: bytes | None = None, goes_right: bool = False) -> None:
    """Checks that the bits ascend and are within a place. With `place`, also that the path to it goes to the right, or
    left, at each."""
    least = 0
    for step in steps:
        if not least <= step.bit < PLACE_BITS or (place is not None and bit(place, step.bit) != goes_right):
            raise ValueError(f"the proof has a subtree at bit {step.bit}, where no tree can have one")
        least = step.bit + 1


def _check_root(found: bytes, expected: bytes | None) -> None:
    if expected is not None and found != expected:
        raise ValueError(f"the proof leads to the root {found.hex()[:16]}, not {expected.hex()[:16]}")
