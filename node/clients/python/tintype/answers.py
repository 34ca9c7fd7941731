"""The answers of the HTTP API.

`height` is that of the state or block that an answer comes from. `verified` says whether its proof and certificate were
checked. The comments name the fields that no proof covers.
"""

from __future__ import annotations

from dataclasses import dataclass, field

from .blocks import Certificate, Header
from .codec import U32, U64, Bytes32, Hash
from .meaning import (
    Action,
    Call,
    ProgramAction,
    SetProgramOwner,
    SetSpaceOwner,
    Unrecognized,
    action_of,
    actions_of,
    failure_of,
    memo_in,
    reference_in,
    role_of,
)
from .movements import Movement
from .operations import ActAs, CreateSpace, Delete, Put, SetWriters, Transfer
from .programs import program_address
from .receipts import Receipt
from .transactions import Transaction


@dataclass(frozen=True)
class Remedy:
    """What an operator can do about a problem. `tintype status` prints the command."""

    kind: str
    action: str
    condition: str | None
    risk: str | None


@dataclass(frozen=True)
class Fault:
    """A fault that `tintype testnet` has injected. The fields of other kinds are empty or `None`."""

    kind: str
    """`partition`, `link` or `diverged`. Later nodes may add kinds."""
    groups: tuple[tuple[str, ...], ...] = ()
    """The groups of a `partition`. Nodes that are not named form one more group."""
    one_way: bool | None = None
    """Whether a `partition` drops only the messages from its first group to all other nodes."""
    nodes: tuple[str, ...] = ()
    """A `link` fault slows the link between two nodes, the links of one, or all links if empty."""
    delay_ms: U64 | None = None
    """The delay of a `link` in each direction."""
    rate_bits_per_second: U64 | None = None
    """The limit of each `link`, or of the whole uplink if `nodes` has one name."""
    node: str | None = None
    """The node that has `diverged`. Only that node lists the fault."""
    account: Hash | None = None
    """The account whose balance was changed on `node`."""


@dataclass(frozen=True)
class Status:
    """The state of a node. Nothing of it is proven."""

    name: str
    version: str
    chain_id: Hash
    chain_name: str
    height: U64
    """The last committed height."""
    earliest_block: U64 | None
    """The height of the first block that the node has."""
    ready: bool
    """Whether the node follows the chain."""
    problems: tuple[str, ...]
    remedies: tuple[Remedy, ...] | None = field(default=None, compare=False)
    """The least harmful first."""
    notices: tuple[str, ...] | None = field(default=None, compare=False)
    """What is worth knowing although nothing is wrong, such as a saturated link."""
    faults: tuple[Fault, ...] | None = field(default=None, compare=False)
    """The active faults. `None` from a node outside a testnet."""


@dataclass(frozen=True)
class Members:
    """Who may connect to the nodes, besides the validators. Nothing of it is proven."""

    private: bool
    """Whether nodes refuse all other peers."""
    members: tuple[Hash, ...]
    """The public keys of the members' nodes."""
    height: U64
    verified: bool
    names: dict[str, str] = field(default_factory=dict, kw_only=True, compare=False)
    """The names that they give themselves, by their keys."""


@dataclass(frozen=True)
class Account:
    address: Hash
    balance: U64
    nonce: U64
    """The number of transactions that the account has made."""
    entries: U64
    """The number of spaces and records that the account owns."""
    deposit: U64
    name: str | None
    """The account's name in the genesis. Not proven."""
    next_nonce: U64 | None
    """The nonce for the next transaction, after those that wait on this node. Not proven, and not in lists."""
    height: U64
    verified: bool


@dataclass(frozen=True)
class Space:
    space: str
    owner: Hash
    writers: tuple[Hash, ...]
    """The accounts that may write besides the owner."""
    changes: U64
    """The number of changes so far."""
    deposit: U64
    records: U64
    """The number of records. Not proven: `Client.records` proves them."""
    height: U64
    verified: bool


@dataclass(frozen=True)
class Record:
    space: str
    key: bytes
    value: bytes
    version: U64
    writer: Hash
    written_at: U64
    """The height of the block that wrote the record."""
    deposit: U64
    height: U64
    verified: bool


