"""Verifies answers of the HTTP API with their proofs, without trusting the node that gave them.

Trust starts from a genesis or from a checkpoint. What is in the state comes from the proof itself, and not from the
other fields of the answer. A proof that is false, missing or not sufficient raises `NotVerifiedError`. Without trust
nothing can be verified, and every answer has `verified=False`.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache, partial
from typing import Any, TypeVar

from .answers import (
    Account,
    Block,
    HistoryPage,
    ListedAccounts,
    ListedSpaces,
    Record,
    Space,
    StateProof,
    TransactionDetail,
    TransactionStatus,
    UnprovenAccount,
    UnprovenSpace,
)
from .blocks import (
    MIGRATED_PROTOCOL,
    Certificate,
    Header,
    LightBlock,
    transaction_ids_hash,
    transactions_root,
    validators_hash,
)
from .codec import Address, decode, from_json, with_fields
from .entries import (
    ACCOUNT,
    PARAMETERS,
    SPACE,
    AccountEntry,
    AccountKey,
    Key,
    RecordEntry,
    RecordKey,
    SpaceEntry,
    SpaceKey,
    account_key,
    hashed_key,
    record_key,
    records_prefix,
    space_key,
)
from .errors import Error, NotVerifiedError, RefusedError, error_from
from .genesis import Genesis
from .inclusion import Inclusion, InclusionReader
from .inputs import checked, checked_key, wrong_type
from .light import Checkpoint, Past, TrustedHeader, Unproven, UnsupportedProtocol, check_protocol, follow
from .operations import Parameters
from .receipts import Receipt, receipt_in
from .transactions import Transaction
from .tree import Entry, verify_proof, verify_range

A = TypeVar("A")

# An answer as it arrives: decoded JSON.
Document = Mapping[str, Any]

# The items of a page, in the order of their places in the state tree, and the `after` of the next page. That is `None`
# on the last page.
Page = tuple[list[A], str | None]

# A transaction of a history, and a function that returns its receipt.
HistoryItem = tuple[TransactionDetail, Callable[[], Receipt]]

# The fields `height` and `verified` of an answer.
Source = dict[str, Any]

# Fewer digits of a block's name are always a height.
HASH_DIGITS_MIN = 8
# How many verified headers a checker remembers besides the newest.
HEADERS_MAX = 256


@dataclasses.dataclass(frozen=True)
class CertifiedHeader:
    header: Header
    certificate: Certificate


@dataclasses.dataclass(frozen=True)
class ProvenTransaction:
    """A transaction whose path leads to a header."""

    status: TransactionStatus
    header: Header
    page: Transaction | None
    """The page with its receipt, if it uses programs."""

    def receipt(self) -> Receipt:
        status = self.status
        return _receipt(self.page, status.index or 0, status.id or "", self.header.height, status.verified)


class ProofChecker:
    """Verifies answers that were requested with `?proof=true`, and returns them as dataclasses.

    What does not exist raises `RefusedError` with the code `not_found`. Its details say whether this is `verified`.
    """

    def __init__(
        self,
        trust: Genesis | Checkpoint | None,
        fetch: Callable[[int], LightBlock] | None = None,
        fetch_or_later: Callable[[int], LightBlock | None] | None = None,
    ) -> None:
        """`fetch` returns the light block of a height. It is needed once the validators have changed. Without it, a
        checkpoint verifies only answers of its own height. `fetch_or_later` returns the first light block that a
        pruned node has from a height on."""
        if not isinstance(trust, Genesis | Checkpoint | None):
            help = "use `Genesis.load(path)` or `Checkpoint.parse(text)`"
            raise wrong_type("`trust`", "Genesis or Checkpoint", trust, help)
        self.trust = trust
        self._fetch = fetch
        self._fetch_or_later = fetch_or_later
        # Verified headers: the one that trust starts from, and the newest one.
        self._trusted: tuple[TrustedHeader, ...] = ()
        self._verified: set[Header] = set()
        self._past: Past | None = None
        if isinstance(trust, Genesis):
            self._trusted = (TrustedHeader.from_genesis(trust),)
            if trust.continues:
                self._past = Past(trust.continues, self._light_block)

    @property
    def newest(self) -> TrustedHeader | None:
        """The newest header that was verified, if it is after the one that trust starts from."""
        trusted = self._trusted
        return trusted[-1] if len(trusted) > 1 else None

    def forget(self) -> None:
        """Forgets the verified headers. After a chain went back, they contradict its new blocks."""
        self._trusted, self._verified = self._trusted[:1], set()

    def header(self, block: LightBlock) -> None:
        """Raises `NotVerifiedError` unless the header belongs to the trusted chain."""
        with checking():
            self._verify_header(block.header, block.certificate)

    def block_time(self, block: LightBlock, height: int) -> int:
        """The time of the block that was requested by its height. It is verified, unless it is before the checkpoint."""
        with checking():
            _check(block.header.height == height, "it is another block than requested")
            if self._past and height <= self._past.continues.height:
                self._past.verify(block.header)
            elif isinstance(self.trust, Genesis) or (self.trust and height >= self.trust.height):
                self._verify_header(block.header, block.certificate)
            return block.header.time

    def source(self, document: Document, status: int = 404) -> StateProof:
        """What proves an answer, or that something does not exist. If `document` is another error, raises it. `status`
        is its HTTP status."""
        with checking():
            if "error" in document and "absence" not in document:
                error = error_from(document, status)
                if self.trust is not None and error.code == "not_found":
                    raise Unproven(f"it does not prove that {error.message}")
                raise error
            state = document.get("absence", document)
            _check_protocol_of(state)
            return from_json(StateProof, state)

    def account(self, document: Document, address: str) -> Account:
        address = checked(Address, address, "the address")
        with checking():
            entry, source = self._entry(document, account_key(address))
            return _account(entry, from_json(UnprovenAccount, document), source)

    def space(self, document: Document, name: str) -> Space:
        name = checked(str, name, "the space")
        with checking():
            entry, source = self._entry(document, space_key(name))
            return _space(entry, from_json(UnprovenSpace, document), source)

    def record(self, document: Document, space: str, key: bytes) -> Record:
        space, key = checked(str, space, "the space"), checked_key(key)
        with checking():
            return _record(*self._entry(document, record_key(space, key)))

    def records_by_key(self, document: Document, space: str, proofs: Iterable[tuple[bytes, Any]]) -> list[Record]:
        """Records of the answer's state. `proofs` has the key of each, and its own proof as the node has sent it."""
        with checking():
            state = self.source(document)
            root, source = self._root(state), {"height": state.height, "verified": self.trust is not None}
            records = []
            for name, proof in proofs:
                if proof is None:
                    raise Unproven("it has no proof")
                key = record_key(space, name)
                found = verify_proof(from_json(bytes, proof), root, key.place)
                if found is None or found.key != key.encoded:
                    raise ValueError("it lists a record, but the proof shows that there is none")
                records.append(_record(found, source))
            return records

    def parameters(self, document: Document) -> Parameters:
        with checking():
            entry, _ = self._entry(document, hashed_key(PARAMETERS))
            return decode(Parameters, entry.value)

    def accounts(self, document: Document, after: str | None = None) -> Page[Account]:
        """A page of all accounts."""
        with checking():
            entries, source, next_after = self._page(document, bytes([ACCOUNT]), after)
            pairs = zip(entries, from_json(ListedAccounts, document).accounts, strict=True)
            return [_account(entry, unproven, source) for entry, unproven in pairs], next_after

    def spaces(self, document: Document, after: str | None = None) -> Page[Space]:
        """A page of all spaces."""
        with checking():
            entries, source, next_after = self._page(document, bytes([SPACE]), after)
            pairs = zip(entries, from_json(ListedSpaces, document).spaces, strict=True)
            return [_space(entry, unproven, source) for entry, unproven in pairs], next_after

    def records(self, document: Document, space: str, after: str | None = None) -> Page[Record]:
        """A page of the records of a space."""
        with checking():
            if "error" in document:
                self._entry(document, space_key(space))
            entries, source, next_after = self._page(document, records_prefix(space), after)
            return [_record(entry, source) for entry in entries], next_after

    def block(self, document: Document, name: str | int) -> Block:
        """The block that was requested as `name`: a height, a hash or its first digits, or `latest`."""
        with checking():
            may_be_past = name != "latest"
            _check_protocol_of(document, may_be_past)
            block = from_json(Block, {**document, "verified": self.trust is not None})
            header = block.header
            has_name = name in ("latest", block.height, str(block.height))
            has_hash = isinstance(name, str) and len(name) >= HASH_DIGITS_MIN and block.hash.startswith(name.lower())
            _check(has_name or has_hash, "it is another block than requested")
            fields = ("hash", "height", "parent", "time", "round", "proposer", "state_root")
            matches = all(getattr(block, field) == getattr(header, field) for field in fields)
            ids_hash = transaction_ids_hash(block.transactions)
            root = transactions_root(block.transactions, block.outcomes)
            _check(matches, "it does not match its header")
            _check(ids_hash == header.transaction_ids, "it has other transactions than its header")
            _check(root == header.transactions_root, "it has other outcomes than its header")
            self._verify_block_header(header, block.certificate, may_be_past)
            if block.transactions_detail is None:
                return block
            places = [detail.index for detail in block.transactions_detail]
            _check(places == list(range(len(block.transactions))), "its details are of other transactions")
            details = tuple(self.detail(detail, block) for detail in block.transactions_detail)
            return dataclasses.replace(block, transactions_detail=details)

    def certified(self, document: Document) -> CertifiedHeader:
        """Verifies the `header` and `certificate` of a transaction or an event. They may be from before a restore."""
        with checking():
            if document.get("header") is None or document.get("certificate") is None:
                raise Unproven("it has no proof of its block")
            _check_protocol_of(document, may_be_past=True)
            certified = from_json(CertifiedHeader, document)
            self._verify_block_header(certified.header, certified.certificate)
            return certified

    def included(self, document: Document, id: str) -> ProvenTransaction:
        """A transaction that was requested with `proof=true`, and whose id begins with `id`."""
        with checking():
            status = read_unproven(TransactionStatus, document)
            if document.get("inclusion") is None:
                raise Unproven("it has no proof that the transaction is in a block")
            header, inclusion = self.certified(document).header, from_json(Inclusion, document["inclusion"])
            _check(status.id is not None and status.id.startswith(id), "it is about another transaction")
            inclusion.verify(status.id or "", header)
            place = (status.height, status.block_hash, document.get("state_root"), status.index)
            expected = (header.height, header.hash, header.state_root, inclusion.index)
            _check(place == expected, "the transaction is in another block or position")
            status = _with_outcome(status, inclusion.outcome, header, self.trust is not None)
            return ProvenTransaction(status, header, inclusion.verified_page(header))

    def history_page(self, page: HistoryPage, document: Document) -> list[HistoryItem]:
        """Verifies the items of a page with the proofs in its `document`. Items before a checkpoint stay unverified."""
        with checking():
            saved = from_json(tuple[CertifiedHeader, ...], document.get("headers", []))
            headers = {one.header.height: one for one in saved}

            @cache
            def header_at(height: int) -> Header:
                if (certified := headers.get(height)) is None:
                    raise ValueError("a transaction is in none of its blocks")
                self._verify_block_header(certified.header, certified.certificate)
                return certified.header

            proofs = InclusionReader()
            items = zip(page.transactions, document.get("transactions") or (), strict=True)
            return [self._history_item(detail, item, header_at, proofs) for detail, item in items]

    def _history_item(
        self, detail: TransactionDetail, item: Document, header_at: Callable[[int], Header], proofs: InclusionReader
    ) -> HistoryItem:
        page = None
        if not isinstance(self.trust, Checkpoint) or detail.height >= self.trust.height:
            if not isinstance(item, dict) or item.get("inclusion") is None:
                raise Unproven(f"it has no proof of transaction {detail.id}")
            header = header_at(detail.height)
            inclusion, page = proofs.read(item["inclusion"], detail.id, header)
            expected = (inclusion.index, header.time, inclusion.outcome)
            _check((detail.index, detail.time, detail.outcome) == expected, "a transaction does not match its block")
            transaction = _as_executed(detail.transaction, header)
            detail = with_fields(detail, transaction=transaction, verified=self.trust is not None)
        return detail, partial(_receipt, page, detail.index, detail.id, detail.height, detail.verified)

    def transaction(self, status: TransactionStatus, block: Block) -> TransactionStatus:
        """Checks that a transaction is in a block with this result. Returns the status as verified if the block is."""
        with checking():
            at = status.index or 0
            is_same_block = (status.height, status.block_hash) == (block.height, block.hash)
            _check(is_same_block, "the transaction is in another block")
            _check(block.transactions[at : at + 1] == (status.id,), "the transaction is not in the block")
            return _with_outcome(status, block.outcomes[at], block.header, block.verified)

    def detail(self, detail: TransactionDetail, block: Block) -> TransactionDetail:
        """Checks that a transaction is in a block, with its position and its outcome. Returns it as verified if the
        block is."""
        with checking():
            at = detail.index
            _check(block.transactions[at : at + 1] == (detail.id,), "a transaction is not in its block")
            expected = (block.height, block.time, block.outcomes[at])
            _check((detail.height, detail.time, detail.outcome) == expected, "a transaction does not match its block")
            transaction = _as_executed(detail.transaction, block.header)
            return with_fields(detail, transaction=transaction, verified=block.verified)

    def _entry(self, document: Document, key: Key) -> tuple[Entry, Source]:
        """The entry of the state that the proof shows. Raises `not_found` if it shows that there is none."""
        state = self.source(document)
        found = verify_proof(_proof_of(state), self._root(state), key.place)
        source = {"height": state.height, "verified": self.trust is not None}
        # Two names can have the same place. Only the key shows which one the entry has.
        if found is None or found.key != key.encoded:
            _check("error" in document, "it describes an entry, but the proof shows that there is none")
            error = error_from(document, 404)
            raise RefusedError("not_found", error.message, error.help, source)
        return found, source

    def _page(self, document: Document, prefix: bytes, after: str | None) -> tuple[Sequence[Entry], Source, str | None]:
        """The entries of a page: those after the place `after` whose places begin with `prefix`, without a gap. Also
        returns the `after` of the next page."""
        state = self.source(document)
        first = prefix.ljust(32, b"\x00") if after is None else (int(after, 16) + 1).to_bytes(32, "big")
        found = verify_range(_proof_of(state), self._root(state), first, prefix.ljust(32, b"\xff"))
        _check(found.next is None or len(found.entries) > 0, "the page is empty, but there are more entries")
        next_after = found.entries[-1].place.hex() if found.next is not None else None
        return found.entries, {"height": state.height, "verified": self.trust is not None}, next_after

    def _root(self, state: StateProof) -> bytes | None:
        """The certified state root of the answer's height. `None` without trust."""
        if self.trust is None:
            return None
        if state.header is not None and state.certificate is not None:
            self._verify_header(state.header, state.certificate)
            certified = (state.header.height, bytes.fromhex(state.header.state_root))
        elif state.height == 0 and isinstance(self.trust, Genesis) and self.trust.continues is None:
            certified = (0, self.trust.state_root)
        else:
            raise Unproven(f"it has no certificate for height {state.height}")
        _check((state.height, state.state_root) == certified, "its state root or height does not match its header")
        return state.state_root

    def _verify_block_header(self, header: Header, certificate: Certificate, may_be_past: bool = True) -> None:
        """Verifies the header of a block, which may be from before a restore."""
        if may_be_past and self._past and header.height <= self._past.continues.height:
            self._past.verify(header)
        elif self.trust is not None:
            self._verify_header(header, certificate)

    def _verify_header(self, header: Header, certificate: Certificate) -> None:
        """Verifies that a header belongs to the chain."""
        if isinstance(self.trust, Checkpoint):
            if header.height == self.trust.height:
                _check(header.hash == self.trust.hash, "its block is not the trusted one")
                return
            if not self._trusted:
                self._trusted = (TrustedHeader.from_checkpoint(self.trust, self._light_block(self.trust.height)),)
        earlier = [trusted for trusted in self._trusted if trusted.height <= header.height]
        if not earlier:
            raise Unproven(f"height {header.height} is before the trusted block")
        trusted = earlier[-1]
        if trusted.height == header.height:
            _check(header.hash == trusted.hash, "its block is not the one that was verified before")
            return
        if header in self._verified:
            return
        validators = trusted.validators
        if header.validators != validators_hash(validators):
            validators = self._light_block(header.height).validators
        verified = follow(trusted, LightBlock(header, certificate, validators), self._light_block, self._fetch_or_later)
        if len(self._verified) >= HEADERS_MAX:
            self._verified = set()
        self._verified.add(header)
        if verified.height > self._trusted[-1].height:
            self._trusted = (self._trusted[0], verified)

    def _light_block(self, height: int) -> LightBlock:
        if self._fetch is None:
            raise Unproven(f"it needs the block of height {height}, and there is no node to ask")
        try:
            return self._fetch(height)
        except Error as error:
            raise Unproven(f"it needs the block of height {height}: {error.message}") from error


