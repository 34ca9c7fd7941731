"""Chooses the node to ask, by how far the nodes are, and the error to raise if all of them fail."""

import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from contextvars import copy_context
from typing import NamedTuple
from weakref import WeakKeyDictionary

from .closing import Interrupted, check_open
from .credentials import DENIED
from .errors import Error, UnreachableError
from .marks import BehindError, BlockMark
from .node import Node, api_path, waiting_once

# A node may be paused, and then does not refuse the connection.
PROBE_SECONDS = 1.5
# How long a choice lasts. An idle chain makes a block each second, so a node whose newest block is
# older than this may be behind.
CURRENT_SECONDS = 5.0
# How often a quiet stream checks its node.
CHECK_SECONDS = 2.5
# After a timeout, a node is not probed for this long, so that it does not delay every comparison.
SILENT_SECONDS = 5.0

_silent_until: WeakKeyDictionary[Node, float] = WeakKeyDictionary()


class _Standing(NamedTuple):
    has_whole_chain: bool = False
    height: int = -1
    is_current: bool = False
    chain_id: str | None = None

    @property
    def rank(self) -> tuple[bool, int, bool]:
        """Of two nodes, the one with the greater rank answers better."""
        return self.has_whole_chain, self.height, self.is_current


class NodeChoice:
    """The nodes of a client, and the one with which its requests begin."""

    def __init__(self, nodes: list[Node]) -> None:
        self.nodes = nodes
        self._first = 0
        # The node that was last found to be current, and until when that holds.
        self._current = (0, 0.0)

    @property
    def first(self) -> Node:
        return self.nodes[self._first % len(self.nodes)]

    def prefer_current(self) -> None:
        current, until = self._current
        if len(self.nodes) > 1 and (current != self._first or time.monotonic() > until):
            self._first = newest_node(self.nodes, self._first % len(self.nodes))
            self._current = (self._first, time.monotonic() + CURRENT_SECONDS)

    @waiting_once()
    def ask[T](self, request: Callable[[Node], T]) -> T:
        problem: Error | None = None
        first = self._first
        for turn in range(first, first + len(self.nodes)):
            # Requests that are made to verify the answer begin with this node, too.
            self._first = turn % len(self.nodes)
            node = self.nodes[self._first]
            try:
                return request(node)
            except Error as error:
                if "verified" in error.details:
                    raise  # This is an answer: there is no such entry.
                error.details["node"] = node.url
                if problem is None or weight(error) > weight(problem):
                    problem = error
        assert problem is not None
        self._first = first
        raise problem


def newest_node(nodes: Sequence[Node], first: int) -> int:
    """The index `first` if that node follows the whole chain and gets new blocks, or else that of
    the node with the newest block."""
    own = _standing(nodes[first])
    if own.has_whole_chain and own.is_current:
        return first
    standings = {nodes[first]: own} | _standings([node for node in nodes if node is not nodes[first]])
    return nodes.index(max(standings, key=lambda node: standings[node].rank))


def newer_nodes(nodes: Sequence[Node], asked: Node, height: int) -> list[Node]:
    """The nodes of the same chain as `asked` that have a block after this height, the newest first."""
    standings = _standings(nodes)
    return _ahead(standings, standings[asked].chain_id, height)


class LagWatch:
    """Tells a node that gets no more blocks from a chain that makes none.

    A node is left behind if its height stays the same while other nodes have a higher one. On a stalled or idle chain
    all heights are equal, so a stream stays where it is.
    """

    def __init__(self, node: Node, nodes: Sequence[Node]) -> None:
        self._node = node
        self._others = [other for other in nodes if other is not node]
        self._height = 0
        self._next_check = 0.0
        self._was_behind = False

    def nodes_ahead(self, seen: BlockMark) -> list[Node]:
        """Call this while the stream is quiet. Returns the nodes that have left its node behind, the newest first."""
        if not self._others or (not self._was_behind and time.monotonic() < self._next_check):
            return []
        self._next_check = time.monotonic() + CHECK_SECONDS
        was_behind, self._was_behind = self._was_behind, False
        known = max(self._height, seen.height)
        self._height = max(known, _standing(self._node).height)
        if self._height > known:
            return []
        ahead = _ahead(_standings(self._others), seen.chain_id, known)
        self._was_behind = bool(ahead)
        # The first time, the block may be on its way.
        return ahead if was_behind else []


def _ahead(standings: dict[Node, _Standing], chain_id: str | None, height: int) -> list[Node]:
    whole = [node for node, one in standings.items() if one.has_whole_chain and one.chain_id == chain_id]
    ahead = [node for node in whole if standings[node].height > height]
    return sorted(ahead, key=lambda node: -standings[node].height)


def _standings(nodes: Sequence[Node]) -> dict[Node, _Standing]:
    """Asks all nodes at once."""
    standings = dict.fromkeys(nodes, _Standing())

    def probe(node: Node) -> None:
        with suppress(Interrupted):
            standings[node] = _standing(node)

    threads = []
    for node in nodes:
        thread = threading.Thread(target=probe, args=[node], context=copy_context())
        try:
            thread.start()
            threads.append(thread)
        except RuntimeError:
            # A sender outlasts the main thread, and an interpreter that is exiting may start no threads.
            probe(node)
    for thread in threads:
        thread.join()
    check_open()
    return standings


def _standing(node: Node) -> _Standing:
    begun = time.monotonic()
    if begun < _silent_until.get(node, 0):
        return _Standing()
    try:
        status = node.get(api_path("status"), PROBE_SECONDS)
        is_recent = time.time() - (status["block_time"] or 0) / 1000 < CURRENT_SECONDS
        is_current = bool(status["ready"]) and is_recent
        return _Standing(not status.get("spaces"), int(status["height"]), is_current, status.get("chain_id"))
    except (Error, LookupError, TypeError, ValueError):
        if time.monotonic() - begun > PROBE_SECONDS / 2:
            _silent_until[node] = time.monotonic() + SILENT_SECONDS
        return _Standing()


def weight(error: Error) -> tuple[int, int]:
    """How much an error tells the caller. Of several nodes' errors, the heaviest is raised."""
    if isinstance(error, UnreachableError):
        return (2 if isinstance(error, BehindError) else 0, 0)
    searched = error.details.get("first_height_searched")
    if isinstance(searched, int):
        return (3, -searched)
    return (1 if error.code in ("not_followed", *DENIED) else 3, 0)
