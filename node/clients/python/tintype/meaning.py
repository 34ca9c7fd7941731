"""What an operation means, which role a transaction has, and why one has failed.

In a block, operations on programs and newer approvals are a `Put` without a space, and a failed
program has the outcome of an unsound change (`docs/formats-programs.md`). Only this module knows that.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple

from .transactions import Approve, ChangeValidator, Operation, Put, ReportWaiting, Transaction

PROGRAM_FAILED = "program_failed"
FAILED_OUTCOME = "unsound_change"
NAME = "[A-Za-z0-9][A-Za-z0-9._-]{0,63}"
METHOD = "[A-Za-z0-9_]{1,64}"
_PROGRAM_KEY = re.compile(f"(deploy|renounce)/({NAME})|call/({NAME})/({METHOD})/([0-9]{{1,20}})")


@dataclass(frozen=True)
class Deploy:
    kind: ClassVar[str] = "deploy"
    program: str
    code_hash: str
    """The SHA-256 of the code."""
    code_bytes: int


class Call(NamedTuple):
    program: str
    method: str
    arguments: Any
    """`None` if there are none, and bytes if they are not JSON."""
    amount: int

    @property
    def kind(self) -> str:
        return "call"


@dataclass(frozen=True)
class Renounce:
    kind: ClassVar[str] = "renounce"
    program: str


@dataclass(frozen=True)
class ApproveValidator:
    kind: ClassVar[str] = "approve_validator"
    public_key: str
    power: int
    """0 removes the validator."""
    name: str | None = None
    replaces: str | None = None
    """The key that leaves the validators in the same step."""


@dataclass(frozen=True)
class ApproveFees:
    kind: ClassVar[str] = "approve_fees"
    per_kib: int
    per_million_fuel: int
    collector: str


@dataclass(frozen=True)
class ApproveProtocol:
    kind: ClassVar[str] = "approve_protocol"
    version: int


@dataclass(frozen=True)
class ReceiptsPage:
    kind: ClassVar[str] = "receipts"
    json: bytes


ProgramAction = Deploy | Call | Renounce
Action = ProgramAction | ApproveValidator | ApproveFees | ApproveProtocol | ReceiptsPage


def action_of(operation: Operation) -> Action | None:
    """An operation on a program or an approval, decoded. `None` for transfers, records and the like."""
    match operation:
        case Approve(ChangeValidator(public_key, power)):
            return ApproveValidator(public_key, power)
        case Put("", key, value):
            try:
                return _decode(key.decode(), value)
            except (TypeError, ValueError, RecursionError):
                return None
    return None


def _decode(key: str, value: bytes) -> Action | None:
    match key:
        case "receipts":
            return ReceiptsPage(value)
        case "upgrade":
            return ApproveProtocol(int(value))
        case "validator":
            return ApproveValidator(**json.loads(value))
        case "fees":
            return ApproveFees(**json.loads(value))
    found = _PROGRAM_KEY.fullmatch(key)
    if not found:
        return None
    if found[1] == "deploy":
        return Deploy(found[2], hashlib.sha256(value).hexdigest(), len(value))
    if found[1] == "renounce":
        return Renounce(found[2])
    try:
        arguments = json.loads(value) if value else None
    except (ValueError, RecursionError):
        arguments = value
    return Call(found[3], found[4], arguments, int(found[5]))


def program_put(value: bytes, *words: object) -> Put:
    """The put for a verb, a program and what else the verb takes. The caller checks these words."""
    return Put("", "/".join(map(str, words)).encode(), value)


def call_of(operation: Operation) -> Call | None:
    """Reads what `call` has made. `None` for any other operation."""
    action = action_of(operation)
    return action if isinstance(action, Call) else None


def actions_of(operations: Iterable[Operation]) -> tuple[Action, ...]:
    return tuple(action for action in map(action_of, operations) if action is not None)


def programs_of(operations: Iterable[Operation]) -> set[str]:
    """The programs that these operations deploy, call or renounce."""
    return {action.program for action in map(action_of, operations) if isinstance(action, ProgramAction)}


def uses_programs(operations: Iterable[Operation]) -> bool:
    """Whether a transaction with these operations has a receipt."""
    return bool(programs_of(operations))


def role_of(transaction: Transaction) -> str:
    match [action_of(operation) or operation for operation in transaction.operations]:
        case [ReportWaiting()]:
            return "report"
        case [ReceiptsPage()]:
            return "receipts"
        case [ApproveProtocol()]:
            return "upgrade"
    return "user"


def failure_of(outcome: str, operations: Iterable[Operation]) -> str:
    """The error code for a failed outcome. It is exact, unless a validator has put an unsound change
    into one transaction with an operation on a program. Only the receipt tells these apart."""
    return PROGRAM_FAILED if outcome == FAILED_OUTCOME and uses_programs(operations) else outcome
