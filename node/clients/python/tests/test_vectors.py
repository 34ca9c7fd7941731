"""The test vectors in `docs/vectors`, which every implementation must agree with."""

import json
import unittest
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from tintype import Operation, TransactionDetail, action_of
from tintype.blocks import LightBlock
from tintype.codec import decode, from_json
from tintype.genesis import Genesis
from tintype.inclusion import Inclusion
from tintype.light import TooFar, TrustedHeader
from tintype.tree import Entry, verify_proof, verify_range

VECTORS = Path(__file__).parents[4] / "docs" / "vectors"


def load(name: str) -> Any:
    return json.loads((VECTORS / name).read_text())


def shown(entry: Entry) -> dict[str, str]:
    return {name: value.hex() for name, value in vars(entry).items()}


class VectorsTest(unittest.TestCase):
    def check(self, name: str, result: Any) -> None:
        """Checks that `result` returns what the file expects for each of its vectors."""
        for vector in load(name)["vectors"]:
            with self.subTest(name=vector["name"]):
                self.assertEqual(result(vector), vector["result"])

    def test_operations(self) -> None:
        vectors = load("operations.json")["vectors"]
        subjects = [subject for vector in vectors for subject in vector["concerns"]]
        for vector in vectors:
            with self.subTest(name=vector["name"]):
                operation = decode(Operation, bytes.fromhex(vector["operation"]))
                action = action_of(operation)
                self.assertEqual(action is not None, vector["is_action"])
                for name, shown in vector["shows"].items() if action else ():
                    self.assertEqual(getattr(action, name), json.loads(shown) if name == "arguments" else shown)
                sent = SimpleNamespace(outcome="applied", transaction=SimpleNamespace(sender="", operations=[operation]))
                for one in subjects:
                    named = one.get("account"), one.get("space"), one.get("key", "").encode() or None
                    self.assertEqual(TransactionDetail.is_about(sent, *named), one in vector["concerns"], one)

    def test_proofs(self) -> None:
        def result(vector: Any) -> Any:
            try:
                found = verify_proof(*(bytes.fromhex(vector[field]) for field in ("proof", "root", "place")))
            except ValueError:
                return "invalid"
            return shown(found) if found else "absent"

        self.check("proofs.json", result)

    def test_range_proofs(self) -> None:
        def result(vector: Any) -> Any:
            try:
                found = verify_range(*(bytes.fromhex(vector[field]) for field in ("proof", "root", "from", "to")))
            except ValueError:
                return "invalid"
            return {
                "entries": [shown(entry) for entry in found.entries],
                "next": found.next.hex() if found.next else None,
            }

        self.check("range-proofs.json", result)

    def test_inclusions(self) -> None:
        for vector in load("inclusions.json")["vectors"]:
            with self.subTest(name=vector["name"]):
                try:
                    root = from_json(Inclusion, vector["inclusion"]).root(vector["id"])
                except ValueError:
                    root = None
                self.assertEqual(root == vector["transactions_root"], vector["valid"])

    def test_light_blocks(self) -> None:
        document = load("light-blocks.json")
        genesis = Genesis(json.dumps(document["genesis"]))
        self.assertEqual(genesis.chain_id, document["chain_id"])

        def result(vector: Any) -> Any:
            try:
                block = decode(LightBlock, bytes.fromhex(vector["light_block"]))
                trusted = TrustedHeader.from_genesis(genesis).verify(block)
            except TooFar:
                return "too far"
            except ValueError:
                return "false"
            return {"height": trusted.height, "hash": trusted.hash, "state_root": trusted.state_root}

        self.check("light-blocks.json", result)


if __name__ == "__main__":
    unittest.main()
