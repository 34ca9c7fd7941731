"""The public reads and streams. `reader` has what they share.

The file is long because it is one public class, whose docstrings are its reference.
"""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial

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
from .closing import closed_error
from .codec import U64, Address
from .errors import Error, InputError, NotVerifiedError, RefusedError
from .event_proofs import EventReader
from .events import Follower, Start
from .genesis import Genesis
from .history import History, JoinedPage, join_pages, read_despite_pruning, wait_for_index
from .inclusion import with_proof
from .inputs import checked, checked_hash, checked_height, checked_key
from .key_range import KeyRange, RecordRange
from .light import Checkpoint
from .marks import BehindError, BlockMark, check_reached, head_from
from .meaning import programs_of, uses_programs
from .node import Node, api_path
from .operations import Parameters
from .payments import Payment, payments_in
from .programs import checked_method, checked_name, is_program, program_address, query_arguments
from .proof_checker import HASH_DIGITS_MIN, ProvenTransaction, checking, read_unproven
from .reader import Reader, Segments, checked_subject, read_genesis
from .receipts import Program, QueryResult, Receipt, query_result, reading
from .references import AppliedReference, Unit, read_reference, read_unit
from .save_proof import ProofSource, reader_of
from .saved_proof import verify_answer
from .statement import Moment, Statement, StatementReader
from .stream import Passed, Stream

# Each transaction may have a header to verify, and a caller often wants only the newest.
PAGE_TRANSACTIONS = 20
# The first digits of an address. A longer text may be a damaged secret, and nodes repeat it.
ADDRESS_START = re.compile("[0-9a-fA-F]{8,32}")


