"""The errors of this package."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any


class Error(Exception):
    """A request failed.

    `code` is stable and meant for programs, `message` says what happened, and `help` says what to do about it.
    `details` has partial results, such as the `id` of a transaction.
    """

    def __init__(self, code: str, message: str, help: str = "", details: Mapping[str, Any] | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.message = message
        self.help = help
        self.details = dict(details or {})

    @property
    def id(self) -> str | None:
        """The id of the transaction that this is about, if it was signed."""
        return self.details.get("id")

    @property
    def failed_operation(self) -> int | None:
        """The position of the operation that failed, from 0, if the node knows it."""
        return self.details.get("failed_operation")

    def __str__(self) -> str:
        return f"{self.message} ({self.code}): {self.help}" if self.help else f"{self.message} ({self.code})"


class InputError(Error, ValueError, TypeError):
    """An argument or a file is wrong (`malformed`, `key_malformed`, `new_address`, `plain_http`). Nothing was signed or
    sent. The message never repeats the value, which may be a secret."""


class UndecidedError(Error):
    """The transaction may be committed, now or later. An identical call of the same sender continues it.

    It can be committed until the height `details["last_valid"]`. If `id` is `None` after a timeout, it is not signed
    yet, but the sender will still sign and send it. If a reference may have been applied, but no node confirms that,
    send again with the same reference.

    The code is `timeout`, `stopped`, or `not_found` if no node proves which transaction used its nonce. It is
    `insufficient_for_fee`, `wrong_key`, `unauthorized` or `forbidden` if a node may have accepted it before.
    """


class RefusedError(Error):
    """The ledger refused the transaction (`insufficient_balance`, `version_mismatch`, ...), or has no such thing
    (`not_found`), or a repeat came late (`already_sent`).

    Also raised if the token is missing or revoked, or a proxy's password is wrong (`unauthorized`), or if the token's
    scope is too small (`forbidden`).
    """


class UnreachableError(Error):
    """No node answers (`unreachable`), is ready, or has the needed height or a recent block (`behind`)."""


class NotVerifiedError(Error):
    """The answer is proven wrong (`verification_failed`) or cannot be verified (`unverified`), or the chain went back
    (`chain_went_back`)."""


class UnreadableEventError(Error):
    def __init__(self, why: str) -> None:
        super().__init__("bad_answer", f"the stream has an unreadable event: {why}", "the node may run another version")


def bad_answer(status: int, message: str, help: str) -> Error:
    """The error for an answer that no node gives. With 5xx, a proxy could not reach the node."""
    return (UnreachableError if status >= 500 else Error)("bad_answer", message, help)


def error_from(document: object, status: int) -> Error:
    """The error in an answer with this HTTP status."""
    error = document.get("error") if isinstance(document, Mapping) else None
    if not isinstance(error, Mapping):
        message = f"the node returned the HTTP status {status} without an error"
        return bad_answer(status, message, "it may run another version")
    kind = UnreachableError if status == 503 else Error if status >= 500 else RefusedError
    code, message, help = (str(error.get(field, "")) for field in ("code", "message", "help"))
    details = {name: value for name, value in error.items() if name not in ("code", "message", "help")}
    searched = details.get("first_height_searched")
    if isinstance(searched, int) and searched > 1:
        details["complete"] = False
    return kind(code, message, help, details)
