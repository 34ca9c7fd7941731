"""An `async for` gives the event loop a turn for each item, also if the item has arrived already."""

import asyncio
import unittest

from tintype import AsyncClient
from tintype.aio import AsyncItems, AsyncStream
from tintype.paged import Paged
from tintype.stream import Stream


def pages():
    yield [1, 2, 3]


class Fairness(unittest.IsolatedAsyncioTestCase):
    async def assert_second_read_times_out(self, items):
        self.assertEqual(await anext(items), 1)
        with self.assertRaises(TimeoutError):
            async with asyncio.timeout(0):
                await anext(items)

    async def test_a_timeout_ends_a_read_within_a_block_and_loses_nothing(self):
        async with AsyncStream(lambda: Stream(pages)) as stream:
            await self.assert_second_read_times_out(stream)
            self.assertEqual(await anext(stream), 2)

    async def test_a_timeout_ends_a_read_within_a_page(self):
        async with AsyncClient("http://localhost", unverified=True) as client:
            await self.assert_second_read_times_out(AsyncItems(client, lambda: Paged(pages())))