class Client(Reader):
    """Reads accounts, spaces, records, blocks and transactions. Many threads can share it.

    If a node does not answer, lacks the data, or its answer cannot be verified, the next one is asked. Later requests
    begin with that one, unless it is behind the others.
    Answers about the latest state never go back in time, also when another node gives them.
    They include what was sent through this client, and have at least the height `min_height`. If no
    node gets there within 5 seconds, or the newest block is older than `max_age`, the error is `behind`.
    If the chain goes back, as after `tintype testnet load`, the client forgets what it has seen, but keeps
    `min_height`. With `trust`, it requires a certified block as evidence of the rollback.

    Every answer is verified with its proof, from `trust`. One that is not proven raises `NotVerifiedError`. What does
    not exist raises `RefusedError` with the code `not_found`, which is proven, too. A chain on a protocol numbered
    1000 or higher needs a new library: the error is `unverified`, and `details["protocol"]` is the chain's version.

    On a restored or migrated chain, `block`, `transaction` and `history` also cover the earlier chains' blocks that the
    node stores. They are verified backwards from the block that the genesis names, so `trust` must be the genesis.

    Clients and senders can be used after `fork()`. The child opens its own connections, and the transactions that were
    waiting stay with the parent. Open a stream in the process that reads it.
    """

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
        transactions. Raises `pruned` if all nodes have pruned it. `header.protocol_version` is the version in force,
        whereas the genesis keeps the first one."""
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
        """What happened to a transaction. This is verified only if it is in a block.

        If all nodes have pruned that block, the error is `not_found`, with `details["first_height_searched"]`, and
        `details["complete"]` is false.
        """
        return self._look_up(id, min_height, lambda status, _: status, needs_proof=self.checker.trust is not None)

    def _look_up[T](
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
                answer = node.get(with_proof(path) if needs_proof else path)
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
            for sender in list(self._senders) if proven.status.verified else ():
                sender.forget_transaction(proven.status.id or "")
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
        `incomplete` with their heights in `details["missing"]`, unless `allow_incomplete` is set.

        Each transaction is verified with its path. Only those before a `Checkpoint` cannot be, and have
        `verified=False`. That no transaction is missing is the word of a node. Only among those that the account has
        sent does an omission show, as a gap in the nonces.

        `past` includes the chains that this one continues. With only `space`, `failed` adds the failed calls of its
        program.
        """
        if isinstance(account, str) and ADDRESS_START.fullmatch(account):
            entry = api_path("accounts", account)
            found = self._ask_current(lambda node, _: node.get(entry), min_height).get("address")
            if not isinstance(found, str) or not found.startswith(account.lower()):
                raise NotVerifiedError("verification_failed", "the answer is about another account", "ask another node")
            account = found
        account, space, key = checked_subject(account, space, key)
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
            page = read_unproven(HistoryPage, answer := node.get(path if is_believed else with_proof(path)))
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
        all of it, this raises `incomplete` with the heights in `details["missing"]`, unless `allow_incomplete` is set.
        No proof covers a single line. Lines that contradict the balances raise `verification_failed`, and more than a
        million raise `too_large`.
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
            genesis = trust if isinstance(trust, Genesis) else read_genesis(node)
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
        after: BlockEvent | Payment | str | None = None,
        account: str | None = None,
        space: str | None = None,
        key_prefix: bytes | None = None,
        details: bool = False,
        failed: bool = False,
    ) -> Stream[BlockEvent]:
        """Follows the chain: yields each next block, without a gap or a repeat. With `trust`, each is verified.

        With `account` or `space`, an event has only the transactions that involve this account, or change this space.
        Of the blocks without any, only some are yielded, so that `position` stays recent. `key_prefix` narrows a space
        to records whose keys begin with it. `details` adds the transactions themselves, which filtered events always
        have. `failed` adds the failed calls of the program that owns `space`.

        `after`, an earlier event or its `position`, continues a stream. After a payment, its block is repeated. `start`
        begins at a height. The stream raises `chain_went_back` if a block that it has passed is not in the chain any
        more. With only `start`, it notices a restore from before the call, but no `testnet load`.

        Events before a `Checkpoint` are not verified. If all nodes send false or unreadable events, the stream raises
        an error. An event with details has the `receipts` of its transactions, and `call_of` decodes their calls.
        """
        reader = EventReader(self, account, space, key_prefix, details, failed)
        follower = Follower(self.nodes, self._start_of(after, start), reader, lambda event: [event])
        return self._owned(Stream(follower.blocks))

    def payments(
        self,
        account: str,
        after: Payment | BlockEvent | str | None = None,
        *,
        start: int | None = None,
        on_position: Callable[[str], object] | None = None,
    ) -> Stream[Payment]:
        """Yields each payment that other accounts make to this one, once and in order. A node could omit one.

        `after` is the `position` that you have saved last. Without it, the stream begins now, or at the height `start`.
        While nothing is paid, the loop calls `on_position` with newer positions. Save these, too, because a node may
        prune the blocks after an old one. The errors are those of `events`, and `unsupported_protocol` at an operation
        that this library does not know.
        """
        account = checked(Address, account, "the account")
        self._require_trust()
        # An app makes the same call at its first start and at each restart.
        begin = self._start_of(after, start if after is None else None)

        def items_of(event: BlockEvent) -> Sequence[Payment | Passed]:
            return payments_in(event, account, begin, self._may_believe)

        # An app that crashes before its first payment must not begin later the next time.
        head = begin.seen if after is None else None
        first = [Passed(f"{head.height}:{head.block_hash}:{head.block_time}")] if head and head.height else []
        follower = Follower(self.nodes, begin, EventReader(self, account), items_of)
        return self._owned(Stream[Payment](follower.blocks, first, on_position))

    def _start_of(self, after: object, start: int | None) -> Start:
        if after is not None and start is not None:
            raise InputError("malformed", "`start` and `after` both say where to begin", "leave out one of them")
        if after is not None:
            return Start.after(after)
        if start is not None:
            return Start(max(checked(U64, start, "`start`"), 1))
        head = self._ask_current(self._verified_head)
        return Start(head.height + 1, head)

    def _owned[T](self, stream: Stream[T]) -> Stream[T]:
        self._streams.add(stream)
        if self._closer.is_closed:
            raise closed_error()
        return stream

    def _record_at_one_node(self, space: str, key: bytes) -> Record:
        """Like `record`, but faster if the record is missing, because no other node is asked."""
        check = partial(self.checker.record, space=space, key=key)
        return self._ask_current(self._state_request(check, ("spaces", space, "records", key), None, None))

    def _space_path(self, name: str) -> Segments:
        if not checked(str, name, "the space"):
            raise self._never_exists("space with an empty name")
        return ("spaces", name)

    def _never_exists(self, what: str) -> RefusedError:
        """For a name that the ledger forbids, and that has no path in the API."""
        details = {"verified": self.checker.trust is not None}
        return RefusedError("not_found", f"there is no {what}", "names and keys have at least one byte", details)
