"""References, memos and the unit. The state has them as records, so their absence is proven, too."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from .answers import Record
from .codec import Address, decode
from .errors import Error, InputError, RefusedError
from .forms import format_address
from .inputs import checked
from .meaning import REFERENCES_SPACE, UNIT_KEY, Memo, ReferenceValue, decode_unit, reference_key, text_put
from .operations import Put
from .receipts import reading

REFERENCE_BYTES_MAX = 128
MEMO_BYTES_MAX = 256
ABSENCE_HELP = "a transaction with this reference may still be pending; repeating that one is safe"

RecordReader = Callable[[str, bytes], Record]


class _NoReference(str):
    """The default of `reference`. A `None` is often an invoice that was not found."""


NO_REFERENCE: str = _NoReference()


@dataclass(frozen=True)
class AppliedReference(ReferenceValue):
    """The transaction that an account has applied under a reference."""

    height: int
    """The height of its block."""
    verified: bool


@dataclass(frozen=True)
class Unit:
    """How people write amounts. With EUR and two decimals, the amount 1250 is 12.50 EUR."""

    symbol: str
    decimals: int
    verified: bool


def memo(text: str) -> Put:
    """The operation that says what the payment before it is for.

    The text has 1 to 256 bytes, and no control characters. It need not be unique, and only the block keeps it.
    """
    return text_put(Memo(_checked_text(text, "a memo", MEMO_BYTES_MAX)))


def checked_reference(text: str | None) -> str:
    if text is None:
        raise InputError("malformed", "the reference is None", "give a text, or leave `reference` out")
    if _checked_text(text, "a reference", REFERENCE_BYTES_MAX).strip(" ") != text:
        raise InputError("malformed", "a reference has no space at either end")
    # Formatting a member of an enum would give its name.
    return text.encode().decode()


def _checked_text(text: str, name: str, bytes_max: int) -> str:
    if not 1 <= len(checked(str, text, name).encode()) <= bytes_max or re.search(r"[\x00-\x1f\x7f-\x9f]", text):
        raise InputError("malformed", f"{name} has 1 to {bytes_max} bytes, and no control characters")
    return text


def is_absence(error: Error) -> bool:
    """Whether the state lacks the entry. A proxy can say `not_found`, too."""
    return error.code == "not_found" and "verified" in error.details


def read_reference(read: RecordReader, account: str, text: str) -> AppliedReference:
    key = reference_key(checked(Address, account, "the account"), checked_reference(text))
    try:
        record = read(REFERENCES_SPACE, key)
    except RefusedError as error:
        if not is_absence(error):
            raise
        message = f"{format_address(account)} has not applied this reference up to height {error.details['height']}"
        raise RefusedError("not_found", message, ABSENCE_HELP, error.details) from None
    with reading():
        value = decode(ReferenceValue, record.value)
    return AppliedReference(**vars(value), height=record.written_at, verified=record.verified)


def read_unit(read: RecordReader) -> Unit | None:
    try:
        record = read(REFERENCES_SPACE, UNIT_KEY)
    except RefusedError as error:
        if not is_absence(error):
            raise
        return None
    with reading():
        return Unit(*decode_unit(record.value), record.verified)
