"""Reads from a chain through several nodes.

The file is long because it is one public class, with a method for each kind of read.
"""

from __future__ import annotations

import copy
import json
import math
import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Protocol, TypeVar
from weakref import WeakSet

from .age import DEFAULT_MAX_AGE_SECONDS, AgeLimit
from .answers import (
    Account,
    Block,
    BlockEvent,
    HistoryPage,
    Members,
    Record,
    Space,
    Status,
    TransactionDetail,
    TransactionStatus,
)
from .block_details import get_detailed_block
from .blocks import LightBlock
from .choice import NodeChoice, newer_nodes
from .codec import U64, Address
from .errors import Error, InputError, NotVerifiedError, RefusedError, error_from
from .events import follow_blocks, mark_after
from .floor import HeightFloor
from .genesis import Genesis
from .history import History, JoinedPage, join_pages, read_despite_pruning, wait_for_index
from .inclusion import get_with_proof
from .inputs import checked, checked_hash, checked_height, checked_key
from .key_range import KeyRange, RecordRange
from .light import Checkpoint
from .marks import BehindError, BlockMark, check_reached, head_from, read_head, read_light_block
from .meaning import programs_of, uses_programs
from .node import Node, api_path, nodes_at, waiting_once
from .operations import Parameters
from .programs import checked_method, checked_name, is_program, program_address, query_arguments
from .proof_checker import HASH_DIGITS_MIN, Document, Page, ProofChecker, ProvenTransaction, checking, read_unproven
from .receipts import Program, QueryResult, Receipt, query_result, reading
from .references import AppliedReference, Unit, is_absence, read_reference, read_unit
from .save_proof import ProofSource, reader_of
from .saved_proof import verify_answer
from .statement import Moment, Statement, StatementReader

T = TypeVar("T")
L = TypeVar("L", Account, Space, Record)
Segments = tuple[str | bytes, ...]

PAGE_ITEMS = 1000
# Each transaction may have a header to verify, and a caller often wants only the newest.
PAGE_TRANSACTIONS = 20
# The first digits of an address. A longer text may be a damaged secret, and nodes repeat it.
ADDRESS_START = re.compile("[0-9a-fA-F]{8,32}")


class _Notes(Protocol):
    """What a sender remembers of calls whose results have not reached their callers."""

    def forget_transaction(self, id: str) -> None: ...


