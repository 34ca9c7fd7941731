"""The statement of an account: its balance before a period, each movement, and its balance after.

The lines are the word of one node. The balances are proven where that node still has their states,
and then the lines must add up to their difference. Otherwise the period is extended to the latest
state, and the balances are computed back from there.
"""

import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date
from itertools import pairwise
from typing import NamedTuple

from .age import AgeLimit
from .closing import pause
from .errors import Error, NotVerifiedError, RefusedError, error_from
from .floor import CATCH_UP_SECONDS
from .genesis import Genesis, GenesisBalances
from .history import FURTHER_NODE_SECONDS, INDEX_POLL_SECONDS, Heights, gaps_text, incomplete, merged, position
from .light import Checkpoint
from .marks import read_light_block
from .moments import checked_moment, end_ms
from .movements import MovementsPage, PlacedMovement
from .node import REQUEST_SECONDS, Node, api_path
from .proof_checker import ProofChecker, read_unproven

Moment = int | str | date | None

# The lines of a statement are all in memory.
LINES_MAX = 1_000_000


@dataclass(frozen=True)
class StatementLine(PlacedMovement):
    change: int
    """What it adds to the balance."""
    balance: int | None
    """The balance after it, unless lines are missing."""
    memo: str | None = None
    reference: str | None = None


@dataclass(frozen=True)
class ProvenParts:
    opening: bool
    closing: bool
    """False while no certified block is after the time `until`, because the statement can still grow."""
    sum: bool
    """Whether the lines add up to the difference of two proven balances."""


@dataclass(frozen=True)
class Statement:
    """The balance of an account before and after the heights from `since` to `until`, and each change."""

    address: str
    since: int
    until: int
    opening: int | None
    """The balance before `since`. `None` if it is neither proven nor can be computed."""
    lines: tuple[StatementLine, ...]
    """Oldest first."""
    closing: int | None
    """The balance after `until`. `None` like `opening`."""
    complete: bool
    """Whether both balances and all lines are known. False while no block is after the time `until`."""
    missing: tuple[Heights, ...]
    """The first and last height of each run of blocks of which lines may be missing. They can be after
    the period, if the closing balance had to be computed from them."""
    unexplained: int | None
    """What the missing lines add up to, if both balances are known."""
    proven: ProvenParts
    closed: bool = False
    """Whether no later block can add a line: `until` was a height, or a certified block is after it."""


class _Anchor(NamedTuple):
    """A balance, as a state has it."""

    height: int
    balance: int
    is_proven: bool
    time: int | None = None
    """The time of its block, if it has one."""


@dataclass
class _Listed:
    """What a node lists from the start of the period up to the state of the closing anchor."""

    movements: list[PlacedMovement] = field(default_factory=list)
    """Those of the period, newest first."""
    later: int = 0
    """The sum of the changes after the period."""
    missing: tuple[Heights, ...] = ()


