"""The calls that wait for a sender's thread, and that thread's life: it starts with the first call, and ends when all
are decided or the sender gives up."""

import concurrent.futures
import math
import threading
import time
from abc import ABC, abstractmethod
from collections import deque
from contextvars import Context

from .client import Client
from .closing import Closer, Interrupted, covered_by
from .errors import Error, UndecidedError
from .forks import reset_after_fork
from .repeats import Call, Notes
from .submission import Submission, given_up_error

# At the end of a `with` block, how long submitted transactions are waited for while none gets into a block.
FINISH_SECONDS = 10.0
# How long `close` waits for the thread, which may be in a callback of the app.
JOIN_SECONDS = 2.0


class SendQueue(ABC):
    """Other threads use only what has no underscore."""

    def __init__(self, client: Client, account: str) -> None:
        self._client = client
        self._address = account
        earlier = client._closed_senders.pop(account, None)
        self.notes: Notes = earlier.notes if isinstance(earlier, SendQueue) else Notes()
        self.closer = Closer()
        self._lock = threading.Lock()
        # The lock protects these.
        self._new: deque[Submission] = deque()
        # The repeats that come too late to continue an earlier call, each with that call.
        self._late: deque[tuple[Submission, Call]] = deque()
        self._thread: threading.Thread | None = None
        # Also has a thread that has given up, and still tells the callers.
        self._threads: list[threading.Thread] = []
        # Ends the current thread, and no later one.
        self._stopper = Closer()
        # Only the thread writes this: when a transaction was last found in a block.
        self.advanced_at = -math.inf
        # Only the thread uses this.
        self._undecided: list[Submission] = []
        client._senders.add(self)
        reset_after_fork(self, lambda inherited: inherited._client._senders.discard(inherited))

    @property
    def is_settled(self) -> bool:
        """Whether a later sender of the account has nothing to take over."""
        return not any(thread.is_alive() for thread in self._threads) and self.notes.is_empty

    def forget_transaction(self, id: str) -> None:
        self.notes.forget_transaction(id)

    def enqueue(self, submission: Submission, late_after: Call | None = None) -> None:
        with self._lock:
            if self._thread is None:
                self._stopper, name = Closer(), f"sender of {self._address[:8]}"
                # A thread that a daemon starts would be a daemon, and the program would not wait for it.
                thread = threading.Thread(target=self._run, name=name, daemon=False, context=Context())
                thread.start()
                self._thread, self._threads = thread, [*filter(threading.Thread.is_alive, self._threads), thread]
            if late_after is None:
                self._new.append(submission)
            else:
                self._late.append((submission, late_after))

    def detach(self, call: Call) -> None:
        """Leaves the note of a call whose future nobody has."""
        self.notes.detach(call)
        if self.closer.is_closed:
            self._hand_over()

    def stop(self) -> None:
        self._stopper.close()

    def close(self) -> None:
        if self.closer.is_closed:
            return
        self.closer.close()
        for thread in self._threads:
            if thread is not threading.current_thread():
                thread.join(JOIN_SECONDS)
        self._hand_over()

    def finish(self) -> None:
        """Waits for what `submit` has queued, because closing would lose it without a word."""
        started = time.monotonic()
        while waiting := [call for call in self.notes.submitted.copy() if not call.done()]:
            left = max(started, self.advanced_at) + FINISH_SECONDS - time.monotonic()
            if left <= 0:
                message = f"the sender was closed before {len(waiting)} submitted transactions were decided"
                help = "their futures say which may be committed; repeat the calls with a new sender of this client"
                raise UndecidedError("stopped", message, help, {"status": "unknown"})
            concurrent.futures.wait(waiting, left)

    def _hand_over(self) -> None:
        closed = self._client._closed_senders
        closed[self._address] = self
        for account, sender in closed.copy().items():
            if sender.is_settled:
                closed.pop(account, None)

    @abstractmethod
    def _work(self) -> None:
        """Returns when `_has_work` is false."""

    @abstractmethod
    def _fail(self, submission: Submission, error: Exception, may_go_on: bool = True) -> None: ...

    def _has_work(self) -> bool:
        with self._lock:
            if not self._undecided and not self._new and not self._late:
                self._thread = None
                return False
            return True

    def _run(self) -> None:
        closers = self._stopper, self.closer
        stopped = Error("stopped", "the sender was stopped", "nothing was sent; repeat the call with an open sender")
        try:
            with covered_by(*closers):
                return self._work()
        except Exception as error:
            cause = stopped if isinstance(error, Interrupted) else error
        with self._lock:
            given_up = [(one, one) for one in (*self._undecided, *self._new)]
            # A late repeat is as undecided as the call that it repeats.
            given_up += [(one, note.submission if cause is stopped else one) for one, note in self._late]
            self._undecided.clear()
            self._new.clear()
            self._late.clear()
            self._thread = None
        for submission, signed in given_up:
            if submission.outcome is None and self.notes.start(submission):
                try:
                    with covered_by(*closers):
                        self._fail(submission, given_up_error(signed, cause), may_go_on=False)
                except Interrupted:
                    self.notes.end(submission, given_up_error(signed, stopped), may_go_on=False)
