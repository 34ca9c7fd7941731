"""What all reads of a client share: its nodes, its trust, the lowest height that it accepts, and closing."""

import copy
import json
import math
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import replace
from datetime import timedelta
from functools import partial
from typing import Protocol, Self
from weakref import WeakSet

from .age import DEFAULT_MAX_AGE_SECONDS, AgeLimit
from .answers import (
    Account,
    Record,
    Space,
)
from .blocks import LightBlock
from .choice import NodeChoice, newer_nodes
from .closing import Closer, public_call
from .codec import U64, Address
from .errors import Error, InputError, NotVerifiedError, RefusedError, error_from
from .floor import HeightFloor
from .genesis import Genesis
from .inputs import checked, checked_height, checked_key
from .light import Checkpoint
from .marks import BehindError, BlockMark, head_from, read_head, read_light_block
from .node import Node, api_path, nodes_at, waiting_once
from .paged import Paged
from .proof_checker import Document, Page, ProofChecker, read_unproven
from .receipts import reading
from .references import is_absence

Segments = tuple[str | bytes, ...]

PAGE_ITEMS = 1000


class Sending(Protocol):
    """The work of a sender."""

    @property
    def is_settled(self) -> bool: ...
    def forget_transaction(self, id: str) -> None: ...
    def finish(self) -> None: ...
    def close(self) -> None: ...


class _Closable(Protocol):
    def close(self) -> None: ...


