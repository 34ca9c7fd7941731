"""Block headers, certificates and validators (`docs/internals/formats.md`, from "Validator set" to "Light block").

All functions raise `ValueError` if something is invalid.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from .codec import U32, U64, Hash, Signature, encode, encode_as, tagged_hash
from .keys import address_of, verify

LEAF_TAG, INNER_TAG, HEADER_TAG, VALIDATORS_TAG, IDS_TAG, VOTE_TAG = 0x14, 0x15, 0x16, 0x18, 0x19, 0x21
PRECOMMIT = 1
# The versions of the chain protocol that this library verifies. They share all encodings
# (`docs/internals/formats.md`, "Newer versions").
PROTOCOL_VERSION_MIN = 5
PROTOCOL_VERSION_MAX = 999
# The newest version of which this library knows every operation.
PROTOCOL_VERSION = 11
# The protocol of the blocks before a migration. It differs only in having no `entry_deposit`.
MIGRATED_PROTOCOL = 2
VALIDATORS_MAX = 256
POWER_TOTAL_MAX = 2**50

# The codes of transactions in blocks, as the API spells them. Their numbers are their positions.
OUTCOMES = (
    "applied",
    "insufficient_balance",
    "balance_overflow",
    "space_exists",
    "space_not_found",
    "not_a_writer",
    "not_the_owner",
    "version_mismatch",
    "record_not_found",
    "too_many_entries",
    "not_a_validator",
    "already_approved",
    "unsound_change",
    "insufficient_for_deposit",
    "too_many_changes",
    "not_the_impersonator",
)


@dataclass(frozen=True)
class Header:
    """The part of a block that its hash covers."""

    protocol_version: U32
    chain: Hash
    height: U64
    round: U32
    parent: Hash
    parent_certificate: Hash
    time: U64
    proposer: Hash
    transaction_ids: Hash
    transactions_root: Hash
    state_root: Hash
    validators: Hash
    next_validators: Hash

    @property
    def hash(self) -> str:
        return tagged_hash(HEADER_TAG, encode(self)).hex()


@dataclass(frozen=True)
class CommitSignature:
    validator: Hash
    signature: Signature


@dataclass(frozen=True)
class Certificate:
    """The signatures that make a block final."""

    height: U64
    round: U32
    block: Hash
    signatures: tuple[CommitSignature, ...]


@dataclass(frozen=True)
class Validator:
    address: Hash
    public_key: Hash
    power: U64


@dataclass(frozen=True)
class LightBlock:
    """A header with everything that is needed to verify it."""

    header: Header
    certificate: Certificate
    validators: tuple[Validator, ...]


def validators_hash(validators: Sequence[Validator]) -> str:
    """The hash of a validator set, as headers name it."""
    return tagged_hash(VALIDATORS_TAG, encode_as(tuple[Validator, ...], validators)).hex()


def check_validators(validators: Sequence[Validator]) -> None:
    """Checks that this is a validator set: sorted by address, without duplicates, and with a limited total power."""
    if not 1 <= len(validators) <= VALIDATORS_MAX:
        raise ValueError(f"a validator set has 1 to {VALIDATORS_MAX} validators, not {len(validators)}")
    addresses = [validator.address for validator in validators]
    if addresses != sorted(set(addresses)):
        raise ValueError("the validators are not in order")
    for validator in validators:
        if validator.power == 0 or validator.address != address_of(validator.public_key):
            raise ValueError(f"validator {validator.address} has no power, or the key of another one")
    if total_power(validators) > POWER_TOTAL_MAX:
        raise ValueError("the validators have too much power together")


def total_power(validators: Sequence[Validator]) -> int:
    return sum(validator.power for validator in validators)


def vote_content(certificate: Certificate, chain: str, validator: str) -> bytes:
    """What a validator signs to make a block final."""
    kind = PRECOMMIT.to_bytes(4, "big")
    place = certificate.height.to_bytes(8, "big") + certificate.round.to_bytes(4, "big")
    return bytes.fromhex(chain) + kind + place + b"\x01" + bytes.fromhex(certificate.block + validator)


def signed_power(
    certificate: Certificate, chain: str, validators: Sequence[Validator], skip_unknown: bool = False
) -> int:
    """The power of the validators who signed. Every signature that counts must be valid.

    `skip_unknown` ignores signers who are not in the set, which is right only for a set of an earlier height.
    """
    known = {validator.address: validator for validator in validators}
    power, previous = 0, ""
    for commit in certificate.signatures:
        if commit.validator <= previous:
            raise ValueError("the certificate lists a validator twice or out of order")
        previous = commit.validator
        validator = known.get(commit.validator)
        if validator is None:
            if skip_unknown:
                continue
            raise ValueError(f"{commit.validator} is not a validator at height {certificate.height}")
        if not verify(
            validator.public_key, VOTE_TAG, vote_content(certificate, chain, commit.validator), commit.signature
        ):
            raise ValueError(f"the signature of validator {commit.validator} is invalid")
        power += validator.power
    return power


def check_certificate(block: LightBlock) -> None:
    """Checks that validators with more than 2/3 of the power signed the header, and that the header names this
    validator set."""
    header, certificate = block.header, block.certificate
    check_validators(block.validators)
    if validators_hash(block.validators) != header.validators:
        raise ValueError("the header names other validators")
    if (certificate.height, certificate.block) != (header.height, header.hash):
        raise ValueError("the certificate belongs to another block")
    signed, total = signed_power(certificate, header.chain, block.validators), total_power(block.validators)
    if 3 * signed <= 2 * total:
        raise ValueError(f"the signers have {signed} of {total} voting power, more than 2/3 is needed")


def transaction_ids_hash(ids: Sequence[str]) -> str:
    return tagged_hash(IDS_TAG, bytes.fromhex("".join(ids))).hex()


def transactions_root(ids: Sequence[str], outcomes: Sequence[str]) -> str:
    """The Merkle root over the transactions of a block and their outcomes."""
    nodes = [
        tagged_hash(LEAF_TAG, bytes.fromhex(id), OUTCOMES.index(outcome).to_bytes(2, "big"))
        for id, outcome in zip(ids, outcomes, strict=True)
    ]
    # Joining neighbours level by level gives the same tree as splitting at the largest power of two.
    while len(nodes) > 1:
        pairs = [tagged_hash(INNER_TAG, *nodes[at : at + 2]) for at in range(0, len(nodes) - 1, 2)]
        nodes = pairs + nodes[len(pairs) * 2 :]
    return tagged_hash(INNER_TAG, len(ids).to_bytes(8, "big"), nodes[0] if nodes else bytes(32)).hex()


def explain_unsupported(version: int) -> tuple[str, str] | None:
    """The message and the help for a protocol that this library lacks. `None` if it supports the version."""
    if PROTOCOL_VERSION_MIN <= version <= PROTOCOL_VERSION_MAX:
        return None
    supported = f"{PROTOCOL_VERSION_MIN} to {PROTOCOL_VERSION_MAX}"
    return (
        f"the chain needs protocol {version}, and this library supports {supported}",
        "update the tintype library" if version > PROTOCOL_VERSION else "use a library that supports this protocol",
    )
