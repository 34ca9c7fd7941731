"""Lets one thread end the waits of another: for a connection, for an answer, or in a pause.

A client, a sender, a stream and an awaited call each have a `Closer`. Code runs `covered_by` some of them, and every
wait in this package is `interruptible` by those that cover it. `Closer.close` takes no lock, so a signal handler can
call it.
"""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from queue import Empty, SimpleQueue

from .errors import Error


class Interrupted(Exception):
    """Not an `Error`, because the code that tries the next node or accepts a partial answer must not catch it."""


class Closer:
    def __init__(self) -> None:
        self.is_closed = False
        # What ends each current wait, and the process that waits. The child of a fork shares its parent's sockets.
        self.waits: dict[Callable[[], object], int] = {}

    def close(self) -> None:
        self.is_closed = True
        for end, process in self.waits.copy().items():
            if process == os.getpid():
                end()


_covering: ContextVar[tuple[Closer, ...]] = ContextVar("covering", default=())


@contextmanager
def covered_by(*closers: Closer) -> Iterator[None]:
    """Adds to the closers of the enclosing blocks."""
    with _covering.set((*_covering.get(), *closers)):
        check_open()
        yield


@contextmanager
def uncovered() -> Iterator[None]:
    """For the callbacks of an app, whose own calls must not end with ours."""
    with _covering.set(()):
        yield


@contextmanager
def public_call(closer: Closer) -> Iterator[None]:
    """Like `covered_by`, but the outermost block raises the error `closed`."""
    is_outermost = not _covering.get()
    try:
        with covered_by(closer):
            yield
    except Interrupted:
        if is_outermost:
            raise closed_error() from None
        raise


def closed_error() -> Error:
    return Error("closed", "the client or the sender is closed", "create a new one")


def check_open() -> None:
    if any(closer.is_closed for closer in _covering.get()):
        raise Interrupted


@contextmanager
def interruptible(end: Callable[[], object]) -> Iterator[None]:
    """Closing calls `end`, which must make the block return or raise. The block then raises `Interrupted`."""
    closers = _covering.get()
    try:
        # Register before checking, so that no close between the two is missed.
        for closer in closers:
            closer.waits[end] = os.getpid()
        check_open()
        yield
    finally:
        for closer in closers:
            closer.waits.pop(end, None)
        check_open()


def pause(seconds: float) -> None:
    woken: SimpleQueue[None] = SimpleQueue()
    with interruptible(lambda: woken.put(None)), suppress(Empty):
        woken.get(timeout=seconds)


def run_detached(work: Callable[[], None], discard: Callable[[], None]) -> None:
    """For work that nothing can interrupt, such as a DNS lookup. If the caller stops waiting, `discard` follows it."""
    outcomes: SimpleQueue[Exception | None] = SimpleQueue()
    is_wanted: SimpleQueue[bool] = SimpleQueue()

    def run() -> None:
        try:
            work()
            outcomes.put(None)
        except Exception as error:
            outcomes.put(error)
        if not is_wanted.get():
            discard()

    check_open()
    try:
        threading.Thread(target=run, daemon=True).start()
    except RuntimeError:
        # A sender outlasts the main thread, and an interpreter that is exiting may start no threads.
        return work()
    try:
        with interruptible(lambda: outcomes.put(None)):
            error = outcomes.get()
    except BaseException:
        is_wanted.put(False)
        raise
    is_wanted.put(True)
    if error:
        raise error
