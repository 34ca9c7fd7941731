"""Sends the transactions of one account, each exactly once, although nodes may die at any moment.

# How
A chain executes the transactions of an account in the order of their nonces, and only one with each nonce. The sender
hands out the nonces, and a thread repeats these steps until every transaction is decided:

1. Sign new transactions with the next nonces, as far as the window has room: a few seconds of work.
2. Send the undecided transactions to one node, in the order of their nonces, except those that wait there already. For
   each, the node says whether it waits, is in a block, or was refused. So this request both sends and asks.
3. Wait until the first of them is in a block. The account's nonce then shows which others are decided, too.

If the node does not answer or makes no progress, the next node gets the same bytes. Only a node's
well-formed verdict on this very transaction counts as an answer: after a proxy's error page, for
example, the transaction may be committed.

# Why nothing is sent twice
- Only one transaction with each nonce can be in a block. So signing again with the *same* nonce is always safe. This
  happens if a transaction expires.
- A transaction gets a *new* nonce only when its old one was used by another program. At least half of the nodes must
  answer, one of them must say so, and none may say that the transaction is in a block or can still get into one.
  A node that lacks the block with that nonce for several seconds counts as one that does not answer.
- `not_found` says that the nonce was used in a block that the node lacks, perhaps by this very transaction. That alone
  never leads to a new nonce. If all nodes say so, the outcome stays unknown, and the caller gets an `UndecidedError`.
- If a transaction is invalid, the later ones still need its nonce to be used: a transfer of nothing to the sender
  itself uses it. The error is raised when that one is in a block, because only then the invalid one can be in none.
  The same happens if the sender cannot pay its fee, unless nobody else has the later ones: then they move up.
- A transaction whose id a caller got with a timeout is never signed again, so that the id tells what happened.
- A resumed transaction never gets a new nonce, because the run that signed it may have taken one already.
- Signatures are salted. So equal operations of two programs are two transactions, even with the same nonce.

# Why nothing is lost
Undecided transactions are sent again until a block decides them, or all nodes refuse the token, the key or the chain.
The thread ends only then, and a Python program waits for it before it exits. A program that crashes repeats its
reference.

# Trust
If the client has `trust`, each transaction's block is verified. That a nonce was used by another program is the word of
the nodes. One honest node among those that answer is enough to contradict a false one.
"""

from __future__ import annotations

import concurrent.futures
import math
import numbers
import secrets
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import replace
from itertools import islice, zip_longest

from .answers import TransactionStatus
from .client import Client
from .codec import encode_as
from .credentials import DENIED
from .errors import Error, InputError, RefusedError, UndecidedError, UnreachableError
from .floor import CATCH_UP_SECONDS
from .forks import reset_after_fork
from .genesis import Genesis
from .inputs import checked_secret_key, refuse_seed, role_for, wrong_type
from .keys import SecretKey
from .meaning import PROGRAM_FAILED, failure_of, naming_account, with_reference
from .mix_ups import MixUps, bare_in
from .node import Node, api_path
from .once import FirstResults
from .programs import call
from .receipts import Receipt
from .references import NO_REFERENCE, checked_reference, warn_of_missing_reference
from .references import memo as memo_operation
from .salts import add_salts, can_salt
from .submission import BARRED, WRONG_CHAIN, WRONG_KEY, Future, Submission, given_up_error
from .transactions import Operation, Transaction, Transfer, checked_operations
from .verdicts import INVALID, SUBMIT_SECONDS, read_verdict, submit
from .window import Window

