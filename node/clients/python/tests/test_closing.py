"""Closing ends every wait, and never hides a payment. Each wait here would outlast the test."""

import signal
import subprocess
import sys
import threading
import unittest
from concurrent.futures import Future
from unittest import mock

from harness.program import TIMEOUT_SECONDS, eventually
from harness.proxy import HEAD, FakeNode, event, whole

from tests.fake_chain import GENESIS, FakeChain
from tests.test_events import block_event, chain_answer
from tintype import Client, Error, SecretKey, Sender, Transfer, UndecidedError, closing, events, repeats, send_queue
from tintype.node import Node

PAYMENT = Transfer(SecretKey.create().address, 5)
FOR_EVER = 10 * TIMEOUT_SECONDS
# Like a web server: a thread follows the chain, a payment is under way, and Ctrl-C arrives in the event loop.
APP = """
import asyncio, signal, sys, tintype
signal.signal(signal.SIGINT, signal.default_int_handler)
async def main():
    async with tintype.AsyncClient(sys.argv[1]) as client:
        key = tintype.SecretKey.create()
        await asyncio.gather(
            asyncio.to_thread(list, client.blocking.events(start=1)),
            anext(client.events(start=1)),
            tintype.AsyncSender(client, key).transfer(key.address, 1),
        )
asyncio.run(main())
"""


def in_thread(work):
    future = Future()

    def run():
        try:
            future.set_result(work())
        except Exception as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future


class Patient(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch.object(Node.request, "__defaults__", (None, FOR_EVER)))
        self.enterContext(mock.patch.object(Node.get, "__defaults__", (FOR_EVER,)))
        self.enterContext(mock.patch.multiple(events, SILENCE_SECONDS_MAX=FOR_EVER, RECONNECT_PAUSE_SECONDS=FOR_EVER))
        self.enterContext(mock.patch("tintype.node.CONNECT_SECONDS", FOR_EVER))
        self.enterContext(mock.patch("tintype.quiet.QUIET_SECONDS", FOR_EVER))
        self.server = self.enterContext(FakeNode())


class Reads(Patient):
    def assert_closed(self, client, read):
        client.close()
        self.assertEqual(read.exception(TIMEOUT_SECONDS).code, "closed")
        self.assertRaisesRegex(Error, r"\(closed\)", client.status)

    def test_a_read_that_waits_for_the_head_or_the_body(self):
        for sent in (b"", HEAD + b"{"):
            read = in_thread((client := Client(self.server.url, self.server.url)).status)
            self.server.held().sendall(sent)
            self.assert_closed(client, read)
            self.server.wait_until_left()

    def test_a_read_that_connects(self):
        is_connecting, may_end = threading.Event(), threading.Event()
        self.addCleanup(may_end.set)
        with mock.patch("socket.getaddrinfo", lambda *_: (is_connecting.set(), may_end.wait()) and []):
            read = in_thread((client := Client(self.server.url)).status)
            is_connecting.wait(TIMEOUT_SECONDS)
            self.assert_closed(client, read)

    def test_a_read_that_compares_nodes(self):
        with mock.patch("tintype.choice.PROBE_SECONDS", FOR_EVER):
            self.server.answer = lambda *_: whole({})
            silent = self.enterContext(FakeNode())
            read = in_thread((client := Client(self.server.url, silent.url, unverified=True)).parameters)
            silent.held()
            self.assert_closed(client, read)

    def test_a_stream_ends_with_itself_or_its_client(self):
        self.server.answer = lambda path, _: chain_answer(path)
        for closes_client in (False, True):
            stream = (client := Client(self.server.url)).events(start=1)
            first = in_thread(stream.__next__)
            self.server.held().sendall(HEAD + event(block_event(1)))
            first.result(TIMEOUT_SECONDS)
            read = in_thread(lambda stream=stream: list(stream))
            eventually("it waits", stream._closer.waits.copy)
            (client if closes_client else stream).close()
            self.assertEqual(read.result(TIMEOUT_SECONDS), [])
            self.server.wait_until_left()

    def test_a_stream_that_pauses(self):
        self.server.answer, is_pausing = lambda *_: b"", threading.Event()
        with mock.patch.object(events, "pause", lambda seconds: (is_pausing.set(), closing.pause(seconds))):
            with Client(self.server.url).events(start=1) as stream:
                read = in_thread(lambda: list(stream))
                is_pausing.wait(TIMEOUT_SECONDS)
        self.assertEqual(read.result(TIMEOUT_SECONDS), [])

    def test_an_app_exits_at_ctrl_c(self):
        self.server.answer = lambda path, _: chain_answer(path) if "light" in path else None
        with subprocess.Popen([sys.executable, "-c", APP, self.server.url], stderr=subprocess.PIPE) as app:
            try:
                for _ in range(3):
                    self.server.held()
                app.send_signal(signal.SIGINT)
                errors = app.communicate(timeout=TIMEOUT_SECONDS)[1]
            finally:
                app.kill()
        self.assertEqual(app.returncode, -signal.SIGINT, errors)


