"""Picks the payments to one account out of block events."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import zip_longest
from typing import Literal, NamedTuple

from .answers import BlockEvent, TransactionDetail
from .errors import Error, NotVerifiedError
from .events import Start
from .meaning import Call, Memo, Unrecognized, action_of
from .operations import ActAs, Transfer
from .programs import program_address
from .receipts import Receipt
from .stream import Passed


@dataclass(frozen=True)
class Payment:
    """Money that an account has received from another one."""

    kind: Literal["transfer", "payout"]
    """A `payout` is what one program has paid in one transaction."""
    from_: str
    to: str
    amount: int
    reference: str | None
    """That of its transaction. Each payer chooses its own, so two payers can use the same."""
    memo: str | None
    id: str
    """The id of its transaction, which may have further payments."""
    height: int
    index: int
    time: int
    """The time of the block, in milliseconds since the Unix epoch."""
    position: str
    """What to save together with the payment, and to give to `Client.payments` as `after`."""
    verified: bool
    """Always false for a payout: a proof shows that the program has paid the account, but not how much."""


class _Paid(NamedTuple):
    kind: Literal["transfer", "payout"]
    payer: str
    amount: int
    memo: str | None = None


def payments_in(event: BlockEvent, account: str, start: Start, may_believe: bool) -> list[Payment | Passed]:
    """The payments of a block that are after `start`, or else the block's position."""
    if not event.verified and not may_believe:
        message = f"cannot verify the payments of block {event.height}: it is before the trusted block"
        raise NotVerifiedError("unverified", message, "trust the genesis, or an earlier block")
    seen = start.payment if event.height == start.height else None
    receipts = {receipt.id: receipt for receipt in event.receipts}
    payments: list[Payment | Passed] = []
    for detail in event.details:
        if detail.outcome != "applied" or (seen and detail.index < seen[0]):
            continue
        found = (*_transfers(detail, account), *_payouts(detail, receipts.get(detail.id), account))
        for number, (kind, payer, amount, memo) in enumerate(found):
            if amount and (seen is None or (detail.index, number) > seen):
                place = (detail.id, event.height, detail.index, event.time, f"{event.position}:{detail.index}:{number}")
                verified = event.verified and kind == "transfer"
                payments.append(Payment(kind, payer, account, amount, detail.reference, memo, *place, verified))
    return payments or [Passed(event.position)]


def _transfers(detail: TransactionDetail, account: str) -> Iterator[_Paid]:
    payer = detail.transaction.sender
    meant = [action_of(operation) or operation for operation in detail.transaction.operations]
    for operation, following in zip_longest(meant, meant[1:]):
        match operation:
            case Transfer(to, amount):
                pass
            case Call(program=program, amount=amount):
                to = program_address(program)
            case ActAs(payer):
                continue
            case Unrecognized():
                message = f"transaction {detail.id} has an operation of a newer protocol, which may be a payment"
                raise Error("unsupported_protocol", message, "update this library", {"id": detail.id})
            case _:
                continue
        if amount and to == account != payer:
            yield _Paid("transfer", payer, amount, following.text if isinstance(following, Memo) else None)


def _payouts(detail: TransactionDetail, receipt: Receipt | None, account: str) -> Iterator[_Paid]:
    calls = receipt.calls if receipt else ()
    for program in dict.fromkeys(program_address(call.program) for call in calls if account in call.paid):
        if program == account:
            continue
        if detail.movements is None:
            message = f"a program has paid in transaction {detail.id}, but the node does not know how much"
            raise NotVerifiedError("incomplete", message, "add a node that has executed this block", {"id": detail.id})
        paid = (one.amount for one in detail.movements if (one.kind, one.from_, one.to) == ("payout", program, account))
        yield _Paid("payout", program, sum(paid))
