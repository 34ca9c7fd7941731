"""A status lists the faults of a testnet."""

import unittest

from tintype import Fault, Status
from tintype.codec import from_json


class Faults(unittest.TestCase):
    def test_a_status_has_faults_of_any_kind_or_none(self):
        status = {"name": "a", "version": "1", "chain_id": "ab" * 32, "chain_name": "c", "height": 1, "ready": True}
        self.assertIsNone(from_json(Status, status).faults)
        status["faults"] = [
            {"kind": "partition", "groups": [["a", "b"]], "one_way": True},
            {"kind": "link", "nodes": ["a"], "delay_ms": 50, "rate_bits_per_second": None},
            {"kind": "diverged", "node": "a", "account": "cd" * 32},
            {"kind": "loss", "percent": 5},
        ]
        expected = (
            Fault("partition", groups=(("a", "b"),), one_way=True),
            Fault("link", nodes=("a",), delay_ms=50),
            Fault("diverged", node="a", account="cd" * 32),
            Fault("loss"),
        )
        self.assertEqual(from_json(Status, status).faults, expected)