@dataclass(frozen=True)
class TransactionDetail:
    """A transaction in a block."""

    id: Hash
    height: U64
    index: U32
    """Its position in the block, from 0."""
    time: U64
    """The time of the block, in milliseconds since the Unix epoch."""
    outcome: str
    """`applied`, or why the transaction failed."""
    transaction: Transaction
    verified: bool = field(default=False, kw_only=True)
    """Whether its block proves this."""
    # One node may know these and another not, and it is the same transaction.
    movements: tuple[Movement, ...] | None = field(default=None, compare=False)
    """Each change of a balance, in order. Not proven, and `None` if the node does not know them."""
    fee: U64 | None = field(default=None, compare=False)
    """What the sender paid for bytes and fuel. Not proven, and `None` like `movements`."""

    def __post_init__(self) -> None:
        if self.transaction.id != self.id:
            raise ValueError("the transaction has another id")

    @property
    def role(self) -> str:
        """`user`, `report` of a node, page of `receipts`, `step` of a long transaction, or approval of an `upgrade`."""
        return role_of(self.transaction)

    @property
    def actions(self) -> tuple[Action, ...]:
        """Its operations on programs, keys and owners and its approvals, decoded and in order."""
        return actions_of(self.transaction.operations)

    @property
    def reference(self) -> str | None:
        return reference_in(self.transaction.operations)

    @property
    def memo(self) -> str | None:
        """What its payment is for, if it has a single one. Each memo is also among `actions`."""
        return memo_in(self.transaction.operations)

    @property
    def failure(self) -> str | None:
        """The error code, such as `program_failed`. `None` if it was applied."""
        return None if self.outcome == "applied" else failure_of(self.outcome, self.transaction.operations)

    def is_about(self, account: str | None, space: str | None, key: bytes | None) -> bool:
        """Whether this belongs to the history of an account, a space or a record. Only its receipt shows what a
        program has paid and written."""
        if self.transaction.sender == account:
            return True
        if self.outcome != "applied":
            return False
        for operation in self.transaction.operations:
            if isinstance(action := action_of(operation), ProgramAction):
                is_free = isinstance(action, Call) and action.amount == 0
                is_paid = not is_free and program_address(action.program) == account
                if is_paid or (action.program == space and key is None):
                    return True
            match action:
                case Unrecognized():
                    return True
                case SetSpaceOwner(name, owner) | SetProgramOwner(name, owner):
                    if owner == account or (name == space and key is None):
                        return True
            match operation:
                case Transfer(to=subject) | ActAs(account=subject):
                    if subject == account:
                        return True
                case CreateSpace(space=subject) | SetWriters(space=subject):
                    if subject == space and key is None:
                        return True
                case Put(space=subject, key=changed) | Delete(space=subject, key=changed):
                    if subject == space and key in (None, changed):
                        return True
        return False


@dataclass(frozen=True)
class BlockEvent:
    """A block that became final."""

    height: U64
    round: U32
    hash: Hash
    state_root: Hash
    proposer: Hash
    time: U64
    transactions: U64
    """The number of transactions in the block. Not proven if a filter matches none."""
    reports: U64
    """How many of these are reports of nodes, pages of receipts or steps. No client has sent them. Not proven."""
    transaction_ids: tuple[Hash, ...]
    """The ids of the transactions. With a filter, only of those that match it."""
    details: tuple[TransactionDetail, ...]
    """The transactions themselves. Empty without a filter, unless they were requested."""
    receipts: tuple[Receipt, ...] = field(default=(), kw_only=True)
    """What the programs in `details` did, with their events."""
    verified: bool = field(default=False, kw_only=True)
    """Whether the block, its `details` and its `receipts` are proven. With a filter, a node could omit some."""

    @property
    def sent_transactions(self) -> int:
        """The number of transactions that somebody has sent. Not proven."""
        return self.transactions - self.reports

    @property
    def position(self) -> str:
        """What to save, and to give to `Client.events` as `after`."""
        return f"{self.height}:{self.hash}:{self.time}"


