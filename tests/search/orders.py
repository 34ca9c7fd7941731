"""The search's own record of what users sent and were told, and its comparison with the chain."""

from collections import Counter
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from certified import Chain
from model import PROGRAM_FAILED, is_approval, own_operations, words_of
from promises import Promise, expect

from tintype import CreateSpace, Operation, Put, Transaction, Transfer

MARKER_SPACE = "labels-"


@dataclass(frozen=True)
class Verdict:
    """One answer about a transaction, in the same form for all clients."""

    status: str
    id: str | None = None
    code: str | None = None
    height: int | None = None
    last_valid: int | None = None

    @classmethod
    def read(cls, answer: Any) -> Verdict:
        """An error without a status has sent nothing, unless it names a transaction."""
        fields = {**answer, **answer.get("error", {})}
        status = fields.get("status") or ("unknown" if fields.get("id") else "failed")
        in_blocks = {"program_failed": PROGRAM_FAILED, "reference_used": "already_approved"}
        code = in_blocks.get(fields.get("code", ""), fields.get("code"))
        height = fields.get("height") if fields.get("id") else None
        return cls(status, fields.get("id"), code, height, fields.get("last_valid"))

    @property
    def is_open(self) -> bool:
        return self.status in ("pending", "unknown")


def content_of(transaction: Transaction) -> tuple[str, tuple[Operation, ...]]:
    return transaction.sender, own_operations(transaction)


@dataclass(eq=False)
class Order:
    """One thing that a user wanted done once."""

    # It has the sender, the operations and the size. Only a client knows the bytes that it signs.
    draft: Transaction
    sent_at: int
    verdict: Verdict = Verdict("unknown")
    # The height of the chain when the verdict came.
    told_at: int = 0
    signed: Transaction | None = None
    # The nodes that answered `pending`, each with the time in Unix milliseconds.
    accepted: dict[str, float] = field(default_factory=dict)

    @property
    def content(self) -> tuple[str, tuple[Operation, ...]]:
        return content_of(self.draft)

    def __str__(self) -> str:
        return f"{self._summary} of {self.draft.sender:.8}, told {self.verdict}"

    @cached_property
    def _summary(self) -> str:
        """Each step describes all orders, and the text of their operations can have megabytes."""
        return f"{self.draft.operations!s:.160}"


@dataclass(frozen=True)
class RowList:
    """The rows that a user wanted done once each, with `tx pay` or `tx import`."""

    sender: str
    label: str
    rows: tuple[Operation, ...]
    # Whether the file has the chain's unit, and a memo for each row.
    is_in_unit: bool = False
    has_memos: bool = False

    def owns(self, transaction: Transaction) -> bool:
        """Only the name of a marker counts. What the marker says is the product's own report."""
        match transaction.operations if transaction.sender == self.sender else ():
            case (CreateSpace(space, ()),):
                return space.startswith(MARKER_SPACE)
            case (Put(space, key), *_):
                return space.startswith(MARKER_SPACE) and key.endswith(f"/{self.label}".encode())
        return False

    def applied(self, chain: Chain) -> Counter[Operation]:
        found = (one.transaction for one in chain.executed.values() if one.effect.outcome == "applied")
        rows = (row for transaction in found if self.owns(transaction) for row in transaction.operations[1:])
        return Counter(row for row in rows if words_of(row) != ["memo"])


