"""Follows the blocks of a chain as server-sent events, and continues at another node when one dies or lags."""

from __future__ import annotations

import json
import re
import time
import warnings
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from .answers import BlockEvent
from .choice import LagWatch
from .credentials import DENIED
from .errors import BlocksUndoneWarning, Error, InputError, NotVerifiedError, UnreachableError
from .marks import BehindError, BlockMark, is_continued, read_head, read_mark
from .node import Node, api_path
from .proof_checker import read_unproven
from .receipts import receipt_from
from .streams import StreamTimeout

# Nodes send a comment every 15 seconds if there is no event.
SILENCE_SECONDS_MAX = 45.0
# How long to look for a node that continues the stream, and the pause after each of them was asked.
RECONNECT_SECONDS = 60.0
RECONNECT_PAUSE_SECONDS = 0.2


def mark_after(after: BlockEvent | str, start: int | None) -> BlockMark:
    """The block of an event or its position. The first node tells its chain."""
    position = after.position if isinstance(after, BlockEvent) else after
    found = re.fullmatch(r"([1-9][0-9]{0,19}):([0-9a-f]{64}):([0-9]{1,20})", str(position))
    if start is not None:
        raise InputError("malformed", "`start` and `after` both say where to begin", "leave out one of them")
    if not found:
        raise InputError("malformed", "`after` is not a position", "give a block event, or its `position`")
    return BlockMark("", int(found[1]), found[2], int(found[3]))


def follow_blocks(
    nodes: Sequence[Node], height: int, query: dict[str, str | bytes | None], last: BlockMark | None = None
) -> Iterator[BlockEvent]:
    """The blocks from `height` on, each one once and in order. With a filter in `query`, only those with a matching
    transaction. `last` is the block before them, if it is known.

    Raises an error if no node can continue the stream or accepts its token, or if the chain went back.
    """
    follower = _Follower(height, query, last)
    untried = list(nodes)
    while True:
        node = untried.pop(0)
        try:
            yield from follower.stream(node, LagWatch(node, nodes))
        except _LeftBehind as left:
            untried = left.ahead
        except Error as error:
            if error.code in ("bad_request", "chain_went_back"):
                raise
            follower.errors[node] = error
        if not untried:
            untried = list(nodes)
            errors = follower.errors.values()
            # A node that does not answer now may have the blocks that others have deleted or refuse.
            is_final = all(error.code in ("pruned", *DENIED) for error in errors)
            if len(errors) == len(nodes) and (is_final or time.monotonic() > follower.alive_at + RECONNECT_SECONDS):
                raise min(errors, key=lambda error: isinstance(error, UnreachableError))
            time.sleep(RECONNECT_PAUSE_SECONDS)


class _LeftBehind(Exception):
    def __init__(self, ahead: list[Node]) -> None:
        self.ahead = ahead


class _Follower:
    """The place of a stream in the chain, which stays when its node changes."""

    def __init__(self, height: int, query: dict[str, str | bytes | None], last: BlockMark | None) -> None:
        self._next_height = height
        self._query = query
        self._last = last
        self._has_only_height = last is None
        # The heights of the nodes that were behind. One that rises is worth waiting for.
        self._behind: dict[Node, int] = {}
        # The last error of each node since one of them showed that it is alive.
        self.errors: dict[Node, Error] = {}
        self.alive_at = time.monotonic()

    def stream(self, node: Node, watch: LagWatch) -> Iterator[BlockEvent]:
        """The next blocks from one node. Always ends with an error."""
        is_complete = self._query.get("account") is None and self._query.get("space") is None
        last = self._check(node)
        path = api_path("events", **{"from": self._next_height}, **self._query)

        def on_quiet() -> None:
            if ahead := watch.nodes_ahead(self._last or last):
                raise _LeftBehind(ahead)

        for count, document in enumerate(read_events(node.lines(path, StreamTimeout(SILENCE_SECONDS_MAX, on_quiet)))):
            if count == 0:
                # The node may have been replaced between the check and the request.
                last = self._check(node)
            self.errors.clear()
            self.alive_at = time.monotonic()
            if document is None:
                continue
            if self._has_only_height and document.get("alarm") == "blocks_undone":
                warnings.warn(str(document.get("message")), BlocksUndoneWarning, stacklevel=3)
            self._has_only_height = False
            if document.get("event") == "nothing" and document["height"] >= self._next_height:
                # This event has no hash, and the skipped blocks can be undone like any others.
                self._last = read_mark(node, read_head(node), document["height"])
                self._next_height = document["height"] + 1
            if document.get("event") == "block":
                event = read_unproven(BlockEvent, document)
                if event.height > self._next_height and is_complete:
                    raise Error("gap", f"{node.url} left out block {self._next_height}", "ask another node")
                if event.height >= self._next_height:
                    self._last = BlockMark(last.chain_id, event.height, event.hash, event.time)
                    self._next_height = event.height + 1
                    receipts = tuple(receipt_from(one, event.height) for one in document.get("receipts") or ())
                    yield replace(event, receipts=receipts)
        raise UnreachableError("unreachable", f"{node.url} ended the stream", "ask another node")

    def _check(self, node: Node) -> BlockMark:
        """Returns the last block that was seen. Raises an error unless the node has it, too."""
        head, last = read_head(node), self._last
        if last is None:
            self._last = read_mark(node, head, max(self._next_height - 1, 0))
            return self._last
        if not last.chain_id or (last.chain_id != head.chain_id and is_continued(node, last)):
            last = self._last = replace(last, chain_id=head.chain_id)
        if last.is_undone_by(read_mark(node, head, last.height)):
            raise _went_back(node, last, head)
        if head.height < last.height:
            if head.height > self._behind.get(node, head.height):
                self.alive_at = time.monotonic()
            self._behind[node] = head.height
            raise BehindError.at(node, head.height, last.height)
        return last


def _went_back(node: Node, last: BlockMark, head: BlockMark) -> Error:
    what = "has other blocks" if head.chain_id == last.chain_id else f"has another chain, {head.chain_id[:12]},"
    message = (
        f"the chain went back: the stream was at height {last.height}, but {node.url} {what} "
        f"and is at height {head.height}"
    )
    help = "discard what you derived from the events, and start again: `events(start=1)`, or `events()` for new blocks"
    details = {"seen_height": last.height, "height": head.height, "node": node.url}
    return NotVerifiedError("chain_went_back", message, help, details)


def read_events(lines: Iterable[str]) -> Iterator[dict[str, Any] | None]:
    """The data of each event. `None` for a comment, which only shows that the node is alive. The event `nothing` says
    that no block up to its height has a matching transaction."""
    data = ""
    height = ""
    for line in lines:
        if line.startswith("data:"):
            data = line.removeprefix("data:")
        elif line.startswith("id:"):
            height = line.removeprefix("id:").strip()
        elif not line and not data and height.isdecimal():
            yield {"event": "nothing", "height": int(height)}
            height = ""
        elif line.startswith(":"):
            yield None
        elif not line and data:
            try:
                yield dict(json.loads(data))
            except (ValueError, TypeError, RecursionError):
                raise Error(
                    "bad_answer", f"the stream has an unreadable event: {data[:80]}", "the node may run another version"
                ) from None
            data = height = ""
