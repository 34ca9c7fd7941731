"""Sends the transactions of one account: checks each call, and waits for what `send_loop` finds out."""

from __future__ import annotations

import concurrent.futures
import math
import numbers
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import replace
from typing import Self
from urllib.parse import urlsplit

from .answers import TransactionStatus
from .client import Client
from .closing import public_call
from .codec import encode_as
from .credentials import is_loopback
from .errors import Error, InputError, RefusedError, UndecidedError
from .forks import reset_after_fork
from .genesis import Genesis
from .inputs import checked, checked_secret_key, refuse_seed, role_for, wrong_type
from .keys import SecretKey
from .meaning import naming_account, with_reference, without_salt
from .mix_ups import bare_in
from .operations import Operation, Transfer
from .programs import call
from .receipts import Receipt
from .references import NO_REFERENCE, checked_reference
from .references import memo as memo_operation
from .repeats import Call
from .send_loop import SendLoop
from .submission import Future, Submission
from .transactions import Transaction, checked_operations

TRANSACTION_BYTES_MAX = 1 << 20
# The bytes of a signed transaction without operations.
FRAME_BYTES = 152
# The first secret bytes of a key from `tintype testnet --seed`.
SEEDED_KEY_MARK = b"tintype testnet!".hex()


class _Patience(float):
    """A timeout that starts over whenever a transaction of the sender gets into a block."""


DEFAULT_TIMEOUT: float = _Patience(60)


def transfer_operations(to: str, amount: int, memo: str | None) -> tuple[Operation, ...]:
    return (Transfer(to, amount),) if memo is None else (Transfer(to, amount), memo_operation(memo))


def _check_seeded_key(client: Client, key: SecretKey) -> None:
    # A signer in a device has no seed.
    if not getattr(key, "seed", "").startswith(SEEDED_KEY_MARK):
        return
    for node in client.nodes:
        if not is_loopback(urlsplit(node.url).hostname or ""):
            message = f"the key is from `testnet --seed`, so it is public; {node.url} is not on this host"
            raise InputError("seeded_key", message, "use a key of your own, such as one from `tintype keys add NAME`")


