"""Chooses the node with which reads begin, and the error to raise if all nodes fail."""

from __future__ import annotations

import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from .credentials import DENIED
from .errors import Error, UnreachableError
from .marks import BehindError
from .node import Node, api_path

# A node may be paused, and then does not refuse the connection.
PROBE_SECONDS = 1.5
# How long a choice lasts. An idle chain makes a block each second, so a node whose newest block is
# older than this may be behind.
CURRENT_SECONDS = 5.0


class _Standing(NamedTuple):
    """Of two nodes, the one with the greater standing answers better."""

    has_whole_chain: bool = False
    height: int = -1
    is_current: bool = False


def newest_node(nodes: Sequence[Node], first: int) -> int:
    """The index `first` if that node follows the whole chain and gets new blocks, or else that of
    the node with the newest block."""
    own = _standing(nodes[first])
    if own.has_whole_chain and own.is_current:
        return first
    others = [index for index in range(len(nodes)) if index != first]
    with ThreadPoolExecutor(len(others)) as threads:
        standings = dict(zip(others, threads.map(_standing, (nodes[index] for index in others)), strict=True))
    standings = {first: own, **standings}
    return max(standings, key=standings.__getitem__)


def _standing(node: Node) -> _Standing:
    try:
        status = node.get(api_path("status"), PROBE_SECONDS)
        is_recent = time.time() - (status["block_time"] or 0) / 1000 < CURRENT_SECONDS
        return _Standing(not status.get("spaces"), int(status["height"]), bool(status["ready"]) and is_recent)
    except (Error, LookupError, TypeError, ValueError):
        return _Standing()


def weight(error: Error) -> tuple[int, int]:
    """How much an error tells the caller. Of several nodes' errors, the heaviest is raised."""
    if isinstance(error, UnreachableError):
        return (2 if isinstance(error, BehindError) else 0, 0)
    searched = error.details.get("first_height_searched")
    if isinstance(searched, int):
        return (3, -searched)
    return (1 if error.code in ("not_followed", *DENIED) else 3, 0)
