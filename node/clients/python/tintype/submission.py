"""What a sender remembers of one call, and the errors for a caller whose transaction stays undecided."""

import concurrent.futures
from dataclasses import dataclass, field

from .answers import TransactionStatus
from .credentials import DENIED
from .errors import Error, UndecidedError
from .meaning import reference_in
from .mix_ups import Bare
from .node import Node
from .transactions import Operation, Transaction

Future = concurrent.futures.Future[TransactionStatus]

SEND_AGAIN = "send it again with the same reference: the chain applies it only once"
WRONG_KEY = "wrong_key"
WRONG_CHAIN = "wrong_chain"
# The codes with which a node refuses all that a sender may send.
BARRED = (*DENIED, WRONG_KEY, WRONG_CHAIN)


@dataclass(eq=False)
class Submission:
    """Operations on their way into a block."""

    operations: tuple[Operation, ...]
    future: Future = field(default_factory=concurrent.futures.Future)
    versions: list[Transaction] = field(default_factory=list)
    """The signed transactions. All have the same nonce, so at most one of them can be in a block. The last one is sent.
    """
    error: Error | None = None
    """Why the operations are invalid. Then the last version does nothing but use the nonce."""
    bare: dict[Bare, str] = field(default_factory=dict)
    """The hex that the chain has not been asked about, with its names for errors."""
    may_be_held: bool = False
    """Whether a node may have a version."""
    is_named: bool = False
    """Whether a caller has got its id with an error."""
    is_resumed: bool = False
    """Whether an earlier run has signed it. That run may have gone on with another nonce."""
    nonce_used_at: float | None = None
    """When the state first showed that its nonce is used, while a node denied that."""
    size: int = 0
    """About how many bytes its transaction has."""
    pending_at: dict[Node, TransactionStatus] = field(default_factory=dict)
    """The nodes that have said that the last version waits there. They do not get it again."""

    @property
    def reference(self) -> str | None:
        return reference_in(self.operations)

    def undecided(self, code: str, reason: str, help: str) -> UndecidedError:
        """The error for a caller who stops waiting, with the id to look up."""
        help = SEND_AGAIN if self.reference else help
        versions = [version for version in list(self.versions) if version.operations == self.operations]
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
    if not submission.versions or (is_barred and not submission.may_be_held):
        return cause
    code, reason = (cause.code, cause.message) if isinstance(cause, Error) else ("stopped", "the sender has failed")
    error = submission.undecided(code, reason, "do not send a new one: look this one up, or resume it")
    error.__cause__ = cause
    return error