def read_unproven(kind: type[A], document: Document) -> A:
    """Reads an answer that has no proof."""
    with checking():
        _check(isinstance(document, dict), "it is not an object")
        return from_json(kind, {**document, "verified": False})


def _account(entry: Entry, unproven: UnprovenAccount, source: Source) -> Account:
    address, account = decode(AccountKey, entry.key).address, decode(AccountEntry, entry.value)
    return Account(address, **vars(account), **vars(unproven), **source)


def _space(entry: Entry, unproven: UnprovenSpace, source: Source) -> Space:
    name, space = decode(SpaceKey, entry.key).space, decode(SpaceEntry, entry.value)
    return Space(name, **vars(space), **vars(unproven), **source)


def _record(entry: Entry, source: Source) -> Record:
    key, record = decode(RecordKey, entry.key), decode(RecordEntry, entry.value)
    return Record(key.space, key.key, **vars(record), **source)


def _proof_of(state: StateProof) -> bytes:
    if state.proof is None:
        raise Unproven("it has no proof")
    return state.proof


def _with_outcome(status: TransactionStatus, outcome: str, header: Header, verified: bool) -> TransactionStatus:
    expected = ("committed", None) if outcome == "applied" else ("failed", outcome)
    _check((status.status, status.code) == expected, "the transaction has another result")
    transaction = _as_executed(status.transaction, header) if status.transaction else None
    return with_fields(status, transaction=transaction, verified=verified)


