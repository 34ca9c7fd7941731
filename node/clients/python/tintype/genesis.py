"""The genesis: the initial state of a chain, from which all else can be verified (`docs/internals/formats.md`, "Genesis")."""

from __future__ import annotations

import json
import os
from dataclasses import dataclass
from functools import cached_property

from .blocks import Validator, check_validators, explain_unsupported
from .codec import U32, U64, Address, Hash, PublicKey, encode, encode_as, from_json, tagged_hash
from .entries import (
    PARAMETERS,
    VALIDATORS,
    AccountEntry,
    Key,
    RecordEntry,
    SpaceEntry,
    ValidatorsEntry,
    account_key,
    hashed_key,
    record_key,
    space_key,
)
from .errors import Error, InputError
from .files import decode_text, read_file
from .forms import parse_number
from .keys import ADDRESS, PUBLIC_KEY, address_of
from .operations import Parameters
from .tree import Entry, fold, summary_of

GENESIS_TAG, GENERATED_TAG = 0x10, 0x1A
GENERATED_SPACE = "generated"
# Nodes have the same limit.
FILE_BYTES_MAX = 64 << 20


@dataclass(frozen=True)
class GenesisValidator:
    name: str
    public_key: PublicKey
    power: U64


@dataclass(frozen=True)
class GenesisAccount:
    name: str
    address: Address
    balance: U64


@dataclass(frozen=True)
class Generated:
    """Initial records that are computed from a seed."""

    seed: U64
    count: U64

    def records(self, owner: str) -> list[tuple[Key, RecordEntry]]:
        made = []
        for number in range(self.count):
            content = self.seed.to_bytes(8, "big") + number.to_bytes(8, "big")
            first, second = (tagged_hash(GENERATED_TAG, content, bytes([part])) for part in (0, 1))
            key = record_key(GENERATED_SPACE, first[:16].hex().encode())
            made.append((key, RecordEntry(first[16:] + second, number + 1, owner, 0, 0)))
        return made


@dataclass(frozen=True)
class Predecessor:
    """The block of another network after which this chain continues."""

    chain_id: Hash
    height: U64
    block: Hash
    state_root: Hash
    impersonator: Address | None
    """The account that may act as any other one, on a fork for tests."""


@dataclass(frozen=True)
class _Content:
    """The fields that every genesis has."""

    protocol_version: U32
    chain_name: str
    time: U64
    parameters: Parameters
    validators: tuple[GenesisValidator, ...]
    accounts: tuple[GenesisAccount, ...]


@dataclass(frozen=True)
class _Additions:
    """The fields that are left out if they are not needed."""

    generated: Generated | None
    continues: Predecessor | None
    members: tuple[PublicKey, ...] | None


@dataclass(frozen=True)
class _MembersRecord:
    private: bool
    keys: tuple[PublicKey, ...]


@dataclass(frozen=True)
class GenesisBalances:
    """What a statement needs of a node's genesis."""

    accounts: tuple[GenesisAccount, ...]
    continues: Predecessor | None


def _with_numbers(fields: dict[str, object]) -> dict[str, object]:
    """Nodes also read these numbers of a genesis from strings."""
    for name in ("balance", "power", "time", "height", "entry_deposit"):
        if isinstance(text := fields.get(name), str):
            fields[name] = parse_number(text)
    return fields


class Genesis:
    """A genesis file. Get it from a source that you trust."""

    def __init__(self, text: str | bytes) -> None:
        """Reads the text of a genesis file."""
        try:
            self._read(text)
            return
        except (ValueError, RecursionError) as error:
            problem = str(error)
        # An error of `json` keeps the text, which may be a key file. So it is not chained.
        raise InputError("malformed", f"not a valid genesis: {problem}", "use the chain's genesis.json")

    def _read(self, content: str | bytes) -> None:
        if not isinstance(content, str | bytes | bytearray):
            raise ValueError(f"expected its text, not {type(content).__name__}; `Genesis.load` reads a file")
        if (text := decode_text(content)) is None:
            raise ValueError("it is not text")
        document = json.loads(text, object_hook=_with_numbers)
        if not isinstance(document, dict):
            raise ValueError("it is not a JSON object")
        # The genesis of another version may have other fields.
        match document:
            case {"protocol_version": int(version)} if explanation := explain_unsupported(version):
                raise Error("malformed", *explanation, {"protocol": version})
        self._content = from_json(_Content, document)
        additions = from_json(_Additions, document)
        self._generated, self.continues = additions.generated, additions.continues
        self._members = additions.members
        self.validators = self._validators()

    @classmethod
    def load(cls, path: str | os.PathLike[str]) -> Genesis:
        return cls(read_file(path, FILE_BYTES_MAX, "malformed"))

    def role_of(self, digits: str) -> str | None:
        """Whether lower-case hex is an address or a public key in this genesis, or the chain id."""
        return self._roles.get(digits)

    @cached_property
    def _roles(self) -> dict[str, str]:
        roles = {owner.address: ADDRESS for owner in self.validators}
        roles |= {account.address: ADDRESS for account in self.accounts}
        roles |= {validator.public_key: PUBLIC_KEY for validator in self.validators}
        return roles | {self.chain_id: "the chain id"}

    @property
    def time(self) -> int:
        return self._content.time

    @property
    def accounts(self) -> tuple[GenesisAccount, ...]:
        """The accounts that the chain began with."""
        return self._content.accounts

    @cached_property
    def chain_id(self) -> str:
        encoded = encode(self._content)
        if self._generated is not None:
            encoded += b"\x01" + encode(self._generated)
        if self.continues is not None:
            encoded += b"\x01" + encode(self.continues)
            if self.continues.impersonator is None:
                encoded = encoded[:-1]  # It is left out, and not encoded as 0.
        if self._members is not None:
            # With the tag 1, three members would read as a predecessor.
            encoded += b"\x02" + encode_as(tuple[PublicKey, ...], self._members)
        return tagged_hash(GENESIS_TAG, encoded).hex()

    def _validators(self) -> tuple[Validator, ...]:
        validators = [Validator(address_of(v.public_key), v.public_key, v.power) for v in self._content.validators]
        validators.sort(key=lambda validator: validator.address)
        check_validators(validators)
        return tuple(validators)

    @cached_property
    def state_root(self) -> bytes:
        """The root of the state at height 0. This takes about a minute for a million generated records."""
        entries: list[tuple[Key, object]] = [
            (hashed_key(PARAMETERS), self._content.parameters),
            (hashed_key(VALIDATORS), ValidatorsEntry(self.validators, self.validators, self.validators)),
        ]
        balances = {validator.address: 0 for validator in self.validators}
        balances |= {account.address: account.balance for account in self.accounts}
        owned = dict.fromkeys(balances, 0)
        if self._generated is not None:
            first_validator = address_of(self._content.validators[0].public_key)
            owner = self.accounts[0].address if self.accounts else first_validator
            owned[owner] = self._generated.count + 1
            entries.append((space_key(GENERATED_SPACE), SpaceEntry(owner, (), self._generated.count, 0)))
            entries += self._generated.records(owner)
        if self._members is not None:
            members = encode(_MembersRecord(True, tuple(sorted(set(self._members)))))
            entries.append((record_key("", b"members"), RecordEntry(members, 1, "00" * 32, 0, 0)))
        entries += [
            (account_key(address), AccountEntry(balance, 0, owned[address], 0)) for address, balance in balances.items()
        ]
        leaves = [Entry(key.place, key.encoded, encode(value)) for key, value in entries]
        return fold((leaf.place, summary_of(leaf)) for leaf in sorted(leaves, key=lambda leaf: leaf.place))
