"""What cancelling does, and that waiting calls need no pool of threads. `test_payments` uses a real node."""

import asyncio
import inspect
import threading
import unittest
from unittest import mock

from harness.proxy import HEAD, event

from tests.fake_chain import GENESIS
from tests.test_closing import FOR_EVER, PAYMENT, Paying
from tests.test_events import block_event, chain_answer
from tintype import AsyncClient, AsyncSender, Client, Error, Sender, UndecidedError, aio


def parameters_of(method):
    return [(one.name, one.default) for one in inspect.signature(method).parameters.values()]


class Awaiting(Paying, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.client = await self.enterAsyncContext(AsyncClient(self.server.url, trust=GENESIS))
        self.sender = AsyncSender(self.client, self.key, self.signed.append)

    async def held(self):
        return await asyncio.to_thread(self.server.held)

    async def left(self):
        await asyncio.to_thread(self.server.wait_until_left)

    async def cancelled(self, awaitable):
        """Cancels it when its request has arrived, and returns the error."""
        task = asyncio.ensure_future(awaitable)
        await self.held()
        task.cancel()
        with self.assertRaises(asyncio.CancelledError) as raised:
            await task
        return raised.exception

    async def following(self):
        self.server.answer = lambda path, _: chain_answer(path)
        return await self.enterAsyncContext(AsyncClient(self.server.url))

    def test_it_has_each_method_with_the_same_parameters(self):
        own = {"ask", "advance_to", "close", "nodes", "resume", "stop", "submit"}
        for blocking, awaited in ((Client, AsyncClient), (Sender, AsyncSender)):
            for name in {"__init__", *(name for name in dir(blocking) if name[0] != "_")} - own:
                self.assertEqual(parameters_of(getattr(blocking, name)), parameters_of(getattr(awaited, name)))

    async def test_a_cancelled_read_closes_its_connection(self):
        self.is_held = lambda _: True
        await self.cancelled(self.client.status())
        await self.left()
        self.resume_chain()
        self.assertTrue((await self.client.account(self.key.address)).verified)

    async def test_closing_ends_a_read(self):
        self.is_held = lambda _: True
        read = asyncio.create_task(self.client.status())
        await self.held()
        await self.client.aclose()
        with self.assertRaisesRegex(Error, r"\(closed\)"):
            await read

    async def test_a_list_does_not_end_early_after_a_cancelled_read(self):
        self.is_held = lambda _: True
        await self.cancelled(anext(accounts := self.client.accounts()))
        with self.assertRaisesRegex(Error, "request the list again"):
            await anext(accounts)

    async def test_a_cancelled_payment_is_named_and_paid_once(self):
        is_running, make_block = threading.Event(), self.chain.make_block
        self.chain.make_block = lambda: is_running.wait(0.01) and make_block()
        self.is_held = lambda path: "wait=" in path and self.server.waiting.put(None)
        error = await self.cancelled(self.sender.send(PAYMENT))
        self.assertIn(f"{self.signed[0].id} may still be committed", error.__notes__[0])
        with self.assertRaisesRegex(UndecidedError, f"{self.signed[0].id}.*timeout"):
            await self.sender.send(PAYMENT, timeout=0)
        is_running.set()
        self.assertTrue((await self.sender.send(PAYMENT)).repeated)
        self.assertEqual(self.chain.operations(), [PAYMENT])

    async def test_a_payment_that_is_cancelled_before_it_is_signed_is_not_sent(self):
        self.resume_chain()
        with self.chain.lock, self.assertRaises(TimeoutError):
            await asyncio.wait_for(self.sender.send(PAYMENT), 0.01)
        await self.sender.transfer(PAYMENT.to, 6)
        self.assertEqual([one.amount for one in self.chain.operations()], [6])

    async def test_a_thousand_payments_wait_without_a_thread(self):
        self.resume_chain()
        self.client.blocking.nodes = self.chain.nodes
        self.enterContext(mock.patch("tests.fake_chain.BLOCK_TRANSACTIONS_MAX", 1000))
        with self.chain.lock:
            before = threading.active_count()
            payments = asyncio.gather(*(self.sender.send(PAYMENT) for _ in range(1000)))
            await asyncio.sleep(0)
            self.assertLessEqual(threading.active_count(), before + 1)
        self.assertEqual(len({status.id for status in await payments}), 1000)

    async def test_streams_do_not_keep_reads_waiting(self):
        client = await self.following()
        reads = asyncio.gather(*(anext(client.events(start=1), "end") for _ in range(2 * aio.READS_MAX)))
        for _ in range(2 * aio.READS_MAX):
            await self.held()
        with self.assertRaisesRegex(Error, "pruned"):
            await client._run(lambda: client.blocking._light_block(1))
        await client.aclose()
        self.assertEqual(set(await reads), {"end"})

    async def test_a_cancelled_stream_disconnects_and_goes_on_at_the_same_block(self):
        async with (await self.following()).events(start=1) as stream:
            await self.cancelled(anext(stream))
            await self.left()
            read = asyncio.ensure_future(anext(stream))
            (await self.held()).sendall(HEAD + event(block_event(1)))
            self.assertEqual((await read).height, 1)
        await self.left()

    async def test_a_stream_that_is_polled_stays_connected_and_loses_nothing(self):
        self.enterContext(mock.patch.object(aio, "RESUME_SECONDS", FOR_EVER))
        async with (await self.following()).events(start=1) as stream:
            heights, connection = [], None
            while len(heights) < 50:
                try:
                    heights.append((await asyncio.wait_for(anext(stream), 0.0001)).height)
                except TimeoutError:
                    if connection is None and not self.server.waiting.empty():
                        connection = self.server.held()
                        connection.sendall(HEAD + b"".join(event(block_event(one)) for one in range(1, 51)))
        self.assertEqual(heights, list(range(1, 51)))

    async def test_a_stream_disconnects_some_time_after_a_timeout(self):
        stream = (await self.following()).events(start=1)
        with self.assertRaises(TimeoutError):
            async with asyncio.timeout(None) as limit:
                arrived = asyncio.create_task(self.held())
                arrived.add_done_callback(lambda _: limit.reschedule(0))
                await anext(stream)
        await self.left()