# A transaction stays valid for this many blocks, enough for the longest, and for a random number of further
# ones. Before protocol 11, only that number tells two equal payments of a device apart.
VALID_BLOCKS_MIN = 300
VALID_BLOCKS_SPREAD = 16_384
UNDECIDED_MAX = 2000
TRANSACTION_BYTES_MAX = 1 << 20
# The bytes of a signed transaction without operations.
FRAME_BYTES = 152
# How long a node may hold the request that waits for a block.
WAIT_SECONDS = 2
# After so many of these requests in vain, the next node is asked. A large transaction needs time
# on slow links, so it gets one more request for each `BYTES_PER_WAIT`.
WAITS_MAX = 3
BYTES_PER_WAIT = 32_000
PAUSE_SECONDS = 0.05
# The most transactions of an account that a node keeps.
WAITING_MAX = 4096
# How long the nonces before the sender's own may be missing before it uses them itself.
GAP_SECONDS = 10.0
# How long nodes that do not answer are waited for, if all others refuse the token or the key.
BARRED_SECONDS = 30.0

# The sender gives up a transaction when all nodes in turn say this. It can be resumed once there is the money.
UNPAID = "insufficient_for_fee"


class _Patience(float):
    """A timeout that starts over whenever a transaction of the sender gets into a block."""


DEFAULT_TIMEOUT: float = _Patience(60)


