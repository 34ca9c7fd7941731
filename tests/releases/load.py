"""Clients that keep a network busy, and keep their own record of what its nodes acknowledged.

A transaction that a node has accepted is never sent again, because that would hide its loss.
"""

import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from typing import Any

from harness.program import Program, eventually, fetch

from tintype import CreateSpace, Put, SecretKey, Transaction, Transfer

BATCH = 10
PAUSE_SECONDS = 0.1
LAST_VALID = 100_000


class Load:
    """One client for each node. A transaction pays 1 to `payee`, and writes a record of 1 to 3 KiB."""

    def __init__(self, keys: list[SecretKey], urls: list[str], payee: str, token: str | None = None) -> None:
        self.urls, self.payee, self.token = urls, payee, token
        self.chain = fetch(f"{urls[0]}/v1/status", token=token)["chain_id"]
        self.accepted: set[str] = set()
        self.committed: dict[str, str] = {}
        self.records: dict[str, dict[str, str]] = {}
        self.stopping = threading.Event()
        self.aborted = False
        pool = ThreadPoolExecutor(len(keys))
        self.clients = [pool.submit(self._run, index, key) for index, key in enumerate(keys)]

    def finish(self) -> None:
        """Waits until all accepted transactions are committed."""
        self.stopping.set()
        for client in self.clients:
            client.result()

    def abort(self) -> None:
        self.aborted = True

    def advance(self) -> None:
        """Waits until some more batches are committed."""
        goal = len(self.committed) + 20
        eventually("transactions commit", lambda: len(self.committed) >= goal or any(c.done() for c in self.clients))
        for client in self.clients:
            if client.done():
                client.result()

    def assert_in_blocks(self, blocks: list[Any]) -> None:
        counts = Counter(id for block in blocks for id in block["transactions"])
        wrong = {id: counts[id] for id in self.accepted if counts[id] != 1}
        assert not wrong, f"acknowledged, but not in exactly one block: {wrong}"
        places = {id: block["hash"] for block in blocks for id in block["transactions"]}
        assert self.committed.items() <= places.items(), "a committed transaction moved to another block"

    def assert_in_state(self, program: Program, node: str) -> None:
        balance = program(f"query account {self.payee} --dir {node}")["balance"]
        assert balance == len(self.accepted), f"{node} has {balance} of {len(self.accepted)} payments"
        for space, written in self.records.items():
            records = program(f"query space {space} --all --dir {node}")["records"]
            assert {record["key"]: record["value"] for record in records} == written, f"{node}: {space} differs"

    def _run(self, index: int, key: SecretKey) -> None:
        space, urls, nonce = f"space{index}", self.urls[index:] + self.urls[:index], 0
        written = self.records[space] = {}
        while not self.stopping.wait(PAUSE_SECONDS):
            batch = []
            for _ in range(BATCH):
                name, value = str(nonce % 50), f"{nonce:08}" * (100 + nonce % 3 * 100)
                written[name] = value
                first = () if nonce else (CreateSpace(space),)
                operations = (*first, Transfer(self.payee, 1), Put(space, name.encode(), value.encode()))
                batch.append(Transaction.sign(key, self.chain, nonce, LAST_VALID, operations))
                nonce += 1
            self._send(urls, batch)

    def _send(self, urls: list[str], batch: list[Transaction]) -> None:
        def commits_at(url: str) -> bool:
            if self.aborted:
                raise RuntimeError("the drill has ended")
            try:
                if unsent := [{"transaction": tx.encoded.hex()} for tx in batch if tx.id not in self.accepted]:
                    answers = fetch(f"{url}/v1/transactions", unsent, self.token)
                    self.accepted.update(a["id"] for a in answers if a["status"] in ("pending", "committed"))
                answer = fetch(f"{url}/v1/transactions/{batch[-1].id}?wait=2", token=self.token)
            except AssertionError, OSError, HTTPException:
                return False
            if answer["status"] != "committed":
                return False
            # The earlier nonces are used, too, even if the answers about them were lost.
            self.accepted.update(tx.id for tx in batch)
            self.committed[answer["id"]] = answer["block_hash"]
            return True

        eventually(f"{batch[-1].id} is committed", lambda: any(map(commits_at, urls)))
