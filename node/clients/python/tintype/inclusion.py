"""The proof of one transaction: its path to a block's root (`docs/internals/formats.md`, "Transactions root")."""

from dataclasses import dataclass
from typing import Any

from .blocks import INNER_TAG, LEAF_TAG, OUTCOMES, Header
from .codec import U32, tagged_hash
from .errors import NotVerifiedError, RefusedError
from .node import Node
from .transactions import Transaction

HASH_BYTES = 32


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

    def root(self, id: str) -> str:
        """The root to which the path leads from this transaction. Raises `ValueError` if it has the wrong shape."""
        if self.index >= self.count or self.outcome not in OUTCOMES:
            raise ValueError("the transaction's position or outcome is impossible")
        node = tagged_hash(LEAF_TAG, bytes.fromhex(id), OUTCOMES.index(self.outcome).to_bytes(2, "big"))
        index, count, used = self.index, self.count, 0
        while count > 1:
            # The last node of an odd level has no sibling, and moves up unchanged.
            if index ^ 1 < count:
                sibling = self.path[used : used + HASH_BYTES]
                node = tagged_hash(INNER_TAG, sibling + node if index % 2 else node + sibling)
                used += HASH_BYTES
            index, count = index // 2, (count + 1) // 2
        if used != len(self.path):
            raise ValueError("the transaction's path has the wrong length")
        return tagged_hash(INNER_TAG, self.count.to_bytes(8, "big"), node).hex()

    def verify(self, id: str, header: Header) -> None:
        """Raises `ValueError` unless the header's block has this transaction, at this index and with this outcome."""
        if self.root(id) != header.transactions_root:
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


def get_with_proof(node: Node, path: str) -> dict[str, Any]:
    """Asks for a transaction or a history with `proof=true`. Raises `unverified` if the node is too old for that."""
    try:
        return node.get(with_proof(path))
    except RefusedError as error:
        if error.code != "bad_request":
            raise
    # This raises the node's own error if the rest of the request is wrong.
    node.get(path)
    message = f"cannot verify the answer: {node.url} serves no proofs of transactions"
    raise NotVerifiedError("unverified", message, "update that node, or ask another one")


def with_proof(path: str) -> str:
    return f"{path}{'&' if '?' in path else '?'}proof=true"
