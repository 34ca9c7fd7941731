"""The lowest height from which a client accepts answers about the latest state."""

import threading
import time
from collections.abc import Callable
from functools import partial

from .closing import pause
from .errors import Error, NotVerifiedError
from .forks import reset_after_fork
from .marks import BehindError, BlockMark, read_head, read_light_block, read_mark
from .node import Node
from .proof_checker import ProofChecker

# How long to wait until a node reaches a height that the client has already seen. Normally this
# takes milliseconds. A chain that went back shows it with its next block, which takes a second.
CATCH_UP_SECONDS = 5.0
CATCH_UP_POLL_SECONDS = 0.02


class HeightFloor:
    """Rises with each block that the client sees, and drops only if the chain went back.

    With trust, that takes a certified header: a node cannot get old answers accepted by saying so.
    """

    def __init__(self, checker: ProofChecker) -> None:
        self._checker = checker
        self._lock = threading.Lock()
        self._mark: BlockMark | None = None
        self._height = 0
        # How often the chain went back.
        self._drops = 0
        reset_after_fork(self, HeightFloor._renew_lock)

    def _renew_lock(self) -> None:
        self._lock = threading.Lock()

    def rise(self, height: int, mark: BlockMark | None = None) -> None:
        with self._lock:
            self._height = max(self._height, height)
            if mark is not None and (self._mark is None or mark.height >= self._mark.height):
                self._mark = mark

    def wait_for[T](self, ask: Callable[[Callable[[Node], T]], T], request: Callable[[Node, int], T], lowest: int) -> T:
        """Repeats `ask`, which tries all nodes, while some are behind the floor or `lowest`.

        `request` gets the lowest height that it may accept, and raises `BehindError` below it.
        """
        deadline = time.monotonic() + CATCH_UP_SECONDS
        behind: list[Node] = []

        def attempt(node: Node) -> T:
            drops = self._drops
            try:
                return request(node, max(lowest, self._height))
            except (BehindError, NotVerifiedError) as error:
                if isinstance(error, BehindError):
                    self._refuse_other_chain(node)
                    behind.append(node)
                # Both also happen when the chain is not the one that the client remembers.
                self._drop_if_undone(node)
                if self._drops == drops:
                    raise
            return request(node, max(lowest, self._height))

        while True:
            behind.clear()
            try:
                return ask(attempt)
            except Error as error:
                may_change = (behind or isinstance(error, BehindError)) and error.code != "not_found"
                if not may_change or time.monotonic() > deadline:
                    raise
            pause(CATCH_UP_POLL_SECONDS)

    def _refuse_other_chain(self, node: Node) -> None:
        """A node of another chain than the trusted one is not behind, and waiting for it does not help."""
        trusted = self._checker.newest
        if trusted is not None and (found := read_head(node).chain_id) != trusted.chain:
            message = f"{node.url} runs another chain, {found[:12]}, and this client trusts {trusted.chain[:12]}"
            raise NotVerifiedError("verification_failed", message, "create a new client with that chain's genesis")

    def _drop_if_undone(self, node: Node) -> None:
        """Forgets what the client has seen, if this node shows that the chain went back."""
        drops, mark = self._drops, self._newest_mark()
        if mark is None or not self._is_undone(mark, node):
            return
        with self._lock:
            # Otherwise another thread was first, and the floor may belong to the new blocks.
            if self._drops == drops:
                self._checker.forget()
                self._height, self._mark, self._drops = 0, None, drops + 1

    def _newest_mark(self) -> BlockMark | None:
        """The checker also knows the blocks that were read by their height."""
        mark, header = self._mark, self._checker.newest
        if header is None or (mark is not None and mark.height >= header.height):
            return mark
        return BlockMark(header.chain, header.height, header.hash, header.time)

    def _is_undone(self, mark: BlockMark, node: Node) -> bool:
        try:
            found = read_mark(node, read_head(node), mark.height)
            if mark.is_undone_by(found) and self._checker.trust is not None:
                fetch = partial(read_light_block, node)
                block = fetch(found.height)
                ProofChecker(self._checker.trust, fetch).header(block)
                found = BlockMark.of(block.header)
            return mark.is_undone_by(found)
        except Error:
            # Nothing is proven, so the caller raises the error that led to this check.
            return False
