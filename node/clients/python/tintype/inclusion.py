"""The proof of one transaction: its path to a block's root (`docs/internals/formats.md`, "Transactions root")."""

import hashlib
from dataclasses import dataclass
from typing import Any

from .blocks import INNER_TAG, LEAF_TAG, OUTCOMES, Header
from .codec import U32, from_json, tagged_hash
from .transactions import Transaction

HASH_BYTES = 32

_INNER_PREFIX = INNER_TAG.to_bytes()
_CODES = {outcome: code.to_bytes(2, "big") for code, outcome in enumerate(OUTCOMES)}

# All that decides where a path leads from one of its levels: the hash of its node, the node's index, the rest of the
# path, and the number of transactions in the block.
_Rest = tuple[bytes, int, bytes, int]
# For each width of a level, the rest of the last path that passed it, and the root to which that has led.
KnownPaths = dict[int, tuple[_Rest, str]]


@dataclass(frozen=True)
class PageInclusion:
    """The page of receipts in the same block."""

    transaction: bytes
    index: U32
    outcome: str
    path: bytes


@dataclass(frozen=True)
class Inclusion:
    index: U32
    count: U32
    """The number of transactions in the block."""
    outcome: str
    path: bytes
    """The sibling hashes, from the leaf upwards."""
    receipt_page: PageInclusion | None = None

    def root(self, id: str, known: KnownPaths | None = None) -> str:
        """The root to which the path leads from this transaction. Raises `ValueError` if it has the wrong shape.

        The paths of neighbours meet after two levels on average. Calls that share `known` hash the common rest only
        once. It never changes a result.
        """
        if self.index >= self.count or self.outcome not in _CODES:
            raise ValueError("the transaction's position or outcome is impossible")
        known = {} if known is None else known
        node = tagged_hash(LEAF_TAG, bytes.fromhex(id), _CODES[self.outcome])
        index, width, path = self.index, self.count, self.path
        passed: list[tuple[int, _Rest]] = []
        while width > 1:
            # The last node of an odd level has no sibling, and moves up unchanged.
            if index ^ 1 < width:
                if len(path) < HASH_BYTES:
                    raise ValueError("the transaction's path has the wrong length")
                sibling, path = path[:HASH_BYTES], path[HASH_BYTES:]
                node = hashlib.sha256(_INNER_PREFIX + (sibling + node if index % 2 else node + sibling)).digest()
            index, width = index // 2, (width + 1) // 2
            rest = node, index, path, self.count
            if (last := known.get(width)) and last[0] == rest:
                root = last[1]
                break
            passed.append((width, rest))
        else:
            if path:
                raise ValueError("the transaction's path has the wrong length")
            root = tagged_hash(INNER_TAG, self.count.to_bytes(8, "big"), node).hex()
        for width, rest in passed:
            known[width] = rest, root
        return root

    def verify(self, id: str, header: Header, known: KnownPaths | None = None) -> None:
        """Raises `ValueError` unless the header's block has this transaction, at this index and with this outcome."""
        if self.root(id, known) != header.transactions_root:
            raise ValueError("the transaction is not in its block")

    def verified_page(self, header: Header) -> Transaction | None:
        """The page of receipts, if the proof has one. Raises `ValueError` unless it is in the header's block."""
        if (saved := self.receipt_page) is None:
            return None
        page = Transaction.decode(saved.transaction)
        Inclusion(saved.index, self.count, saved.outcome, saved.path).verify(page.id, header)
        if saved.outcome != "applied":
            raise ValueError("its page of receipts was not applied")
        return page


class InclusionReader:
    """Verifies the proofs of one answer. Neighbours share most of their paths, and hundreds can share a page of
    receipts, so it does that work once."""

    def __init__(self) -> None:
        self._paths: KnownPaths = {}
        # The last page that was verified, and the JSON and the header that it was verified with.
        self._page: Transaction | None = None
        self._page_source: tuple[Any, Header] | None = None

    def read(self, document: Any, id: str, header: Header) -> tuple[Inclusion, Transaction | None]:
        """The proof, and its page of receipts. Raises `ValueError` unless the header's block has both the transaction
        and the page."""
        given = document.get("receipt_page") if isinstance(document, dict) else None
        page = self._page if given is not None and (given, header) == self._page_source else None
        inclusion = from_json(Inclusion, document | {"receipt_page": None} if page else document)
        inclusion.verify(id, header, self._paths)
        if inclusion.receipt_page is not None:
            page = inclusion.verified_page(header)
            self._page, self._page_source = page, (given, header)
        return inclusion, page


def with_proof(path: str) -> str:
    return f"{path}{'&' if '?' in path else '?'}proof=true"