class Reader:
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
        """`urls` name nodes of one chain: each is a node's URL, that of its explorer, or `HOST:PORT`. The path prefix
        of a proxy is kept. `TINTYPE_CA_FILE` names a private certificate authority.

        `trust` is the genesis, or a block from a source that you trust. The client follows changes of the validators
        from there, but cannot verify earlier blocks. Without `trust`, reads need `unverified=True`, and then return
        whatever a node says. Sending, `status`, `events`, `query` and `members` need neither.

        `min_height` is the lowest height of an answer about the latest state, such as that of another app's write.
        `max_age` is the highest age of its block, in seconds. Raise it for a chain that idles for longer, or for a
        follower of some spaces; `math.inf` sets no limit.

        `token` is that of the only node, or has one for each URL. A percent-encoded `USER:PASSWORD@` in a URL is for
        its proxy. The token then goes in the header `Tintype-Token`, in place of `Authorization: Bearer`. Neither ever
        appears in an error. With an `http://` URL that is not `localhost` or a loopback address, either raises
        `InputError` with the code `plain_http`, unless you pass `allow_http=True` or set `TINTYPE_ALLOW_HTTP=1`.

        A node that denies access is skipped. If all do, reads, senders and streams fail with `unauthorized` or
        `forbidden`. If the rest are unreachable, a running sender first waits 30 seconds for them, and a stream 60.

        A request fails when its node is silent for 10 seconds, is slower than 8 kB/s, or redirects. An answer may use
        gzip, and has at most 64 MiB after decompression.
        """
        if not urls:
            raise InputError("malformed", "give the URL of at least one node")
        self._choice = NodeChoice(nodes_at(urls, token, checked(bool, allow_http, "`allow_http`")))
        self.checker = ProofChecker(trust, self._light_block, self._light_block_or_later)
        self._min_height = checked_height(min_height, "min_height") or 0
        self._floor = HeightFloor(self.checker)
        self._age = AgeLimit(max_age, trust)
        self._may_believe = checked(bool, unverified, "`unverified`")
        self._closer = Closer()
        self._streams: WeakSet[_Closable] = WeakSet()
        self._senders: WeakSet[Sending] = WeakSet()
        # For each account, the last closed sender whose undecided calls the next one can repeat.
        self._closed_senders: dict[str, Sending] = {}
        # Without trust: what these senders verify with.
        self._of_senders: tuple[str, ProofChecker, HeightFloor] | None = None

    @property
    def nodes(self) -> list[Node]:
        return self._choice.nodes

    @nodes.setter
    def nodes(self, nodes: list[Node]) -> None:
        self._choice.nodes = nodes

    def ask[T](self, request: Callable[[Node], T]) -> T:
        """Returns the answer of the first node that has one."""
        with public_call(self._closer):
            return self._choice.ask(request)

    def advance_to(self, height: int) -> None:
        """From now on, answers about the latest state have at least this height."""
        self._floor.rise(checked(U64, height, "the height"))

    def close(self) -> None:
        """Closes the connections, the streams and the senders of this client. Any thread can call it.

        A read that waits raises the error `closed`, as do all later ones. The loop over a stream ends, and a payment
        that may be committed raises `UndecidedError`.
        """
        self._closer.close()
        for part in (*self._streams, *self._senders, *self.nodes):
            part.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        """Ends each sender like its own `with` block."""
        with ExitStack() as cleanup:
            cleanup.callback(self.close)
            for sender in list(self._senders) if kind is None else ():
                cleanup.callback(sender.finish)

    def _for_sender(self, chain: str) -> Self:
        """This client without an age limit. If it has no trust, the result trusts the genesis with this chain id."""

        def read(node: Node) -> Genesis:
            if (genesis := read_genesis(node)).chain_id != chain:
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

    def _without_age_limit(self) -> Self:
        own = copy.copy(self)
        own._age, own._senders = AgeLimit(math.inf, None), WeakSet()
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

    def _verified_head(self, node: Node, floor: int) -> BlockMark:
        """The newest block, as recent and as proven as any read of the present."""
        trust = self.checker.trust
        head = head_from(node, max(floor, trust.height if isinstance(trust, Checkpoint) else 0))
        if trust is not None and head.height > 0:
            block = read_light_block(node, head.height)
            head = replace(head, block_hash=block.header.hash, block_time=self.checker.block_time(block, head.height))
        self._age.check(node, head.height, head.block_time if head.height else None)
        return head

    def _ask_current[T](self, request: Callable[[Node, int], T], min_height: int | None = None) -> T:
        lowest = max(self._min_height, checked_height(min_height, "min_height") or 0)
        with public_call(self._closer):
            self._choice.prefer_current()
            return self._floor.wait_for(self.ask, request, lowest)

    @waiting_once()
    def _ask_one[T](self, node: Node, request: Callable[[Node, int], T], min_height: int) -> T:
        """Waits for this node to reach `min_height`, and asks no other."""
        with public_call(self._closer):
            return self._floor.wait_for(lambda attempt: attempt(node), request, min_height)

    def _list[L: (Account, Space, Record)](
        self, check: Callable[..., Page[L]], segments: Segments, height: int | None, min_height: int | None
    ) -> Iterator[L]:
        return Paged(self._pages(check, segments, height, min_height))

    def _pages[L: (Account, Space, Record)](
        self, check: Callable[..., Page[L]], segments: Segments, height: int | None, min_height: int | None
    ) -> Iterator[list[L]]:
        """All pages of a list. The first one determines the height of the others."""
        after: str | None = None
        while True:
            items, next_after = self._read(
                partial(check, after=after), segments, height, min_height, after=after, limit=PAGE_ITEMS
            )
            yield items
            if next_after is None:
                return
            after, height = next_after, items[0].height

    def _read[T](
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
        with public_call(self._closer):
            newer = newer_nodes(self.nodes, self._choice.first, absent_at)
        for node in newer:
            try:
                return self._ask_one(node, read, absent_at + 1)
            except Error as error:
                if is_absence(error) or self._closer.is_closed:
                    raise
        raise absence

    def _state_request[T](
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

    def _light_block(self, height: int) -> LightBlock:
        return self.ask(lambda node: read_light_block(node, height))

    def _light_block_or_later(self, height: int) -> LightBlock | None:
        path = api_path("light", height, or_later="true")
        try:
            return self.ask(lambda node: read_unproven(LightBlock, node.get(path)))
        except Error:
            # The caller reports the block that is missing.
            return None


def read_genesis(node: Node) -> Genesis:
    document = node.get(api_path("genesis"))
    with reading():
        return Genesis(json.dumps(document))


def checked_subject(
    account: str | None, space: str | None, key: bytes | None
) -> tuple[str | None, str | None, bytes | None]:
    if isinstance(space, bytes):
        space = space.decode(errors="surrogateescape")
    return (
        None if account is None else checked(Address, account, "the account"),
        None if space is None else checked(str, space, "the space"),
        None if key is None else checked_key(key),
    )
