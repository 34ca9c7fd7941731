"""The client and the sender for `asyncio`. Each wraps its blocking twin, which does all the work.

A read runs in a thread of its own, and cancelling it closes its connection. The further items of a page or a block
have arrived already, so they need no thread. Neither does a send: it awaits the future that the sender's thread
completes. Nothing here uses the event loop's executor.
"""

import asyncio
import inspect
import threading
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Mapping
from concurrent.futures import Future
from contextlib import suppress
from contextvars import Context
from datetime import timedelta
from functools import partial, wraps
from operator import length_hint
from typing import Any, Concatenate, Self

from .age import DEFAULT_MAX_AGE_SECONDS
from .answers import Account, BlockEvent, Record, Space, TransactionDetail, TransactionStatus
from .client import Client
from .closing import Closer, Interrupted, closed_error, covered_by
from .errors import Error
from .genesis import Genesis
from .history import Heights, History
from .inputs import wrong_type
from .keys import SecretKey
from .light import Checkpoint
from .operations import Operation
from .payments import Payment
from .programs import call
from .receipts import Program, Receipt
from .references import NO_REFERENCE
from .repeats import Call
from .sender import DEFAULT_TIMEOUT, Sender, transfer_operations
from .stream import Passed, Stream
from .transactions import Transaction

# The reads of one client that run at once. Further ones wait without a thread. Streams do not count.
READS_MAX = 32
# After a timeout, a stream stays connected this long. An app that polls it would otherwise only ever connect.
RESUME_SECONDS = 1.0


class _Job[T]:
    """A blocking call in a thread that does not keep the process alive."""

    def __init__(self, work: Callable[[], T]) -> None:
        self.closer = Closer()
        self.future: Future[T] = Future()
        threading.Thread(target=self._run, args=[work], daemon=True, context=Context()).start()

    def _run(self, work: Callable[[], T]) -> None:
        try:
            with covered_by(self.closer):
                self.future.set_result(work())
        except BaseException as error:
            self.future.set_exception(error)

    async def result(self) -> T:
        if not self.future.done():
            await _ending_of(self.future).wait()
        return self.future.result()


def _ending_of(future: Future[Any]) -> asyncio.Event:
    """Unlike `asyncio.wrap_future`, this leaves the future and its result alone if the waiter is cancelled."""
    loop, ended = asyncio.get_running_loop(), asyncio.Event()

    def wake(_: object) -> None:
        with suppress(RuntimeError):  # The loop is closed.
            loop.call_soon_threadsafe(ended.set)

    future.add_done_callback(wake)
    return ended


class AsyncStream[T](AsyncIterator[T]):
    """A `Stream` for `async for`. It connects at once, and `async with` waits until its start is fixed.

    A cancelled read loses nothing: the next read returns the item that it would have returned.
    """

    def __init__(self, open: Callable[[], Stream[T]], on_position: Callable[[str], object] | None = None) -> None:
        self._opening = _Job(open)
        self._on_position = on_position
        self._reading: _Job[T | Passed | None] | None = None
        self._turn = asyncio.Lock()
        self._reads = 0

    async def __anext__(self) -> T:
        async with self._turn:
            while isinstance(item := await self._read(), Passed):
                if self._on_position and inspect.isawaitable(saving := self._on_position(item.position)):
                    await saving
        if item is None:
            raise StopAsyncIteration
        return item

    def close(self) -> None:
        """Like `Stream.close`. It does not block, and any thread can call it."""

        def close_opened(opening: Future[Stream[T]]) -> None:
            if opening.exception() is None:
                opening.result().close()

        self._opening.closer.close()
        self._opening.future.add_done_callback(close_opened)

    async def aclose(self) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        try:
            await self._opened()
        except BaseException:
            self.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()

    async def _opened(self) -> Stream[T] | None:
        with suppress(Interrupted):
            return await self._opening.result()
        return None

    async def _read(self) -> T | Passed | None:
        self._reads += 1
        while (stream := await self._opened()) and not stream._closer.is_closed:
            if self._reading is None and length_hint(stream):
                # Otherwise other tasks and timeouts would wait until the app has handled the whole block.
                await asyncio.sleep(0)
                return stream._read()
            job = self._reading = self._reading or _Job(stream._read)
            try:
                await _ending_of(job.future).wait()
            except asyncio.CancelledError:
                self._end_unless_resumed(job.closer)
                raise
            self._reading = None
            with suppress(Interrupted):
                return job.future.result()
        return None

    def _end_unless_resumed(self, closer: Closer) -> None:
        reads, task = self._reads, asyncio.current_task()
        assert task is not None

        def end(_: object = None) -> None:
            task.remove_done_callback(end)
            if self._reads == reads:
                closer.close()

        task.add_done_callback(end)
        asyncio.get_running_loop().call_later(RESUME_SECONDS, end)


