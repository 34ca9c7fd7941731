"""A mock in front of a real node, which lies about the payments that are sent through it.

By default, a payment is any transaction except a transfer of nothing, with which a sender only uses up
a nonce. The mock passes all other requests on. `lies.py` has the things that it can say.
"""

import json
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from threading import Lock
from typing import Any
from urllib.parse import parse_qs, urlsplit

from harness.program import request
from harness.proxy import UNKNOWN_PATH
from nodes import APP_TOKEN

from tintype import Transaction, Transfer
from tintype.codec import decode

# How long a lie waits for the block of a payment that was passed on.
BLOCK_SECONDS = 10
# Keeps a client that asks again at once from taking the processor.
PAUSE_SECONDS = 0.1
NO_BLOCK = {"height": None, "block_hash": None, "state_root": None, "index": None, "elapsed_ms": None}

type Reply = tuple[int, bytes]
# Gets a payment and the true answer, and returns the mock's. `None` stands for `not_found`.
type Claim = Callable[[Liar, Transaction, Any], Any]


def truth(_liar: Liar, _payment: Transaction, answer: Any) -> Any:
    return answer


def nothing(_liar: Liar, _payment: Transaction, _answer: Any) -> None:
    return None


def in_no_block(payment: Transaction, status: str, code: str | None = None) -> Any:
    last_valid = {} if status == "failed" else {"last_valid": payment.last_valid}
    return {"id": payment.id, "status": status, "code": code, "message": code or status, **NO_BLOCK, **last_valid}


@dataclass(frozen=True)
class Lie:
    # The answer to a payment's submission, and to its lookup by id.
    by_id: Claim = truth
    # The answer to the lookup of a payment's nonce.
    by_nonce: Claim = truth
    passes_on: bool = True
    # If it serves a block's list, the outcomes in it agree with `by_id`.
    serves_blocks: bool = True
    # Runs when a payment first arrives, before the node gets it.
    on_arrival: Callable[[Transaction], object] = id


HONEST = Lie()


def transactions_in(body: bytes) -> tuple[list[Transaction], bool]:
    """Also returns whether the body is a list."""
    if body[:1] not in (b"[", b"{"):
        return [Transaction.decode(one) for one in decode(tuple[bytes, ...], body)], True
    document = json.loads(body)
    items = document if isinstance(document, list) else [document]
    texts = [one if isinstance(one, str) else one["transaction"] for one in items]
    return [Transaction.decode(bytes.fromhex(text)) for text in texts], isinstance(document, list)


def reply(document: Any, status: int = 200) -> Reply:
    return (404, UNKNOWN_PATH) if document is None else (status, json.dumps(document).encode())


class Liar:
    """Give `answer` to `harness.proxy.proxy`. A test may change `lie` at any time."""

    def __init__(self, node: str, lie: Lie = HONEST) -> None:
        self.node, self.lie = node, lie
        self.is_payment: Callable[[Transaction], bool] = lambda tx: tx.operations != (Transfer(tx.sender, 0),)
        self.payments: dict[str, Transaction] = {}
        self.withheld: dict[str, Transaction] = {}
        # The ids of committed transactions, whose true proofs a lie can misuse.
        self.decoys: dict[str, str] = {}
        # What it was asked about payments, and has answered.
        self.transcript: list[str] = []
        self._arrival = Lock()

    def get(self, path: str) -> Any:
        """The node's answer, or `None` for an error."""
        status, text = request(self.node + path, token=APP_TOKEN)
        return json.loads(text) if status == 200 else None

    def proof_of(self, id: str) -> Any:
        return self.get(f"/v1/transactions/{id}?proof=true")

    def post(self, transactions: list[Transaction]) -> Any:
        bodies = [tx.encoded.hex() for tx in transactions]
        return json.loads(request(f"{self.node}/v1/transactions", bodies, APP_TOKEN)[1])

    def release(self) -> None:
        """Passes on what it has withheld, as a dishonest node can at any time."""
        for id in list(self.withheld):
            if payment := self.withheld.pop(id, None):
                self.post([payment])

    def answer(self, path: str, body: bytes | None) -> Reply | None:
        if own := self._answer(path, body):
            said = re.findall(r'"(?:status|code)": "(\w+)"', own[1].decode())
            shown = re.sub(r"([0-9a-f]{6})[0-9a-f]{58}", r"\1", path)
            self.transcript.append(f"{'POST' if body else 'GET'} {shown}: {own[0]} {' '.join(said[:4])}")
        return own

    def _answer(self, path: str, body: bytes | None) -> Reply | None:
        lie, url = self.lie, urlsplit(path)
        query = parse_qs(url.query)
        match url.path.split("/")[2:]:
            case ["transactions"] if body and "dry_run" not in query:
                return self._submit(lie, body)
            case ["transactions", id] if id in self.payments:
                return self._look_up(lie, self.payments[id], path)
            case ["accounts", account, "nonces", nonce]:
                payments = reversed(list(self.payments.values()))
                if payment := next((tx for tx in payments if (tx.sender, str(tx.nonce)) == (account, nonce)), None):
                    return reply(lie.by_nonce(self, payment, self.get(path)))
            case ["accounts", account] if self.withheld and not lie.passes_on and (found := self.get(path)):
                # A node counts the transactions that wait in its mempool.
                waiting = [tx.nonce + 1 for tx in list(self.withheld.values()) if tx.sender == account]
                return reply(found | {"next_nonce": max([found["next_nonce"], *waiting])})
            case ["blocks", _] if self.payments and lie is not HONEST:
                return self._list_block(lie, path) if lie.serves_blocks else reply(None)
        return None

    def _submit(self, lie: Lie, body: bytes) -> Reply:
        transactions, is_list = transactions_in(body)
        payments = {tx.id: tx for tx in transactions if self.is_payment(tx)}
        with self._arrival:
            for payment in (tx for id, tx in payments.items() if id not in self.payments):
                self.payments[payment.id] = payment
                lie.on_arrival(payment)
        if not lie.passes_on:
            self.withheld |= payments
        passed = [tx for tx in transactions if lie.passes_on or tx.id not in payments]
        posted = self.post(passed) if passed else []
        if not isinstance(posted, list):
            return reply(posted, 503)
        answers = dict(zip((tx.id for tx in passed), posted, strict=True))
        for id, payment in payments.items():
            answers[id] = self._claim(lie, payment, answers.get(id), f"/v1/transactions/{id}")
        said = [answers[tx.id] for tx in transactions]
        return reply(said if is_list else said[0])

    def _look_up(self, lie: Lie, payment: Transaction, path: str) -> Reply | None:
        if lie.by_id is truth and lie.passes_on:
            return None
        time.sleep(PAUSE_SECONDS)
        return reply(self._claim(lie, payment, self.get(path), path))

    def _claim(self, lie: Lie, payment: Transaction, true_answer: Any, path: str) -> Any:
        """A lie does most harm once the payment is in a block."""
        if lie.by_id is not truth and true_answer and true_answer["status"] == "pending":
            self.get(f"/v1/transactions/{payment.id}?wait={BLOCK_SECONDS}")
            true_answer = self.get(path)
        return lie.by_id(self, payment, true_answer or in_no_block(payment, "pending"))

    def _list_block(self, lie: Lie, path: str) -> Reply | None:
        if not (block := self.get(path)):
            return None
        for index, id in enumerate(block["transactions"]):
            if id in self.payments:
                said = lie.by_id(self, self.payments[id], self.get(f"/v1/transactions/{id}"))
                if said["height"]:
                    block["outcomes"][index] = said["code"] or "applied"
        return reply(block)