class Sender:
    """Sends transactions of one account. Many threads can share it, but use only one sender for each account in a
    program."""

    def __init__(self, client: Client, key: SecretKey, on_signed: Callable[[Transaction], None] | None = None) -> None:
        """`on_signed` is called before a transaction is sent. It can get several for one `send`, and transfers
        of nothing that only use a nonce. To survive a crash, use a `reference`."""
        if not hasattr(client, "ask"):
            raise wrong_type("the client", "Client", client)
        self._client = client
        self._key = checked_secret_key(key)
        self._on_signed = on_signed
        self._chain = ""
        self._start_empty()
        reset_after_fork(self, Sender._start_empty)

    def _start_empty(self) -> None:
        """What waits at a fork stays with the parent, or both processes would sign it."""
        self._lock = threading.Lock()
        # The lock protects these.
        self._new: deque[Submission] = deque()
        self._thread: threading.Thread | None = None
        self._is_stopping = False
        # Only the thread writes this: when a transaction was last found in a block.
        self._advanced_at = -math.inf
        # Only the thread uses these.
        self._window = Window()
        self._vain_waits = 0
        self._undecided: list[Submission] = []
        self._mix_ups = MixUps(self._client)
        self._first = FirstResults(self._client, self._key.address)
        self._next_nonce = 0
        self._height = 0
        self._turn = 0
        self._gap_since: float | None = None
        self._unpaid_turns = 0
        # When each node first refused the token or the key, since one last did anything else.
        self._barred: dict[int, float] = {}
        # Why the last node did not help. Shown as the cause of a timeout.
        self._problem: Error | None = None

    def send(
        self, *operations: Operation, reference: str | None = NO_REFERENCE, timeout: float = DEFAULT_TIMEOUT
    ) -> TransactionStatus:
        """Sends a transaction and waits until it is in a block. Applies either all operations or none.

        The chain applies a `reference` once for the account. After any error or crash, call this again: a repeat
        returns the first result, with `repeated`. With other operations, the error is `reference_used`.

        Raises `InputError` before it signs a wrong value, and `RefusedError` if the transaction
        failed. Raises `UndecidedError` with the code `timeout` after `timeout` seconds. By default, it does so
        when no transaction of this sender has got into a block for 60 seconds.
        """
        if timeout is not None and (isinstance(timeout, bool) or not isinstance(timeout, numbers.Real)):
            raise wrong_type("`timeout`", "a number of seconds", timeout)
        if timeout is not None and math.isnan(timeout):
            raise InputError("malformed", "`timeout` is not a number")
        submission = self._enqueue(self._checked(operations, reference))
        try:
            return self._result(submission.future, timeout)
        except concurrent.futures.TimeoutError:
            help = "do not send a new one: the sender goes on until this one is decided"
            reason = f"it is undecided after {float(timeout):g} s"
            raise submission.undecided("timeout", reason, help) from self._problem

    def _result(self, future: Future, timeout: float | None) -> TransactionStatus:
        if not isinstance(timeout, _Patience):
            return future.result(None if timeout is None else min(float(timeout), threading.TIMEOUT_MAX))
        started = time.monotonic()
        while not future.done() and (left := max(started, self._advanced_at) + timeout - time.monotonic()) > 0:
            concurrent.futures.wait([future], left)
        return future.result(0)

    def transfer(
        self,
        to: str,
        amount: int,
        *,
        memo: str | None = None,
        reference: str | None = NO_REFERENCE,
        timeout: float = DEFAULT_TIMEOUT,
    ) -> TransactionStatus:
        """Sends one transfer, like `send`. `memo` says what it is for."""
        notes = () if memo is None else (memo_operation(memo),)
        return self.send(Transfer(to, amount), *notes, reference=reference, timeout=timeout)

    def call(
        self,
        program: str,
        method: str,
        arguments: object = None,
        *,
        amount: int = 0,
        reference: str | None = NO_REFERENCE,
        timeout: float = DEFAULT_TIMEOUT,
    ) -> Receipt:
        """Calls a method of a program, like `send`, and returns its receipt.

        If the program fails, the error has the code `program_failed`, and `kind` and `fuel` in its details.
        """
        status = self.send(call(program, method, arguments, amount=amount), reference=reference, timeout=timeout)
        try:
            return replace(self._client.receipt(status.id or ""), repeated=status.repeated)
        except Error as error:
            message = f"transaction {status.id} is committed, but its receipt cannot be read: {error.message}"
            help = "do not send a new one: ask for `client.receipt(id)`"
            raise UndecidedError(error.code, message, help, {"id": status.id, "status": "committed"}) from error

    def submit(self, *operations: Operation, reference: str | None = NO_REFERENCE) -> Future:
        """Like `send`, but returns at once. The future can be cancelled until the transaction is signed.

        It raises the `InputError` for hex that only the chain shows to be of the wrong kind.
        """
        return self._enqueue(self._checked(operations, reference)).future

    def resume(self, transaction: Transaction) -> Future:
        """Sends a transaction that an earlier run of the program has signed, unless it is already in a block.

        If another one has used its nonce, the error is `stale_nonce`. That one may have the same operations.
        """
        if not isinstance(transaction, Transaction):
            raise wrong_type("the transaction", "Transaction", transaction, "use `Transaction.decode(stored)`")
        signs_for = getattr(self._key, "signs_for", None)
        if (transaction.public_key, transaction.signs_for) != (self._key.public_key, signs_for):
            # If it expired, this sender would sign its operations with the wrong key.
            raise InputError("malformed", "another key has signed this transaction", "use a sender with that key")
        resumed = Submission(transaction.operations, versions=[transaction], may_be_held=True, is_resumed=True)
        return self._enqueue(resumed).future

    def stop(self) -> None:
        """Gives up what is undecided: its futures raise an error with the code `stopped`. It may still get into a
        block."""
        with self._lock:
            self._is_stopping = self._thread is not None

    def _checked(self, operations: tuple[Operation, ...], reference: str | None) -> Submission:
        """Wrong operations raise an error here, and not in the thread."""
        trust = self._client.checker.trust

        def role_of(digits: str) -> str | None:
            return role_for(self._key, digits) or (trust.role_of(digits) if isinstance(trust, Genesis) else None)

        copies = checked_operations(operations, role_of, self._key)
        if reference is None:
            warn_of_missing_reference()
        elif reference is not NO_REFERENCE:
            copies = with_reference(copies, checked_reference(reference))
            refuse_seed(self._key, reference.encode(), "the reference")
        return Submission(naming_account(self._key, copies), bare=bare_in(operations, role_of))

    def _enqueue(self, submission: Submission) -> Submission:
        size = len(encode_as(tuple[Operation, ...], submission.operations))
        submission.size = FRAME_BYTES + size
        if size > TRANSACTION_BYTES_MAX:
            # Nodes would refuse the whole request, with all other transactions in it.
            raise RefusedError("too_large", "a transaction has at most 1 MiB", "split it into smaller transactions")
        with self._lock:
            self._new.append(submission)
            if self._thread is None:
                self._thread = threading.Thread(target=self._run, name=f"sender of {self._key.address[:8]}")
                self._thread.start()
        return submission

    def _run(self) -> None:
        """Works until everything is decided."""
        is_started = False
        # Nothing is undecided, and the chain may have gone back since the last transaction.
        self._next_nonce = self._height = self._vain_waits = 0
        self._window = Window()
        self._barred.clear()
        try:
            while self._has_work():
                try:
                    if not is_started:
                        self._read_account()
                        is_started = True
                    self._send_undecided()
                    self._problem = None
                    self._barred.clear()
                except Error as error:
                    if not is_started and not isinstance(error, UnreachableError):
                        raise  # For example, there is no such account. Nothing was sent.
                    if self._is_barred(error):
                        raise
                    self._problem = error
                    self._turn += 1
                    self._vain_waits = 0
                    time.sleep(PAUSE_SECONDS)
                self._undecided = [
                    submission for submission in self._undecided if submission.versions and not submission.future.done()
                ]
        except Exception as error:
            with self._lock:
                given_up = [*self._undecided, *self._new]
                self._undecided.clear()
                self._new.clear()
                self._thread, self._is_stopping = None, False
            for submission in given_up:
                future = submission.future
                if not future.done() and (future.running() or future.set_running_or_notify_cancel()):
                    self._first.fail(submission, given_up_error(submission, error))

    def _is_barred(self, error: Error) -> bool:
        """Whether no node takes the token or the key. One that is behind may not know the key, so each gets a turn."""
        if error.code not in BARRED:
            if not isinstance(error, UnreachableError):
                self._barred.clear()
            return False
        count, now = len(self._client.nodes), time.monotonic()
        since = self._barred.setdefault(self._turn % count, now)
        return len(self._barred) == count or now > since + BARRED_SECONDS

    def _has_work(self) -> bool:
        with self._lock:
            if self._is_stopping:
                raise Error("stopped", "the sender was stopped", "look up the transaction before you send another one")
            if not self._undecided and not self._new:
                self._thread = None
                return False
            return True

    def _read_account(self) -> None:
        """Reads the height of the chain and the next nonce."""
        self._chain = self._chain or self._client.chain_id()
        try:
            account = self._client.account(self._key.address)
        except RefusedError as error:
            if error.code == "not_found" and (found := self._client.chain_id()) != self._chain:
                message = f"the nodes run another chain, {found[:12]}, and this sender signs for {self._chain[:12]}"
                raise RefusedError(WRONG_CHAIN, message, "create a new client and sender for that chain") from None
            raise
        # No proof covers the transactions that wait. A node keeps a limited number of them.
        next_nonce = min(account.next_nonce or 0, account.nonce + WAITING_MAX)
        self._next_nonce = max(self._next_nonce, account.nonce, next_nonce)
        self._height = max(self._height, account.height)

    def _next_batch(self) -> list[Submission]:
        """The new submissions for which the window has room."""
        room = self._window.limit - sum(submission.size for submission in self._undecided)
        batch = []
        with self._lock:
            for submission in islice(self._new, max(0, UNDECIDED_MAX - len(self._undecided))):
                # One that is signed already could expire here, or have a nonce for which others wait.
                if room <= 0 and not submission.versions:
                    break
                room -= submission.size
                batch.append(submission)
        return batch

    def _sign_new(self) -> None:
        batch = self._next_batch()
        wrong = self._mix_ups.find(bare for submission in batch for bare in submission.bare)
        add_salts(self._client, self._key, batch)
        for submission in batch:
            first = self._first.find(submission, is_in_bulk=len(batch) > 1)
            with self._lock:
                self._new.popleft()
            if not submission.future.running() and not submission.future.set_running_or_notify_cancel():
                continue
            if first:
                self._first.report(submission, first)
                continue
            if errors := [bare.error(name) for bare, name in submission.bare.items() if bare in wrong]:
                self._first.fail(submission, errors[0])
                continue
            submission.bare = {}
            self._undecided.append(submission)
            if not submission.versions:
                try:
                    self._sign(submission, self._next_nonce)
                except Error as error:
                    # It is from `on_signed`. The loop would take it for the problem of a node.
                    self._undecided.pop().future.set_exception(error)
                    continue
            self._next_nonce = max(self._next_nonce, submission.versions[-1].nonce + 1)
        self._undecided.sort(key=lambda submission: submission.versions[-1].nonce)

    def _sign(self, submission: Submission, nonce: int) -> None:
        """Adds a version with this nonce."""
        operations = submission.operations if submission.error is None else (Transfer(self._key.address, 0),)
        last_valid = self._height + VALID_BLOCKS_MIN + secrets.randbelow(VALID_BLOCKS_SPREAD)
        is_salted = can_salt(self._key)
        transaction = Transaction._sign_checked(self._key, self._chain, nonce, last_valid, operations, is_salted)
        if self._on_signed is not None:
            self._on_signed(transaction)
        submission.versions.append(transaction)
        submission.pending_at.clear()

    def _send_undecided(self) -> None:
        """Sends a node what it lacks, and waits there for the next block with some of it. Raises `Error` if another
        node should be asked."""
        self._sign_new()
        if not self._undecided:
            return  # All were cancelled.
        node = self._client.nodes[self._turn % len(self._client.nodes)]
        statuses = self._submit_undecided(node)
        if statuses[0].code in (WRONG_KEY, WRONG_CHAIN):
            raise RefusedError(statuses[0].code, statuses[0].message, statuses[0].help or "")
        self._unpaid_turns = self._unpaid_turns + 1 if statuses[0].code == UNPAID else 0
        if self._unpaid_turns >= len(self._client.nodes):
            self._unpaid_turns = 0
            return self._give_up_unpaid(statuses)
        if self._unpaid_turns:
            raise RefusedError(UNPAID, statuses[0].message, statuses[0].help or "")
        self._fill_gap(statuses[0])
        waiting = [one for one, status in zip(self._undecided, statuses) if self._apply(node, one, status)]
        has_progress = any(submission.future.done() for submission in self._undecided)
        if has_progress and self._new:
            return  # The window has room again.
        if waiting:
            has_progress = self._await_first(node, waiting)
        if not has_progress:
            raise Error("no_progress", f"{node.url} made no progress")

    def _await_first(self, node: Node, waiting: list[Submission]) -> bool:
        """Waits for the block with the first transaction. Returns whether to stay with this node."""
        first, awaited = waiting[0], waiting[0].versions[-1]
        path = api_path("transactions", awaited.id, wait=WAIT_SECONDS)
        try:
            status = read_verdict(node, node.get(path, WAIT_SECONDS + SUBMIT_SECONDS), awaited)
        except Error as error:
            if not isinstance(error, UnreachableError):
                self._forget_pending(node)
            raise
        if status.status == "pending":
            self._vain_waits += 1
            return self._vain_waits < WAITS_MAX + first.size // BYTES_PER_WAIT
        if status.height is None:
            self._forget_pending(node)
        first.pending_at.clear()
        if self._apply(node, first, status):
            return False
        if status.height is not None and len(waiting) > 1:
            # The next request asks what became of those whose nonces are used.
            next_unused = self._client.account(self._key.address).nonce
            decided = [first, *(one for one in waiting[1:] if one.versions[-1].nonce < next_unused)]
            for submission in decided:
                submission.pending_at.clear()
            self._window.record(sum(submission.size for submission in decided))
        return True

    def _forget_pending(self, node: Node) -> None:
        """A node that has lost the first transaction may have lost the others, too."""
        for submission in self._undecided:
            submission.pending_at.pop(node, None)

    def _submit_undecided(self, node: Node) -> list[TransactionStatus]:
        """Sends the last versions that do not wait at this node, and notes which of them a node may have now.

        Returns the statuses of the undecided transactions, up to the first that did not fit into the request.
        """
        lacking = [submission for submission in self._undecided if node not in submission.pending_at]
        held_before = [submission.may_be_held for submission in lacking]
        for submission in lacking:
            submission.may_be_held = True
        try:
            answers = submit(node, [submission.versions[-1] for submission in lacking]) if lacking else []
        except Error as error:
            # A node checks the token before it reads the request.
            if error.code in DENIED:
                for submission, was_held in zip(lacking, held_before, strict=True):
                    submission.may_be_held = was_held
            raise
        for submission, was_held, status in zip_longest(lacking, held_before, answers):
            if status is None or (status.status == "failed" and status.height is None):
                submission.may_be_held = was_held
            elif status.status == "pending":
                submission.pending_at[node] = status
        answered = dict(zip(lacking, answers, strict=False))
        statuses = []
        for submission in self._undecided:
            known = answered.get(submission) or submission.pending_at.get(node)
            if known is None:
                break
            statuses.append(known)
        return statuses

    def _give_up_unpaid(self, statuses: list[TransactionStatus]) -> None:
        """The first transaction cannot pay its fee. The later ones must not wait for its nonce."""
        first, *later = self._undecided
        nonce, reason = first.versions[-1].nonce, statuses[0].message.partition("; it may still be")[0]
        refusal = RefusedError(UNPAID, reason, "fund the sender's account first")
        # Whoever has stored a later one could send it, besides the one that has moved up.
        can_move_up = self._on_signed is None and not any(one.may_be_held or one.is_named for one in later)
        if later and not can_move_up and first.error is None:
            first.error = refusal
            return self._sign(first, nonce)
        self._next_nonce, moved = nonce, []
        for submission, status in zip_longest(self._undecided, statuses):
            if submission.may_be_held:
                help = "do not send a new one: look this one up, or resume it when the sender has the money"
                self._first.fail(submission, submission.undecided(UNPAID, reason, help))
            elif can_move_up and submission.error is None and (status is None or status.code != UNPAID):
                submission.versions.clear()
                moved.append(submission)
            else:
                self._first.fail(submission, submission.error or refusal)
        with self._lock:
            self._new.extendleft(reversed(moved))

    def _apply(self, node: Node, submission: Submission, status: TransactionStatus) -> bool:
        """Does what a node's answer demands. Returns whether the transaction waits on this node."""
        if status.height is not None:
            self._settle(node, submission, status)
        elif status.status == "pending" or status.code == "nonce_taken":
            return True
        elif status.code in ("stale_nonce", "not_found"):
            self._replace(submission)
        elif status.code == "expired":
            self._read_account()
            if submission.is_named and submission.error is None:
                submission.error = RefusedError("expired", status.message, status.help or "")
            self._sign(submission, submission.versions[-1].nonce)
        elif status.code in INVALID and submission.error is None:
            details = {"id": submission.versions[-1].id, "failed_operation": status.failed_operation}
            submission.error = RefusedError(
                status.code or "", f"the transaction is invalid: {status.message}", status.help or "", details
            )
            self._sign(submission, submission.versions[-1].nonce)
        return False

    def _settle(self, node: Node, submission: Submission, status: TransactionStatus) -> None:
        """One of the versions is in a block."""
        operations = {version.id: version.operations for version in submission.versions}.get(status.id or "")
        if operations is None:
            raise Error("bad_answer", "the node answered about another transaction")
        status = self._client.confirm(status)
        self._client._floor.rise_to_commit(status, self._chain, node)
        self._height = max(self._height, status.height or 0)
        self._advanced_at = time.monotonic()
        self._vain_waits = 0
        if submission.error is not None and operations != submission.operations:
            self._first.fail(submission, submission.error)
        elif status.status == "committed":
            submission.future.set_result(status)
        else:
            self._first.fail(submission, self._failure(status, operations))

    def _failure(self, status: TransactionStatus, operations: tuple[Operation, ...]) -> RefusedError:
        """The error for a transaction that has failed in its block."""
        # Programs write the details as JSON, and a failed transaction has moved only its fee.
        details = {name: value for name, value in vars(status).items() if name != "movements"}
        if failure_of(status.code or "", operations) == PROGRAM_FAILED:
            receipt = self._client.receipt(status.id or "")
            if receipt.error:
                return receipt.error.refusal(receipt.fuel, details)
        message = f"the transaction failed: {status.message}"
        return RefusedError(status.code or "failed", message, status.help or "", details)

    def _replace(self, submission: Submission) -> None:
        """A node says that the nonce is used. If it is certain that no version used it, a new nonce is needed."""
        is_certain, answered = False, 0
        own = {version.id for version in submission.versions}
        submission.may_be_held = True
        for node in self._client.nodes:
            try:
                statuses = submit(node, submission.versions)
            except Error:
                continue
            answered += all(status.code in ("stale_nonce", "not_found") for status in statuses)
            for status in statuses:
                if status.height is not None:
                    return self._settle(node, submission, status)
                if status.status == "pending" or status.code in ("nonce_taken", "expired", "future_nonce"):
                    # For this node, the nonce is unused.
                    if not self._is_nonce_long_used(submission):
                        return
            # A node may remember that one version replaced the others, and have pruned its block.
            is_certain |= all(status.code == "stale_nonce" and status.replaced_by not in own for status in statuses)
        if not is_certain and answered == len(self._client.nodes):
            help = "do not send a new one: look it up on a node that keeps more blocks, or check its effects"
            reason = "no node has the block that used its nonce"
            self._first.fail(submission, submission.undecided("not_found", reason, help))
            return
        if not is_certain or 2 * answered < len(self._client.nodes):
            return
        if submission.error is not None or submission.is_named or submission.is_resumed:
            if submission.reference and self._client.account(self._key.address).nonce <= submission.versions[0].nonce:
                return  # The lookup of its reference would miss the transaction that has used the nonce.
            unless = ", unless its operations were signed again after it" if submission.is_resumed else ""
            replaced = RefusedError("stale_nonce", "another transaction has used its nonce", f"send it again{unless}")
            self._first.fail(submission, submission.error or replaced)
            return
        self._read_account()
        submission.versions.clear()
        submission.may_be_held = False
        submission.nonce_used_at = None
        with self._lock:
            self._new.appendleft(submission)

    def _is_nonce_long_used(self, submission: Submission) -> bool:
        """Whether the state has shown for some time that the nonce is used, so that each healthy node knows it."""
        nonce = submission.versions[-1].nonce
        if submission.nonce_used_at is None and self._client.account(self._key.address).nonce > nonce:
            submission.nonce_used_at = time.monotonic()
        return submission.nonce_used_at is not None and time.monotonic() > submission.nonce_used_at + CATCH_UP_SECONDS

    def _fill_gap(self, first: TransactionStatus) -> None:
        """Uses the nonces before the sender's own, if they stay missing. Another program took them for transactions
        that are lost."""
        if first.code != "future_nonce":
            self._gap_since = None
        elif self._gap_since is None:
            self._gap_since = time.monotonic()
        elif time.monotonic() > self._gap_since + GAP_SECONDS:
            self._gap_since = None
            account = self._client.account(self._key.address)
            for nonce in range(account.nonce, self._undecided[0].versions[-1].nonce):
                unused = Submission((), error=Error("unused_nonce", "another program did not use this nonce"))
                self._sign(unused, nonce)
                self._undecided.append(unused)
