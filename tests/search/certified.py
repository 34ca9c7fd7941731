"""The certified blocks, and the model's state after each of them.

The blocks come from the nodes' logs, read as docs/internals/formats.md describes them. So they do not depend
on the API under test, and include what a node wrote just before it was killed.
"""

import json
import struct
import threading
import zlib
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from model import Access, Effect, Model
from promises import Promise, expect

from tintype import Put, Transaction
from tintype.blocks import OUTCOMES, Certificate, Header
from tintype.codec import U32, U64, Hash, decode
from tintype.operations import ReportWaiting

FILE_HEADER_BYTES, RECORD_HEADER_BYTES = 56, 36
# After the block's hash, the protocol version and the chain id.
HEIGHT_OFFSET = 32 + 4 + 32
POLL_SECONDS = 0.5


@dataclass(frozen=True)
class Outcome:
    code: U32
    figure: U64


@dataclass(frozen=True)
class Block:
    hash: Hash
    header: Header
    transactions: tuple[Transaction, ...]
    parent_certificate: Certificate | None
    certificate: Certificate
    outcomes: tuple[Outcome, ...]


@dataclass(frozen=True)
class Executed:
    transaction: Transaction
    height: int
    index: int
    effect: Effect


def is_of_a_user(transaction: Transaction) -> bool:
    """Reports, receipts, steps and approvals of an upgrade use no nonce, and change nothing in the model."""
    match transaction.operations[0]:
        case ReportWaiting() | Put("", b"receipts" | b"upgrade"):
            return False
        case Put("", key) if key.startswith(b"step/"):
            return False
    return True


def records_of(file: Path) -> Iterator[tuple[int, range, bytes]]:
    """The height, the place and the payload of each record in a file of a stopped node."""
    data, at = file.read_bytes(), FILE_HEADER_BYTES
    while at + RECORD_HEADER_BYTES <= len(data):
        length, height = struct.unpack_from(">4xIQ", data, at)
        end = at + RECORD_HEADER_BYTES + length
        if not length or end > len(data):
            return
        yield height, range(at, end), data[end - length : end]
        at = end


class Logs:
    """Collects the blocks that nodes write. A thread does so too, because nodes prune at any time."""

    def __init__(self, folders: Callable[[], list[Path]]) -> None:
        self.folders = folders
        self.lock = threading.RLock()
        self.closed = threading.Event()
        self.forget()
        threading.Thread(target=self._watch, daemon=True).start()

    def forget(self) -> None:
        with self.lock:
            self.offsets: dict[tuple[Path, int], int] = {}
            self.heads: dict[Path, int] = {}
            self.unread: list[tuple[int, Path, bytes]] = []

    def read_again(self, node: Path) -> None:
        """For a node whose log was cut or lost."""
        with self.lock:
            self.offsets = {key: at for key, at in self.offsets.items() if node not in key[0].parents}
            self.heads.pop(node, None)

    def take(self) -> list[tuple[int, Path, bytes]]:
        """The new blocks in ascending order, each with its height and its node."""
        with self.lock:
            self._poll()
            taken, self.unread = sorted(self.unread), []
            return taken

    def _watch(self) -> None:
        while not self.closed.wait(POLL_SECONDS):
            with self.lock:
                self._poll()

    def _poll(self) -> None:
        for node in self.folders():
            for segment in sorted(node.glob("ledger/*.log")):
                with suppress(FileNotFoundError):
                    for payload in self._records(segment):
                        (height,) = struct.unpack_from(">Q", payload, HEIGHT_OFFSET)
                        self.heads[node] = max(height, self.heads.get(node, 0))
                        self.unread.append((height, node, payload))

    def _records(self, segment: Path) -> Iterator[bytes]:
        """Ends at a record that is not whole yet."""
        with segment.open("rb") as file:
            salt = file.read(FILE_HEADER_BYTES)[12:20]
            key = (segment, int.from_bytes(salt, "big"))
            offset = file.seek(self.offsets.get(key, FILE_HEADER_BYTES))
            while len(header := file.read(RECORD_HEADER_BYTES)) == RECORD_HEADER_BYTES:
                length, checksum = struct.unpack(">4xI20xI4x", header)
                payload = file.read(length)
                if not length or zlib.crc32(salt + struct.pack(">Q", offset) + payload) != checksum:
                    return
                offset = self.offsets[key] = file.tell()
                yield payload


