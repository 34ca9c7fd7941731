"""Following a chain whose validators change."""

from __future__ import annotations

import unittest
from dataclasses import replace

from tintype import Checkpoint, SecretKey
from tintype.blocks import (
    PROTOCOL_VERSION,
    VOTE_TAG,
    Certificate,
    CommitSignature,
    Header,
    LightBlock,
    Validator,
    validators_hash,
    vote_content,
)
from tintype.genesis import Predecessor
from tintype.light import Past, TrustedHeader, follow

CHAIN = "cc" * 32
ZERO = "00" * 32
HEIGHTS = 100
KEYS = [SecretKey(f"{number:064x}") for number in range(1, HEIGHTS // 5 + 10)]


def keys_at(height: int) -> list[SecretKey]:
    """Four validators. One of them is replaced every five blocks, so that after twenty blocks all are others."""
    first = height // 5
    return sorted(KEYS[first : first + 4], key=lambda key: key.address)


def validators_at(height: int) -> tuple[Validator, ...]:
    return tuple(Validator(key.address, key.public_key, 1) for key in keys_at(height))


def certify(header: Header, keys: list[SecretKey]) -> Certificate:
    certificate = Certificate(header.height, 0, header.hash, ())
    signatures = [
        CommitSignature(key.address, key.sign(VOTE_TAG, vote_content(certificate, header.chain, key.address)))
        for key in keys
    ]
    return replace(certificate, signatures=tuple(signatures))


def make_chain(migrated_after: int = 0) -> list[LightBlock]:
    blocks: list[LightBlock] = []
    parent = ZERO
    for height in range(1, HEIGHTS + 1):
        sets = (validators_hash(validators_at(height)), validators_hash(validators_at(height + 1)))
        protocol, chain = (PROTOCOL_VERSION, CHAIN) if height > migrated_after else (2, "aa" * 32)
        header = Header(protocol, chain, height, 0, parent, ZERO, height, ZERO, ZERO, ZERO, ZERO, *sets)
        parent = header.hash
        blocks.append(LightBlock(header, certify(header, keys_at(height)), validators_at(height)))
    return blocks


class LightTest(unittest.TestCase):
    blocks: list[LightBlock]

    @classmethod
    def setUpClass(cls) -> None:
        cls.blocks = make_chain()

    def setUp(self) -> None:
        self.fetched: list[int] = []
        self.trusted = TrustedHeader.from_checkpoint(Checkpoint(1, self.blocks[0].header.hash), self.blocks[0])

    def fetch(self, height: int) -> LightBlock:
        self.fetched.append(height)
        return self.blocks[height - 1]

    def test_follows_all_changes_with_few_headers(self) -> None:
        found = follow(self.trusted, self.blocks[-1], self.fetch)
        self.assertEqual((found.height, found.hash), (HEIGHTS, self.blocks[-1].header.hash))
        self.assertLess(len(self.fetched), HEIGHTS // 4)

    def test_asks_for_no_block_from_before_a_restore(self) -> None:
        base = HEIGHTS - 20
        genesis = replace(self.trusted, height=0, validators=validators_at(base), base_height=base)
        self.assertEqual(follow(genesis, self.blocks[-1], self.fetch).height, HEIGHTS)
        self.assertGreater(min(self.fetched), base)

    def test_refuses_a_header_that_other_validators_signed(self) -> None:
        """Strangers who pretend to be the validators of a later height cannot show how they became validators."""
        strangers = sorted((SecretKey.create() for _ in range(4)), key=lambda key: key.address)
        validators = tuple(Validator(key.address, key.public_key, 1) for key in strangers)
        header = replace(self.blocks[-1].header, validators=validators_hash(validators))
        false = LightBlock(header, certify(header, strangers), validators)
        with self.assertRaisesRegex(ValueError, "does not follow"):
            follow(self.trusted, false, self.fetch)

    def test_needs_no_clock(self) -> None:
        header = replace(self.blocks[1].header, time=2**60)
        block = replace(self.blocks[1], header=header, certificate=certify(header, keys_at(2)))
        self.assertEqual(follow(self.trusted, block, self.fetch).time, 2**60)


class PastTest(unittest.TestCase):
    def setUp(self) -> None:
        self.blocks = {block.header.height: block for block in make_chain(migrated_after=37)}
        self.continues = Predecessor(CHAIN, HEIGHTS, self.blocks[HEIGHTS].header.hash, ZERO, None)

    def forge(self, height: int, keys: list[SecretKey], **changes: str) -> LightBlock:
        keys = sorted(keys, key=lambda key: key.address)
        validators = tuple(Validator(key.address, key.public_key, 1) for key in keys)
        header = replace(self.blocks[height].header, time=0, validators=validators_hash(validators), **changes)
        return LightBlock(header, certify(header, keys), validators)

    def test_goes_back_over_validator_changes_and_chains_with_few_headers(self) -> None:
        fetched: list[int] = []
        past = Past(self.continues, lambda height: fetched.append(height) or self.blocks[height])
        past.verify(self.blocks[1].header)
        self.assertLess(len(fetched), HEIGHTS // 3)
        for height in (HEIGHTS, 38, 37, 37, 36, 99):
            past.verify(self.blocks[height].header)

    def test_refuses_forged_headers(self) -> None:
        strangers, last = KEYS[-2:], keys_at(HEIGHTS)
        by_strangers, by_all = self.forge(90, strangers), self.forge(90, last)
        swapped = {at: replace(self.blocks[at], validators=by_strangers.validators) for at in range(91, HEIGHTS + 1)}
        cases = {
            "another last block": (self.forge(HEIGHTS, last), {}),
            "another parent": (self.forge(HEIGHTS - 1, last), {}),
            "strangers": (by_strangers, {}),
            "a quarter of the validators": (self.forge(90, [last[0], *strangers]), {}),
            "no quorum": (replace(by_all, certificate=certify(by_all.header, last[:2])), {}),
            "another chain of the same keys": (self.forge(90, last, chain=ZERO), {}),
            "true headers with false validators": (by_strangers, swapped),
            "a true light block": (by_all, {90: self.blocks[90]}),
        }
        for name, (false, others) in cases.items():
            served = self.blocks | {false.header.height: false} | others
            with self.subTest(name), self.assertRaises(ValueError):
                Past(self.continues, served.__getitem__).verify(false.header)


if __name__ == "__main__":
    unittest.main()
