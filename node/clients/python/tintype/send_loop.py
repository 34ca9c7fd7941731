"""Sends the transactions of one account, each exactly once, although nodes may die at any moment.

# How
A chain executes the transactions of an account in the order of their nonces, and only one with each nonce. The sender
hands out the nonces, and a thread repeats these steps until every transaction is decided:

1. Sign new transactions with the next nonces, as far as the window has room: a few seconds of work.
2. Send the undecided transactions to one node, in the order of their nonces, except those that wait there already. For
   each, the node says whether it waits, is in a block, or was refused. So this request both sends and asks.
3. Wait until the first of them is in a block. That block and the account's nonce show which others are decided, too.

If the node does not answer or makes no progress, the next node gets the same bytes. Only a node's
well-formed verdict on this very transaction counts as an answer: after a proxy's error page, for
example, the transaction may be committed.

# Why nothing is sent twice
The sender acts on proofs, which `evidence` gets. A node's word only decides what to send or ask next.

- A result in a block is reported with its proof. An answer that lacks or contradicts its proof counts as no answer.
- Only one transaction with each nonce can be in a block. So signing again with the *same* nonce is always safe. This
  happens if a transaction expires.
- A transaction gets *another* nonce only on proof that a different transaction has used its old one. Without that
  proof, the outcome stays unknown, and the caller gets an `UndecidedError`.
- If a transaction is invalid or cannot pay its fee, the later ones still need its nonce to be used: a transfer of
  nothing to the sender itself uses it. The error is raised when that one is in a block, because only then the first
  can be in none.
- A refusal without such a block proves nothing, because the node may have passed the bytes on. So an identical call
  continues the same transaction, as it does after a timeout (`repeats`).
- A transaction whose id a caller got with a timeout is not signed again, so that the id tells what happened.
- A resumed transaction never gets a new nonce, because the run that signed it may have taken one already.
- Signatures are salted. So equal operations of two programs are two transactions, even with the same nonce.

# Why nothing is lost
Undecided transactions are sent again until a block decides them, or all nodes refuse the token, the key or the chain.
The thread ends only then or when the sender is closed, and a Python program waits for it before it exits. A program
that crashes repeats its reference.
"""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable
from contextlib import suppress
from itertools import islice, zip_longest

from .answers import Account, TransactionStatus
from .client import Client
from .closing import check_open, pause, uncovered
from .credentials import DENIED
from .errors import Error, NotVerifiedError, RefusedError, UnreachableError
from .evidence import Evidence
from .keys import SecretKey
from .meaning import PROGRAM_FAILED, failure_of
from .mix_ups import MixUps
from .node import Node
from .once import FirstResults
from .operations import Operation, Transfer
from .salts import add_salts, can_salt
from .send_queue import SendQueue
from .submission import BARRED, WRONG_CHAIN, WRONG_KEY, Outcome, Submission
from .transactions import Transaction
from .verdicts import INVALID, submit
from .window import Window

# A transaction stays valid for this many blocks, enough for the longest, and for a random number of further
# ones. Before protocol 11, only that number tells two equal payments of a device apart.
VALID_BLOCKS_MIN = 300
VALID_BLOCKS_SPREAD = 16_384
UNDECIDED_MAX = 2000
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
# How long the sender asks which transaction has used a nonce, once the state shows that one has.
PROOF_SECONDS = 60.0

# The sender gives up a transaction when all nodes in turn say this. It can be repeated once there is the money.
UNPAID = "insufficient_for_fee"
# What a node says about a nonce. It may be behind, or lie.
USED_NONCE = ("stale_nonce", "not_found")
UNUSED_NONCE = ("nonce_taken", "future_nonce", "expired")


