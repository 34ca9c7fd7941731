"""Transactions and their operations."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, replace
from functools import cached_property, partial

from .blocks import MIGRATED_PROTOCOL, PROTOCOL_VERSION
from .codec import U32, U64, Address, Choice, Hash, IdPrefix, PublicKey, Signature, decode, encode, tagged_hash
from .inputs import Roles, checked, checked_secret_key, only_seeds, refuse_seed, role_for, wrong_type
from .keys import SecretKey, address_of, verify

SIGNED_TAG = 0x12
ID_TAG = 0x13
SIGNATURE_BYTES = 64


@dataclass(frozen=True)
class Parameters:
    """The limits of a chain."""

    block_bytes_max: U64
    transaction_bytes_max: U64
    operations_max: U32
    key_bytes_max: U32
    value_bytes_max: U32
    entries_per_account_max: U64
    chunk_bytes_max: U64
    snapshot_interval: U64
    entry_deposit: U64
    """The deposit for an entry of the state. From protocol 6 on, a record costs this for each started KiB of its value,
    and at least once."""


class Proposal(Choice):
    """A change to the chain that validators can approve."""


@dataclass(frozen=True)
class ChangeValidator(Proposal):
    """Adds a validator or changes its power. Power 0 removes it."""

    public_key: PublicKey
    power: U64


@dataclass(frozen=True)
class ChangeParameters(Proposal):
    parameters: Parameters


class Operation(Choice):
    """A change to the state. A transaction applies either all of its operations or none."""


@dataclass(frozen=True)
class Transfer(Operation):
    """Transfers an amount. The receiver's account is created if it does not exist."""

    to: Address
    amount: U64


@dataclass(frozen=True)
class CreateSpace(Operation):
    """Creates a space for records. The sender becomes its owner, and the accounts in `writers` may write, too."""

    space: str
    writers: tuple[Address, ...] = ()


@dataclass(frozen=True)
class SetWriters(Operation):
    """Replaces the writers of a space. Only its owner may do this."""

    space: str
    writers: tuple[Address, ...]


@dataclass(frozen=True)
class Put(Operation):
    """Writes a record. With `if_version`, this fails unless the record has this version; version 0 means that there is
    no record.

    A put with an empty `space` writes no record: `action_of` says what it does.
    """

    space: str
    key: bytes
    value: bytes
    if_version: U64 | None = None


@dataclass(frozen=True)
class Delete(Operation):
    """Deletes a record. With `if_version`, this fails unless the record has this version."""

    space: str
    key: bytes
    if_version: U64 | None = None


@dataclass(frozen=True)
class Approve(Operation):
    """Approves a change to the chain, as a validator."""

    proposal: Proposal


@dataclass(frozen=True)
class ReportWaiting(Operation):
    """One page of a node's report of waiting transactions. Nodes send these by themselves."""

    height: U64
    page: U32
    is_last: bool
    from_clients: tuple[Hash, ...]
    from_other_nodes: tuple[Hash, ...]
    from_validators: tuple[IdPrefix, ...]


@dataclass(frozen=True)
class TakeSnapshot(Operation):
    """Asks all nodes to take a snapshot."""


@dataclass(frozen=True)
class ActAs(Operation):
    """Applies the operations after this one as another account. Only possible on a fork that was made for this."""

    account: Address


def operation_name(at: int, count: int) -> str:
    """What errors call the operation at this position, counted from 1."""
    return f"operation {at} of {count}" if count > 1 else "the operation"


