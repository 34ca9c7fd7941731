"""The sender on a chain that commits little at a time, and requests on a slow link."""

import concurrent.futures
import socket
import threading
import time
import unittest
from contextlib import suppress
from unittest import mock

from tests.fake_chain import CHAIN_ID, FakeChain, FakeNode
from tintype import Client, Put, SecretKey, Sender, UndecidedError, UnreachableError, sender, window
from tintype.node import Node


class SlowChainTest(unittest.TestCase):
    def setUp(self):
        key = SecretKey("07" * 32)
        self.chain = FakeChain(key, seed=0, fault_rate=0)
        del self.chain.nodes[1:]
        self.node = self.chain.nodes[0]
        client = Client("http://unused")
        client.nodes = [self.node]
        self.sender = Sender(client, key)
        self.addCleanup(self.sender.stop)

    def submit(self, count, size):
        with self.chain.lock:
            return [self.sender.submit(Put("notes", b"%d" % number, bytes(size))) for number in range(count)]

    def test_little_is_in_flight_and_nothing_pending_is_sent_again(self):
        answer, in_flight, repeated = FakeNode.answer, [], []

        def watched(node, segments, body):
            in_flight.append(len(node.mempool))
            repeated.extend(one.nonce for one in node.mempool.values() if one.encoded in (body or b""))
            return answer(node, segments, body)

        # Without the span of two seconds, the window has the last three blocks.
        with mock.patch.object(FakeNode, "answer", watched), mock.patch.object(window, "SECONDS", 0):
            futures = self.submit(150, 10_000)
            self.assertFalse(concurrent.futures.wait(futures, timeout=60).not_done)
        self.assertEqual(len(self.chain.operations()), 150)
        self.assertEqual(repeated, [])
        self.assertLess(max(in_flight), 50)

    def test_what_the_awaited_block_has_applied_is_not_sent_again(self):
        with mock.patch.object(self.node, "request", wraps=self.node.request) as request:
            results = [future.result(60) for future in self.submit(20, 1)]
        posted = [call.args[1] for call in request.call_args_list if call.args[1:]]
        self.assertEqual([body.count(bytes.fromhex(CHAIN_ID)) for body in posted], [20])
        for number, result in enumerate(results):
            transaction = self.chain.blocks[result.height][result.index]
            self.assertEqual((transaction.id, transaction.operations[0].key), (result.id, b"%d" % number))
            self.assertEqual((result.block_hash, result.verified), (self.chain.place(result.id)["block_hash"], False))

    def test_the_default_timeout_starts_over_with_each_block(self):
        make_block = self.chain.make_block

        def slowly():
            time.sleep(0.05)
            make_block()

        with mock.patch.object(self.chain, "make_block", slowly):
            self.submit(7 * 30, 1)
            with self.assertRaises(UndecidedError):
                self.sender.send(Put("notes", b"explicit", b""), timeout=0.1)
            self.sender.send(Put("notes", b"last", b""), timeout=sender._Patience(1))
        with mock.patch.object(self.chain, "make_block"), self.assertRaises(UndecidedError):
            self.sender.send(Put("notes", b"stalled", b""), timeout=sender._Patience(0.05))


class SlowLinkTest(unittest.TestCase):
    def node_that_sends(self, parts):
        server = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(server.close)

        def serve():
            with server.accept()[0] as connection, suppress(ConnectionError):
                connection.recv(4096)
                for part in parts:
                    connection.sendall(part)
                    time.sleep(0.05)

        threading.Thread(target=serve, daemon=True).start()
        return Node(f"127.0.0.1:{server.getsockname()[1]}")

    def test_an_answer_may_take_long_if_it_keeps_arriving(self):
        node = self.node_that_sends([b"HTTP/1.0 200 OK\r\n\r\n", *[b" " * 8000] * 30, b"{}"])
        self.assertEqual(node.get("/", seconds=1), {})

    def test_a_node_that_trickles_is_given_up(self):
        for start in (b"HTTP/1.0 200 OK\r\nServer: ", b"HTTP/1.0 200 OK\r\n\r\n"):
            node = self.node_that_sends([start, *[b" "] * 100, b"\r\n\r\n{}"])
            with self.subTest(start), self.assertRaises(UnreachableError):
                node.get("/", seconds=0.2)

    def test_one_answer_waits_for_a_suspended_node_only_once(self):
        suspended = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(suspended.close)
        client = Client(f"127.0.0.1:{suspended.getsockname()[1]}")

        def verify_with_further_requests(_):
            for _ in range(3):
                with self.assertRaises(UnreachableError):
                    client.ask(lambda node: node.get("/", seconds=0.1))

        counted = mock.patch.object(Node, "_send", autospec=True, side_effect=Node._send)
        with mock.patch("tintype.node.REQUEST_SECONDS", 0.1), counted as sent:
            client.ask(verify_with_further_requests)
            self.assertEqual(sent.call_count, 1)
            client.ask(verify_with_further_requests)
            self.assertEqual(sent.call_count, 2, "the next answer asks it again")
