"""How a Python caller stops waiting. `tests/search/test_conversations.py` has the rule for all clients."""

import asyncio
import threading
import unittest
from unittest import mock

from harness.program import TIMEOUT_SECONDS, eventually

from tests.fake_chain import GENESIS, FakeChain
from tintype import Client, Error, RefusedError, SecretKey, Sender, Transfer, UndecidedError, repeats

PAYMENT = Transfer(SecretKey.create().address, 5)


class Repeats(unittest.TestCase):
    """Each test begins on a stalled chain."""

    def setUp(self):
        key, self.is_running, self.signed = SecretKey.create(), threading.Event(), []
        self.chain = FakeChain(key, seed=0, fault_rate=0)
        del self.chain.nodes[1:]
        make_block = self.chain.make_block
        self.chain.make_block = lambda: self.is_running.wait(0.01) and make_block()
        self.client = Client("http://unused", trust=GENESIS)
        self.client.nodes = self.chain.nodes
        self.sender = Sender(self.client, key, self.signed.append)
        self.addCleanup(self.sender.stop)

    def pending(self):
        count, future = len(self.chain.nodes[0].mempool), self.sender.submit(PAYMENT)
        eventually("it is sent", lambda: len(self.chain.nodes[0].mempool) > count)
        return future

    def timed_out(self):
        self.assertRaises(TimeoutError, (future := self.pending()).result, 0)
        return future

    def assert_next_call(self, repeated, payments):
        self.is_running.set()
        status = self.sender.send(PAYMENT)
        self.assertEqual((status.repeated, self.chain.operations().count(PAYMENT)), (repeated, payments))
        return status

    def test_a_future_that_has_timed_out_is_taken_over_once(self):
        first = self.timed_out()
        repeat = self.sender.submit(PAYMENT)
        self.assertRaises(TimeoutError, first.result, 0)
        self.assert_next_call(repeated=False, payments=2)
        self.assertEqual((first.result().repeated, repeat.result().repeated), (False, True))
        self.assertEqual(first.result().id, repeat.result().id)

    def test_a_future_that_nobody_has_timed_out_on_is_a_payment_of_its_own(self):
        self.pending()
        self.assert_next_call(repeated=False, payments=2)

    def test_a_future_that_has_given_its_result_is_not_taken_over(self):
        future = self.timed_out()
        self.is_running.set()
        future.result()
        self.assert_next_call(repeated=False, payments=2)

    def test_a_result_that_was_looked_up_is_not_returned_again(self):
        future = self.timed_out()
        self.is_running.set()
        eventually("it is committed", future.done)
        self.assertTrue(self.client.transaction(self.signed[0].id).verified)
        self.assert_next_call(repeated=False, payments=2)

    def test_a_timeout_of_asyncio(self):
        async def wait(future):
            await asyncio.wait_for(asyncio.wrap_future(future), 0.01)

        self.assertRaises(TimeoutError, asyncio.run, wait(self.pending()))
        self.assert_next_call(repeated=True, payments=1)

    def test_an_interrupt(self):
        with mock.patch("concurrent.futures.wait", side_effect=KeyboardInterrupt):
            self.assertRaises(KeyboardInterrupt, self.sender.send, PAYMENT)
        self.assert_next_call(repeated=True, payments=1)

    def test_many_timeouts_before_it_is_signed(self):
        with self.chain.lock:
            for _ in range(2000):
                self.assertRaises(UndecidedError, self.sender.send, PAYMENT, timeout=0)
        self.assert_next_call(repeated=True, payments=1)

    def test_a_cancelled_future_is_not_taken_over(self):
        with self.chain.lock:
            future = self.sender.submit(PAYMENT)
            self.assertRaises(TimeoutError, future.result, 0)
            self.assertTrue(future.cancel())
        self.assert_next_call(repeated=False, payments=1)

    def stopped(self):
        future = self.pending()
        self.sender.stop()
        self.assertEqual(future.exception(TIMEOUT_SECONDS).code, "stopped")

    def test_after_a_stop(self):
        self.stopped()
        self.assertEqual([self.assert_next_call(repeated=True, payments=1).id], [one.id for one in self.signed])

    def test_long_after_a_stop(self):
        def assert_refused(status):
            with self.assertRaisesRegex(RefusedError, r"\(already_sent\).*`again=True`") as raised:
                self.sender.send(PAYMENT)
            self.assertEqual(raised.exception.details["first"]["status"], status)

        self.stopped()
        with mock.patch.object(repeats, "TAKE_OVER_SECONDS", -1):
            assert_refused("unknown")
            self.is_running.set()
            self.chain.make_block()
            assert_refused("committed")
            self.assertFalse(self.sender.send(PAYMENT, again=True).repeated)
        self.assertEqual(self.chain.operations(), [PAYMENT] * 2)

    def test_a_call_whose_receipt_cannot_be_read_is_not_made_again(self):
        self.is_running.set()
        for _ in range(2):
            with self.assertRaises(Error) as raised:
                self.sender.call("shop", "buy", amount=5)
            self.assertEqual(raised.exception.details, {"id": self.signed[0].id, "status": "committed"})
        self.assertEqual(len(self.chain.operations()), 1)

    def test_the_oldest_note_is_forgotten(self):
        with mock.patch.object(repeats, "NOTES_MAX", 1):
            self.timed_out()
            self.assertRaises(UndecidedError, self.sender.send, Transfer(PAYMENT.to, 6), timeout=0)
        self.assert_next_call(repeated=False, payments=2)