class Orders:
    def __init__(self, chain: Chain) -> None:
        self.chain = chain
        self.all: list[Order] = []
        # What was sent on a branch that `testnet load` has abandoned.
        self.abandoned: list[Order] = []
        self.lists: list[RowList] = []
        # The lists whose rows are among the invoices. They own only the claims of their labels.
        self.labels: list[RowList] = []
        # What users have sent under a reference, however often.
        self.invoices: list[Transaction] = []
        # The contents of calls that ended without a block. Their senders would take an equal call for a repeat.
        self.noted: set[tuple[str, tuple[Operation, ...]]] = set()

    def add(self, draft: Transaction) -> Order:
        self.all.append(Order(draft, self.chain.height))
        return self.all[-1]

    def tell(self, order: Order, verdict: Verdict) -> None:
        """Judges what can be judged at once, and keeps the verdict for later steps."""
        self.chain.advance()
        if verdict.height is None:
            self.noted.add(order.content)
        if verdict.height is not None:
            found = self.chain.executed.get(verdict.id or "")
            truth = found and (found.height, found.effect.outcome, found.effect.outcome == "applied")
            said = (verdict.height, verdict.code or "applied", verdict.status == "committed")
            expect(said == truth, Promise.ONCE, f"{verdict}, but the chain has {truth}")
        elif verdict.status == "failed" and verdict.id in self.chain.executed:
            expect(False, Promise.FINAL, f"{verdict}, but a block has it")
        elif verdict.status == "failed" and order.signed and order.accepted and verdict.id == order.signed.id:
            is_dead = self.chain.upcoming().is_dead(order.signed)
            expect(is_dead, Promise.FINAL, f"{verdict}, but a node had accepted it, and a block can still have it")
        elif verdict.is_open and order.signed and verdict.id == order.signed.id and verdict.code != "not_found":
            is_named = verdict.last_valid == order.signed.last_valid
            expect(is_named, Promise.FINAL, f"{verdict} does not name the last valid height")
        expect(verdict.status != "committed" or verdict.height, Promise.ONCE, f"{verdict} names no block")
        if order.verdict.is_open:
            order.verdict, order.told_at = replace(verdict, id=verdict.id or order.verdict.id), self.chain.height

    def judge(self) -> None:
        """Each user's transaction in the chain belongs to one order, and no order has two."""
        executed, owners = self.chain.executed, dict[str, Order]()
        undecided: Counter[tuple[str, tuple[Operation, ...]]] = Counter()
        for order in self.all:
            verdict = order.verdict
            found = executed.get(verdict.id or "")
            if found:
                rival = owners.setdefault(found.transaction.id, order)
                expect(rival is order, Promise.TWO, f"two orders have one transaction: {order}")
                expect(verdict.is_open or verdict.height, Promise.FINAL, f"block {found.height} has {order}")
                is_same = content_of(found.transaction) == order.content
                expect(is_same, Promise.ONCE, f"block {found.height} has other operations than {order}")
            elif verdict.is_open:
                undecided[order.content] += 1
            expect(verdict.height is None or found, Promise.ONCE, f"the chain has lost {order}")
        for id, found in executed.items():
            sender, operations = content = content_of(found.transaction)
            # A sender fills a nonce with an empty payment to itself. Commands sign approvals, and
            # `testnet add` opens the account of its node.
            if id in owners or operations == (Transfer(sender, 0),) or any(map(is_approval, operations)):
                continue
            is_of_list = any(one.owns(found.transaction) for one in self.lists + self.labels)
            if is_of_list or content in map(content_of, self.invoices):
                continue
            undecided[content] -= 1
            if undecided[content] < 0:
                is_back = any(order.content == content for order in self.abandoned)
                had_failed = any(o.content == content and o.verdict.status == "failed" for o in self.all)
                promise = Promise.LOAD if is_back else Promise.FINAL if had_failed else Promise.ONCE
                expect(False, promise, f"nobody has asked for {id} in block {found.height}: {operations!s:.200}")
        for one in self.lists:
            extra = one.applied(self.chain) - Counter(one.rows)
            expect(not extra, Promise.ROW, f"the chain has more than the list {one.label}: {extra}")

    def open(self) -> list[Order]:
        """Those that a node has accepted, and that a later block may have."""
        state = self.chain.upcoming()
        return [order for order in self.all if order.accepted and order.signed and not state.is_dead(order.signed)]

    def may_be_dropped(self, order: Order, until: int) -> bool:
        """Whether a node had a reason to drop it, or one before it, in the blocks up to `until`."""
        states = [self.chain.upcoming(height) for height in range(min(order.sent_at, until), until + 1)]
        for other in self.all:
            tx, found = other.signed or other.draft, self.chain.executed.get(other.verdict.id or "")
            is_before = not other.signed or not order.signed or tx.nonce <= order.signed.nonce
            if tx.sender == order.draft.sender and is_before and (other.accepted or other.verdict.is_open):
                waited = (s for s in states if s.height > other.sent_at and not (found and found.height < s.height))
                if any(not (s.can_pay(tx) and s.has_right_key(tx)) or tx.last_valid < s.height for s in waited):
                    return True
        return False

    def go_back(self, height: int) -> None:
        """What users were told after this height is undone, so it can take effect again or not."""
        for order in self.all:
            if order.told_at > height and (order.verdict.height or order.told_at) > height:
                order.verdict, order.told_at = Verdict("unknown", order.verdict.id), height
            order.sent_at = min(order.sent_at, height)
