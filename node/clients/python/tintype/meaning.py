"""What an operation means, which role a transaction has, and why one has failed.

In a block, operations on programs, keys and owners, references, memos, salts and newer approvals are
a `Put` without a space. A failed program has the outcome of an unsound change, and a used reference
that of a repeated approval (`docs/internals/formats-programs.md`). Only this module knows that.
"""

import hashlib
import json
import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple, Protocol

from .codec import U64, Hash, encode_as
from .keys import SecretKey
from .operations import ActAs, Approve, ChangeValidator, Operation, Put, ReportWaiting, Transfer

_SIGN_FOR = re.compile(b"for/([0-9a-f]{64})")
PROGRAM_FAILED = "program_failed"
FAILED_OUTCOME = "unsound_change"
REFERENCE_USED = "reference_used"
USED_OUTCOME = "already_approved"
REFERENCES_PROTOCOL = 11
REFERENCES_SPACE = "references-and-the-unit-which-only-the-rules-of-the-chain-can-write"
UNIT_KEY = b"unit"
SALT_BYTES = 16
NAME = "[A-Za-z0-9][A-Za-z0-9._-]{0,63}"
METHOD = "[A-Za-z0-9_]{1,64}"
_PROGRAM_KEY = re.compile(f"(deploy|renounce)/({NAME})|call/({NAME})/({METHOD})/([0-9]{{1,20}})")
_ACCESS_KEY = re.compile(b"key/([0-9a-f]{64})|(space|program)-owner/([0-9a-f]{64})/(.{1,64})", re.DOTALL)
_UNIT = re.compile(b'{"symbol":"([A-Z]{1,12})","decimals":([0-9]|1[0-8])}')
_NETWORK_CHANGE = re.compile(b'"(private|open)"|{"(add|remove)_member":"([0-9a-f]{64})"}')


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


@dataclass(frozen=True)
class Step:
    """A block goes on with a transaction whose programs read too much for one. A later block has it."""

    kind: ClassVar[str] = "step"
    id: str


@dataclass(frozen=True)
class ApproveNetwork:
    kind: ClassVar[str] = "approve_network"
    private: bool


@dataclass(frozen=True)
class ApproveMember:
    kind: ClassVar[str] = "approve_member"
    public_key: str
    member: bool
    """False removes the member."""


@dataclass(frozen=True)
class ReplaceKey:
    kind: ClassVar[str] = "replace_key"
    public_key: str


@dataclass(frozen=True)
class SignFor:
    """Names the sender, because the key that has signed is not its first one."""

    kind: ClassVar[str] = "sign_for"
    account: str


@dataclass(frozen=True)
class SetSpaceOwner:
    kind: ClassVar[str] = "set_space_owner"
    space: str
    owner: str


@dataclass(frozen=True)
class SetProgramOwner:
    kind: ClassVar[str] = "set_program_owner"
    program: str
    owner: str


@dataclass(frozen=True)
class Reference:
    """The chain applies one transaction with this text for the sender's account."""

    kind: ClassVar[str] = "reference"
    text: str


@dataclass(frozen=True)
class Memo:
    """Says what the payment before it is for."""

    kind: ClassVar[str] = "memo"
    text: str


@dataclass(frozen=True)
class Salt:
    """Random bytes, which make the transaction differ from an equal one."""

    kind: ClassVar[str] = "salt"


@dataclass(frozen=True)
class ApproveUnit:
    kind: ClassVar[str] = "approve_unit"
    symbol: str
    decimals: int


@dataclass(frozen=True)
class Unrecognized:
    """An operation of a later protocol. It may have any effect."""

    kind: ClassVar[str] = "unrecognized"


Note = Reference | Memo | Salt
Approval = ApproveValidator | ApproveFees | ApproveProtocol | ApproveUnit | ApproveNetwork | ApproveMember
ProgramAction = Deploy | Call | Renounce
AccessAction = ApproveNetwork | ApproveMember | ReplaceKey | SignFor | SetSpaceOwner | SetProgramOwner
Action = ProgramAction | AccessAction | Approval | Note | ReceiptsPage | Step | Unrecognized


def action_of(operation: Operation) -> Action | None:
    """An operation on a program, a key or an owner, a note, or an approval. `None` for transfers and the like."""
    match operation:
        case Approve(ChangeValidator(public_key, power)):
            return ApproveValidator(public_key, power)
        case Put("", key, value):
            try:
                known = _decode(key.decode(), value) or _decode_access(operation) or _decode_note(operation)
            except (TypeError, ValueError, RecursionError):
                known = None
            return known or Unrecognized()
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
    if re.fullmatch("step/[0-9a-f]{64}", key):
        return Step(key.removeprefix("step/"))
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


def _decode_access(put: Put) -> AccessAction | None:
    """Each of these has only one spelling."""
    if put.if_version is not None:
        return None
    if account := account_named_by(put):
        return SignFor(account)
    if put.key == b"network" and (found := _NETWORK_CHANGE.fullmatch(put.value)):
        if found[1]:
            return ApproveNetwork(found[1] == b"private")
        return ApproveMember(found[3].decode(), found[2] == b"add")
    if put.value or not (found := _ACCESS_KEY.fullmatch(put.key)):
        return None
    if found[1]:
        return ReplaceKey(found[1].decode())
    name, owner = found[4].decode(), found[3].decode()
    return SetSpaceOwner(name, owner) if found[2] == b"space" else SetProgramOwner(name, owner)


