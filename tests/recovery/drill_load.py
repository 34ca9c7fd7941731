"""Seeded clients. They never send a transaction again, because that would hide its loss."""

import json
import time
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from itertools import count
from random import Random

from drill_journal import Journal, decision_in
from drill_model import BALANCE, SPACE
from program import eventually, fetch, request

from tintype import Delete, Operation, Put, SecretKey, Transaction, Transfer

LAST_VALID = 100_000
VALUE_BYTES_MAX = 64 * 1024

# Each transaction with the node that gets it.
Batch = list[tuple[str, Transaction]]


class Clients:
    def __init__(self, random: Random, journal: Journal, keys: list[SecretKey], urls: dict[str, str]) -> None:
        """`urls` has the living nodes. Its owner removes those that it kills."""
        self.random, self.journal, self.keys, self.urls = random, journal, keys, urls
        self.chain = fetch(f"{min(urls.values())}/v1/status")["chain_id"]
        self.nonces: Counter[str] = Counter()
        # A serial number makes each id unique.
        self.last_valid = count(LAST_VALID)

    def sign(self, key: SecretKey, *operations: Operation) -> Transaction:
        self.nonces[key.address] += 1
        return Transaction.sign(key, self.chain, self.nonces[key.address] - 1, next(self.last_valid), operations)

    def batch(self, large: int = 0) -> Batch:
        """Nonce conflicts, large values, payments, an overdraft, a deletion and a race for a record.

        A block holds one large value, so these make a backlog of `large` blocks.
        """
        random, nodes = self.random, sorted(self.urls)
        homes = {key.address: random.choice(nodes) for key in self.keys}
        for address, node in homes.items():
            self.nonces[address] = fetch(f"{self.urls[node]}/v1/accounts/{address}")["next_nonce"]
        rivals, own = [], []
        for key in random.sample(self.keys, 2):
            other = random.choice([node for node in nodes if node != homes[key.address]] or nodes)
            rivals.append((other, self.sign(key, self._payment())))
            self.nonces[key.address] -= 1
            own.append(self.sign(key, self._payment()))
        for key in random.choices(self.keys, k=large):
            size = random.choice((VALUE_BYTES_MAX, random.randrange(42_000, 50_000)))
            own.append(self.sign(key, self._put(self._name(), size)))
        own += [self.sign(key, self._payment()) for key in random.sample(self.keys, 3)]
        overdraft = Transfer(self.keys[0].address, 100 * BALANCE)
        own.append(self.sign(random.choice(self.keys), self._put(self._name(), 20), overdraft))
        own.append(self.sign(random.choice(self.keys), Delete(SPACE, self._name().encode())))
        name = self._name()
        version = self._version(name)
        for key in random.sample(self.keys, 3):
            own.append(self.sign(key, self._payment(), self._put(name, random.randrange(1, 3000), version)))
        return rivals + [(homes[transaction.sender], transaction) for transaction in own]

    def send(self, batch: Batch) -> None:
        """Sends to all nodes at once, so that each rival arrives before the gossip of the other."""
        shares = defaultdict(list)
        for node, transaction in batch:
            self.journal.sent[transaction.id] = transaction
            shares[node].append(transaction)
        with ThreadPoolExecutor() as pool:
            list(pool.map(self._post, shares, shares.values()))

    def commit(self, node: str, *transactions: Transaction) -> int:
        """Returns the height of the block that has the last of them."""
        self.send([(node, transaction) for transaction in transactions])
        ids = [transaction.id for transaction in transactions]
        eventually(f"{node} commits {ids}", lambda: all(self.ask(node, id, "?wait=2") for id in ids))
        return max(self.journal.acknowledged[node][id].height for id in ids)

    def ask(self, node: str, id: str, query: str = "") -> bool:
        """Records whether the node acknowledges that the transaction is in a block."""
        if decision := decision_in(json.loads(request(f"{self.urls[node]}/v1/transactions/{id}{query}")[1])):
            self.journal.acknowledged[node][id] = decision
        return decision is not None

    def collect_acknowledgements(self) -> None:
        for node in self.urls:
            for id in self.journal.accepted[node].keys() - self.journal.acknowledged[node].keys():
                self.ask(node, id)

    def _post(self, node: str, transactions: list[Transaction]) -> None:
        if not (url := self.urls.get(node)):
            return
        try:
            answers = fetch(f"{url}/v1/transactions", [{"transaction": tx.encoded.hex()} for tx in transactions])
        except (OSError, HTTPException):
            if node in self.urls:
                raise
            return
        for answer in answers:
            if answer["status"] == "pending" or decision_in(answer):
                self.journal.accepted[node][answer["id"]] = time.time() * 1000

    def _version(self, name: str) -> int:
        status, text = request(f"{min(self.urls.values())}/v1/spaces/{SPACE}/records/{name}")
        assert status in (200, 404), text
        return int(json.loads(text).get("version", 0))

    def _name(self) -> str:
        return f"record{self.random.randrange(12)}"

    def _payment(self) -> Transfer:
        return Transfer(self.random.choice(self.keys).address, self.random.randrange(1, 100_000))

    def _put(self, name: str, size: int, version: int | None = None) -> Put:
        return Put(SPACE, name.encode(), self.random.randbytes(size).hex()[:size].encode(), version)
