"""The event stream, with servers that break it off."""

from __future__ import annotations

import itertools
import json
import unittest
from collections.abc import Iterator
from typing import Any
from unittest import mock
from urllib.parse import parse_qs, urlsplit

from harness.proxy import HEAD, FakeNode, whole

from tintype import Client, RefusedError, SecretKey, Transaction, Transfer, UnreachableError, events

LAST_HEIGHT = 60


def block_event(height: int) -> dict[str, Any]:
    key = SecretKey("07" * 32)
    transaction = Transaction.sign(key, "cc" * 32, height, height, (Transfer(key.address, height),))
    detail = {
        "id": transaction.id,
        "height": height,
        "index": 0,
        "time": 1,
        "outcome": "applied",
        "transaction": transaction.encoded.hex(),
    }
    hashes = dict.fromkeys(("hash", "state_root", "proposer"), f"{height:064x}")
    return {
        "event": "block",
        "height": height,
        "round": 0,
        **hashes,
        "time": 1,
        "transactions": 1,
        "reports": 0,
        "transaction_ids": [transaction.id],
        "details": [detail],
    }


def chain_answer(path: str) -> bytes | None:
    """What a stream asks before it connects."""
    if path == "/v1/status":
        return whole({"chain_id": "cc" * 32, "height": LAST_HEIGHT})
    return whole({"error": {"code": "pruned"}}, 410) if path.startswith("/v1/light/") else None


def query_of(path: str) -> dict[str, list[str]]:
    return parse_qs(urlsplit(path).query)


def breaking_node(earliest: int = 1) -> FakeNode:
    """Sends the blocks from `?from=` on, and breaks off after a few, sometimes in the middle of an event."""
    lengths = itertools.cycle([1, 0, 5, 2])

    def stream(first: int) -> bytes:
        if first < earliest:
            return whole({"error": {"code": "pruned", "message": "the blocks are gone", "help": ""}}, 410)
        length = next(lengths)
        lines = [": the node is alive\n\n"]
        for height in range(first, min(first + length, LAST_HEIGHT + 1)):
            lines.append(f"event: block\ndata: {json.dumps(block_event(height))}\nid: {height}\n\n")
        broken = [
            f"event: block\ndata: {json.dumps(block_event(first + length))[:50]}",
            'event: lagged\ndata: {"event":"lagged","missed":3}\n\n',
        ]
        return HEAD + "".join([*lines, broken[length % 2]]).encode()

    return FakeNode(lambda path, _: chain_answer(path) or stream(int(query_of(path)["from"][0])))


class EventsTest(unittest.TestCase):
    def start(self, *nodes: FakeNode) -> Client:
        return Client(*(self.enterContext(node).url for node in nodes))

    def test_continues_without_a_gap_or_a_repeat(self) -> None:
        client = self.start(breaking_node(), breaking_node(earliest=20), breaking_node())
        with mock.patch.object(events, "RECONNECT_PAUSE_SECONDS", 0):
            found = list(itertools.islice(client.events(start=3), LAST_HEIGHT - 2))
        self.assertEqual([event.height for event in found], list(range(3, LAST_HEIGHT + 1)))
        for event in found:
            self.assertEqual(
                event.details[0].transaction.operations[0], Transfer(SecretKey("07" * 32).address, event.height)
            )

    def test_sends_the_filter(self) -> None:
        node = breaking_node()
        next(self.start(node).events(start=1, space="notes", key_prefix=b"a/b"))
        first = next(one.path for one in node.requests if one.path.startswith("/v1/events"))
        self.assertEqual(query_of(first), {"from": ["1"], "space": ["notes"], "key": ["a/b"]})

    def test_blocks_that_all_nodes_have_deleted_are_an_error(self) -> None:
        client = self.start(breaking_node(earliest=20), breaking_node(earliest=30))
        with self.assertRaises(RefusedError) as raised:
            next(client.events(start=3))
        self.assertEqual(raised.exception.code, "pruned")

    def test_a_node_that_does_not_answer_may_have_the_blocks_that_others_have_deleted(self) -> None:
        """It comes back, has the first blocks, and dies again. Then only the others count after a while."""
        node = breaking_node()
        client = self.start(breaking_node(earliest=20), node)
        lines = client.nodes[1].lines
        attempts = itertools.count()

        def unreliable_lines(path: str, seconds: float) -> Iterator[str]:
            if next(attempts) != 2:
                raise UnreachableError("unreachable", "the node is down")
            return lines(path, seconds)

        with (
            mock.patch.object(client.nodes[1], "lines", unreliable_lines),
            mock.patch.object(events, "RECONNECT_PAUSE_SECONDS", 0.01),
        ):
            stream = client.events(start=3)
            self.assertEqual(next(stream).height, 3)
            with mock.patch.object(events, "RECONNECT_SECONDS", 0.2), self.assertRaises(RefusedError) as raised:
                next(stream)
        self.assertEqual(raised.exception.code, "pruned")


if __name__ == "__main__":
    unittest.main()
