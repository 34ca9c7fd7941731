"""Follows the blocks of a chain as server-sent events, and continues at another node when one dies, lags or lies."""

import json
import re
import time
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from .answers import BlockEvent
from .choice import LagWatch
from .closing import pause
from .credentials import DENIED
from .errors import Error, InputError, NotVerifiedError, UnreachableError, UnreadableEventError
from .event_proofs import EventReader
from .inclusion import with_proof
from .marks import BehindError, BlockMark, is_continued, read_head, read_mark
from .node import Node, api_path
from .quiet import StreamTimeout

# Nodes send a comment every 15 seconds if there is no event.
SILENCE_SECONDS_MAX = 45.0
# How long to look for a node that continues the stream, and the pause after each of them was asked.
RECONNECT_SECONDS = 60.0
RECONNECT_PAUSE_SECONDS = 0.2
# No other node would answer differently.
FATAL = ("bad_request", "chain_went_back", "unsupported_protocol")
# The same node would give the same answer again.
PERMANENT = ("pruned", "verification_failed", "unverified", "incomplete", "not_followed", *DENIED)

_POSITION = re.compile("([1-9][0-9]{0,19}):([0-9a-f]{64}):([0-9]{1,20})(?::([0-9]{1,10}):([0-9]{1,10}))?")


class Start(NamedTuple):
    """Where a stream begins."""

    height: int
    seen: BlockMark | None = None
    """The last block that the app has seen, unless it has given only a height."""
    payment: tuple[int, int] | None = None
    """The last payment that it has seen in that block: the index of its transaction, and its number there."""

    @classmethod
    def after(cls, position: object) -> Start:
        """Takes a position, or an event or a payment. The first node tells the chain."""
        position = getattr(position, "position", position)
        if not isinstance(position, str) or not (found := _POSITION.fullmatch(position)):
            raise InputError("malformed", "`after` is not a position", "give an event, a payment, or its `position`")
        seen = BlockMark("", int(found[1]), found[2], int(found[3]))
        return cls(seen.height, seen, (int(found[4]), int(found[5]))) if found[4] else cls(seen.height + 1, seen)


class _LeftBehind(Exception):
    def __init__(self, ahead: list[Node]) -> None:
        self.ahead = ahead