def checked_operations(operations: object, roles: Roles, key: SecretKey) -> tuple[Operation, ...]:
    """Copies of the operations as they will be signed. Raises `InputError` if one has a value of
    another type or range than its field, hex that `roles` knows to be something else, or the seed
    of `key`."""
    is_unordered = isinstance(operations, set | frozenset) and len(operations) > 1
    if not isinstance(operations, Collection) or isinstance(operations, str | bytes) or is_unordered:
        raise wrong_type("the operations", "a tuple or a list", operations, "write a single one as `(operation,)`")
    copies = []
    for at, operation in enumerate(operations, start=1):
        name = operation_name(at, len(operations))
        match operation:
            case Approve(ChangeValidator(power=0)):
                # A validator that was added by mistake must be removable.
                copies.append(checked(Operation, operation, name, only_seeds))
            case _:
                copies.append(checked(Operation, operation, name, roles))
        for field, value in vars(copies[-1]).items():
            if field in ("space", "key", "value"):
                refuse_seed(key, value.encode() if isinstance(value, str) else value, f"`{field}` of {name}")
    return tuple(copies)


@dataclass(frozen=True)
class Transaction:
    """A signed transaction."""

    chain: Hash
    """The chain id."""
    public_key: Hash
    """The key that has signed."""
    nonce: U64
    """The number of transactions that the sender has made before."""
    last_valid: U64
    """The last height at which the transaction may be in a block."""
    operations: tuple[Operation, ...]
    signature: Signature

    @classmethod
    def sign(
        cls, key: SecretKey, chain: str, nonce: int, last_valid: int, operations: tuple[Operation, ...]
    ) -> Transaction:
        """Raises `InputError` instead of signing a value that cannot have been meant."""
        key, chain = checked_secret_key(key), checked(Hash, chain, "the chain id")
        nonce, last_valid = checked(U64, nonce, "the nonce"), checked(U64, last_valid, "`last_valid`")
        operations = checked_operations(operations, partial(role_for, key), key)
        return cls._sign_checked(key, chain, nonce, last_valid, operations, is_salted=False)

    @classmethod
    def _sign_checked(
        cls, key: SecretKey, chain: str, nonce: int, last_valid: int, operations: tuple[Operation, ...], is_salted: bool
    ) -> Transaction:
        from .meaning import naming_account

        operations = naming_account(key, operations)
        unsigned = cls(chain, key.public_key, nonce, last_valid, operations, "00" * SIGNATURE_BYTES)
        sign = key._sign_salted if is_salted else key.sign
        return replace(unsigned, signature=sign(SIGNED_TAG, unsigned._signed_content))

    @classmethod
    def decode(cls, encoded: bytes, *, protocol: int = PROTOCOL_VERSION) -> Transaction:
        """Reads what `encoded` returns. Raises `ValueError` if it is something else. `protocol` is
        the version of its block."""
        transaction = decode(cls, encoded, "entry_deposit" if protocol == MIGRATED_PROTOCOL else None)
        # The id and the signature cover these bytes, and not today's encoding of the same fields.
        vars(transaction)["encoded"] = bytes(encoded)
        return transaction

    @classmethod
    def _decode_any(cls, encoded: bytes) -> Transaction:
        """Decodes a transaction whose block, and so its protocol, is not known yet."""
        try:
            return cls.decode(encoded)
        except ValueError:
            return cls.decode(encoded, protocol=MIGRATED_PROTOCOL)

    @property
    def sender(self) -> str:
        """The sender's address. It stays the same when its key is replaced."""
        return self.signs_for or address_of(self.public_key)

    @property
    def signs_for(self) -> str | None:
        """The account that the last operation names, if a replacing key has signed."""
        # That module needs the types of this one.
        from .meaning import account_named_by

        return account_named_by(self.operations[-1]) if self.operations else None

    @cached_property
    def id(self) -> str:
        return tagged_hash(ID_TAG, self.encoded).hex()

    @cached_property
    def encoded(self) -> bytes:
        """The canonical encoding."""
        return encode(self)

    @property
    def _signed_content(self) -> bytes:
        return self.encoded[:-SIGNATURE_BYTES]

    def has_valid_signature(self) -> bool:
        return verify(self.public_key, SIGNED_TAG, self._signed_content, self.signature)
