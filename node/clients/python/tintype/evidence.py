"""Gets the proofs on which a sender acts (`docs/reference/transactions.md`).

Everything that this module returns about a block is verified, and no age limit applies. If the client has no root of
trust, verification starts from the genesis that hashes to the chain id for which the sender signs. That id is then the
word of a node, so the results have `verified=False`.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import replace

from .answers import Block, TransactionStatus
from .blocks import Header
from .client import Client
from .codec import with_fields
from .errors import Error, NotVerifiedError
from .inclusion import with_proof
from .marks import BlockMark, check_reached
from .meaning import role_of
from .node import Node, api_path
from .proof_checker import Document, ProvenTransaction, read_unproven
from .receipts import Receipt
from .transactions import Transaction
from .verdicts import SUBMIT_SECONDS, read_verdict


class Evidence:
    def __init__(self, client: Client) -> None:
        self.chain = client.chain_id()
        self.reads = client._for_sender(self.chain)
        """A client for the sender's own reads."""
        self.is_trusted = client.checker.trust is not None
        self._client = client
        self._last_block: Block | None = None

    def wait(self, node: Node, sent: Transaction, seconds: int, is_alone: bool) -> TransactionStatus:
        """The node's verdict after at most `seconds`. If it names a block, it is verified."""
        path, patience = api_path("transactions", sent.id, wait=seconds), seconds + SUBMIT_SECONDS
        if is_alone:
            answer = node.get(with_proof(path), patience)
            status = read_verdict(node, answer, sent)
            return status if status.height is None else self._verify(node, answer, sent.id).status
        status = read_verdict(node, node.get(path, patience), sent)
        return status if status.height is None else self._find_in_list(status)

    def confirm(self, node: Node, status: TransactionStatus, is_alone: bool) -> TransactionStatus:
        """Verifies that a transaction is in a block. For many transactions, the block's list is the cheaper proof."""
        id = status.id or ""
        if is_alone:
            proven = self._verify(node, node.get(with_proof(api_path("transactions", id))), id).status
            # The answer to a repeated POST also says that the failure is not a new one.
            return replace(proven, message=status.message, help=status.help) if proven.code == status.code else proven
        return self._find_in_list(status)

    def applied_beside(self, status: TransactionStatus, ids: Iterable[str]) -> Iterator[TransactionStatus]:
        """The results of further transactions in the block of a verified `status`, up to the first that this block has
        not applied. Only a node can say why one has failed."""
        block = self._block_of(status)
        places = {id: index for index, id in enumerate(block.transactions)}
        place = {"height": block.height, "block_hash": block.hash}
        applied = read_unproven(TransactionStatus, {**place, "status": "committed", "message": "applied"})
        for id in ids:
            if (index := places.get(id)) is None or block.outcomes[index] != "applied":
                return
            yield with_fields(applied, id=id, index=index, verified=block.verified)

    def user_of_nonce(self, sent: Transaction) -> TransactionStatus | None:
        """The transaction in a block that has used the nonce of `sent`. `None` if no node proves one."""

        def read(node: Node) -> TransactionStatus:
            answer = node.get(with_proof(api_path("accounts", sent.sender, "nonces", sent.nonce)))
            status = self._verify(node, answer, "").status
            found = status.transaction
            # An approval of an upgrade has a nonce, but does not use it.
            if found is None or role_of(found) != "user" or _slot(found) != _slot(sent):
                raise NotVerifiedError("verification_failed", f"{node.url} answered about another nonce")
            return status

        with suppress(Error):
            return self.reads.ask(read)
        return None

    def receipt(self, id: str) -> Receipt:
        """The receipt of a transaction that a block is known to have."""

        def read(node: Node, floor: int) -> Receipt:
            check_reached(node, floor)
            return self._verify(node, node.get(with_proof(api_path("transactions", id))), id).receipt()

        return self.reads._ask_current(read)

    def include_in_reads(self, height: int, mark: BlockMark | None = None) -> None:
        """Later reads of the sender and of its client have at least this height."""
        self.reads._floor.rise(height, mark)
        self._client._floor.rise(height, mark)

    def _verify(self, node: Node, answer: Document, id: str) -> ProvenTransaction:
        # The client notices here if the chain went back, and the header contradicts one that it has verified.
        proven = self.reads._ask_one(node, lambda *_: self.reads.checker.included(answer, id), 0)
        self._include_header(proven.header)
        return proven if self.is_trusted else replace(proven, status=replace(proven.status, verified=False))

    def _find_in_list(self, status: TransactionStatus) -> TransactionStatus:
        return self.reads.checker.transaction(status, self._block_of(status))

    def _block_of(self, status: TransactionStatus) -> Block:
        block = self._last_block
        if block is None or block.hash != status.block_hash:
            block = self._last_block = replace(self.reads.block(status.height or 0), verified=self.is_trusted)
            self._include_header(block.header)
        return block

    def _include_header(self, header: Header) -> None:
        # A block from before a restore is older than every state of this chain.
        if header.chain == self.chain:
            self.include_in_reads(header.height, BlockMark.of(header))


def _slot(transaction: Transaction) -> tuple[str, str, int]:
    return transaction.chain, transaction.sender, transaction.nonce
