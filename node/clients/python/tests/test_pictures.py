"""The vectors of pictures (`docs/internals/pictures.md`): which transactions waited in the whole network at a snapshot height.

The client does not read pictures. This shows that its parts are enough to verify one.
"""

from __future__ import annotations

import json
import unittest
from dataclasses import dataclass
from typing import Any

from tests.test_vectors import load
from tintype import Genesis, Transaction
from tintype.blocks import LightBlock
from tintype.codec import decode
from tintype.entries import PICTURES, hashed_key
from tintype.light import TrustedHeader
from tintype.operations import ReportWaiting
from tintype.pictures import NodeReport, Picture, PicturesEntry
from tintype.tree import verify_proof


@dataclass(frozen=True)
class PictureRecord:
    """A picture with everything that proves it."""

    block: LightBlock
    proof: bytes
    picture: Picture
    reports: tuple[Transaction, ...]
    transactions: tuple[Transaction, ...]


def verify_picture(snapshot: TrustedHeader, encoded: bytes) -> dict[str, Any]:
    """Verifies the picture of the trusted block `snapshot`. Raises `ValueError` if it is invalid."""
    record = decode(PictureRecord, encoded)
    picture = record.picture
    if picture.height != snapshot.height:
        raise ValueError("it belongs to another height")
    state_root = bytes.fromhex(snapshot.verify(record.block).state_root or "")
    entry = verify_proof(record.proof, state_root, hashed_key(PICTURES).place)
    if entry is None or decode(PicturesEntry, entry.value).newest != picture:
        raise ValueError("the state does not certify it")
    pages = {transaction.id: transaction.operations[0] for transaction in record.reports}
    parts = [part_of(report, pages) for report in picture.reports]
    unknown = {id for part in parts for id in part["from_clients"]}
    # What validators got from each other is listed by its first 16 bytes. This is all that is known of a validator that did not report.
    prefixes = {prefix for part in parts for prefix in part["from_validators"]} - {id[:32] for id in unknown}
    for transaction in record.transactions:
        is_listed = transaction.id in unknown or transaction.id[:32] in prefixes
        if not is_listed or not transaction.has_valid_signature():
            raise ValueError("nobody reported this transaction, or its signature is invalid")
        unknown.discard(transaction.id)
        prefixes.discard(transaction.id[:32])
    ids = [transaction.id for transaction in record.transactions]
    return {"height": picture.height, "parts": parts, "transactions": ids, "unknown": sorted(unknown)}


def part_of(report: NodeReport, pages: dict[str, Any]) -> dict[str, Any]:
    """What one node reported."""
    part = {field: getattr(report, field) for field in ("node", "is_validator", "is_complete")}
    if not all(isinstance(pages.get(id), ReportWaiting) for id in report.pages):
        raise ValueError("a page of a report is missing")
    for field in ("from_clients", "from_validators"):
        part[field] = sorted(id for page in report.pages for id in getattr(pages[page], field))
    return part


class PicturesTest(unittest.TestCase):
    def test_vectors(self) -> None:
        document = load("pictures.json")
        genesis = TrustedHeader.from_genesis(Genesis(json.dumps(document["genesis"])))
        snapshot = genesis.verify(decode(LightBlock, bytes.fromhex(document["snapshot"])))
        for vector in document["vectors"]:
            with self.subTest(name=vector["name"]):
                try:
                    found: Any = verify_picture(snapshot, bytes.fromhex(vector["picture"]))
                except ValueError:
                    found = "invalid"
                self.assertEqual(found, vector["result"])


if __name__ == "__main__":
    unittest.main()