class AsyncItems[T](AsyncIterator[T]):
    """A list that is read page by page. After an error or a cancelled read, it raises instead of ending early."""

    def __init__(self, client: AsyncClient, open: Callable[[], Iterator[T]]) -> None:
        self._client = client
        self._open = open
        self._items: Iterator[T] | None = None
        self._is_broken = False

    async def __anext__(self) -> T:
        if self._is_broken:
            raise Error("closed", "an earlier read of this list has not returned", "request the list again")
        self._is_broken = True
        if length_hint(self._items):
            # Otherwise other tasks and timeouts would wait until the app has handled the whole page.
            await asyncio.sleep(0)
            item = self._next()
        else:
            item = await self._client._run(self._next)
        self._is_broken = False
        if item is None:
            raise StopAsyncIteration
        return item

    def _next(self) -> T | None:
        self._items = self._items or self._open()
        return next(self._items, None)


class AsyncHistory(AsyncItems[TransactionDetail]):
    """A `History` for `async for`. Its properties are known after the first read."""

    @property
    def complete(self) -> bool:
        return isinstance(self._items, History) and self._items.complete

    @property
    def missing(self) -> tuple[Heights, ...]:
        return self._items.missing if isinstance(self._items, History) else ()


def _awaited[**P, T](
    method: Callable[Concatenate[Client, P], T],
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    async def read(self: AsyncClient, /, *arguments: P.args, **options: P.kwargs) -> T:
        return await self._run(partial(method, self.blocking, *arguments, **options))

    return wraps(method)(read)


def _iterated[**P, I, R](
    method: Callable[Concatenate[Client, P], I], wrap: Callable[[AsyncClient, Callable[[], I]], R]
) -> Callable[Concatenate[AsyncClient, P], R]:
    def iterate(self: AsyncClient, /, *arguments: P.args, **options: P.kwargs) -> R:
        return wrap(self, partial(method, self.blocking, *arguments, **options))

    return wraps(method, assigned=("__name__", "__doc__"))(iterate)


def _events(_: AsyncClient, open: Callable[[], Stream[BlockEvent]]) -> AsyncStream[BlockEvent]:
    return AsyncStream(open)


class AsyncClient:
    """A `Client` whose reads are awaited, and whose lists and streams are for `async for`. Use it in one event loop.

    It runs 32 reads at once, and any number of payments and streams. `blocking` has the methods that this class lacks.
    """

    def __init__(
        self,
        *urls: str,
        trust: Genesis | Checkpoint | None = None,
        min_height: int | None = None,
        token: str | Mapping[str, str | None] | None = None,
        max_age: float | timedelta = DEFAULT_MAX_AGE_SECONDS,
        unverified: bool = False,
        allow_http: bool = False,
    ) -> None:
        self.blocking = Client(
            *urls,
            trust=trust,
            min_height=min_height,
            token=token,
            max_age=max_age,
            unverified=unverified,
            allow_http=allow_http,
        )
        """The client that does the work. Other threads can use it."""
        self._reads = asyncio.Semaphore(READS_MAX)

    status = _awaited(Client.status)
    chain_id = _awaited(Client.chain_id)
    account = _awaited(Client.account)
    space = _awaited(Client.space)
    record = _awaited(Client.record)
    record_range = _awaited(Client.record_range)
    reference = _awaited(Client.reference)
    unit = _awaited(Client.unit)
    parameters = _awaited(Client.parameters)
    members = _awaited(Client.members)
    program = _awaited(Client.program)
    query = _awaited(Client.query)
    receipt = _awaited(Client.receipt)
    block = _awaited(Client.block)
    transaction = _awaited(Client.transaction)
    statement = _awaited(Client.statement)
    save_proof = _awaited(Client.save_proof)
    accounts = _iterated(Client.accounts, AsyncItems[Account])
    spaces = _iterated(Client.spaces, AsyncItems[Space])
    records = _iterated(Client.records, AsyncItems[Record])
    programs = _iterated(Client.programs, AsyncItems[Program])
    history = _iterated(Client.history, AsyncHistory)
    events = _iterated(Client.events, _events)

    def payments(
        self,
        account: str,
        after: Payment | BlockEvent | str | None = None,
        *,
        start: int | None = None,
        on_position: Callable[[str], object] | None = None,
    ) -> AsyncStream[Payment]:
        """Like `Client.payments`. `on_position` runs in the event loop, and may be a coroutine function."""
        return AsyncStream(partial(self.blocking.payments, account, after, start=start), on_position)

    async def aclose(self) -> None:
        """Like `Client.close`."""
        await _Job(self.blocking.close).result()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await _Job(partial(self.blocking.__exit__, kind)).result()

    async def _run[T](self, work: Callable[[], T]) -> T:
        async with self._reads:
            job = _Job(work)
            try:
                return await job.result()
            except Interrupted:
                raise closed_error() from None
            finally:
                job.closer.close()


class AsyncSender:
    """A `Sender` whose calls are awaited. Any number of them can wait at once.

    A call that is cancelled before it is signed is never sent. After that, cancelling is like a timeout: the payment
    may be committed, an identical call continues it, and a note on the `CancelledError` names it.
    """

    def __init__(
        self, client: AsyncClient, key: SecretKey, on_signed: Callable[[Transaction], None] | None = None
    ) -> None:
        """`on_signed` runs in the sender's thread."""
        if not isinstance(client, AsyncClient):
            raise wrong_type("the client", "AsyncClient", client)
        self._client = client
        self.blocking = Sender(client.blocking, key, on_signed)
        """The sender that does the work. Other threads can use it."""

    async def send(
        self,
        *operations: Operation,
        reference: str = NO_REFERENCE,
        timeout: float = DEFAULT_TIMEOUT,
        again: bool = False,
        new_address: bool = False,
    ) -> TransactionStatus:
        """Like `Sender.send`."""
        future = self.blocking._start(operations, reference, timeout, again, new_address)
        return await self._result(future, timeout)

    async def transfer(
        self,
        to: str,
        amount: int,
        *,
        memo: str | None = None,
        reference: str = NO_REFERENCE,
        timeout: float = DEFAULT_TIMEOUT,
        again: bool = False,
        new_address: bool = False,
    ) -> TransactionStatus:
        """Like `Sender.transfer`."""
        operations = transfer_operations(to, amount, memo)
        return await self.send(*operations, reference=reference, timeout=timeout, again=again, new_address=new_address)

    async def call(
        self,
        program: str,
        method: str,
        arguments: object = None,
        *,
        amount: int = 0,
        reference: str = NO_REFERENCE,
        timeout: float = DEFAULT_TIMEOUT,
        again: bool = False,
    ) -> Receipt:
        """Like `Sender.call`."""
        operation = call(program, method, arguments, amount=amount)
        future = self.blocking._start((operation,), reference, timeout, again, False)
        status = await self._result(future, timeout)
        with self.blocking._reading_receipt(future):
            return await self._client._run(partial(self.blocking._receipt, status))

    async def aclose(self) -> None:
        """Like `Sender.close`."""
        await _Job(self.blocking.close).result()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await _Job(partial(self.blocking.__exit__, kind)).result()

    async def _result(self, future: Call, timeout: float) -> TransactionStatus:
        ended = _ending_of(future)
        try:
            for seconds in self.blocking._waits(future, timeout):
                with suppress(TimeoutError):
                    await asyncio.wait_for(ended.wait(), seconds)
        except asyncio.CancelledError as error:
            if not future.cancel():
                error.add_note(str(self.blocking._give_up(future, "cancelled", "its call was cancelled")))
            raise
        return self.blocking._result(future, timeout)
