"""Records in the order of their keys. Each is proven, but not that none is missing."""

from dataclasses import dataclass

from .answers import Record
from .proof_checker import Document, ProofChecker
from .receipts import reading


@dataclass(frozen=True)
class RecordRange:
    """The first records of a range."""

    records: tuple[Record, ...]
    next: bytes | None
    """The key after them: the `from_key` of the next page, or with `reverse` its `to_key`."""
    height: int
    verified: bool
    """Whether each record is proven."""
    complete: bool = False
    """Whether it is proven that none is missing. Only `Client.records` proves that."""


@dataclass(frozen=True)
class KeyRange:
    prefix: bytes | None
    from_key: bytes | None
    to_key: bytes | None
    reverse: bool

    def __contains__(self, key: bytes) -> bool:
        is_below = self.to_key is None or key <= self.to_key
        return key.startswith(self.prefix or b"") and (self.from_key or b"") <= key and is_below

    def read(self, checker: ProofChecker, space: str, document: Document) -> RecordRange:
        """Verifies an answer for this range."""
        with reading():
            if "error" in document:
                checker.space(document, space)
            state = checker.space({**document, "records": 0}, space)
            keys = [bytes.fromhex(one["key_hex"]) for one in document["records"]]
            proofs = [one["proof"] for one in document["records"]]
            records = tuple(checker.records_by_key(document, space, zip(keys, proofs, strict=True)))
            following = None if document["next_hex"] is None else bytes.fromhex(document["next_hex"])
            if following is not None:
                keys.append(following)
            is_sorted = keys == sorted(set(keys), reverse=self.reverse)
            if not is_sorted or not all(key in self for key in keys) or (keys and not records):
                raise ValueError("a key is outside of the range, or out of order")
            return RecordRange(records, following, state.height, state.verified)