class SendLoop(SendQueue):
    """What the thread of a `Sender` does. Other threads use only what has no underscore."""

    def __init__(self, client: Client, key: SecretKey, on_signed: Callable[[Transaction], None] | None) -> None:
        super().__init__(client, key.address)
        self._key = key
        self._on_signed = on_signed
        self._known: Evidence | None = None
        # Only the thread uses these.
        self._window = Window()
        self._vain_waits = 0
        self._mix_ups = MixUps()
        self._first = FirstResults(self.evidence, self._key.address)
        self._next_nonce = 0
        self._height = 0
        self._turn = 0
        self._gap_since: float | None = None
        self._unpaid_turns = 0
        # For one round: whether no node has proven who used a nonce, and the account if it was read.
        self._lacks_proof = False
        self._account: Account | None = None
        # When each node first refused the token or the key, since one last did anything else.
        self._barred: dict[int, float] = {}
        # Why the last node did not help. Shown as the cause of a timeout.
        self.problem: Error | None = None

    def evidence(self) -> Evidence:
        """Raises `Error` if this is the first use, and no node answers."""
        if self._known is None:
            self._known = Evidence(self._client)
        return self._known

    def _end(self, submission: Submission, outcome: Outcome, may_go_on: bool = True) -> None:
        if anew := self.notes.end(submission, outcome, may_go_on):
            self.enqueue(anew)

    def _fail(self, submission: Submission, error: Exception, may_go_on: bool = True) -> None:
        self._end(submission, self._first.outcome_of(submission, error), may_go_on)

    def _work(self) -> None:
        is_started = False
        # Nothing is undecided, and the chain may have gone back since the last transaction.
        self._next_nonce = self._height = self._vain_waits = 0
        self._window = Window()
        self._barred.clear()
        while self._has_work():
            check_open()
            if self._late:
                self._decide_late_repeats()
                continue
            try:
                if not is_started:
                    self._read_account()
                    is_started = True
                self._send_undecided()
                self.problem = None
                self._barred.clear()
            except Error as error:
                if not is_started and not isinstance(error, UnreachableError):
                    raise  # For example, there is no such account. Nothing was sent.
                if self._is_barred(error):
                    raise
                self.problem = error
                self._turn += 1
                self._vain_waits = 0
                pause(PAUSE_SECONDS)
            self._drop_decided()

    def _drop_decided(self) -> None:
        self._undecided = [one for one in self._undecided if one.versions and one.outcome is None]

    def _is_barred(self, error: Error) -> bool:
        """Whether no node takes the token or the key. One that is behind may not know the key, so each gets a turn."""
        if error.code not in BARRED:
            if not isinstance(error, UnreachableError):
                self._barred.clear()
            return False
        count, now = len(self._client.nodes), time.monotonic()
        since = self._barred.setdefault(self._turn % count, now)
        return len(self._barred) == count or now > since + BARRED_SECONDS

    def _read_account(self) -> Account:
        """Reads the height of the chain and the next nonce."""
        evidence = self.evidence()
        try:
            account = evidence.reads.account(self._key.address)
        except RefusedError, NotVerifiedError:
            if not evidence.is_trusted and (found := self._client.chain_id()) != evidence.chain:
                message = f"the nodes run another chain, {found[:12]}, and this sender signs for {evidence.chain[:12]}"
                raise RefusedError(WRONG_CHAIN, message, "create a new client and sender for that chain") from None
            raise
        # No proof covers the transactions that wait. A node keeps a limited number of them.
        next_nonce = min(account.next_nonce or 0, account.nonce + WAITING_MAX)
        self._next_nonce = max(self._next_nonce, account.nonce, next_nonce)
        self._height = max(self._height, account.height)
        return account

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
        problems = self._mix_ups.find(self.evidence().reads, (bare for one in batch for bare in one.bare))
        add_salts(self._client, self._key, batch)
        for submission in batch:
            check_open()
            # All requests come first, because closing would lose a submission that is in no queue.
            first = self._first.find(submission, is_in_bulk=len(batch) > 1)
            earlier_result = first and self._first.report(submission, first)
            with self._lock:
                self._new.popleft()
            if not self.notes.start(submission):
                continue
            if earlier_result:
                self._end(submission, earlier_result)
                continue
            if errors := [problems[bare](name) for bare, name in submission.bare.items() if bare in problems]:
                self._end(submission, errors[0])
                continue
            submission.bare = {}
            self._undecided.append(submission)
            if not submission.versions:
                try:
                    self._sign(submission, self._next_nonce)
                except Error as error:
                    # It is from `on_signed`. The loop would take it for the problem of a node.
                    self._end(self._undecided.pop(), error)
                    continue
            self._next_nonce = max(self._next_nonce, submission.versions[-1].nonce + 1)
        self._undecided.sort(key=lambda submission: submission.versions[-1].nonce)

    def _decide_late_repeats(self) -> None:
        while self._late:
            submission, note = self._late[0]
            may_reuse_nonce = False
            # Without an answer, the repeat is refused.
            with suppress(Error):
                may_reuse_nonce = self._look_up_earlier(note.submission)
            with self._lock:
                self._late.popleft()
            if not self.notes.start(submission):
                continue
            if refusal := self.notes.refuse_late(submission, note, may_reuse_nonce):
                self._end(submission, refusal, may_go_on=False)
            else:
                self.enqueue(submission)

    def _look_up_earlier(self, earlier: Submission) -> bool:
        """Finds out what became of it. Returns whether its nonce is unused, and it was refused or has expired."""
        is_under_way = earlier in self._undecided
        if not is_under_way and not earlier.is_open:
            return False
        account, last = self._read_account(), earlier.versions[-1]
        if account.nonce <= last.nonce:
            has_expired = all(version.last_valid <= account.height for version in earlier.versions)
            return not is_under_way and (has_expired or not earlier.may_be_held)
        if (user := self.evidence().user_of_nonce(last)) is None:
            return False
        if is_under_way:
            self._settle(earlier, user)
            self._drop_decided()
            return False
        with self.notes.lock:
            earlier.is_proven, earlier.is_replaced = True, all(user.id != one.id for one in earlier.own_versions)
            if not earlier.is_replaced and user.status == "committed":
                earlier.outcome = user
        return False

    def _sign(self, submission: Submission, nonce: int) -> None:
        """Adds a version with this nonce."""
        operations = submission.operations if submission.error is None else (Transfer(self._key.address, 0),)
        last_valid = self._height + VALID_BLOCKS_MIN + secrets.randbits(32) % VALID_BLOCKS_SPREAD
        chain, is_salted = self.evidence().chain, can_salt(self._key)
        transaction = Transaction._sign_checked(self._key, chain, nonce, last_valid, operations, is_salted)
        if self._on_signed is not None:
            with uncovered():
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
        self._lacks_proof, self._account = False, None
        answered = zip(self._undecided, statuses, strict=False)
        waiting = [one for one, status in answered if self._apply(node, one, status)]
        has_progress = any(submission.outcome is not None for submission in self._undecided)
        if has_progress and self._new:
            return  # The window has room again.
        if waiting:
            has_progress = self._await_first(node, waiting)
        if not has_progress:
            raise Error("no_progress", f"{node.url} made no progress")

    def _await_first(self, node: Node, waiting: list[Submission]) -> bool:
        """Waits for the block with the first transaction. Returns whether to stay with this node."""
        first, awaited = waiting[0], waiting[0].versions[-1]
        try:
            status = self.evidence().wait(node, awaited, WAIT_SECONDS, is_alone=len(waiting) == 1)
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
        if status.height is None:
            return not self._apply(node, first, status) and (first.outcome is not None or not first.versions)
        self._settle(first, status)
        if len(waiting) > 1:
            # The next request asks what became of those whose nonces are used, unless this block has applied them.
            next_unused = self.evidence().reads.account(self._key.address).nonce
            decided = [first, *(one for one in waiting[1:] if one.versions[-1].nonce < next_unused)]
            for submission in decided:
                submission.pending_at.clear()
            self._window.record(sum(submission.size for submission in decided))
            applied = self.evidence().applied_beside(status, (one.versions[-1].id for one in decided[1:]))
            for submission, result in zip(decided[1:], applied, strict=False):
                self._settle(submission, result)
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
        # The node may have passed it on when it refused an earlier call.
        if first.inherited and (user := self.evidence().user_of_nonce(first.versions[-1])):
            return self._settle(first, user)
        nonce, reason = first.versions[-1].nonce, statuses[0].message.partition("; it may still be")[0]
        refusal = RefusedError(UNPAID, reason, "fund the sender's account first")
        if later and first.error is None:
            first.error = refusal
            return self._sign(first, nonce)
        self._next_nonce = nonce
        for submission in self._undecided:
            if submission.may_be_held:
                help = "repeat the call with this sender when the account has the money, or look the transaction up"
                self._fail(submission, submission.undecided(UNPAID, reason, help))
            else:
                self._fail(submission, submission.error or refusal)

    def _apply(self, node: Node, submission: Submission, status: TransactionStatus) -> bool:
        """Does what a node's answer demands. Returns whether the transaction waits on this node."""
        if status.height is not None:
            self._settle(submission, self.evidence().confirm(node, status, is_alone=len(self._undecided) == 1))
        elif status.status == "pending":
            return True
        elif status.code in USED_NONCE or (status.code in UNUSED_NONCE and self._is_nonce_used(submission)):
            if status.code == "not_found":
                submission.lacked_by.add(node)
            self._resolve_nonce(submission)
        elif status.code == "nonce_taken":
            return True
        elif status.code == "expired" and self._height >= (last := submission.versions[-1]).last_valid:
            if submission.is_named and submission.error is None:
                submission.error = RefusedError("expired", status.message, status.help or "")
            self._sign(submission, last.nonce)
        elif status.code in INVALID and submission.error is None:
            details = {"id": submission.versions[-1].id, "failed_operation": status.failed_operation}
            submission.error = RefusedError(
                status.code or "", f"the transaction is invalid: {status.message}", status.help or "", details
            )
            self._sign(submission, submission.versions[-1].nonce)
        return False

    def _settle(self, submission: Submission, status: TransactionStatus) -> None:
        """Acts on the proof that this transaction has used the submission's nonce."""
        self._height = max(self._height, status.height or 0)
        self._vain_waits = 0
        version = next((one for one in submission.versions if one.id == status.id), None)
        if version is not None:
            self.advanced_at = time.monotonic()
        if version is None or version.operations != submission.operations:
            return self._replace(submission)
        outcome = status if status.status == "committed" else self._failure(status, version.operations)
        submission.is_proven, submission.is_inherited = True, version.id in submission.inherited
        if isinstance(outcome, Exception):
            return self._fail(submission, outcome)
        self._end(submission, outcome)

    def _failure(self, status: TransactionStatus, operations: tuple[Operation, ...]) -> RefusedError:
        """The error for a transaction that has failed in its block."""
        # Programs write the details as JSON, and a failed transaction has moved only its fee.
        details = {name: value for name, value in vars(status).items() if name != "movements"} | {"transaction": None}
        if failure_of(status.code or "", operations) == PROGRAM_FAILED:
            receipt = self.evidence().receipt(status.id or "")
            if receipt.error:
                return receipt.error.refusal(receipt.fuel, details)
        message = f"the transaction failed: {status.message}"
        return RefusedError(status.code or "failed", message, status.help or "", details)

    def _resolve_nonce(self, submission: Submission) -> None:
        """The nonce seems to be used. Only the proof of the transaction that has used it decides anything."""
        evidence, last, used_at = self.evidence(), submission.versions[-1], submission.nonce_used_at
        submission.may_be_held = True
        is_overdue = used_at is not None and time.monotonic() > used_at + PROOF_SECONDS
        is_hopeless = is_overdue or len(submission.lacked_by) >= len(self._client.nodes)
        # After one missing proof, thousands of further requests would only delay the next node's turn.
        if is_hopeless or not self._lacks_proof:
            if user := evidence.user_of_nonce(last):
                return self._settle(submission, user)
            self._lacks_proof = True
        if not self._is_nonce_used(submission):
            return
        if is_hopeless:
            help = "look it up on a node that keeps more blocks, or check its effects"
            reason = "no node proves which transaction has used its nonce"
            return self._fail(submission, submission.undecided("not_found", reason, help))
        submission.nonce_used_at = used_at or time.monotonic()

    def _is_nonce_used(self, submission: Submission) -> bool:
        """What the state proves. One read serves all transactions of a round."""
        self._account = self._account or self._read_account()
        return self._account.nonce > submission.versions[-1].nonce

    def _replace(self, submission: Submission) -> None:
        """It is proven that the operations are in no block, and never will be with this nonce."""
        if submission.error is not None or submission.is_named or submission.is_resumed:
            unless = ", unless its operations were signed again after it" if submission.is_resumed else ""
            replaced = RefusedError("stale_nonce", "another transaction has used its nonce", f"send it again{unless}")
            submission.is_proven = submission.is_replaced = True
            return self._fail(submission, submission.error or replaced)
        self._read_account()
        submission.start_over()
        with self._lock:
            self._new.appendleft(submission)

    def _fill_gap(self, first: TransactionStatus) -> None:
        """Uses the nonces before the sender's own, if they stay missing. Another program took them for transactions
        that are lost."""
        if first.code != "future_nonce":
            self._gap_since = None
        elif self._gap_since is None:
            self._gap_since = time.monotonic()
        elif time.monotonic() > self._gap_since + GAP_SECONDS:
            self._gap_since = None
            account = self.evidence().reads.account(self._key.address)
            for nonce in range(account.nonce, self._undecided[0].versions[-1].nonce):
                unused = Submission((), error=Error("unused_nonce", "another program did not use this nonce"))
                self._sign(unused, nonce)
                self._undecided.append(unused)
