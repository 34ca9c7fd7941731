"""Transactions of protocol 2, whose parameters lack the last field."""

import unittest
from unittest.mock import Mock

from tintype import ActAs, Operation, ProofChecker, Transaction, TransactionDetail, Transfer
from tintype.codec import encode_as


class MigratedTest(unittest.TestCase):
    def test_the_block_decides_how_a_transaction_is_read_that_is_valid_in_both_encodings(self) -> None:
        approval = bytes.fromhex("00000005 00000001") + bytes(52)
        # Without its first 8 bytes, this transfer is the operation number 8.
        transfer = encode_as(Operation, Transfer(f"{8:016x}" + "00" * 24, 1))
        read = Transaction.decode(bytes(80) + (2).to_bytes(8, "big") + approval + transfer + bytes(64))
        detail = TransactionDetail(read.id, 1, 0, 1, "applied", read)
        for protocol, kind in ((2, Transfer), (6, ActAs)):
            header = Mock(protocol_version=protocol)
            block = Mock(height=1, time=1, transactions=(read.id,), outcomes=("applied",), header=header)
            self.assertIsInstance(ProofChecker(None).detail(detail, block).transaction.operations[1], kind)