class StatementReader:
    """Reads the statement of one account and period."""

    def __init__(self, checker: ProofChecker, age: AgeLimit, address: str, since: Moment, until: Moment) -> None:
        self._age = age
        self._checker = checker
        self._address = address
        self._since, self._until = checked_moment(since, "since"), checked_moment(until, "until")

    def read(self, first: Node, others: Sequence[Node], floor: int) -> Statement:
        """Asks `others` if the first node lacks a part, and returns the statement that lacks the fewest
        heights. One that ends earlier than the first counts only if it reaches `floor`."""
        best = self._of_node(first, REQUEST_SECONDS)
        lowest = min(best.until, floor)
        for node in others:
            if best.complete:
                break
            with suppress(Error):
                found = self._of_node(node, FURTHER_NODE_SECONDS)
                if found.until >= lowest and (found.complete or _lacking(found) < _lacking(best)):
                    best = found
        return best

    def check_complete(self, statement: Statement) -> None:
        """Raises `incomplete`. A period that is still running needs its lines only up to the present."""
        if statement.missing:
            why = f"all movements of the blocks {gaps_text(statement.missing)}"
            remedy = "add a node that has executed these blocks, begin after them, or use `tintype mirror`"
        elif statement.complete or (end_ms(self._until) or 0) > time.time() * 1000:
            return
        else:
            why, remedy = "a block after the period, so they may be behind", "leave out `until`, or ask again later"
        raise incomplete(f"the statement is incomplete: no node that was asked has {why}", remedy, statement.missing)

    def _of_node(self, node: Node, first_seconds: float) -> Statement:
        # No transaction is before this position, so the answer has only the heights.
        period = self._page(node, self._since, self._until, "0-0", first_seconds)
        since, until, before = period.since, period.until, max(period.since - 1, 0)
        for asked, got in ((self._since or 1, since), (self._until, until)):
            if isinstance(asked, int) and asked != got:
                raise _invalid("it is for other heights than requested")
        last = self._kept_balance(node, until) or self._balance(node, None)
        first = self._kept_balance(node, before)
        if before > until or last.height < until:
            raise _invalid("its period does not fit its states")
        found = _add_up(self._address, (since, until), self._list(node, since, until, last.height), first, last)
        end = end_ms(self._until)
        closed = self._until is not None and (end is None or self._has_passed(node, until, end))
        if not closed:
            self._age.check(node, last.height, last.time)
        if not closed and since > until and end_ms(self._since) is not None:
            # The period has not begun.
            found = replace(found, proven=replace(found.proven, opening=False, closing=False, sum=False))
        if closed or end is None:
            return replace(found, closed=closed)
        # The balance at that time is not known yet.
        return replace(found, complete=False, proven=replace(found.proven, closing=False))

    def _has_passed(self, node: Node, last: int, end: int) -> bool:
        """Whether `last` is the last block before the time `end`, as the next certified block shows."""
        if last > 0 and self._checker.block_time(read_light_block(node, last), last) >= end:
            raise _invalid("it is for another period than requested")
        try:
            return self._checker.block_time(read_light_block(node, last + 1), last + 1) >= end
        except Error as error:
            if error.code not in ("not_found", "future_height"):
                raise
            return False

    def _page(
        self,
        node: Node,
        since: int | str | None,
        until: int | str | None,
        before: str | None = None,
        seconds: float = REQUEST_SECONDS,
    ) -> MovementsPage:
        path = api_path("accounts", self._address, "movements", since=since, until=until, before=before)
        return read_unproven(MovementsPage, node.get(path, seconds))

    def _kept_balance(self, node: Node, height: int) -> _Anchor | None:
        """`None` if the node no longer has the state, or if it is before the checkpoint."""
        trust = self._checker.trust
        if height == 0:
            own = trust if isinstance(trust, Genesis) else None
            genesis = own or read_unproven(GenesisBalances, node.get(api_path("genesis")))
            balance = next((one.balance for one in genesis.accounts if one.address == self._address), 0)
            return None if genesis.continues else _Anchor(0, balance, own is not None)
        if isinstance(trust, Checkpoint) and height < trust.height:
            return None
        try:
            return self._balance(node, height)
        except Error as error:
            if error.code not in ("pruned", "unverified"):
                raise
            return None

    def _balance(self, node: Node, height: int | None) -> _Anchor:
        status, document = node.request(api_path("accounts", self._address, height=height, proof="true"))
        if not isinstance(document, dict):
            raise error_from(document, status)
        state = self._checker.source(document, status)
        if height not in (None, state.height):
            raise _invalid("it is for another height than requested")
        made_at = state.header.time if state.header and state.certificate else None
        try:
            account = self._checker.account(document, self._address)
        except RefusedError as absent:
            return _Anchor(state.height, 0, absent.details["verified"], made_at)
        return _Anchor(state.height, account.balance, account.verified, made_at)

    def _list(self, node: Node, since: int, until: int, top: int) -> _Listed:
        deadline = time.monotonic() + CATCH_UP_SECONDS
        page = self._page(node, since, top)
        # Under load, the index of a history lags behind the blocks.
        while page.missing and page.missing[-1].to == top and time.monotonic() < deadline:
            pause(INDEX_POLL_SECONDS)
            page = self._page(node, since, top)
        listed, below = _Listed(), (top + 1, 0)
        while True:
            gaps = [(max(gap.from_, since), min(gap.to, top)) for gap in page.missing]
            listed.missing = merged([*listed.missing, *gaps])
            places = [(one.height, one.index) for one in page.movements]
            if any(newer < older for newer, older in pairwise(places)) or not all(
                (since, 0) <= place < below for place in places
            ):
                raise _invalid("its movements are out of order")
            listed.later += sum(one.change_of(self._address) for one in page.movements if one.height > until)
            listed.movements += (one for one in page.movements if one.height <= until)
            if len(listed.movements) > LINES_MAX:
                help = "choose a shorter period, or use `tintype mirror`"
                raise RefusedError("too_large", f"the statement has more than {LINES_MAX} lines", help)
            if page.next is None:
                return listed
            # Positions must fall, or a faulty node could keep this loop running for ever.
            if not (since, 0) <= position(page.next) < below:
                raise _invalid("its pages are out of order")
            below, page = position(page.next), self._page(node, since, top, page.next)


def _add_up(address: str, period: Heights, listed: _Listed, first: _Anchor | None, last: _Anchor) -> Statement:
    since, until = period
    total = sum(one.change_of(address) for one in listed.movements)
    has_lines = all(start > until for start, _ in listed.missing)
    has_later = all(end <= until for _, end in listed.missing)
    forward = first.balance + total if first and has_lines else None
    closing = last.balance - listed.later if has_later else forward
    opening = first.balance if first else closing - total if has_lines and closing is not None else None
    lines, balance = [], opening if has_lines else None
    for movement in reversed(listed.movements):
        change = movement.change_of(address)
        balance = None if balance is None else balance + change
        lines.append(StatementLine(**vars(movement), change=change, balance=balance))
    balances = (opening, closing, *(line.balance for line in lines))
    if forward not in (None, closing) or not all(one is None or 0 <= one < 1 << 64 for one in balances):
        raise _invalid("its movements do not add up to the account's balances")
    complete = has_lines and closing is not None
    is_opening_proven = first is not None and first.is_proven
    return Statement(
        address=address,
        since=since,
        until=until,
        opening=opening,
        lines=tuple(lines),
        closing=closing,
        complete=complete,
        missing=() if complete else listed.missing,
        unexplained=None if opening is None or closing is None else closing - opening - total,
        proven=ProvenParts(
            opening=is_opening_proven,
            closing=last.is_proven and last.height == until,
            sum=is_opening_proven and last.is_proven and not listed.missing,
        ),
    )


def _lacking(statement: Statement) -> tuple[bool, int, int]:
    return not statement.closed, sum(last - first + 1 for first, last in statement.missing), -statement.until


def _invalid(why: str) -> NotVerifiedError:
    return NotVerifiedError("verification_failed", f"the answer is invalid: {why}", "ask another node")
