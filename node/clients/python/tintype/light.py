"""Follows the headers of a chain without trusting a node (`docs/internals/formats.md`, "Light block").

Trust starts from the genesis, or from a block whose hash comes from a trusted source. A later header is verified
directly if validators with more than 1/3 of the trusted power signed it. Otherwise the validators have changed, and a
header half-way is verified first. The headers of the chains that a genesis continues are verified backwards.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from .blocks import (
    Header,
    LightBlock,
    Validator,
    check_certificate,
    explain_unsupported,
    signed_power,
    total_power,
    validators_hash,
)
from .errors import InputError
from .forms import hex_of_32_bytes
from .genesis import Genesis, Predecessor


class Unproven(ValueError):
    """Something cannot be verified, but it need not be false."""


class TooFar(Unproven):
    """Too few of the trusted validators signed the header. The validators may have changed."""


class UnsupportedProtocol(Unproven):
    """A header has a protocol version that this library lacks."""

    def __init__(self, message: str, help: str, version: int) -> None:
        super().__init__(message)
        self.help = help
        self.version = version


def check_protocol(version: int) -> None:
    """Raises `UnsupportedProtocol` unless this library can verify headers of this version."""
    if explanation := explain_unsupported(version):
        raise UnsupportedProtocol(*explanation, version)


@dataclass(frozen=True)
class Checkpoint:
    """A block that a trusted source has named, written as `HEIGHT:HASH`."""

    height: int
    hash: str

    @classmethod
    def parse(cls, text: str) -> Checkpoint:
        height, _, hash = text.strip().partition(":")
        digits = hex_of_32_bytes(hash)
        if not height.isdecimal() or digits is None:
            raise InputError("malformed", "expected HEIGHT:HASH, where HASH is the block's hash (64 hex digits)")
        return cls(int(height), digits)


@dataclass(frozen=True)
class TrustedHeader:
    """A verified header with its validators, or the genesis."""

    chain: str
    height: int
    hash: str
    time: int
    state_root: str | None
    """The root of the state after the block; `None` for the genesis, which has no block."""
    validators: tuple[Validator, ...]
    next_validators: str
    """The hash of the next height's validators."""
    base_height: int = 0
    """For the genesis of a chain that continues another one, the height of its first header."""

    @classmethod
    def from_genesis(cls, genesis: Genesis) -> TrustedHeader:
        next_validators = validators_hash(genesis.validators)
        base = genesis.continues.height + 1 if genesis.continues else 0
        return cls(genesis.chain_id, 0, "00" * 32, genesis.time, None, genesis.validators, next_validators, base)

    @classmethod
    def from_checkpoint(cls, checkpoint: Checkpoint, block: LightBlock) -> TrustedHeader:
        """Trusts the block that a checkpoint names. Raises `ValueError` if this is another one."""
        check_protocol(block.header.protocol_version)
        if (block.header.height, block.header.hash) != (checkpoint.height, checkpoint.hash):
            raise ValueError(f"the block at height {block.header.height} is not the trusted one")
        check_certificate(block)
        return cls._from_verified(block)

    @classmethod
    def _from_verified(cls, block: LightBlock) -> TrustedHeader:
        header = block.header
        validators, next_validators = block.validators, header.next_validators
        return cls(
            header.chain, header.height, header.hash, header.time, header.state_root, validators, next_validators
        )

    def verify(self, block: LightBlock) -> TrustedHeader:
        """Verifies a later block. Raises `TooFar` if a block between the two must be verified first, and `ValueError`
        if it is false."""
        header = block.header
        if header.chain != self.chain:
            raise ValueError(f"the header belongs to another chain, {header.chain[:12]}")
        check_protocol(header.protocol_version)
        if header.height <= self.height:
            raise ValueError(f"height {header.height} is not ahead of the trusted height {self.height}")
        is_next = header.height == self.height + 1
        if is_next and (header.parent, header.validators) != (self.hash, self.next_validators):
            raise ValueError(f"the header of height {header.height} does not follow the trusted block right before it")
        check_certificate(block)
        if not is_next and not _has_trusted_signers(self.validators, block):
            raise TooFar(f"too few of the validators of height {self.height} signed height {header.height}")
        if header.time <= self.time:
            raise ValueError(f"the header of height {header.height} is not later than the trusted one before it")
        return self._from_verified(block)


def follow(
    trusted: TrustedHeader,
    target: LightBlock,
    fetch: Callable[[int], LightBlock],
    fetch_or_later: Callable[[int], LightBlock | None] | None = None,
) -> TrustedHeader:
    """Verifies a block that may be far ahead. `fetch` returns the blocks that are needed in between. If it raises
    `Unproven`, `fetch_or_later` is asked for the first block that a pruned node has from a height on."""
    pending = [target]
    while pending:
        block = pending[-1]
        try:
            trusted = trusted.verify(block)
            pending.pop()
        except TooFar:
            base = max(trusted.height, trusted.base_height)
            if block.header.height <= base + 1:
                raise
            try:
                pending.append(_fetch_at((base + block.header.height) // 2, fetch))
            except Unproven:
                kept = fetch_or_later(base + 1) if fetch_or_later else None
                if kept is None or not base < kept.header.height < block.header.height:
                    raise
                pending.append(kept)
    return trusted


class Past:
    """Verifies the headers up to the block that a genesis continues."""

    def __init__(self, continues: Predecessor, fetch: Callable[[int], LightBlock]) -> None:
        self.continues = continues
        self._fetch = fetch
        # The block that was verified last. A history goes back from it.
        self._last: LightBlock | None = None

    def verify(self, header: Header) -> None:
        """Raises `ValueError` if the header is false."""
        trusted = self._last
        if trusted is None or trusted.header.height < header.height:
            trusted = _with_hash(self.continues.block, _fetch_at(self.continues.height, self._fetch))
        if trusted.header.height > header.height:
            trusted = self._follow_back(trusted, _fetch_at(header.height, self._fetch))
        self._last = _with_hash(header.hash, trusted)

    def _follow_back(self, trusted: LightBlock, block: LightBlock) -> LightBlock:
        if block.header.height == trusted.header.height - 1:
            return _with_hash(trusted.header.parent, block)
        # Only a parent's hash leads into another chain: the same keys may have signed many chains.
        if block.header.chain == trusted.header.chain:
            check_certificate(block)
            if _has_trusted_signers(trusted.validators, block):
                return block
        between = _fetch_at((block.header.height + trusted.header.height) // 2, self._fetch)
        return self._follow_back(self._follow_back(trusted, between), block)


def _has_trusted_signers(trusted: tuple[Validator, ...], block: LightBlock) -> bool:
    """Whether over 1/3 of the trusted power signed a block that has passed `check_certificate`."""
    if block.validators == trusted:
        return True
    return 3 * signed_power(block.certificate, block.header.chain, trusted, skip_unknown=True) > total_power(trusted)


def _with_hash(wanted: str, block: LightBlock) -> LightBlock:
    if block.header.hash != wanted:
        raise ValueError(f"the header of height {block.header.height} is not in the history from before the restore")
    if validators_hash(block.validators) != block.header.validators:
        raise ValueError("the header names other validators")
    return block


def _fetch_at(height: int, fetch: Callable[[int], LightBlock]) -> LightBlock:
    block = fetch(height)
    if block.header.height != height:
        raise ValueError(f"asked for height {height}, received height {block.header.height}") from None
    return block
