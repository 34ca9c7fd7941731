"""What programs did: receipts, and the answers to queries.

A block ends with *pages*: transactions that hold its receipts as JSON. So a verified block proves them.
"""

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from .errors import NotVerifiedError, RefusedError
from .meaning import PROGRAM_FAILED, ReceiptsPage, action_of
from .programs import program_address
from .transactions import Transaction


@dataclass(frozen=True)
class ProgramEvent:
    program: str
    name: str
    data: Any


@dataclass(frozen=True)
class CallResult:
    program: str
    result: Any
    paid: tuple[str, ...]
    """The accounts that it paid."""
    written: tuple[str, ...]
    """The keys of the records that it wrote or deleted."""


@dataclass(frozen=True)
class ProgramError:
    kind: str
    """`refused` by the program itself, `out_of_fuel`, `limit`, `trap`, `not_found`, `invalid_code` or
    `not_the_owner`."""
    message: str

    def refusal(self, fuel: int, details: Mapping[str, Any]) -> RefusedError:
        details = {**details, "code": PROGRAM_FAILED, "kind": self.kind, "fuel": fuel}
        return RefusedError(PROGRAM_FAILED, self.message, "nothing of it has taken effect", details)


@dataclass(frozen=True)
class Receipt:
    """What the programs in a transaction did. Integers in results and events are `int`, also beyond 64 bits."""

    id: str
    height: int
    fuel: int
    fee: int
    calls: tuple[CallResult, ...]
    """One for each call. Empty if the transaction failed."""
    events: tuple[ProgramEvent, ...]
    error: ProgramError | None
    verified: bool
    repeated: bool = False
    """As in `TransactionStatus`."""

    @property
    def result(self) -> Any:
        """What the last call returned."""
        return self.calls[-1].result if self.calls else None

    def is_about(self, account: str | None, space: str | None, key: bytes | None) -> bool:
        """Whether a call paid from or to this account, or changed this record."""
        return any(
            (call.paid and account in (*call.paid, program_address(call.program)))
            or (call.program == space and key in [one.encode() for one in call.written])
            for call in self.calls
        )


@dataclass(frozen=True)
class QueryResult:
    """What a method returns without changing anything. It is the word of a node, so `verified` is false."""

    result: Any
    fuel: int
    events: tuple[ProgramEvent, ...]
    height: int
    verified: bool = False


@dataclass(frozen=True)
class Program:
    name: str
    address: str
    owner: str | None
    """`None` if the code is final."""
    code_hash: str
    """The SHA-256 of the code."""
    code_bytes: int
    height: int
    verified: bool


@contextmanager
def reading() -> Iterator[None]:
    """Converts the errors about JSON of another shape."""
    try:
        yield
    except (AttributeError, LookupError, TypeError, ValueError, RecursionError) as error:
        raise NotVerifiedError("verification_failed", f"the answer is invalid: {error}", "ask another node") from error


def receipt_in(page: Transaction, index: int, id: str, height: int, verified: bool) -> Receipt:
    """The receipt of the transaction `id`, which is at `index` in the same block as the page."""
    with reading():
        match [action_of(operation) for operation in page.operations]:
            case [ReceiptsPage(value)]:
                receipt = _by_index(value).get(index)
            case _:
                receipt = None
        if receipt is None:
            raise ValueError("it names no receipt that is in the transaction's block")
        events = [
            {"program": call["program"], "name": event["name"], "data": _json_or_text(event["data"])}
            for call in receipt["calls"]
            for event in call["events"]
        ]
        calls = [{**call, "result": _json_or_text(call["result"])} for call in receipt["calls"]]
        return receipt_from({**receipt, "id": id, "calls": calls, "events": events}, height, verified)


# The transactions of a block come in order, and hundreds of them can share a page.
@lru_cache(maxsize=1)
def _by_index(page: bytes) -> Mapping[int, Mapping[str, Any]]:
    return {receipt["index"]: receipt for receipt in json.loads(page)}


def receipt_from(document: Mapping[str, Any], height: int, verified: bool = False) -> Receipt:
    """A receipt as the HTTP API shows it."""
    with reading():
        results = _exact(document, "results", [call["result"] for call in document["calls"]])
        calls = tuple(
            CallResult(call["program"], result, tuple(call["paid"]), tuple(call["written"]))
            for call, result in zip(document["calls"], results, strict=True)
        )
        id, fuel, fee = document["id"], document["fuel"], document["fee"]
        return Receipt(id, height, fuel, fee, calls, _events(document), _error(document), verified)


def query_result(document: Mapping[str, Any]) -> QueryResult | RefusedError:
    with reading():
        if error := _error(document):
            return error.refusal(document["fuel"], {"height": int(document["height"]), "verified": False})
        (result,) = _exact(document, "results", [document["result"]])
        return QueryResult(result, document["fuel"], _events(document), int(document["height"]))


def _events(document: Mapping[str, Any]) -> tuple[ProgramEvent, ...]:
    events = document["events"]
    data = _exact(document, "events", [event["data"] for event in events])
    return tuple(ProgramEvent(event["program"], event["name"], one) for event, one in zip(events, data, strict=True))


def _exact(document: Mapping[str, Any], name: str, shown: list[Any]) -> list[Any]:
    """A node shows an integer beyond 64 bits as a string, and then adds the program's own text."""
    texts = document["exact"][name] if document.get("exact") else [None] * len(shown)
    return [one if text is None else _json_or_text(text) for one, text in zip(shown, texts, strict=True)]


def _error(document: Mapping[str, Any]) -> ProgramError | None:
    error = document["error"]
    return ProgramError(error["kind"], error["message"]) if error else None


def _json_or_text(text: str | None) -> Any:
    try:
        return None if text is None else json.loads(text)
    except (ValueError, RecursionError):
        return text