class Paying(Patient):
    """The node holds each request for which `is_held` is true."""

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("tintype.evidence.SUBMIT_SECONDS", FOR_EVER))
        self.key, self.signed = SecretKey.create(), []
        self.chain = FakeChain(self.key, seed=0, fault_rate=0)
        del self.chain.nodes[1:]
        self.is_held = lambda path: "wait=" in path
        self.server.answer = lambda path, body: (
            None if self.is_held(path) else whole(*self.chain.nodes[0].request(path, body)[::-1])
        )

    def resume_chain(self):
        self.is_held = lambda _: False


class Senders(Paying):
    def setUp(self):
        super().setUp()
        self.client = self.enterContext(Client(self.server.url, trust=GENESIS))
        self.sender = Sender(self.client, self.key, self.signed.append)

    def close_during(self, owner, **options):
        call = in_thread(lambda: self.sender.send(PAYMENT, **options))
        self.server.held()
        owner.close()
        self.server.wait_until_left()
        return call.exception(TIMEOUT_SECONDS)

    def assert_undecided(self, error):
        self.assertEqual((type(error), error.code, error.id), (UndecidedError, "stopped", self.signed[0].id))

    def test_a_payment_stays_undecided_and_the_next_sender_continues_it(self):
        self.assert_undecided(self.close_during(self.sender))
        self.assert_undecided(in_thread(lambda: self.sender.send(PAYMENT)).exception(TIMEOUT_SECONDS))
        with mock.patch.object(repeats, "TAKE_OVER_SECONDS", -1):
            self.assert_undecided(in_thread(lambda: self.sender.send(PAYMENT)).exception(TIMEOUT_SECONDS))
        self.resume_chain()
        with Sender(self.client, self.key) as sender:
            status = sender.send(PAYMENT)
        self.assertEqual((status.id, status.repeated, self.chain.operations()), (self.signed[0].id, True, [PAYMENT]))
        self.assertEqual(self.client._closed_senders, {})

    def test_a_client_closes_its_senders(self):
        self.assert_undecided(self.close_during(self.client))

    def test_what_was_not_signed_is_not_sent(self):
        self.is_held = lambda _: True
        error = self.close_during(self.sender)
        self.assertEqual((type(error), error.code, self.signed), (Error, "stopped", []))

    def test_a_reference_is_never_reported_as_unpaid(self):
        self.is_held = lambda _: True
        self.assertIsInstance(self.close_during(self.sender, reference="INV-7"), UndecidedError)

    def test_closing_while_the_first_result_of_a_reference_is_read(self):
        self.is_held = lambda path: path.startswith("/v1/transactions/")
        first = mock.Mock(id="ab" * 32, operations_hash="", height=1)
        with (
            mock.patch("tintype.once.FirstResults.find", return_value=first),
            mock.patch("tintype.once.operations_hash", return_value=""),
        ):
            self.assertIsInstance(self.close_during(self.sender, reference="INV-7"), UndecidedError)

    def test_a_repeat_that_is_cancelled_keeps_the_note(self):
        future = self.sender.submit(PAYMENT)
        self.server.held()
        self.sender.stop()
        future.exception(TIMEOUT_SECONDS)
        self.resume_chain()
        with self.chain.lock:
            self.sender.submit(PAYMENT).cancel()
        self.assertTrue(self.sender.send(PAYMENT).repeated)
        self.assertEqual(self.chain.operations(), [PAYMENT])

    def test_the_end_of_a_block_waits_for_what_was_submitted(self):
        self.resume_chain()
        for count, owner in enumerate((self.sender, self.client), start=1):
            with owner:
                (self.sender if owner is self.sender else Sender(self.client, self.key)).submit(PAYMENT)
            self.assertEqual(self.chain.operations(), [PAYMENT] * count)

    def test_the_end_of_a_block_reports_what_it_gives_up(self):
        with mock.patch.object(send_queue, "FINISH_SECONDS", 0), self.assertRaisesRegex(UndecidedError, "before 1 "):
            with self.sender:
                future = self.sender.submit(PAYMENT)
                self.server.held()
        self.assert_undecided(future.exception(TIMEOUT_SECONDS))

    def test_the_end_of_a_block_does_not_wait_for_a_call_that_has_timed_out(self):
        with mock.patch.object(send_queue, "FINISH_SECONDS", 0), self.sender:
            future = self.sender.submit(PAYMENT)
            self.server.held()
            self.assertRaises(TimeoutError, future.result, 0)
        self.assert_undecided(future.exception(TIMEOUT_SECONDS))

    def test_a_callback_can_close_the_sender_and_read(self):
        self.resume_chain()
        heights = []
        sender = Sender(self.client, self.key, lambda _: (sender.close(), heights.append(self.client.status().height)))
        self.assertRaises(UndecidedError, sender.send, PAYMENT)
        eventually("the callback has read", lambda: heights)