class Chain:
    """One line of blocks from height 1 on, through all restores."""

    def __init__(self, genesis: Any, logs: Logs) -> None:
        self.logs = logs
        self.blocks: dict[int, Block] = {}
        self.states = [Model.first(genesis)]
        self.executed: dict[str, Executed] = {}
        # The genesis of each restored chain, by the height of its first block.
        self.restores: dict[int, Any] = {}
        # The promise that a fork or a standstill would break.
        self.at_stake = Promise.LIVE

    @property
    def height(self) -> int:
        return len(self.states) - 1

    @property
    def state(self) -> Model:
        return self.states[-1]

    def upcoming(self, height: int | None = None) -> Model:
        """The state in which the block after `height` begins."""
        state = self.state if height is None else self.states[height]
        return state.next_block(state.protocol)

    def advance(self) -> None:
        """Executes the new blocks."""
        for height, node, payload in self.logs.take():
            if height == self.height + 1:
                self.append(decode(Block, payload))
            known = self.blocks.get(height)
            if known is None:
                # Its parent was written after the other logs had been read.
                self.logs.unread.append((height, node, payload))
            else:
                expect(known.hash == payload[:32].hex(), self.at_stake, f"{node.name} has another block {height}")

    def go_back(self, height: int, at_stake: Promise) -> None:
        self.at_stake = at_stake
        del self.states[height + 1 :]
        self.blocks = {at: block for at, block in self.blocks.items() if at <= height}
        self.executed = {id: found for id, found in self.executed.items() if found.height <= height}
        self.restores = {at: genesis for at, genesis in self.restores.items() if at <= height}
        self.logs.forget()

    def append(self, block: Block, kept: Access | None = None) -> None:
        """`kept` is what a restore has taken from the blocks that it undoes."""
        height, state = block.header.height, self.state.next_block(block.header.protocol_version)
        state.access = kept or state.access
        is_child = height == 1 or block.header.parent == self.blocks[height - 1].hash
        expect(is_child, self.at_stake, f"block {height} has another parent")
        pages = (op for tx in block.transactions for op in tx.operations if isinstance(op, Put))
        receipts = [json.loads(page.value) for page in pages if (page.space, page.key) == ("", b"receipts")]
        fuel = {receipt["index"]: receipt["fuel"] for page in receipts for receipt in page}
        for index, (tx, outcome) in enumerate(zip(block.transactions, block.outcomes, strict=True)):
            if is_of_a_user(tx):
                expect(state.has_right_key(tx), Promise.KEY, f"block {height} has {tx.id}, with another key")
                expect(state.admits(tx), Promise.RULES, f"block {height} has {tx.id}, which is not admissible")
                effect, code = state.execute(tx, fuel.get(index, 0)), OUTCOMES[outcome.code]
                expect(effect.outcome == code, Promise.RULES, f"{tx.id} has {code}, and not {effect.outcome}")
                self.executed[tx.id] = Executed(tx, height, index, effect)
        self.blocks[height] = block
        self.states.append(state.continued_by(self.restores[height]) if height in self.restores else state)

    def reports(self, picture: int, until: int) -> Iterator[tuple[str, ReportWaiting]]:
        """The pages of a picture, each with the address of its node."""
        for height in range(picture + 1, min(until, self.height) + 1):
            for tx in self.blocks[height].transactions:
                if isinstance(page := tx.operations[0], ReportWaiting) and page.height == picture:
                    yield tx.sender, page