class Client:
    """Reads accounts, spaces, records, blocks and transactions. Many threads can share it.

    If a node does not answer, lacks the data, or its answer cannot be verified, the next one is asked. Later requests
    begin with that one, unless it is behind the others.
    Answers about the latest state never go back in time, also when another node gives them.
    They include what was sent through this client, and have at least the height `min_height`. If no
    node gets there in time, or the newest block is older than `max_age`, the error is `behind`.

    Every answer is verified with its proof, from `trust`. One that is not proven raises `NotVerifiedError`. What does
    not exist raises `RefusedError` with the code `not_found`, which is proven, too.
    """

    def __init__(
        self,
        *urls: str,
        trust: Genesis | Checkpoint | None = None,
        min_height: int | None = None,
        token: str | Mapping[str, str | None] | None = None,
        max_age: float | timedelta = DEFAULT_MAX_AGE_SECONDS,
        unverified: bool = False,
        allow_http: bool = False,
    ) -> None:
        """`urls` are those of nodes of one chain, such as `localhost:26001`. A `USER:PASSWORD@` in one is for its
        proxy. `token` is that of the only node, or has one for each URL. `max_age` is in seconds. Without `trust`,
        reads need `unverified=True`, and then return whatever a node says. A token or a password for an `http://` URL
        of another host needs `allow_http=True`."""
        if not urls:
            raise InputError("malformed", "give the URL of at least one node")
        self._choice = NodeChoice(nodes_at(urls, token, checked(bool, allow_http, "`allow_http`")))
        self.checker = ProofChecker(trust, self._light_block, self._light_block_or_later)
        self._min_height = checked_height(min_height, "min_height") or 0
        self._floor = HeightFloor(self.checker)
        self._age = AgeLimit(max_age, trust)
        self._may_believe = checked(bool, unverified, "`unverified`")
        # The notes of the senders that use this client.
        self._notes: WeakSet[_Notes] = WeakSet()
        # Without trust: what these senders verify with.
        self._of_senders: tuple[str, ProofChecker, HeightFloor] | None = None

    @property
    def nodes(self) -> list[Node]:
        return self._choice.nodes

    @nodes.setter
    def nodes(self, nodes: list[Node]) -> None:
        self._choice.nodes = nodes

    def status(self) -> Status:
        """The status of a node that answers."""
        return self.ask(lambda node: read_unproven(Status, node.get(api_path("status"))))

    def chain_id(self) -> str:
        """The id of the chain, which every signature covers."""
        trust = self.checker.trust
        if isinstance(trust, Genesis):
            return trust.chain_id
        return self.status().chain_id if trust is None else self._without_age_limit().block().header.chain

    def account(self, address: str, *, height: int | None = None, min_height: int | None = None) -> Account:
        address = checked(Address, address, "the address")
        return self._read(partial(self.checker.account, address=address), ("accounts", address), height, min_height)

    def space(self, name: str, *, height: int | None = None, min_height: int | None = None) -> Space:
        return self._read(partial(self.checker.space, name=name), self._space_path(name), height, min_height)

    def record(self, space: str, key: bytes, *, height: int | None = None, min_height: int | None = None) -> Record:
        key = checked_key(key)
        if not key:
            raise self._never_exists("record with an empty key")
        segments = (*self._space_path(space), "records", key)
        return self._read(partial(self.checker.record, space=space, key=key), segments, height, min_height)

    def reference(
        self, account: str, text: str, *, height: int | None = None, min_height: int | None = None
    ) -> AppliedReference:
        """The transaction that an account has applied under a reference. Raises `not_found` if there is none."""
        return read_reference(partial(self.record, height=height, min_height=min_height), account, text)

    def unit(self, *, height: int | None = None, min_height: int | None = None) -> Unit | None:
        """The unit in which people write the chain's amounts, if it has one."""
        return read_unit(partial(self.record, height=height, min_height=min_height))

    def accounts(self, *, height: int | None = None, min_height: int | None = None) -> Iterator[Account]:
        """All accounts at one height, in the order of the hashes of their addresses."""
        return self._list(self.checker.accounts, ("accounts",), height, min_height)

    def spaces(self, *, height: int | None = None, min_height: int | None = None) -> Iterator[Space]:
        """All spaces at one height, in the order of the hashes of their names."""
        return self._list(self.checker.spaces, ("spaces",), height, min_height)

    def records(self, space: str, *, height: int | None = None, min_height: int | None = None) -> Iterator[Record]:
        """All records of a space at one height, in the order of the hashes of their keys."""
        segments = (*self._space_path(space), "records")
        return self._list(partial(self.checker.records, space=space), segments, height, min_height)

    def record_range(
        self,
        space: str,
        *,
        prefix: bytes | None = None,
        from_key: bytes | None = None,
        to_key: bytes | None = None,
        reverse: bool = False,
        limit: int = 100,
        height: int | None = None,
        min_height: int | None = None,
    ) -> RecordRange:
        """Up to `limit` records, at most 1,000, in the order of their keys. Both ends belong to the range."""
        ends = {"prefix": prefix, "from_key": from_key, "to_key": to_key}
        ends = {name: None if key is None else checked_key(key, f"`{name}`") for name, key in ends.items()}
        keys = KeyRange(**ends, reverse=checked(bool, reverse, "`reverse`"))
        query = {**ends, "reverse": "true" if reverse else None, "limit": checked(U64, limit, "`limit`")}
        segments = (*self._space_path(space), "range")
        return self._read(partial(keys.read, self.checker, space), segments, height, min_height, **query)

    def program(self, name: str, *, height: int | None = None, min_height: int | None = None) -> Program:
        """The owner of a program, and the hash of its code."""
        address = program_address(name)
        try:
            record = self.record(f"program/{address}", b"program", height=height, min_height=min_height)
        except RefusedError as error:
            if error.code != "not_found":
                raise
            raise RefusedError("not_found", f"there is no program {name}", "check the name", error.details) from None
        with reading():
            found = json.loads(record.value)
            code = (found["code_hash"], found["code_bytes"])
            return Program(name, address, found["owner"], *code, record.height, record.verified)

    def programs(self, *, height: int | None = None, min_height: int | None = None) -> Iterator[Program]:
        """All programs at one height, in the order of the hashes of their names."""
        spaces = self.spaces(height=height, min_height=min_height)
        return (self.program(one.space, height=one.height) for one in spaces if is_program(one.space, one.owner))

    def query(
        self,
        program: str,
        method: str,
        arguments: object = None,
        *,
        caller: str | None = None,
        min_height: int | None = None,
    ) -> QueryResult:
        """Has a node run a method that only reads. The result is that node's word: `record` proves what it has read."""
        caller = None if caller is None else checked(Address, caller, "the caller")
        segments = ("programs", checked_name(program), "query", checked_method(method))
        path = api_path(*segments, arguments=query_arguments(arguments), caller=caller)

        def read(node: Node, floor: int) -> QueryResult:
            self._current_head(node)
            answer = query_result(node.get(path))
            height = answer.details["height"] if isinstance(answer, Error) else answer.height
            if height < floor:
                raise BehindError.at(node, height, floor)
            if isinstance(answer, Error):
                raise answer
            return answer

        return self._ask_current(read, min_height)

    def receipt(self, id: str, *, min_height: int | None = None) -> Receipt:
        """The result, events and fuel of a transaction with programs. Its block proves them."""

        def receipt_of(status: TransactionStatus, proven: ProvenTransaction | None) -> Receipt:
            if proven is None or (status.transaction and not uses_programs(status.transaction.operations)):
                why = "it is in no block" if proven is None else "it uses no program"
                details = {"id": status.id, "verified": status.verified}
                raise RefusedError("not_found", f"the transaction has no receipt: {why}", "", details)
            return proven.receipt()

        return self._look_up(id, min_height, receipt_of, needs_proof=True)

    def parameters(self, *, height: int | None = None, min_height: int | None = None) -> Parameters:
        return self._read(self.checker.parameters, ("parameters",), height, min_height)

    def members(self, *, min_height: int | None = None) -> Members:
        """Whether the network is private, and its members. This is the word of a node."""

        def read(node: Node, floor: int) -> Members:
            self._current_head(node)
            answer = read_unproven(Members, document := node.get(api_path("members")))
            if answer.height < floor:
                raise BehindError.at(node, answer.height, floor)
            names = document.get("names")
            return replace(answer, names=names if isinstance(names, dict) else {})

        return self._ask_current(read, min_height)

    def block(self, name: int | str = "latest", *, details: bool = False, min_height: int | None = None) -> Block:
        """The block with this height, or with this hash or first digits of a hash. With `details`, also has the
        transactions."""
        name = checked_hash(name, "the block") if isinstance(name, str) else checked(U64, name, "the height")
        self._require_trust()

        def read(node: Node, floor: int) -> Block:
            if isinstance(name, str) and len(name) >= HASH_DIGITS_MIN:
                check_reached(node, floor)
            answer = get_detailed_block(node, name) if details else node.get(api_path("blocks", name))
            block = self.checker.block(answer, name)
            if name == "latest":
                if block.height < floor:
                    raise BehindError.at(node, block.height, floor)
                self._floor.rise(block.height, BlockMark.of(block.header))
                self._age.check(node, block.height, block.time)
            return block

        return self._ask_current(read, min_height)

    def transaction(self, id: str, *, min_height: int | None = None) -> TransactionStatus:
        """What happened to a transaction. This is verified only if it is in a block."""
        return self._look_up(id, min_height, lambda status, _: status, needs_proof=self.checker.trust is not None)

    def _look_up(
        self,
        id: str,
        min_height: int | None,
        result_of: Callable[[TransactionStatus, ProvenTransaction | None], T],
        needs_proof: bool,
    ) -> T:
        id = checked_hash(id, "the id")
        self._require_trust()

        def read(node: Node, floor: int) -> T:
            head, path = head_from(node, floor), api_path("transactions", id)
            try:
                answer = get_with_proof(node, path) if needs_proof else node.get(path)
            except RefusedError as error:
                if error.code == "not_found":
                    self._age.check(node, head.height, head.block_time)
                raise
            status = read_unproven(TransactionStatus, answer)
            if not (status.id or "").startswith(id):
                raise NotVerifiedError(
                    "verification_failed", f"{node.url} answered about another transaction", "ask another node"
                )
            if not needs_proof or (status.height is None and status.status != "committed"):
                return result_of(status, None)
            proven = self.checker.included(answer, id)
            result = result_of(proven.status, proven)
            for notes in list(self._notes) if proven.status.verified else ():
                notes.forget_transaction(proven.status.id or "")
            return result

        return self._ask_current(read, min_height)

    def history(
        self,
        *,
        account: str | None = None,
        space: str | None = None,
        key: bytes | None = None,
        past: bool = True,
        failed: bool = False,
        min_height: int | None = None,
        allow_incomplete: bool = False,
    ) -> History:
        """The transactions of an account, or those that changed a space or one of its records, newest first.

        What one node lacks comes from the others. If the iteration reaches blocks that no node has searched, it raises
        `incomplete`, unless `allow_incomplete` is set. Each transaction is verified with its path. Only those before a
        `Checkpoint` cannot be, and have `verified=False`. That no transaction is missing is the word of a node. `past`
        includes the chains that this one continues. With only `space`, `failed` adds the failed calls of its program.
        """
        if isinstance(account, str) and ADDRESS_START.fullmatch(account):
            entry = api_path("accounts", account)
            found = self._ask_current(lambda node, _: node.get(entry), min_height).get("address")
            if not isinstance(found, str) or not found.startswith(account.lower()):
                raise NotVerifiedError("verification_failed", "the answer is about another account", "ask another node")
            account = found
        account, space, key = _checked_subject(account, space, key)
        of: list[str | bytes] = ["accounts", account] if account is not None else ["spaces", space or ""]
        if key is not None:
            of += ["records", key]
        self._require_trust()

        def relevant(detail: TransactionDetail, receipt: Callable[[], Receipt]) -> TransactionDetail:
            is_about = not detail.verified or detail.is_about(account, space, key)
            is_about |= failed and key is None and space in programs_of(detail.transaction.operations)
            if not is_about and uses_programs(detail.transaction.operations):
                is_about = receipt().is_about(account, space, key)
            if not is_about:
                raise NotVerifiedError(
                    "verification_failed", f"transaction {detail.id} belongs to another history", "ask another node"
                )
            return detail

        def read_from(node: Node, before: str | None, floor: int = 0) -> HistoryPage:
            wanted = {"past": "true" if past else None, "failed": "true" if failed else None}
            path = api_path(*of, "transactions", before=before, limit=PAGE_TRANSACTIONS, **wanted)
            is_believed = self.checker.trust is None
            page = read_unproven(HistoryPage, answer := node.get(path) if is_believed else get_with_proof(node, path))
            if page.to_height < floor:
                raise BehindError.at(node, page.to_height, floor)
            if is_believed:
                return page
            return replace(
                page, transactions=tuple(relevant(*item) for item in self.checker.history_page(page, answer))
            )

        def read_page(before: str | None) -> HistoryPage:
            def read(node: Node, floor: int) -> HistoryPage:
                # The index of a history can lag behind the node's blocks.
                head = self._current_head(node).height if before is None else 0

                def join() -> JoinedPage:
                    first = read_despite_pruning(partial(read_from, floor=floor), node, before)
                    return join_pages(first, before, head, [one for one in self.nodes if one is not node], read_from)

                return join() if allow_incomplete else wait_for_index(join, head)

            return self._ask_current(read, min_height)

        return History(read_page, allow_incomplete)

    def statement(
        self,
        account: str,
        since: Moment = None,
        until: Moment = None,
        *,
        min_height: int | None = None,
        allow_incomplete: bool = False,
    ) -> Statement:
        """The balance of an account before and after a period, and each change. Both ends are included.

        An end is a height, a `date` in UTC, a `datetime` (local time if it has no zone), or a text such as
        `2026-03` or `2026-03-31T18:00+02:00`. If a node lacks a part, the others are asked. If none has
        all of it, this raises `incomplete`, unless `allow_incomplete` is set. Lines that contradict the balances
        raise `verification_failed`, and more than a million raise `too_large`.
        """
        reader = StatementReader(self.checker, self._age, checked(Address, account, "the account"), since, until)
        self._require_trust()

        def read(node: Node, floor: int) -> Statement:
            check_reached(node, floor)
            return reader.read(node, [one for one in self.nodes if one is not node], floor)

        statement = self._ask_current(read, min_height)
        if not allow_incomplete:
            reader.check_complete(statement)
        return statement

    def save_proof(
        self,
        *,
        transaction: str | None = None,
        block: int | str | None = None,
        account: str | None = None,
        reference: str | None = None,
        space: str | None = None,
        key: bytes | None = None,
        validators: bool = False,
        parameters: bool = False,
        height: int | None = None,
        min_height: int | None = None,
    ) -> str:
        """The text of a file that `verify_answer` and `tintype verify answer` verify without any node.

        Name one subject: `reference` goes with `account`, and `key` with `space`. For an entry that does
        not exist, the text proves the absence. A transaction and a block take no `height`.
        """
        entry = {"account": account, "reference": reference, "space": space, "key": key}
        lists = {"validators": validators, "parameters": parameters}
        read_document = reader_of({"transaction": transaction, "block": block, **entry, **lists})
        height, trust = checked_height(height, "height"), self.checker.trust
        if height is not None and (transaction, block) != (None, None):
            raise InputError("malformed", "a transaction and a block take no `height`")
        self._require_trust()
        is_latest = height is None and transaction is None and block in (None, "latest")

        def read(node: Node, floor: int) -> str:
            # Without the trusted genesis, the node's own only selects the headers.
            genesis = trust if isinstance(trust, Genesis) else _read_genesis(node)
            source = ProofSource(node, genesis, height)
            with reading(), checking():
                text = source.text_of(read_document(source))
            proof = verify_answer(text, genesis)
            if height not in (None, proof.height):
                message = f"{node.url} answered for another height than requested"
                raise NotVerifiedError("verification_failed", message, "ask another node")
            if is_latest and proof.height < floor:
                raise BehindError.at(node, proof.height, floor)
            if isinstance(trust, Checkpoint) and self.block(proof.height).hash != proof.block_hash:
                raise NotVerifiedError("verification_failed", f"{node.url} runs another chain", "ask another node")
            if is_latest:
                self._age.check(node, proof.height, proof.time)
            return text

        return self._ask_current(read, min_height)

    def events(
        self,
        *,
        start: int | None = None,
        after: BlockEvent | str | None = None,
        account: str | None = None,
        space: str | None = None,
        key_prefix: bytes | None = None,
        details: bool = False,
        failed: bool = False,
    ) -> Iterator[BlockEvent]:
        """Follows the chain: yields each block from the height `start` on, or from the next one on, without a gap or a
        repeat.

        With `account` or `space`, only blocks with transactions that involve this account, or change this space, and
        only these transactions. `key_prefix` narrows a space to records whose keys begin with it. `details` adds the
        transactions themselves, which filtered events always have. `failed` adds the failed calls of the program
        that owns `space`.

        The iterator raises `NotVerifiedError` with the code `chain_went_back` if a block that it
        has passed is not in the chain any more. `after`, an earlier event or its `position`, continues
        a stream with this check. `start` only warns, with `BlocksUndoneWarning`.
        """
        account, space, key_prefix = _checked_subject(account, space, key_prefix)
        query = {"account": account, "space": space, "key": key_prefix, "details": "true" if details else None}
        query["failed"] = "true" if failed else None
        if after is not None:
            last = mark_after(after, start)
            return follow_blocks(self.nodes, last.height + 1, query, last)
        if start is not None:
            return follow_blocks(self.nodes, checked(U64, start, "`start`"), query)
        head = self._ask_current(head_from)
        return follow_blocks(self.nodes, head.height + 1, query, head)

    def ask(self, request: Callable[[Node], T]) -> T:
        """Returns the answer of the first node that has one."""
        return self._choice.ask(request)

    def advance_to(self, height: int) -> None:
        """From now on, answers about the latest state have at least this height."""
        self._floor.rise(checked(U64, height, "the height"))

    def _for_sender(self, chain: str) -> Client:
        """This client without an age limit. If it has no trust, the result trusts the genesis with this chain id."""

        def read(node: Node) -> Genesis:
            if (genesis := _read_genesis(node)).chain_id != chain:
                raise NotVerifiedError("verification_failed", f"{node.url} runs another chain", "ask another node")
            return genesis

        own = self._without_age_limit()
        if self.checker.trust is None:
            known = self._of_senders
            if known is None or known[0] != chain:
                checker = ProofChecker(self.ask(read), self._light_block, self._light_block_or_later)
                known = self._of_senders = chain, checker, HeightFloor(checker)
            _, own.checker, own._floor = known
        return own

    def _without_age_limit(self) -> Client:
        own = copy.copy(self)
        own._age, own._notes = AgeLimit(math.inf, None), WeakSet()
        return own

    def _require_trust(self) -> None:
        if self.checker.trust is None and not self._may_believe:
            help = (
                "create the client with `trust=tintype.Genesis.load(path)` and the chain's genesis.json from a source "
                "that you trust, or with `unverified=True` to believe the nodes"
            )
            raise NotVerifiedError("unverified", "cannot verify answers: the client has no root of trust", help)

    def _current_head(self, node: Node) -> BlockMark:
        """Comes before an answer that has no header. Like that answer, the head is the node's word."""
        head = read_head(node)
        self._age.check(node, head.height, head.block_time)
        return head

    def _ask_current(self, request: Callable[[Node, int], T], min_height: int | None = None) -> T:
        lowest = max(self._min_height, checked_height(min_height, "min_height") or 0)
        self._choice.prefer_current()
        return self._floor.wait_for(self.ask, request, lowest)

    @waiting_once()
    def _ask_one(self, node: Node, request: Callable[[Node, int], T], min_height: int) -> T:
        """Waits for this node to reach `min_height`, and asks no other."""
        return self._floor.wait_for(lambda attempt: attempt(node), request, min_height)

    def _list(
        self, check: Callable[..., Page[L]], segments: Segments, height: int | None, min_height: int | None
    ) -> Iterator[L]:
        """All items of a list. The first page determines the height of the others."""
        after: str | None = None
        while True:
            items, next_after = self._read(
                partial(check, after=after), segments, height, min_height, after=after, limit=PAGE_ITEMS
            )
            yield from items
            if next_after is None:
                return
            after, height = next_after, items[0].height

    def _read(
        self,
        check: Callable[[Document], T],
        segments: Segments,
        height: int | None,
        min_height: int | None,
        **query: str | int | None,
    ) -> T:
        """Reads from the state of a height, or from the latest one. An entry that is missing in the latest state of
        one node is read again from the nodes that are ahead, the newest first."""
        read = self._state_request(check, segments, height, min_height, **query)
        try:
            return self._ask_current(read, min_height)
        except RefusedError as error:
            if height is not None or len(self.nodes) == 1 or not is_absence(error):
                raise
            absence = error
        absent_at = absence.details["height"]
        for node in newer_nodes(self.nodes, self._choice.first, absent_at):
            try:
                return self._ask_one(node, read, absent_at + 1)
            except Error as error:
                if is_absence(error):
                    raise
        raise absence

    def _record_at_one_node(self, space: str, key: bytes) -> Record:
        """Like `record`, but faster if the record is missing, because no other node is asked."""
        check = partial(self.checker.record, space=space, key=key)
        return self._ask_current(self._state_request(check, ("spaces", space, "records", key), None, None))

    def _state_request(
        self,
        check: Callable[[Document], T],
        segments: Segments,
        height: int | None,
        min_height: int | None,
        **query: str | int | None,
    ) -> Callable[[Node, int], T]:
        """Returns a function that reads from one node, and accepts no latest state below the given height."""
        height = checked_height(height, "height")
        if height is not None and height < (checked_height(min_height, "min_height") or 0):
            raise InputError("malformed", "`height` is below `min_height`", "give only one of them")
        self._require_trust()
        path = api_path(*segments, height=height, proof="true", **query)

        def read(node: Node, floor: int) -> T:
            status, document = node.request(path)
            if not isinstance(document, dict):
                raise error_from(document, status)
            state = self.checker.source(document, status)
            if height is None and state.height < floor:
                raise BehindError.at(node, state.height, floor)
            if height is not None and state.height != height:
                raise NotVerifiedError(
                    "verification_failed", f"{node.url} answered for another height than requested", "ask another node"
                )
            mark = BlockMark.of(state.header) if state.header and state.certificate else None

            def accept() -> None:
                self._floor.rise(state.height, mark)
                if height is None:
                    self._age.check(node, state.height, mark.block_time if mark else None)

            try:
                answer = check(document)
            except RefusedError:
                # That there is no such entry is an answer, too.
                accept()
                raise
            accept()
            return answer

        return read

    def _space_path(self, name: str) -> Segments:
        if not checked(str, name, "the space"):
            raise self._never_exists("space with an empty name")
        return ("spaces", name)

    def _never_exists(self, what: str) -> RefusedError:
        """For a name that the ledger forbids, and that has no path in the API."""
        details = {"verified": self.checker.trust is not None}
        return RefusedError("not_found", f"there is no {what}", "names and keys have at least one byte", details)

    def _light_block(self, height: int) -> LightBlock:
        return self.ask(lambda node: read_light_block(node, height))

    def _light_block_or_later(self, height: int) -> LightBlock | None:
        path = api_path("light", height, or_later="true")
        try:
            return self.ask(lambda node: read_unproven(LightBlock, node.get(path)))
        except Error:
            # The caller reports the block that is missing.
            return None


def _read_genesis(node: Node) -> Genesis:
    document = node.get(api_path("genesis"))
    with reading():
        return Genesis(json.dumps(document))


def _checked_subject(
    account: str | None, space: str | None, key: bytes | None
) -> tuple[str | None, str | None, bytes | None]:
    if isinstance(space, bytes):
        space = space.decode(errors="surrogateescape")
    return (
        None if account is None else checked(Address, account, "the account"),
        None if space is None else checked(str, space, "the space"),
        None if key is None else checked_key(key),
    )
