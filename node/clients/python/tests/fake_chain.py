"""A chain in memory with unreliable nodes, to test the sender with many faults in a short time.

Each node has its own mempool, and may be behind or forget what waits. The first node also gives false answers. A seed
determines the faults.
"""

from __future__ import annotations

import json
import random
import threading
import time
from itertools import batched
from typing import Any
from urllib.parse import urlsplit

from tests.test_light import certify
from tests.test_vectors import load
from tintype.blocks import (
    INNER_TAG,
    LEAF_TAG,
    PROTOCOL_VERSION_MIN,
    Header,
    transaction_ids_hash,
    transactions_root,
    validators_hash,
)
from tintype.codec import decode, encode, tagged_hash
from tintype.entries import AccountEntry, account_key
from tintype.errors import UnreachableError
from tintype.genesis import Genesis
from tintype.keys import SecretKey
from tintype.node import Node
from tintype.operations import Operation, Transfer
from tintype.saved_fields import as_json
from tintype.transactions import Transaction
from tintype.tree import Entry, Proof, RequestedEntry, summary_of

VALIDATOR = SecretKey("c1" * 32)
GENESIS_FIELDS = load("light-blocks.json")["genesis"] | {
    "validators": [{"name": "node0", "power": 1, "public_key": VALIDATOR.public_key}]
}
GENESIS = Genesis(json.dumps(GENESIS_FIELDS))
CHAIN_ID = GENESIS.chain_id
ZERO = "00" * 32
BLOCK_TRANSACTIONS_MAX = 7


class FakeChain:
    """A chain with the transactions of one account. Another program also uses its key."""

    def __init__(self, key: SecretKey, seed: int, fault_rate: float) -> None:
        self.key = key
        self.random = random.Random(seed)
        self.fault_rate = fault_rate
        self.lock = threading.Lock()
        # The transactions of each height.
        self.blocks: list[list[Transaction]] = [[]]
        # The height and the position of each transaction in a block.
        self.places: dict[str, tuple[int, int]] = {}
        # The header and the certificate of each height, as JSON.
        self.certified: list[dict[str, Any]] = [{}]
        self.append([])
        self.nodes = [FakeNode(self, f"http://node{number}") for number in range(4)]

    def operations(self) -> list[Operation]:
        """Everything that was applied, in order."""
        return [operation for block in self.blocks for transaction in block for operation in transaction.operations]

    def nonce(self, height: int) -> int:
        return sum(len(block) for block in self.blocks[: height + 1])

    def has_fault(self, share: float = 1.0) -> bool:
        return self.random.random() < self.fault_rate * share

    def make_block(self) -> None:
        """Makes a block from the mempool of one node."""
        for node in self.nodes:
            if not self.has_fault():
                for transaction in self.random.choice(self.nodes).mempool.values():
                    node.mempool.setdefault(transaction.nonce, transaction)
        proposer = self.random.choice(self.nodes)
        height, nonce = len(self.blocks), self.nonce(len(self.blocks))
        if self.has_fault(0.2):
            other = Transaction.sign(
                self.key, CHAIN_ID, proposer.next_nonce(), height + 5, (Transfer(self.key.address, 0),)
            )
            proposer.mempool.setdefault(other.nonce, other)
        block: list[Transaction] = []
        while len(block) < BLOCK_TRANSACTIONS_MAX:
            ready = proposer.mempool.get(nonce + len(block))
            if ready is None or ready.last_valid < height:
                break
            block.append(ready)
        self.append(block)

    def append(self, block: list[Transaction]) -> None:
        height, ids = len(self.blocks), [transaction.id for transaction in block]
        self.places.update({id: (height, index) for index, id in enumerate(ids)})
        self.blocks.append(block)
        last, validators = self.certified[-1], validators_hash(GENESIS.validators)
        parent, before = (last["certificate"]["block"], last["header"]["time"]) if last else (ZERO, 0)
        place = (height, 0, parent, ZERO, max(before + 1, int(time.time() * 1000)), VALIDATOR.address)
        roots = transaction_ids_hash(ids), transactions_root(ids, ["applied"] * len(ids))
        state_root = summary_of(self.account(height)).hash.hex()
        header = Header(PROTOCOL_VERSION_MIN, CHAIN_ID, *place, *roots, state_root, validators, validators)
        self.certified.append({"header": as_json(header), "certificate": as_json(certify(header, [VALIDATOR]))})

    def account(self, height: int) -> Entry:
        """The only entry of the state."""
        key = account_key(self.key.address)
        return Entry(key.place, key.encoded, encode(AccountEntry(0, self.nonce(height), 0, 0)))

    def place(self, id: str) -> dict[str, Any]:
        height, index = self.places[id]
        header, certificate = self.certified[height].values()
        return {
            "height": height,
            "block_hash": certificate["block"],
            "state_root": header["state_root"],
            "index": index,
        }

    def proof(self, id: str) -> dict[str, Any]:
        height, index = self.places[id]
        level = [tagged_hash(LEAF_TAG, bytes.fromhex(one.id), bytes(2)) for one in self.blocks[height]]
        inclusion, path = {"index": index, "count": len(level), "outcome": "applied"}, []
        while len(level) > 1:
            path += level[index ^ 1 :][:1]
            pairs = batched(level, 2, strict=False)
            level = [pair[0] if len(pair) == 1 else tagged_hash(INNER_TAG, *pair) for pair in pairs]
            index //= 2
        return {**self.certified[height], "inclusion": inclusion | {"path": b"".join(path).hex()}}


