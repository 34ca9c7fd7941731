"""The transactions of an account, a space or a record, page by page.

A node's page has the newest transactions of the heights that it has searched. So the pages of several
nodes together are whole down to the highest position at which one of them was cut.
"""

from __future__ import annotations

import operator
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from .answers import HistoryPage, TransactionDetail
from .closing import pause
from .errors import Error, NotVerifiedError
from .floor import CATCH_UP_SECONDS
from .node import Node, api_path

Heights = tuple[int, int]
Position = tuple[int, int]

# A further node may be paused, and the caller has an answer without it. One that shows life within
# this time may then take as long as the first.
FURTHER_NODE_SECONDS = 3.0
INDEX_POLL_SECONDS = 0.2


class History(Iterator[TransactionDetail]):
    """Transactions, newest first.

    `missing` has the first and last height of each run of blocks that no node has searched. It grows
    if nodes fail or prune between two pages. From `from_height` to `to_height`, all were searched.
    The iteration raises `incomplete` when it reaches such blocks, unless `allow_incomplete` is set.
    """

    def __init__(self, read_page: Callable[[str | None], HistoryPage], allow_incomplete: bool = False) -> None:
        """`read_page` gets `next` of the page before."""
        self._read_page = read_page
        self._allow_incomplete = allow_incomplete
        self._page = read_page(None)
        self._transactions = iter(self._page.transactions)
        self.from_height = self._page.from_height
        self.to_height = self._page.to_height
        self.missing = _missing_of(self._page)

    @property
    def complete(self) -> bool:
        """Whether nodes have searched all blocks. That they have left nothing out is their word."""
        return not self.missing

    def __next__(self) -> TransactionDetail:
        while True:
            for transaction in self._transactions:
                self._check_searched(transaction.height)
                return transaction
            if self._page.next is None:
                self._check_searched(0)
                raise StopIteration
            self._page = self._read_page(self._page.next)
            self._transactions = iter(self._page.transactions)
            # Other nodes may have given this page.
            if lacking := _missing_of(self._page):
                self.from_height = max(self.from_height, lacking[-1][1] + 1)
                self.missing = merged([*self.missing, *lacking])

    def __length_hint__(self) -> int:
        """The number of transactions that need no further request."""
        return operator.length_hint(self._transactions)

    def _check_searched(self, height: int) -> None:
        """Raises `incomplete` if blocks are missing above `height`."""
        if not self._allow_incomplete and self.missing and self.missing[-1][1] > height:
            why = f"no node that was asked has searched the blocks {gaps_text(self.missing)}"
            remedy = "add a node that has these blocks, or use `tintype mirror` with a backup"
            raise incomplete(f"the history is incomplete: {why}", remedy, self.missing)


def gaps_text(missing: Sequence[Heights]) -> str:
    return ", ".join(f"{first} to {last}" for first, last in missing)


def incomplete(message: str, remedy: str, missing: Sequence[Heights]) -> NotVerifiedError:
    return NotVerifiedError("incomplete", message, f"{remedy}; `allow_incomplete` accepts a part", {"missing": missing})


def wait_for_index(read: Callable[[], JoinedPage], head: int) -> JoinedPage:
    """Repeats `read` for a while until its page reaches `head`. Under load, the index of a history lags behind."""
    deadline = time.monotonic() + CATCH_UP_SECONDS
    while (page := read()).to_height < head and time.monotonic() < deadline:
        pause(INDEX_POLL_SECONDS)
    return page


@dataclass(frozen=True)
class JoinedPage(HistoryPage):
    """A page from as many nodes as it took."""

    missing: tuple[Heights, ...]


def read_despite_pruning(read: Callable[[Node, str | None], HistoryPage], node: Node, before: str | None) -> HistoryPage:
    """A node can prune a block after it has listed it. Its next page then leaves that block out."""
    try:
        return read(node, before)
    except Error as error:
        if error.code != "pruned":
            raise
    return read(node, before)


def join_pages(
    first: HistoryPage,
    before: str | None,
    head: int,
    others: Sequence[Node],
    read: Callable[[Node, str | None], HistoryPage],
) -> JoinedPage:
    """Asks `others` for the blocks that the page `first` lacks, below the position `before`, or
    else up to the height `head`. `read` gets a node and a position."""
    _check_below(first, before)
    top = head
    if before is not None:
        height, index = position(before)
        top = height if index else height - 1
    pages, covered = [first], [(first.from_height, first.to_height)]

    def gaps() -> list[Heights]:
        # The first page speaks for the whole history, and a later one only for itself.
        cut = _cut(pages) if before else None
        return _uncovered(covered, cut[0] if cut else 1, top)

    for node in others:
        if not (missing := gaps()):
            break
        end = missing[-1][1]
        with suppress(Error):
            node.get(api_path("status"), FURTHER_NODE_SECONDS)
            page = read_despite_pruning(read, node, f"{end + 1}-0" if end < top else before)
            _cut([page])  # A page with a false position is left out.
            _check_below(page, before)
            pages.append(page)
            covered.append((page.from_height, min(page.to_height, end) if end < top else page.to_height))
    missing, cut = gaps(), _cut(pages)
    found = {(one.height, one.index): one for page in pages for one in page.transactions}
    return JoinedPage(
        tuple(found[at] for at in sorted(found, reverse=True) if cut is None or at >= cut),
        f"{cut[0]}-{cut[1]}" if cut else None,
        max((last + 1 for _, last in missing if last < top), default=min(start for start, _ in covered)),
        max(last for _, last in covered),
        tuple(missing),
    )


def _check_below(page: HistoryPage, before: str | None) -> None:
    """Otherwise a node could list a true payment again on a later page."""
    if before is None:
        return
    end = position(before)
    if any((one.height, one.index) >= end for one in page.transactions) or position(page.next or before) > end:
        raise NotVerifiedError("verification_failed", "a page of the history repeats another", "ask another node")


def _missing_of(page: HistoryPage) -> tuple[Heights, ...]:
    return page.missing if isinstance(page, JoinedPage) else tuple(_uncovered([], 1, page.from_height - 1))


def position(text: str) -> Position:
    height, _, index = text.partition("-")
    if not (height.isdecimal() and index.isdecimal()):
        raise NotVerifiedError("verification_failed", "the answer names no position in a history", "ask another node")
    return int(height), int(index)


def _cut(pages: Sequence[HistoryPage]) -> Position | None:
    return max((position(page.next) for page in pages if page.next is not None), default=None)


def _uncovered(covered: Sequence[Heights], low: int, top: int) -> list[Heights]:
    missing = []
    for first, last in (*merged(covered), (top + 1, top + 1)):
        if low < min(first, top + 1):
            missing.append((low, min(first - 1, top)))
        low = max(low, last + 1)
    return missing


def merged(runs: Sequence[Heights]) -> tuple[Heights, ...]:
    joined: list[Heights] = []
    for first, last in sorted(run for run in runs if run[0] <= run[1]):
        if joined and first <= joined[-1][1] + 1:
            first, last = joined[-1][0], max(last, joined.pop()[1])
        joined.append((first, last))
    return tuple(joined)
