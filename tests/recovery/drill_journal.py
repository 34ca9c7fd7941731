"""The drill's own record: what it sent, what each node answered, and which blocks were certified.

No client sees the last blocks before a kill. So the blocks come from the dead nodes' logs, read as
docs/formats.md describes them, and must agree with everything that the nodes acknowledged.
"""

import struct
import zlib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from drill_model import BALANCE, Model

from tintype import Transaction
from tintype.blocks import OUTCOMES, Certificate, Header, LightBlock, check_certificate, transactions_root
from tintype.codec import U32, U64, Hash, decode
from tintype.transactions import ReportWaiting

FILE_HEADER_BYTES, RECORD_HEADER_BYTES = 56, 36


@dataclass(frozen=True)
class Outcome:
    code: U32
    figure: U64


@dataclass(frozen=True)
class LoggedBlock:
    hash: Hash
    header: Header
    transactions: tuple[Transaction, ...]
    parent_certificate: Certificate | None
    certificate: Certificate
    outcomes: tuple[Outcome, ...]


@dataclass(frozen=True)
class Decision:
    height: int
    block_hash: str
    outcome: str


def decision_in(answer: Any) -> Decision | None:
    """Reads an answer of `query tx` or `/v1/transactions/ID`."""
    if answer.get("block_hash") is None:
        return None
    return Decision(answer["height"], answer["block_hash"], answer["code"] or "applied")


def read_log(node: Path) -> Iterator[LoggedBlock]:
    """Ends at a record that the kill has torn."""
    for segment in sorted(node.glob("ledger/*.log")):
        data, offset = segment.read_bytes(), FILE_HEADER_BYTES
        while offset + RECORD_HEADER_BYTES <= len(data):
            length, checksum = struct.unpack_from(">4xI20xI", data, offset)
            start = offset + RECORD_HEADER_BYTES
            payload = data[start : start + length]
            if zlib.crc32(data[12:20] + struct.pack(">Q", offset) + payload) != checksum:
                break
            yield decode(LoggedBlock, payload)
            offset = start + length


class Journal:
    def __init__(self, clients: list[str], nodes: dict[str, str]) -> None:
        """Takes the addresses of the clients, and those of the nodes by name."""
        self.nodes, self.accounts = nodes, [*clients, *nodes.values()]
        self.sent: dict[str, Transaction] = {}
        # For each node: the ids that it accepted, and the time of its answer in Unix milliseconds.
        self.accepted: dict[str, dict[str, float]] = defaultdict(dict)
        self.acknowledged: dict[str, dict[str, Decision]] = defaultdict(dict)
        self.blocks: dict[int, LoggedBlock] = {}
        self.headers: dict[int, Header] = {}
        self.heads: dict[str, int] = {}
        # In the order of execution.
        self.certified: dict[str, Decision] = {}

    def close(self, folder: Path) -> None:
        """Reads the blocks of the dead nodes, and checks them against their answers and the model."""
        for node in self.nodes:
            self.heads[node] = 0
            for block in read_log(folder / node):
                height = self.heads[node] = block.header.height
                assert self.blocks.setdefault(height, block).hash == block.hash, f"{node} forked at {height}"
        for _, block in sorted(self.blocks.items()):
            outcomes = [OUTCOMES[outcome.code] for outcome in block.outcomes]
            self._certify(block.header, [transaction.id for transaction in block.transactions], outcomes)
        for node, answers in self.acknowledged.items():
            for id, decision in answers.items():
                is_kept = self.certified.get(id) == decision and decision.height <= self.heads[node]
                assert is_kept, f"{node} acknowledged {id} as {decision}, but its log differs"
        self.model_at(max(self.blocks))

    def adopt(self, light: LightBlock, ids: list[str], outcomes: list[str]) -> None:
        """Verifies and adds a block that a quorum had signed, but that no node lived to log."""
        header, parent = light.header, self.headers[max(self.headers)]
        check_certificate(light)
        assert (header.parent, header.validators) == (parent.hash, parent.next_validators), f"invented: {header}"
        self._certify(header, ids, outcomes)

    def model_at(self, height: int) -> Model:
        model = Model(dict.fromkeys(self.accounts, BALANCE), dict.fromkeys(self.accounts, 0))
        for id, decision in self.certified.items():
            if decision.height <= height:
                outcome = model.execute(self.sent[id], decision.height)
                assert outcome == decision.outcome, f"{id} is certified as {decision}, but the model says {outcome}"
        return model

    def accepted_by(self, nodes: Iterable[str]) -> set[str]:
        return {id for node in nodes for id in self.accepted[node]}

    def pictured(self, height: int, nodes: Iterable[str], until: int) -> set[str]:
        """What the picture of `height` owes to those of the nodes that have reported by block `until`.

        That is what they list, and whatever they accepted before that block was proposed.
        """
        names = {self.nodes[node]: node for node in nodes}
        cut_ms = self.blocks[height].header.time
        owed: set[str] = set()
        for later in range(height + 1, until + 1):
            for transaction in self.blocks[later].transactions:
                page, node = transaction.operations[0], names.get(transaction.sender)
                if node and isinstance(page, ReportWaiting) and page.height == height:
                    listed = (*page.from_clients, *page.from_other_nodes, *page.from_validators)
                    owed.update(id for id in self.sent if id.startswith(listed))
                    if page.is_last:
                        owed.update(id for id, at_ms in self.accepted[node].items() if at_ms < cut_ms)
        return owed

    def _certify(self, header: Header, ids: list[str], outcomes: list[str]) -> None:
        assert header.transactions_root == transactions_root(ids, outcomes), f"false outcomes in {header.height}"
        self.headers[header.height] = header
        for id, outcome in zip(ids, outcomes, strict=True):
            if id in self.sent:
                assert id not in self.certified, f"the old chain has {id} twice"
                self.certified[id] = Decision(header.height, header.hash, outcome)