def _decode_note(put: Put) -> Note | ApproveUnit | None:
    match put:
        case Put(_, b"reference", text, None):
            return Reference(text.decode())
        case Put(_, b"memo", text, None):
            return Memo(text.decode())
        case Put(_, b"salt", salt, None) if len(salt) == SALT_BYTES:
            return Salt()
        case Put(_, b"unit", value, None):
            return ApproveUnit(*decode_unit(value))
    return None


def decode_unit(value: bytes) -> tuple[str, int]:
    """The symbol and the decimals in an approval or in the unit's record. Raises `ValueError`."""
    if not (found := _UNIT.fullmatch(value)):
        raise ValueError("it is no unit")
    return found[1].decode(), int(found[2])


def program_put(value: bytes, *words: object) -> Put:
    """The put for a verb and what it takes, such as a program. The caller checks these words."""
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


class HasOperations(Protocol):
    @property
    def operations(self) -> tuple[Operation, ...]: ...


def role_of(transaction: HasOperations) -> str:
    match [action_of(operation) or operation for operation in transaction.operations]:
        case [ReportWaiting()]:
            return "report"
        case [ReceiptsPage()]:
            return "receipts"
        case [Step()]:
            return "step"
        case [ApproveProtocol()]:
            return "upgrade"
    return "user"


def failure_of(outcome: str, operations: Iterable[Operation]) -> str:
    """The error code for a failed outcome. It is exact, unless a validator has put an unsound change
    into one transaction with an operation on a program. Only the receipt tells these apart."""
    operations = tuple(operations)
    if Unrecognized() in actions_of(operations):
        return outcome
    if outcome == USED_OUTCOME:
        # With a reference and an approval, the outcome cannot say which was repeated.
        meant = [action_of(one) or one for one in operations]
        has_approval = any(isinstance(one, Approval | Approve) for one in meant)
        return REFERENCE_USED if any(isinstance(one, Reference) for one in meant) and not has_approval else outcome
    return PROGRAM_FAILED if outcome == FAILED_OUTCOME and uses_programs(operations) else outcome


def account_named_by(operation: Operation) -> str | None:
    """The account of the operation that ends each transaction of a replacing key. It has only this spelling."""
    match operation:
        case Put("", key, b"", None) if found := _SIGN_FOR.fullmatch(key):
            return found[1].decode()
    return None


def naming_account(key: SecretKey, operations: tuple[Operation, ...]) -> tuple[Operation, ...]:
    """Adds that operation, if the key needs it and it is not there."""
    account = getattr(key, "signs_for", None)
    if account is None or (operations and account_named_by(operations[-1])):
        return operations
    return (*operations, Put("", f"for/{account}".encode(), b""))


def text_put(note: Reference | Memo) -> Put:
    return Put("", note.kind.encode(), note.text.encode())


def _without(operations: tuple[Operation, ...], *endings: type) -> tuple[Operation, ...]:
    """A transaction can end with a reference, a salt and its account. `endings` has the last first."""
    for kind in endings:
        if operations and isinstance(action_of(operations[-1]), kind):
            operations = operations[:-1]
    return operations


def with_reference(operations: tuple[Operation, ...], text: str) -> tuple[Operation, ...]:
    own = _without(operations, SignFor, Salt)
    return (*own, text_put(Reference(text)), *operations[len(own) :])


def without_salt(operations: tuple[Operation, ...]) -> tuple[Operation, ...]:
    if not operations or not isinstance(operations[-1], Put):
        return operations
    return (*_without(operations, SignFor, Salt), *operations[len(_without(operations, SignFor)) :])


def with_salt(operations: tuple[Operation, ...], salt: bytes) -> tuple[Operation, ...]:
    """Replaces an earlier salt."""
    account = operations[len(_without(operations, SignFor)) :]
    return (*_without(operations, SignFor, Salt), Put("", b"salt", salt), *account)


def reference_in(operations: tuple[Operation, ...]) -> str | None:
    last = actions_of(_without(operations, SignFor, Salt)[-1:])
    return next((one.text for one in last if isinstance(one, Reference)), None)


def memo_in(operations: tuple[Operation, ...]) -> str | None:
    """The memo of the only payment."""
    meant = [action_of(one) or one for one in operations]
    if Unrecognized() in meant:
        return None
    payments = sum(isinstance(one, Transfer) or (isinstance(one, Call) and one.amount > 0) for one in meant)
    return next((one.text for one in meant if isinstance(one, Memo) and payments == 1), None)


def operations_hash(operations: tuple[Operation, ...]) -> str:
    """Covers the operations before the reference. A first `ActAs` is left out, so that a fork recognises a repeat."""
    own = _without(operations, SignFor, Salt, Reference)
    own = own[1:] if own and isinstance(own[0], ActAs) else own
    return hashlib.sha256(b"".join(encode_as(Operation, one) for one in own)).hexdigest()


def reference_key(account: str, text: str) -> bytes:
    """The key of a reference's record in `REFERENCES_SPACE`."""
    return f"{account}/{text}".encode()


@dataclass(frozen=True)
class ReferenceValue:
    id: Hash
    operations_hash: Hash
    paid: U64
    """The sum of the transaction's payments."""
