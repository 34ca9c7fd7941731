"""Ends a submission with the result of the transaction that has applied its reference.

The chain alone keeps a reference from being applied twice. The lookup before signing only saves the
fee. The lookup after a failure finds the transaction that has won a race.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from http import HTTPStatus

from .answers import TransactionStatus
from .errors import Error, RefusedError, UndecidedError
from .evidence import Evidence
from .meaning import REFERENCE_USED, REFERENCES_SPACE, failure_of, operations_hash, reference_key
from .node import api_path
from .operations import ActAs
from .proof_checker import read_unproven
from .references import AppliedReference, is_absence, read_reference
from .submission import SEND_AGAIN, WRONG_CHAIN, Outcome, Submission


class FirstResults:
    def __init__(self, evidence: Callable[[], Evidence], sender: str) -> None:
        self._evidence = evidence
        self._sender = sender

    def find(self, submission: Submission, is_in_bulk: bool = False) -> AppliedReference | None:
        """`None` if it has no reference, or a free one. Raises `Error` if no node says."""
        if submission.reference is None:
            return None
        actors = (one.account for one in reversed(submission.operations) if isinstance(one, ActAs))
        account, client = next(actors, self._sender), self._evidence().reads
        # A proof takes longer than the payment. A wrong "free" before signing only costs a fee.
        path = api_path("spaces", REFERENCES_SPACE, "records", reference_key(account, submission.reference))
        if is_in_bulk and client.ask(lambda node: node.request(path))[0] == HTTPStatus.NOT_FOUND:
            return None
        try:
            read = client.record if submission.versions else client._record_at_one_node
            return read_reference(read, account, submission.reference)
        except RefusedError as error:
            if not is_absence(error):
                raise
            return None

    def report(self, submission: Submission, first: AppliedReference, repeated: bool = True) -> Outcome:
        place = {"id": first.id, "height": first.height}
        if first.operations_hash != operations_hash(submission.operations):
            message = f"transaction {first.id} at height {first.height} has this reference, and other operations"
            help = "choose another reference only if you mean a further transaction"
            return RefusedError(REFERENCE_USED, message, help, {"status": "failed", "first": place})
        status = read_unproven(TransactionStatus, {**place, "status": "committed", "message": "applied"})
        evidence = self._evidence()
        # The block may be pruned.
        with suppress(Error):
            found = evidence.reads.transaction(first.id)
            status = found if (found.status, found.height) == ("committed", first.height) else status
        evidence.include_in_reads(first.height)
        return replace(status, verified=evidence.is_trusted, repeated=repeated)

    def outcome_of(self, submission: Submission, error: Exception) -> Outcome:
        """The error, unless the reference was applied or may have been."""
        if not isinstance(error, RefusedError | UndecidedError):
            return error
        try:
            first = self.find(submission)
        except Error as problem:
            return _undecided(error, problem.code)
        if first:
            return self.report(submission, first, all(one.id != first.id for one in submission.versions))
        if failure_of(error.code, submission.operations) == REFERENCE_USED:
            return _undecided(error, "behind")
        return error


def _undecided(error: Error, code: str) -> UndecidedError:
    """To call it failed could make the caller pay in another way."""
    if isinstance(error, UndecidedError):
        return error
    message = f"no node says whether another transaction has applied the reference; this attempt got {error.code}"
    if error.code == WRONG_CHAIN:
        return UndecidedError(WRONG_CHAIN, f"{message}: {error.message}", error.help, {"status": "unknown"})
    return UndecidedError(code, message, SEND_AGAIN, {"status": "unknown"})
