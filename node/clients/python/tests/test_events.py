"""The event stream, with servers that break it off."""

from __future__ import annotations

import itertools
import json
import threading
import unittest
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from socketserver import TCPServer
from typing import Any
from unittest import mock
from urllib.parse import parse_qs, urlsplit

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


class FakeNode(ThreadingHTTPServer):
    """Sends the blocks from `?from=` on, and breaks off after a few, sometimes in the middle of an event."""

    def __init__(self, earliest: int = 1) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.earliest = earliest
        self.requests: list[dict[str, list[str]]] = []
        self.lengths = itertools.cycle([1, 0, 5, 2])
        self.url = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, args=[0.01]).start()

    def server_bind(self) -> None:
        # `HTTPServer` would ask a resolver for the name of its address.
        TCPServer.server_bind(self)
        self.server_port = self.server_address[1]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        node = self.server
        assert isinstance(node, FakeNode)
        if self.path == "/v1/status":
            return self.answer(200, json.dumps({"chain_id": "cc" * 32, "height": LAST_HEIGHT}).encode())
        if self.path.startswith("/v1/light/"):
            return self.answer(410, json.dumps({"error": {"code": "pruned"}}).encode())
        query = parse_qs(urlsplit(self.path).query)
        node.requests.append(query)
        first = int(query["from"][0])
        if first < node.earliest:
            error = {"code": "pruned", "message": "the blocks are gone", "help": ""}
            return self.answer(410, json.dumps({"error": error}).encode())
        length = next(node.lengths)
        lines = [": the node is alive\n\n"]
        for height in range(first, min(first + length, LAST_HEIGHT + 1)):
            lines.append(f"event: block\ndata: {json.dumps(block_event(height))}\nid: {height}\n\n")
        broken = [
            f"event: block\ndata: {json.dumps(block_event(first + length))[:50]}",
            'event: lagged\ndata: {"event":"lagged","missed":3}\n\n',
        ]
        lines.append(broken[length % 2])
        return self.answer(200, "".join(lines).encode())

    def answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Prints nothing."""


class EventsTest(unittest.TestCase):
    def start(self, *nodes: FakeNode) -> Client:
        for node in nodes:
            self.addCleanup(node.server_close)
            self.addCleanup(node.shutdown)
        return Client(*(node.url for node in nodes))

    def test_continues_without_a_gap_or_a_repeat(self) -> None:
        client = self.start(FakeNode(), FakeNode(earliest=20), FakeNode())
        with mock.patch.object(events, "RECONNECT_PAUSE_SECONDS", 0):
            found = list(itertools.islice(client.events(start=3), LAST_HEIGHT - 2))
        self.assertEqual([event.height for event in found], list(range(3, LAST_HEIGHT + 1)))
        for event in found:
            self.assertEqual(
                event.details[0].transaction.operations[0], Transfer(SecretKey("07" * 32).address, event.height)
            )

    def test_sends_the_filter(self) -> None:
        node = FakeNode()
        next(self.start(node).events(start=1, space="notes", key_prefix=b"a/b"))
        self.assertEqual(node.requests[0], {"from": ["1"], "space": ["notes"], "key": ["a/b"]})

    def test_blocks_that_all_nodes_have_deleted_are_an_error(self) -> None:
        client = self.start(FakeNode(earliest=20), FakeNode(earliest=30))
        with self.assertRaises(RefusedError) as raised:
            next(client.events(start=3))
        self.assertEqual(raised.exception.code, "pruned")

    def test_a_node_that_does_not_answer_may_have_the_blocks_that_others_have_deleted(self) -> None:
        """It comes back, has the first blocks, and dies again. Then only the others count after a while."""
        node = FakeNode()
        client = self.start(FakeNode(earliest=20), node)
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