class FakeNode(Node):
    """Answers like a node, if it answers."""

    def __init__(self, chain: FakeChain, url: str) -> None:
        super().__init__(url)
        self.chain = chain
        self.height = 1
        # The waiting transactions by nonce.
        self.mempool: dict[int, Transaction] = {}

    def next_nonce(self) -> int:
        nonce = self.chain.nonce(self.height)
        while nonce in self.mempool:
            nonce += 1
        return nonce

    def request(self, path: str, body: bytes | None = None, seconds: float = 0) -> tuple[int, Any]:
        chain = self.chain
        with chain.lock:
            if chain.has_fault(0.1):
                self.mempool.clear()
                raise UnreachableError("unreachable", "the node was killed")
            if chain.has_fault():
                raise UnreachableError("unreachable", "the request was lost")
            if "wait=" in path:
                chain.make_block()
            if not chain.has_fault():
                self.height = len(chain.blocks) - 1
                nonce = chain.nonce(self.height)
                self.mempool = {n: t for n, t in self.mempool.items() if n >= nonce and t.last_valid > self.height}
            answer = self.answer(urlsplit(path).path.split("/")[2:], body)
            if chain.has_fault():
                raise UnreachableError("unreachable", "the answer was lost")
            return answer

    def answer(self, segments: list[str], body: bytes | None) -> tuple[int, Any]:
        chain = self.chain
        match segments:
            case ["status"]:
                fields = {
                    "name": "",
                    "version": "",
                    "chain_id": CHAIN_ID,
                    "chain_name": "",
                    "ready": True,
                    "problems": [],
                }
                return 200, {
                    **fields,
                    "height": self.height,
                    "block_time": chain.certified[self.height]["header"]["time"],
                }
            case ["genesis"]:
                return 200, GENESIS_FIELDS
            case ["accounts", chain.key.address]:
                entry, certified = chain.account(self.height), chain.certified[self.height]
                proof = encode(Proof((), RequestedEntry(entry.key, entry.value))).hex()
                return 200, {**certified["header"], **certified, "proof": proof, "next_nonce": self.next_nonce()}
            case ["accounts", _, "nonces", nonce] if int(nonce) < chain.nonce(self.height):
                used = [transaction for block in chain.blocks for transaction in block][int(nonce)]
                return 200, {**self.submit(used), **chain.proof(used.id), "transaction": used.encoded.hex()}
            case ["blocks", height] if int(height) <= self.height:
                ids, certified = [one.id for one in chain.blocks[int(height)]], chain.certified[int(height)]
                fields = {
                    "hash": certified["certificate"]["block"],
                    "transactions": ids,
                    "outcomes": ["applied"] * len(ids),
                }
                return 200, {**certified["header"], **certified, **fields}
            case ["transactions"] if body is not None:
                return 200, [self.submit(decode(Transaction, encoded)) for encoded in decode(tuple[bytes, ...], body)]
            case ["transactions", id]:
                known = [*self.mempool.values(), *(transaction for block in self.chain.blocks for transaction in block)]
                for transaction in known:
                    if transaction.id == id:
                        status = self.submit(transaction)
                        return 200, status | (chain.proof(id) if "height" in status else {})
        return 404, {"error": {"code": "not_found", "message": "unknown", "help": ""}}

    def submit(self, transaction: Transaction) -> dict[str, Any]:
        """The status of a transaction. Accepts it if it can be in a block soon."""
        status = {"id": transaction.id, "status": "failed", "message": ""}
        if self is self.chain.nodes[0] and self.chain.has_fault():
            return {**status, "code": self.chain.random.choice(["stale_nonce", "expired", "out_of_bounds"])}
        height, _ = self.chain.places.get(transaction.id, (None, None))
        if height is not None and height <= self.height:
            return {**status, "status": "committed", **self.chain.place(transaction.id)}
        if transaction.nonce < self.chain.nonce(self.height):
            return {**status, "code": "stale_nonce"}
        if transaction.last_valid <= self.height:
            return {**status, "code": "expired"}
        if transaction.nonce > self.next_nonce():
            return {**status, "code": "future_nonce"}
        waiting = self.mempool.setdefault(transaction.nonce, transaction)
        return {**status, "status": "pending"} if waiting.id == transaction.id else {**status, "code": "nonce_taken"}
