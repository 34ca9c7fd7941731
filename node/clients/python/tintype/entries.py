"""The entries of the state and their places in the state tree (`docs/internals/formats.md`, "State entries and their places")."""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

from .blocks import Validator
from .codec import U32, U64, Hash, encode, tagged_hash

PLACE_TAG = 0x04
PARAMETERS, VALIDATORS, ACCOUNT, SPACE, RECORD, PICTURES = 0, 1, 3, 4, 5, 7


class Key(NamedTuple):
    """Identifies an entry of the state."""

    place: bytes
    encoded: bytes


@dataclass(frozen=True)
class AccountKey:
    kind: U32
    address: Hash


@dataclass(frozen=True)
class SpaceKey:
    kind: U32
    space: str


@dataclass(frozen=True)
class RecordKey:
    kind: U32
    space: str
    key: bytes


@dataclass(frozen=True)
class AccountEntry:
    balance: U64
    nonce: U64
    entries: U64
    deposit: U64


@dataclass(frozen=True)
class SpaceEntry:
    owner: Hash
    writers: tuple[Hash, ...]
    changes: U64
    deposit: U64


@dataclass(frozen=True)
class RecordEntry:
    value: bytes
    version: U64
    writer: Hash
    written_at: U64
    deposit: U64


@dataclass(frozen=True)
class ValidatorsEntry:
    current: tuple[Validator, ...]
    """The validators who voted on the block of this state."""
    next: tuple[Validator, ...]
    after_next: tuple[Validator, ...]


def hashed_key(kind: int, encoded: bytes | None = None) -> Key:
    """The key of an entry whose place is the hash of its key."""
    encoded = encoded or kind.to_bytes(4, "big")
    return Key(bytes([kind]) + tagged_hash(PLACE_TAG, encoded)[:31], encoded)


def account_key(address: str) -> Key:
    return hashed_key(ACCOUNT, encode(AccountKey(ACCOUNT, address)))


def space_key(name: str) -> Key:
    return Key(bytes([SPACE]) + _space_hash(name) + bytes(24), encode(SpaceKey(SPACE, name)))


def record_key(space: str, key: bytes) -> Key:
    encoded = encode(RecordKey(RECORD, space, key))
    return Key(records_prefix(space) + tagged_hash(PLACE_TAG, encoded)[:24], encoded)


def records_prefix(space: str) -> bytes:
    """The first bytes of the places of all records in a space."""
    return bytes([RECORD]) + _space_hash(space)


def _space_hash(name: str) -> bytes:
    return tagged_hash(PLACE_TAG, bytes([SPACE]), name.encode())[:7]