class Sender:
    """Sends transactions of one account. Many threads can share it, but use only one sender for each account in a
    program.

    The sender measures how fast the chain commits, and keeps about two seconds of work in flight. It queues the other
    transactions, and signs each when its turn comes. It retries each until its result is final, and keeps the process
    from exiting until then, also after a `submit` from a daemon thread. A transaction that cannot pay its fee does not
    block later ones: the sender fills its nonce with a transfer of 0.

    If the client has no `trust`, the sender verifies from the genesis of the chain that its nodes name, and results
    have `verified=False`.

    A random salt in each signature gives identical payments different ids. A key with a custom `sign` method, such as
    a hardware key, gets a `Salt` operation instead.
    """

    def __init__(self, client: Client, key: SecretKey, on_signed: Callable[[Transaction], None] | None = None) -> None:
        """`on_signed` is called before a transaction is sent. It can get several for one `send`, and transfers
        of nothing that only use a nonce. To survive a crash, use a `reference`."""
        if not hasattr(client, "ask"):
            raise wrong_type("the client", "Client", client)
        self._client = client
        self._key = checked_secret_key(key)
        _check_seeded_key(client, self._key)
        self._on_signed = on_signed
        self._start_empty()
        reset_after_fork(self, Sender._start_empty)

    def _start_empty(self) -> None:
        """What waits at a fork stays with the parent, or both processes would sign it."""
        self._loop = SendLoop(self._client, self._key, self._on_signed)

    def send(
        self,
        *operations: Operation,
        reference: str = NO_REFERENCE,
        timeout: float = DEFAULT_TIMEOUT,
        again: bool = False,
        new_address: bool = False,
    ) -> TransactionStatus:
        """Sends a transaction and waits until it is in a block. Applies either all operations or none.

        The chain applies a `reference` once for the account. After any error or crash, call this again: a repeat
        returns the first result, with `repeated`, and costs no fee. If its block is pruned, `block_hash` and `index`
        are `None`. With other operations or memos, the error is `reference_used`, with the `id` and `height` in
        `details["first"]`. A reference has 1 to 128 bytes, no control characters, and no space at either end. `None`
        is an `InputError`: to send without a reference, leave the argument out.

        Without a reference, this sender remembers a call that has ended undecided. An identical call within ten
        minutes continues it, and returns its result with `repeated`. A later one raises `already_sent`, with the `id`,
        `status` and `height` in `details["first"]`. `again` makes a further payment instead. The sender remembers up to
        100,000 such calls, or 64 MiB, and forgets one once you have its proven result, also from `Client.transaction`.

        Hex has no checksum, so the sender looks up each recipient, writer, owner, new key, validator or member in hex
        on the chain, once per value. If no account belongs to it, the error is `new_address`, unless this process has
        created or loaded its key, or you pass `new_address=True`. A public key in place of an address, or the reverse,
        is `malformed` if the keys of this process, the trusted genesis or the chain's accounts show the mix-up.

        Raises `InputError` before it signs a wrong value: a `bool`, `float` or `str` as a number, a number out of
        range, a value that is not bytes, one address as `writers`, a list as an operation (write `send(*operations)`),
        or a space, key or value that is the sender's seed or contains its hex.

        Raises `RefusedError` if the transaction failed. Raises `UndecidedError` with the code `timeout` after `timeout`
        seconds, and keeps retrying in the background. By default, it times out when no transaction of this sender has
        got into a block for 60 seconds.
        """
        return self._wait(self._start(operations, reference, timeout, again, new_address), timeout)

    def _start(
        self, operations: tuple[Operation, ...], reference: str, timeout: float, again: bool, new_address: bool
    ) -> Call:
        if timeout is not None and (isinstance(timeout, bool) or not isinstance(timeout, numbers.Real)):
            raise wrong_type("`timeout`", "a number of seconds", timeout)
        if timeout is not None and math.isnan(timeout):
            raise InputError("malformed", "`timeout` is not a number")
        return self._begin(self._checked(operations, reference, new_address), again)

    def _wait(self, future: Call, timeout: float) -> TransactionStatus:
        try:
            for seconds in self._waits(future, timeout):
                concurrent.futures.wait([future], seconds)
        except BaseException:
            self._loop.detach(future)
            raise
        return self._result(future, timeout)

    def _waits(self, future: Call, timeout: float | None) -> Iterator[float | None]:
        """The seconds for which the caller waits, and then waits again, until the call has ended or timed out."""
        if not isinstance(timeout, _Patience):
            yield None if timeout is None else min(float(timeout), threading.TIMEOUT_MAX)
            return
        started = time.monotonic()
        while not future.done() and (left := max(started, self._loop.advanced_at) + timeout - time.monotonic()) > 0:
            yield left

    def _result(self, future: Call, timeout: float) -> TransactionStatus:
        if future.done():
            return future.result()
        raise self._give_up(future, "timeout", f"it is undecided after {float(timeout):g} s") from self._loop.problem

    def _give_up(self, future: Call, code: str, reason: str) -> UndecidedError:
        """The caller stops waiting. The transaction goes on."""
        self._loop.detach(future)
        return future.submission.undecided(code, reason)

    def transfer(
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
        """Sends one transfer, like `send`. `memo` says what it is for."""
        operations = transfer_operations(to, amount, memo)
        return self.send(*operations, reference=reference, timeout=timeout, again=again, new_address=new_address)

    def call(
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
        """Calls a method of a program, like `send`, and returns its receipt.

        If the program fails, the error has the code `program_failed`, and `kind` and `fuel` in its details.

        A repeat reads its receipt from the block of the original call. If no node has that block, the details of the
        error contain the original `id`, with `status` set to `committed`.
        """
        future = self._start((call(program, method, arguments, amount=amount),), reference, timeout, again, False)
        status = self._wait(future, timeout)
        with self._reading_receipt(future):
            return self._receipt(status)

    def _receipt(self, status: TransactionStatus) -> Receipt:
        with public_call(self._loop.closer):
            return replace(self._loop.evidence().receipt(status.id or ""), repeated=status.repeated)

    @contextmanager
    def _reading_receipt(self, future: Call) -> Iterator[None]:
        """If the receipt does not reach the caller, an identical call must not pay again."""
        status = future.result()
        try:
            yield
        except BaseException as error:
            self._loop.detach(future)
            if not isinstance(error, Error):
                error.add_note(f"transaction {status.id} is committed")
                raise
            message = f"transaction {status.id} is committed, but its receipt cannot be read: {error.message}"
            help = "ask for `client.receipt(id)`, or repeat the call with this sender, which only reads the receipt"
            raise UndecidedError(error.code, message, help, {"id": status.id, "status": "committed"}) from error

    def submit(
        self, *operations: Operation, reference: str = NO_REFERENCE, again: bool = False, new_address: bool = False
    ) -> Future:
        """Like `send`, but returns at once. The future can be cancelled until the transaction is signed.

        It raises the `InputError` for hex that only the chain shows to be wrong. If its `result` times out, or you try
        to cancel it too late, an identical call continues it, as after a timeout of `send`.
        """
        return self._submitted(self._begin(self._checked(operations, reference, new_address), again))

    def resume(self, transaction: Transaction) -> Future:
        """Sends a transaction that an earlier run of the program has signed, unless it is already in a block.

        If it has expired, it is signed again with the same nonce. If another one has used its nonce, the error is
        `stale_nonce`. The payment may still have been made, by a later transaction of the same `send`.
        """
        if not isinstance(transaction, Transaction):
            raise wrong_type("the transaction", "Transaction", transaction, "use `Transaction.decode(stored)`")
        signs_for = getattr(self._key, "signs_for", None)
        if (transaction.public_key, transaction.signs_for) != (self._key.public_key, signs_for):
            # If it expired, this sender would sign its operations with the wrong key.
            raise InputError("malformed", "another key has signed this transaction", "use a sender with that key")
        resumed = Submission(transaction.operations, versions=[transaction], may_be_held=True, is_resumed=True)
        return self._submitted(self._begin(resumed, again=False))

    def stop(self) -> None:
        """Gives up what is undecided: its calls raise the error `stopped`, as an `UndecidedError` if the transaction
        may still get into a block. Later calls are sent."""
        self._loop.stop()

    def close(self) -> None:
        """Like `stop`, but later calls fail in the same way. Any thread can call it.

        The next sender of this client and account takes over the undecided calls, so that a repeat pays once.
        """
        self._loop.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Unless the block has raised, first waits for the futures of `submit`. Raises `UndecidedError` if some
        remain, and no transaction gets into a block for 10 seconds."""
        with closing(self):
            if kind is None:
                self._loop.finish()

    def _submitted(self, future: Call) -> Call:
        self._loop.notes.submitted.add(future)
        future.add_done_callback(self._loop.notes.submitted.discard)
        return future

    def _checked(self, operations: tuple[Operation, ...], reference: str, new_address: bool) -> Submission:
        """Wrong operations raise an error here, and not in the thread."""
        trust = self._client.checker.trust

        def role_of(digits: str) -> str | None:
            return role_for(self._key, digits) or (trust.role_of(digits) if isinstance(trust, Genesis) else None)

        copies = checked_operations(operations, role_of, self._key)
        if reference is not NO_REFERENCE:
            copies = with_reference(copies, checked_reference(reference))
            refuse_seed(self._key, reference.encode(), "the reference")
        bare = bare_in(operations, role_of, checked(bool, new_address, "`new_address`"))
        copies = naming_account(self._key, copies)
        return Submission(copies, without_salt(copies), bare=bare)

    def _begin(self, submission: Submission, again: bool) -> Call:
        again = checked(bool, again, "`again`")
        size = len(encode_as(tuple[Operation, ...], submission.operations))
        submission.size = FRAME_BYTES + size
        if size > TRANSACTION_BYTES_MAX:
            # Nodes would refuse the whole request, with all other transactions in it.
            raise RefusedError("too_large", "a transaction has at most 1 MiB", "split it into smaller transactions")
        future = Call(self._loop.notes, submission)
        if self._loop.notes.begin(future, again):
            self._loop.enqueue(submission, future.late_after)
        return future