class Follower[T]:
    """The place of a stream in the chain, which stays when its node changes or a read is interrupted."""

    def __init__(
        self, nodes: Sequence[Node], start: Start, reader: EventReader, items_of: Callable[[BlockEvent], Sequence[T]]
    ) -> None:
        """`items_of` may refuse an event with an error. The next node is then asked for the same block."""
        self._nodes = list(nodes)
        self._untried = list(nodes)
        self._reader = reader
        self._items_of = items_of
        self._next_height = start.height
        self._last = start.seen
        self._has_only_height = start.seen is None
        # The heights of the nodes that were behind. One that rises is worth waiting for.
        self._behind: dict[Node, int] = {}
        # The last error of each node since one of them showed that it is alive. A permanent one stays until a block.
        self._errors: dict[Node, Error] = {}

    def blocks(self) -> Generator[Sequence[T]]:
        """The items of each next block, once and in order. Raises an error if no node can continue the stream, or if
        the chain went back. A new call continues where the last one has ended."""
        self._errors.clear()
        self._note_life()
        while True:
            node = self._untried[0]
            try:
                yield from self._stream(node)
            except _LeftBehind as left:
                self._untried = left.ahead
            except Error as error:
                if error.code in FATAL:
                    raise
                self._errors[node] = error
                del self._untried[0]
            if not self._untried:
                self._untried = list(self._nodes)
                errors = self._errors.values()
                # A node that does not answer now may have the blocks that others have deleted or refuse.
                is_over = all(map(_is_permanent, errors)) or time.monotonic() > self._alive_at + RECONNECT_SECONDS
                if len(errors) == len(self._nodes) and is_over:
                    raise min(errors, key=lambda error: isinstance(error, UnreachableError))
                pause(RECONNECT_PAUSE_SECONDS)

    def _note_life(self) -> None:
        self._errors = {node: error for node, error in self._errors.items() if _is_permanent(error)}
        self._alive_at = time.monotonic()

    def _stream(self, node: Node) -> Iterator[Sequence[T]]:
        """The next blocks from one node. Always ends with an error."""
        last, watch = self._check(node), LagWatch(node, self._nodes)
        # A node that has sent a false event must get past it. Its comments would keep the stream waiting for ever.
        is_suspect = node in self._errors and _is_permanent(self._errors[node])

        def on_quiet() -> None:
            if ahead := watch.nodes_ahead(self._last or last):
                raise _LeftBehind(ahead)

        for count, document in enumerate(self._documents(node, StreamTimeout(SILENCE_SECONDS_MAX, on_quiet))):
            if count == 0:
                # The node may have been replaced between the check and the request.
                last = self._check(node)
            if document and self._has_only_height and document.get("alarm") == "blocks_undone":
                raise _undone(node, document)
            if document and document["event"] == "block":
                event = self._reader.read(node, document)
                if event.height >= self._next_height:
                    items, is_suspect = self._advance(node, last.chain_id, event), False
                    yield items
            if not is_suspect:
                self._note_life()
        raise UnreachableError("unreachable", f"{node.url} ended the stream", "ask another node")

    def _documents(self, node: Node, timeout: StreamTimeout) -> Iterator[dict[str, Any] | None]:
        path = api_path("events", **{"from": self._next_height}, **self._reader.query)
        return read_events(node.lines(with_proof(path) if self._reader.needs_proofs else path, timeout))

    def _advance(self, node: Node, chain_id: str, event: BlockEvent) -> Sequence[T]:
        if event.height > self._next_height and not self._reader.is_filtered:
            message = f"{node.url} left out block {self._next_height}"
            raise NotVerifiedError("verification_failed", message, "ask another node")
        mark = BlockMark(chain_id, event.height, event.hash, event.time)
        if self._last and self._last.is_undone_by(mark):
            raise _went_back(node, self._last, mark)
        items = self._items_of(event)
        self._last, self._next_height, self._has_only_height = mark, event.height + 1, False
        self._errors.clear()
        return items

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
                self._alive_at = time.monotonic()
            self._behind[node] = head.height
            raise BehindError.at(node, head.height, last.height)
        return last


def _is_permanent(error: Error) -> bool:
    """A proof is also missing if no node answers the request for a header that it needs."""
    cause: BaseException | None = error
    while cause and not isinstance(cause, UnreachableError):
        cause = cause.__cause__
    return cause is None and (error.code in PERMANENT or isinstance(error, UnreadableEventError))


def _went_back(node: Node, last: BlockMark, head: BlockMark) -> Error:
    what = "has other blocks" if head.chain_id == last.chain_id else f"has another chain, {head.chain_id[:12]},"
    message = (
        f"the chain went back: the stream was at height {last.height}, but {node.url} {what} "
        f"and is at height {head.height}"
    )
    help = "discard what you derived from the stream, and start again: with `start=1`, or without it for new blocks"
    details = {"seen_height": last.height, "height": head.height, "node": node.url}
    return NotVerifiedError("chain_went_back", message, help, details)


def _undone(node: Node, alarm: Mapping[str, Any]) -> Error:
    height = alarm.get("subject")
    help = f"discard what you derived from the blocks since {height}, and start again with `start={height}`"
    return NotVerifiedError("chain_went_back", str(alarm.get("message")), help, {"node": node.url})


def read_events(lines: Iterable[str]) -> Iterator[dict[str, Any] | None]:
    """The data of each whole event. `None` for a comment, which only shows that the node is alive."""
    data: str | None = None
    for line in lines:
        if line.startswith("data:"):
            if data is not None:
                raise UnreadableEventError("it has several lines of data")
            data = line.removeprefix("data:")
        elif line.startswith(":"):
            yield None
        elif not line and data is not None:
            try:
                document = json.loads(data)
            except ValueError, RecursionError:
                document = None
            if not isinstance(document, dict) or not isinstance(document.get("event"), str):
                raise UnreadableEventError(ascii(data[:80]))
            data = None
            yield document
