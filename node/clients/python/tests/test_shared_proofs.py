"""What one answer's proofs share is verified once, and that never lets a false proof pass."""

import hashlib
import json
import unittest
from dataclasses import replace
from itertools import product
from unittest import mock

from tests.fake_chain import CHAIN_ID, FakeChain
from tintype import Put, SecretKey, Transaction
from tintype.blocks import Header
from tintype.codec import from_json
from tintype.inclusion import InclusionReader
from tintype.receipts import receipt_in

KEY = SecretKey("07" * 32)


def page_of(fuel):
    receipts = [{"index": at, "fuel": fuel + at, "fee": 0, "calls": [], "error": None} for at in range(2)]
    return Transaction.sign(KEY, CHAIN_ID, 0, 9, (Put("", b"receipts", json.dumps(receipts).encode()),))


def block_of(count, *pages):
    """The header, the ids and the proofs of a block."""
    chain = FakeChain(KEY, seed=0, fault_rate=0)
    chain.append(block := [*(Transaction.sign(KEY, CHAIN_ID, nonce, count, ()) for nonce in range(count)), *pages])
    ids = [one.id for one in block]
    return from_json(Header, chain.certified[-1]["header"]), ids, [chain.proof(id)["inclusion"] for id in ids]


def falsified(proof):
    path = proof["path"]
    paths = [path[:at] + "00" * 32 + path[at + 64 :] for at in range(0, len(path), 64)]
    changes = [{"path": one} for one in (*paths, path[:-64], path[:-2], path + "00", path + path[-64:])]
    changes += [{"count": proof["count"] + step} for step in (-1, 1)]
    changes += [{"index": proof["index"] ^ 1 << bit} for bit in range(4)]
    return [proof | change for change in (*changes, {"outcome": "space_exists"})]


class SharedProofs(unittest.TestCase):
    def test_a_block_takes_three_hashes_for_each_transaction(self):
        header, ids, proofs = block_of(64)
        for order in (iter, reversed):
            reader = InclusionReader()
            with mock.patch("hashlib.sha256", wraps=hashlib.sha256) as hashing:
                for at in order(range(64)):
                    self.assertEqual(reader.read(proofs[at], ids[at], header)[0].index, at)
            self.assertLessEqual(hashing.call_count, 3 * 64)

    def test_a_false_path_fails_after_any_true_one(self):
        for count in (2, 3, 6, 8, 11):
            header, ids, proofs = block_of(count)
            for first, second in product(range(count), repeat=2):
                lies = [(proof, ids[second], header) for proof in falsified(proofs[second])]
                lies.append((proofs[second], ids[second - 1], header))
                lies.append((proofs[second], ids[second], replace(header, transactions_root="ab" * 32)))
                reader = InclusionReader()
                for lie in lies:
                    reader.read(proofs[first], ids[first], header)
                    self.assertRaises(ValueError, reader.read, *lie)
                    self.assertRaises(ValueError, reader.read, *lie)

    def test_a_page_of_receipts_counts_only_for_its_block(self):
        page, other, reader = page_of(100), page_of(200), InclusionReader()
        header, ids, proofs = block_of(2, page)
        given = proofs[2] | {"transaction": page.encoded.hex()}
        first, second = (reader.read(proofs[at] | {"receipt_page": given}, ids[at], header)[1] for at in range(2))
        self.assertEqual(first, page)
        self.assertIs(second, first)
        self.assertIsNone(reader.read(proofs[1], ids[1], header)[1])
        for lie in ({"transaction": other.encoded.hex()}, {"index": 1}, {"path": ""}, {"outcome": "space_exists"}):
            self.assertRaises(ValueError, reader.read, proofs[1] | {"receipt_page": given | lie}, ids[1], header)
        header, ids, proofs = block_of(2, other)
        self.assertRaises(ValueError, reader.read, proofs[0] | {"receipt_page": given}, ids[0], header)

    def test_each_receipt_comes_from_its_own_page(self):
        found = [receipt_in(page_of(fuel), at, "", 1, True).fuel for fuel in (100, 200, 100) for at in range(2)]
        self.assertEqual(found, [100, 101, 200, 201, 100, 101])
