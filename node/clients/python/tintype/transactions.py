"""Signs and decodes transactions."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass
from functools import cached_property, partial

from .blocks import MIGRATED_PROTOCOL, PROTOCOL_VERSION
from .codec import U64, Hash, Signature, decode, encode, encode_as, tagged_hash, with_fields
from .inputs import Roles, checked, checked_secret_key, only_seeds, refuse_seed, role_for, wrong_type
from .keys import SecretKey, address_of, verify
from .meaning import account_named_by, naming_account
from .operations import Approve, ChangeValidator, Operation

SIGNED_TAG = 0x12
ID_TAG = 0x13
SIGNATURE_BYTES = 64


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
        operations = naming_account(key, operations)
        unsigned = cls(chain, key.public_key, nonce, last_valid, operations, "00" * SIGNATURE_BYTES)
        sign = key._sign_salted if is_salted else key.sign
        content = encode(unsigned)[:-SIGNATURE_BYTES]
        signature = sign(SIGNED_TAG, content)
        # This saves a sender of thousands the second encoding.
        return with_fields(unsigned, signature=signature, encoded=content + encode_as(Signature, signature))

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
        return account_named_by(self.operations[-1]) if self.operations else None

    @cached_property
    def id(self) -> str:
        return tagged_hash(ID_TAG, self.encoded).hex()

    @cached_property
    def encoded(self) -> bytes:
        """The canonical encoding."""
        return encode(self)

    def has_valid_signature(self) -> bool:
        return verify(self.public_key, SIGNED_TAG, self.encoded[:-SIGNATURE_BYTES], self.signature)
