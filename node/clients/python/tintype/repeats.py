"""Lets an identical call take over a payment whose result has not reached its caller.

A call that ends without a proven result leaves a *note*. The next call with the same operations takes that note, and
continues its payment instead of making another one. A call that still waits has no note, so equal payments at the
same time stay separate. The rule is in `docs/reference/transactions.md`.
"""

from __future__ import annotations

import concurrent.futures
import threading
import time
from dataclasses import replace

from .answers import TransactionStatus
from .closing import uncovered
from .errors import Error, RefusedError
from .operations import Operation
from .submission import Outcome, Submission

# After this time, the caller may have seen the result elsewhere, and mean a new payment.
TAKE_OVER_SECONDS = 600.0
# Beyond these bounds, the oldest notes are forgotten.
NOTES_MAX = 100_000
NOTES_BYTES_MAX = 64 << 20


class Call(concurrent.futures.Future[TransactionStatus]):
    """The future of one call. It leaves a note when its caller stops waiting for it."""

    def __init__(self, notes: Notes, submission: Submission) -> None:
        super().__init__()
        self._notes = notes
        self.own = submission
        """What the caller has asked for."""
        self.submission = submission
        """What it waits for: its own, or that of an earlier call."""
        self.may_leave_note = not submission.is_resumed
        self.noted_id: str | None = None
        self.late_after: Call | None = None
        """The identical call that ended too long ago for this one to continue it."""
        submission.calls.append(self)

    def result(self, timeout: float | None = None) -> TransactionStatus:
        self.exception(timeout)
        return super().result(0)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._notes.withdraw(self)
        try:
            return super().exception(timeout)
        except TimeoutError, KeyboardInterrupt, SystemExit:
            self._notes.leave(self)
            raise

    def cancel(self) -> bool:
        """`asyncio.wait_for` calls this at its timeout."""
        if super().cancel():
            self._notes.withdraw(self)
            return True
        if not self.done():
            self._notes.leave(self)
        return False

    def start(self) -> bool:
        """Returns whether it is still wanted. From now on it cannot be cancelled."""
        return self.running() or self.set_running_or_notify_cancel()

    def finish(self, outcome: Outcome, is_repeat: bool) -> None:
        if not self.start():
            return
        if isinstance(outcome, TransactionStatus):
            self.set_result(replace(outcome, repeated=True) if is_repeat else outcome)
        elif is_repeat and isinstance(outcome, RefusedError):
            details = outcome.details | {"repeated": True}
            self.set_exception(RefusedError(outcome.code, outcome.message, outcome.help, details))
        else:
            self.set_exception(outcome)


