"""Reads the block events of a stream, and verifies them if the client has a root of trust.

A verified event has a certified header, and each of its transactions has a path to that header. The receipts come from
the proven pages. With a filter, a node can still leave out a transaction that matches.
"""

from dataclasses import replace
from itertools import pairwise
from typing import Any

from .answers import BlockEvent, HistoryPage
from .blocks import transaction_ids_hash
from .codec import from_json
from .errors import NotVerifiedError, UnreadableEventError
from .light import Checkpoint
from .meaning import uses_programs
from .node import Node
from .proof_checker import Document, checking
from .reader import Reader, checked_subject
from .receipts import reading, receipt_from


class EventReader:
    """What a stream asks for, and whether an event is a true answer."""

    def __init__(
        self,
        client: Reader,
        account: str | None = None,
        space: str | None = None,
        key_prefix: bytes | None = None,
        details: bool = False,
        failed: bool = False,
    ) -> None:
        self._client = client
        self._account, space, key_prefix = checked_subject(account, space, key_prefix)
        flags = {"details": "true" if details else None, "failed": "true" if failed else None}
        self.query = {"account": self._account, "space": space, "key": key_prefix, **flags}
        self.is_filtered = account is not None or space is not None
        self.needs_proofs = client.checker.trust is not None
        self._has_details = self.is_filtered or details

    def read(self, node: Node, document: Document) -> BlockEvent:
        try:
            event = from_json(BlockEvent, document)
        except ValueError as error:
            raise UnreadableEventError(str(error)) from None
        with checking():
            self._check_details(event)
        trust = self._client.checker.trust
        if trust is not None and not (isinstance(trust, Checkpoint) and event.height < trust.height):
            try:
                # The client notices here if the chain went back, and the header contradicts one that it has verified.
                return self._client._ask_one(node, lambda *_: self._verified(event, document), 0)
            except NotVerifiedError as error:
                if error.code != "unverified" or not self._client._may_believe:
                    raise
        with reading():
            receipts = tuple(receipt_from(one, event.height) for one in document.get("receipts") or ())
        return replace(event, receipts=receipts)

    def _check_details(self, event: BlockEvent) -> None:
        details = event.details
        if (self._has_details or details) and tuple(one.id for one in details) != event.transaction_ids:
            raise ValueError("its details are of other transactions")
        is_ordered = all(first.index < second.index for first, second in pairwise(details))
        if not is_ordered or any(one.height != event.height for one in details):
            raise ValueError("its transactions are out of order")

    def _verified(self, event: BlockEvent, document: Document) -> BlockEvent:
        checker = self._client.checker
        certified = checker.certified(document)
        header, ids = certified.header, event.transaction_ids
        with reading():
            fields = ("height", "hash", "time", "state_root", "proposer")
            is_same = all(getattr(event, name) == getattr(header, name) for name in fields)
            if not is_same or event.round != certified.certificate.round:
                raise ValueError("it does not match its header")
            is_whole = len(ids) == event.transactions and transaction_ids_hash(ids) == header.transaction_ids
            if not self.is_filtered and not is_whole:
                raise ValueError("it has other transactions than its header")
            items = document.get("details") or ()
            _fill_in_pages(items, event.transactions)
        page = HistoryPage(event.details, None, event.height, event.height)
        proven = checker.history_page(page, {"headers": [document], "transactions": items})
        receipts = []
        for (detail, read_receipt), item in zip(proven, items, strict=True):
            is_about = self._account is None or detail.is_about(self._account, None, None)
            # A transaction can fail before its programs run.
            has_run = detail.outcome == "applied" or item["inclusion"].get("receipt_page")
            if has_run and uses_programs(detail.transaction.operations):
                receipts.append(read_receipt())
                is_about = is_about or receipts[-1].is_about(self._account, None, None)
            if not is_about:
                message = f"transaction {detail.id} does not concern the account"
                raise NotVerifiedError("verification_failed", message, "ask another node")
        return replace(event, details=tuple(one for one, _ in proven), receipts=tuple(receipts), verified=True)


def _fill_in_pages(items: Any, count: int) -> None:
    """An event has each page of receipts only once, and a history has it in each transaction's proof."""
    pages: dict[int, str] = {}
    for inclusion in filter(None, (item.get("inclusion") for item in items)):
        if inclusion["count"] != count:
            raise ValueError("its block has another number of transactions")
        if page := inclusion.get("receipt_page"):
            page["transaction"] = pages[page["index"]] = page["transaction"] or pages[page["index"]]