@dataclass(frozen=True)
class Block:
    height: U64
    hash: Hash
    parent: Hash
    time: U64
    round: U32
    proposer: Hash
    state_root: Hash
    transactions: tuple[Hash, ...]
    """The ids of the transactions, in order."""
    outcomes: tuple[str, ...]
    """For each transaction `applied`, or why it failed."""
    transactions_detail: tuple[TransactionDetail, ...] | None
    """The transactions themselves, if they were requested."""
    header: Header
    certificate: Certificate
    verified: bool

    @property
    def sent_transactions(self) -> int | None:
        """The number of transactions that somebody has sent. Only the details prove it."""
        details = self.transactions_detail
        return None if details is None else sum(one.role not in ("report", "receipts", "step") for one in details)


@dataclass(frozen=True)
class TransactionStatus:
    """What happened to a transaction."""

    id: Hash | None
    status: str
    """`committed`, `failed`, `pending`, or `unknown`: it may be committed, now or later."""
    code: str | None
    """Why it failed, or why its status is unknown."""
    message: str
    help: str | None
    replaced_by: Hash | None
    """The transaction that used the same nonce, if this one failed because of it."""
    height: U64 | None
    """The height of its block. `None` if it is in no block."""
    block_hash: Hash | None
    index: U32 | None
    transaction: Transaction | None
    """The transaction itself, if the node has it."""
    verified: bool
    failed_operation: U32 | None = None
    """The position of the operation that failed, from 0, if the node knows it. Not proven."""
    last_valid: U64 | None = None
    """The last height at which a pending or unknown transaction can be committed."""
    movements: tuple[Movement, ...] | None = field(default=None, compare=False)
    """As in `TransactionDetail`: not proven. A `Sender` does not ask for them, and `Client.transaction` does."""
    fee: U64 | None = field(default=None, compare=False)
    """Not proven, and `None` like `movements`."""
    repeated: bool = field(default=False, kw_only=True)
    """Whether this is the transaction of an earlier call: one with the same reference, or an identical one that
    ended undecided. If no node has the block of a reference any more, `block_hash` and `index` are `None`."""

    def __post_init__(self) -> None:
        if self.transaction is not None and self.transaction.id != self.id:
            raise ValueError("the transaction has another id")

    @property
    def role(self) -> str | None:
        """As in `TransactionDetail`. `None` without `transaction`."""
        return role_of(self.transaction) if self.transaction else None

    @property
    def actions(self) -> tuple[Action, ...] | None:
        """As in `TransactionDetail`. `None` without `transaction`."""
        return actions_of(self.transaction.operations) if self.transaction else None

    @property
    def reference(self) -> str | None:
        """`None` without `transaction`."""
        return reference_in(self.transaction.operations) if self.transaction else None

    @property
    def memo(self) -> str | None:
        """As in `TransactionDetail`. `None` without `transaction`."""
        return memo_in(self.transaction.operations) if self.transaction else None

    @property
    def failure(self) -> str | None:
        """The error code if it has failed, such as `program_failed`."""
        operations = self.transaction.operations if self.transaction else ()
        return failure_of(self.code or "failed", operations) if self.status == "failed" else None


@dataclass(frozen=True)
class UnprovenAccount:
    """The fields of an account that no proof covers."""

    name: str | None
    next_nonce: U64 | None


@dataclass(frozen=True)
class ListedAccounts:
    accounts: tuple[UnprovenAccount, ...]


@dataclass(frozen=True)
class UnprovenSpace:
    """The fields of a space that no proof covers."""

    records: U64


@dataclass(frozen=True)
class ListedSpaces:
    spaces: tuple[UnprovenSpace, ...]


@dataclass(frozen=True)
class HistoryPage:
    """A page of the transactions of an account, a space or a record, newest first. That none is missing is the word of
    the node."""

    transactions: tuple[TransactionDetail, ...]
    next: str | None
    # The page has the transactions of these blocks. A node that has joined lately lacks earlier ones.
    from_height: U64
    to_height: U64


@dataclass(frozen=True)
class StateProof:
    """What proves an answer about the state."""

    height: U64
    state_root: Bytes32
    proof: bytes | None
    header: Header | None
    certificate: Certificate | None