class Notes:
    """The notes of one sender. Its lock also protects `calls` and `outcome` of each submission."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        # When each call ended, oldest first. A monotonic clock would leave out the time that a computer sleeps.
        self._left_at: dict[Call, float] = {}
        self._by_operations: dict[tuple[Operation, ...], dict[Call, None]] = {}
        self._by_id: dict[str, Call] = {}
        self._bytes = 0
        self.submitted: set[Call] = set()
        """The futures of `submit` that are undecided, and whose callers do not know that."""

    @property
    def is_empty(self) -> bool:
        return not self._left_at

    def leave(self, call: Call) -> None:
        with self.lock:
            self.submitted.discard(call)
            if not call.may_leave_note or call in self._left_at or call.own.reference is not None:
                return
            self._left_at[call] = time.time()
            self._by_operations.setdefault(call.own.meant, {})[call] = None
            call.noted_id = call.submission.last_id
            if call.noted_id:
                self._by_id[call.noted_id] = call
            self._bytes += call.own.size
            while len(self._left_at) > NOTES_MAX or self._bytes > NOTES_BYTES_MAX:
                self._remove(next(iter(self._left_at)))

    def withdraw(self, call: Call) -> None:
        """The caller waits again, or gets the outcome. Only an outcome without a proof keeps its note."""
        with self.lock:
            if call in self._left_at and not call.submission.is_open:
                self._remove(call)

    def detach(self, call: Call) -> None:
        """Leaves the note of a call whose future nobody has."""
        with self.lock:
            self.leave(call)
            call.submission.is_promised = True
            if call in call.submission.calls:
                call.submission.calls.remove(call)

    def forget_transaction(self, id: str) -> None:
        """The caller has looked up this transaction, and got its proven result."""
        with self.lock:
            if call := self._by_id.get(id):
                self._take(call)

    def begin(self, call: Call, again: bool) -> bool:
        """Applies the rule for repeats to a new call. Returns whether the sender must work on its own submission."""
        with self.lock:
            note = self._find(call.own.meant) if self._left_at and call.may_leave_note else None
            if note is None:
                return True
            if not again and self._is_late(note):
                call.late_after = note
                return True
            earlier = self._take(note)
            if again or earlier.is_dead:
                return True
            if earlier.is_open:
                # Cancelling it would lose the note of a payment that may be committed.
                call.start()
                call.own.take_versions(earlier)
                return True
            call.submission = earlier
            if earlier.outcome is None:
                call.start()
                earlier.calls.append(call)
            else:
                call.finish(earlier.outcome, is_repeat=True)
            return False

    def refuse_late(self, own: Submission, note: Call, may_reuse_nonce: bool) -> Error | None:
        """Lets a late repeat pay only if the earlier call has paid nothing, and cannot do so besides this one."""
        with self.lock:
            earlier = note.submission
            if note not in self._left_at:
                return None
            if may_reuse_nonce:
                own.take_versions(earlier)
                own.inherited = frozenset()
            elif not isinstance(earlier.outcome, Exception) or earlier.is_open:
                return _already_sent(earlier)
            self._take(note)
            return None

    def start(self, submission: Submission) -> bool:
        """Returns whether the submission is still wanted. From now on its calls cannot be cancelled."""
        with self.lock:
            submission.calls = [call for call in submission.calls if call.start()]
            return bool(submission.calls) or submission.is_promised

    def end(self, submission: Submission, outcome: Outcome, may_go_on: bool) -> Submission | None:
        """Gives the callers their outcome. If a repeat waits for a dead payment, returns the one to make instead."""
        with self.lock:
            submission.outcome = outcome
            calls, submission.calls, anew = submission.calls, [], None
            if may_go_on and submission.is_dead and calls and calls[-1].own is not submission:
                repeat = calls.pop()
                anew = repeat.submission = repeat.own
            for call in calls if submission.is_open else ():
                self.leave(call)
        # The app's callbacks run here.
        with uncovered():
            for call in calls:
                call.finish(outcome, is_repeat=call.own is not submission or submission.is_inherited)
        return anew

    def _find(self, operations: tuple[Operation, ...]) -> Call | None:
        """The oldest note that is not late, or else the oldest. A call that has ended unsigned needs none."""
        found = None
        for note in self._by_operations.get(operations, ()):
            if note.submission.outcome is not None and not note.submission.versions:
                continue
            if not self._is_late(note):
                return note
            found = found or note
        return found

    def _is_late(self, note: Call) -> bool:
        return time.time() > self._left_at[note] + TAKE_OVER_SECONDS

    def _take(self, note: Call) -> Submission:
        note.may_leave_note = False
        self._remove(note)
        return note.submission

    def _remove(self, call: Call) -> None:
        del self._left_at[call]
        self._by_id.pop(call.noted_id or "", None)
        self._bytes -= call.own.size
        noted = self._by_operations[call.own.meant]
        del noted[call]
        if not noted:
            del self._by_operations[call.own.meant]


def _already_sent(earlier: Submission) -> Error:
    if not isinstance(status := earlier.outcome, TransactionStatus):
        first: dict[str, object] = {"id": earlier.last_id, "status": "unknown", "height": None}
        fate = "it may be committed"
    else:
        first = {"id": status.id, "status": status.status, "height": status.height}
        fate = f"it is committed at height {status.height}"
    name = f" as transaction {first['id']}" if first["id"] else ""
    message = f"the same operations were sent{name} more than ten minutes ago, and {fate}; nothing was sent now"
    return RefusedError("already_sent", message, "if you mean a further payment, pass `again=True`", {"first": first})