def _receipt(page: Transaction | None, index: int, id: str, height: int, verified: bool) -> Receipt:
    if page is None:
        raise NotVerifiedError("unverified", "cannot verify the answer: it has no receipt", "ask another node")
    return receipt_in(page, index, id, height, verified)


def _as_executed(transaction: Transaction, header: Header) -> Transaction:
    """Reads the operations as their block executed them. Crafted bytes are valid in both encodings."""
    if header.protocol_version != MIGRATED_PROTOCOL:
        return transaction
    return Transaction.decode(transaction.encoded, protocol=MIGRATED_PROTOCOL)


def _check_protocol_of(document: Document, may_be_past: bool = False) -> None:
    """Comes before all other checks: another version may have other encodings, so an honest answer would look false."""
    match document:
        case {"header": {"protocol_version": int(version)}} if not (may_be_past and version == MIGRATED_PROTOCOL):
            check_protocol(version)


def _check(is_true: bool, otherwise: str) -> None:
    if not is_true:
        raise ValueError(otherwise)


@contextmanager
def checking() -> Iterator[None]:
    """Converts the errors of all checks inside it."""
    try:
        yield
    except UnsupportedProtocol as error:
        raise NotVerifiedError("unverified", str(error), error.help, {"protocol": error.version}) from error
    except Unproven as error:
        help = "ask another node, or name a trusted block of the answer's height"
        raise NotVerifiedError("unverified", f"cannot verify the answer: {error}", help) from error
    except ValueError as error:
        raise NotVerifiedError("verification_failed", f"the answer is invalid: {error}", "ask another node") from error
