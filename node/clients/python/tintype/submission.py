"""What a sender remembers of one call, and the errors for a caller whose transaction stays undecided."""

import concurrent.futures
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from .answers import TransactionStatus
from .credentials import DENIED
from .errors import Error, UndecidedError
from .meaning import reference_in
from .mix_ups import Bare
from .node import Node
from .operations import Operation
from .transactions import Transaction

if TYPE_CHECKING:
    from .repeats import Call

Future = concurrent.futures.Future[TransactionStatus]
Outcome = TransactionStatus | Exception

SEND_AGAIN = "send it again with the same reference: the chain applies it only once"
REPEAT = "repeat the call with this sender, which continues this transaction, or look it up"
REPEAT_AFTER_STOP = "repeat the call with this sender, or once it is closed with its client's next, or look it up"
WRONG_KEY = "wrong_key"
WRONG_CHAIN = "wrong_chain"
# The codes with which a node refuses all that a sender may send.
BARRED = (*DENIED, WRONG_KEY, WRONG_CHAIN)


@dataclass(eq=False)
class Submission:
    """Operations on their way into a block."""

    operations: tuple[Operation, ...]
    meant: tuple[Operation, ...] = ()
    """The operations as the caller gave them, without a salt."""
    calls: list[Call] = field(default_factory=list)
    """The calls that wait for it. Each after the first is a repeat."""
    outcome: Outcome | None = None
    versions: list[Transaction] = field(default_factory=list)
    """The signed transactions. All have the same nonce, so at most one of them can be in a block. The last one is sent.
    """
    error: Error | None = None
    """Why the operations are invalid. Then the last version does nothing but use the nonce."""
    bare: dict[Bare, str] = field(default_factory=dict)
    """The hex that the chain has not been asked about, with its names for errors."""
    may_be_held: bool = False
    """False if nodes have refused each version so far. A dishonest one may have passed it on all the same."""
    is_promised: bool = False
    """Whether a caller who no longer waits was told that it may be committed."""
    is_proven: bool = False
    """Whether a block proves its outcome."""
    is_replaced: bool = False
    """Whether that block has used its nonce for something else."""
    inherited: frozenset[str] = frozenset()
    """The ids of the versions that an earlier call has signed."""
    is_inherited: bool = False
    """Whether one of these is in a block."""
    is_named: bool = False
    """Whether a caller has got its id with an error."""
    is_resumed: bool = False
    """Whether an earlier run has signed it. That run may have gone on with another nonce."""
    nonce_used_at: float | None = None
    """When the state first showed that its nonce is used, while no node proved by which transaction."""
    lacked_by: set[Node] = field(default_factory=set)
    """The nodes that lack the block which has used its nonce."""
    size: int = 0
    """About how many bytes its transaction has."""
    pending_at: dict[Node, TransactionStatus] = field(default_factory=dict)
    """The nodes that have said that the last version waits there. They do not get it again."""

    @property
    def reference(self) -> str | None:
        return reference_in(self.operations)

    @property
    def own_versions(self) -> list[Transaction]:
        """The versions with its operations. The others only use the nonce."""
        return [version for version in list(self.versions) if version.operations == self.operations]

    @property
    def last_id(self) -> str | None:
        return next((version.id for version in reversed(self.own_versions)), None)

    @property
    def is_open(self) -> bool:
        """Whether it has ended with an error, although a version may be in a block, now or later."""
        return isinstance(self.outcome, Exception) and bool(self.versions) and not self.is_proven

    @property
    def is_dead(self) -> bool:
        """Whether it has ended, and its operations can be in no block."""
        return isinstance(self.outcome, Exception) and (self.is_replaced or not self.versions)

    def take_versions(self, earlier: Submission) -> None:
        """Continues a submission that is open, with the same nonce and the same bytes."""
        self.operations, self.may_be_held, self.bare = earlier.operations, earlier.may_be_held, {}
        self.versions = sorted(earlier.versions, key=lambda version: version.operations == self.operations)
        self.inherited = frozenset(version.id for version in self.versions)

    def start_over(self) -> None:
        """Forgets the versions, when it is proven that none of them can be applied."""
        self.versions, self.inherited, self.lacked_by = [], frozenset(), set()
        self.may_be_held, self.nonce_used_at = False, None

    def undecided(self, code: str, reason: str, help: str = REPEAT) -> UndecidedError:
        """The error for a caller who stops waiting, with the id to look up."""
        if self.reference:
            help = SEND_AGAIN
        elif self.is_resumed:
            help = "resume it again, or look it up"
        elif code == "stopped":
            help = REPEAT_AFTER_STOP
        versions = self.own_versions
        if not versions:
            message = f"the transaction is not signed yet, and may still be committed: {reason}"
            return UndecidedError(code, message, help, {"status": "unknown"})
        self.is_named, last = True, versions[-1]
        fate = "may be committed" if code == "not_found" else f"may still be committed until height {last.last_valid}"
        details = {"id": last.id, "status": "unknown", "last_valid": last.last_valid}
        return UndecidedError(code, f"transaction {last.id} {fate}: {reason}", help, details)


def given_up_error(submission: Submission, cause: Exception) -> Exception:
    """The error for a submission whose sender has ended. What is signed may be in a block."""
    is_barred = isinstance(cause, Error) and cause.code in BARRED
    # An earlier call may have sent the same reference.
    is_repeatable = isinstance(cause, Error) and cause.code == "stopped" and submission.reference is not None
    if (not submission.versions and not is_repeatable) or (is_barred and not submission.may_be_held):
        return cause
    code, reason = (cause.code, cause.message) if isinstance(cause, Error) else ("stopped", "the sender has failed")
    error = submission.undecided(code, reason)
    error.__cause__ = cause
    return error
