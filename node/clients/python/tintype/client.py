"""Reads from a chain through several nodes."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import TypeVar

from .answers import (
    Account,
    Block,
    BlockEvent,
    HistoryPage,
    Record,
    Space,
    Status,
    TransactionDetail,
    TransactionStatus,
)
from .blocks import LightBlock
from .errors import Error, NotVerifiedError, UnreachableError, error_from
from .events import follow_blocks
from .genesis import Genesis
from .history import History
from .light import Checkpoint
from .node import Node, api_path
from .proof_checker import Document, Page, ProofChecker, read_unproven
from .transactions import Parameters

T = TypeVar("T")
L = TypeVar("L", Account, Space, Record)

PAGE_ITEMS = 1000
# Each transaction may need a request for its block.
PAGE_TRANSACTIONS = 20
# How long to wait until a node reaches a height that this client has already seen. Normally this takes milliseconds.
CATCH_UP_SECONDS = 2.0
CATCH_UP_POLL_SECONDS = 0.02


class Client:
    """Reads accounts, spaces, records, blocks and transactions. Many threads can share it.

    If a node does not answer, or its answer cannot be verified, the next one is asked, and later requests begin with
    that one. Answers about the latest state never go back in time, also when another node gives them.

    With `trust`, every answer is verified with its proof. One that is not proven raises `NotVerifiedError`. What does
    not exist raises `RefusedError` with the code `not_found`, which is proven, too.
    """

    def __init__(self, *urls: str, trust: Genesis | Checkpoint | None = None) -> None:
        """`urls` are those of nodes of one chain, such as `http://127.0.0.1:26001`."""
        if not urls:
            raise ValueError("give the URL of at least one node")
        self.nodes = [Node(url) for url in urls]
        self.checker = ProofChecker(trust, self._light_block)
        self._first = 0
        self._height_seen = 0
        self._last_block: Block | None = None

    def status(self) -> Status:
        """The status of a node that answers."""
        return self.ask(lambda node: read_unproven(Status, node.get(api_path("status"))))

    def chain_id(self) -> str:
        """The id of the chain, which every signature covers."""
        trust = self.checker.trust
        if isinstance(trust, Genesis):
            return trust.chain_id
        return self.status().chain_id if trust is None else self.block().header.chain

    def account(self, address: str, *, height: int | None = None) -> Account:
        return self._read(lambda answer: self.checker.account(answer, address), "accounts", address, height=height)

    def space(self, name: str, *, height: int | None = None) -> Space:
        return self._read(lambda answer: self.checker.space(answer, name), "spaces", name, height=height)

    def record(self, space: str, key: bytes, *, height: int | None = None) -> Record:
        return self._read(
            lambda answer: self.checker.record(answer, space, key), "spaces", space, "records", key, height=height
        )

    def accounts(self, *, height: int | None = None) -> Iterator[Account]:
        """All accounts at one height, in the order of the hashes of their addresses."""
        return self._list(self.checker.accounts, "accounts", height=height)

    def spaces(self, *, height: int | None = None) -> Iterator[Space]:
        """All spaces at one height, in the order of the hashes of their names."""
        return self._list(self.checker.spaces, "spaces", height=height)

    def records(self, space: str, *, height: int | None = None) -> Iterator[Record]:
        """All records of a space at one height, in the order of the hashes of their keys."""
        return self._list(partial(self.checker.records, space=space), "spaces", space, "records", height=height)

    def parameters(self, *, height: int | None = None) -> Parameters:
        return self._read(self.checker.parameters, "parameters", height=height)

    def block(self, name: int | str = "latest", *, details: bool = False) -> Block:
        """The block with this height, or with this hash or first digits of a hash. With `details`, also has the
        transactions."""
        path = api_path("blocks", name, details="true" if details else None)
        return self.ask(lambda node: self.checker.block(node.get(path), name))

    def transaction(self, id: str) -> TransactionStatus:
        """What happened to a transaction. This is verified only if it is in a block."""

        def read(node: Node) -> TransactionStatus:
            status = read_unproven(TransactionStatus, node.get(api_path("transactions", id)))
            if not (status.id or "").startswith(id.lower()):
                raise NotVerifiedError(
                    "verification_failed", f"{node.url} answered about another transaction", "ask another node"
                )
            return self.confirm(status)

        return self.ask(read)

    def confirm(self, status: TransactionStatus) -> TransactionStatus:
        """Verifies that a transaction is in its block, if the client has `trust`."""
        if status.height is None or self.checker.trust is None:
            return status
        return self.checker.transaction(status, self._block_at(status.height))

    def history(
        self, *, account: str | None = None, space: str | None = None, key: bytes | None = None, past: bool = False
    ) -> History:
        """The transactions of an account, or those that changed a space or one of its records, newest first.

        `from_height` and `to_height` of the result say in which blocks its nodes have looked. Each transaction is verified with its block. Only those before a `Checkpoint` cannot be, and have `verified=False`. That
        no transaction is missing is the word of a node. `past` adds the chains that this one continues.
        """
        of: list[str | bytes] = ["accounts", account] if account is not None else ["spaces", space or ""]
        if key is not None:
            of += ["records", key]
        trust = self.checker.trust

        def verify(detail: TransactionDetail) -> TransactionDetail:
            if trust is None or (isinstance(trust, Checkpoint) and detail.height < trust.height):
                return detail
            detail = self.checker.detail(detail, self._block_at(detail.height))
            if not detail.is_about(account and account.lower(), space, key):
                raise NotVerifiedError(
                    "verification_failed", f"transaction {detail.id} belongs to another history", "ask another node"
                )
            return detail

        def read_page(before: str | None) -> HistoryPage:
            path = api_path(*of, "transactions", before=before, limit=PAGE_TRANSACTIONS, past="true" if past else None)

            def read(node: Node) -> HistoryPage:
                page = read_unproven(HistoryPage, node.get(path))
                return replace(page, transactions=tuple(verify(detail) for detail in page.transactions))

            return self.ask(read)

        return History(read_page)

    def events(
        self,
        *,
        start: int | None = None,
        account: str | None = None,
        space: str | None = None,
        key_prefix: bytes | None = None,
        details: bool = False,
    ) -> Iterator[BlockEvent]:
        """Follows the chain: yields each block from the height `start` on, or from the next one on, without a gap or a
        repeat.

        With `account` or `space`, only blocks with transactions that involve this account, or change this space, and
        only these transactions. `key_prefix` narrows a space to records whose keys begin with it. `details` adds the
        transactions themselves, which filtered events always have.
        """
        if start is None:
            start = self.status().height + 1
        query = {"account": account, "space": space, "key": key_prefix, "details": "true" if details else None}
        return follow_blocks(self.nodes, start, query)

    def ask(self, request: Callable[[Node], T]) -> T:
        """Returns the answer of the first node that has one."""
        problem: Error | None = None
        for turn in range(self._first, self._first + len(self.nodes)):
            # Requests that are made to verify the answer begin with this node, too.
            self._first = turn % len(self.nodes)
            node = self.nodes[self._first]
            try:
                return request(node)
            except Error as error:
                if "verified" in error.details:
                    raise  # This is an answer: there is no such entry.
                error.details["node"] = node.url
                if problem is None or isinstance(problem, UnreachableError):
                    problem = error
        assert problem is not None
        raise problem

    def advance_to(self, height: int) -> None:
        """From now on, answers about the latest state have at least this height."""
        self._height_seen = max(self._height_seen, height)

    def _list(self, check: Callable[..., Page[L]], *segments: str, height: int | None) -> Iterator[L]:
        """All items of a list. The first page determines the height of the others."""
        after: str | None = None
        while True:
            items, next_after = self._read(
                partial(check, after=after), *segments, height=height, after=after, limit=PAGE_ITEMS
            )
            yield from items
            if next_after is None:
                return
            after, height = next_after, items[0].height

    def _read(
        self, check: Callable[[Document], T], *segments: str | bytes, height: int | None, **query: str | int | None
    ) -> T:
        """Reads from the state of a height, or from the latest one."""
        path = api_path(*segments, height=height, proof="true", **query)

        def read(node: Node) -> T:
            deadline = time.monotonic() + CATCH_UP_SECONDS
            while True:
                status, document = node.request(path)
                if not isinstance(document, dict):
                    raise error_from(document, status)
                found = self.checker.source(document, status).height
                if found == height or (height is None and found >= self._height_seen):
                    break
                if height is not None:
                    raise NotVerifiedError(
                        "verification_failed",
                        f"{node.url} answered for another height than requested",
                        "ask another node",
                    )
                if time.monotonic() > deadline:
                    raise UnreachableError(
                        "behind", f"{node.url} is behind: it is at height {found}", "ask another node"
                    )
                time.sleep(CATCH_UP_POLL_SECONDS)
            answer = check(document)
            self.advance_to(found)
            return answer

        return self.ask(read)

    def _block_at(self, height: int) -> Block:
        """A verified block. The last one is kept, because neighbours in a list are often in one block."""
        block = self._last_block
        if block is None or block.height != height:
            block = self._last_block = self.block(height)
        return block

    def _light_block(self, height: int) -> LightBlock:
        return self.ask(lambda node: read_unproven(LightBlock, node.get(api_path("light", height))))
