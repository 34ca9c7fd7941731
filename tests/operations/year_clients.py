"""The clients of year.py. They run on a host without a node, and keep their own record in a file.

    year_clients.py GENESIS URL URL URL URL

There is one client for each node. `tokens.json` has a token for each URL. A transaction that a node has
accepted is never sent again, because that would hide its loss. For each line of input, each client compares its
record with its node, through a new light client that has only the genesis. Any failure ends the process.
"""

import json
import os
import random
import sys
import threading
import time
import traceback
import urllib.request
from dataclasses import dataclass
from functools import cache
from http.client import HTTPException
from itertools import count, cycle
from pathlib import Path
from typing import Any

from harness.program import HTTP

from tintype import Client, CreateSpace, Genesis, Put, SecretKey, Transaction, Transfer

CLIENTS = ("client0", "client1", "client2", "client3")
RECORD_FILE, TOKENS_FILE = "record.jsonl", "tokens.json"
AGREES = "the nodes agree with the record"
RECORDS_PER_CLIENT = 8
PAUSE_SECONDS = 0.3
# A dead host does not even refuse a connection.
REQUEST_SECONDS = 3
LAST_VALID = 100_000


@dataclass
class Sent:
    """A transaction that pays `amount` and writes `value`. It has a block once it is acknowledged."""

    id: str
    amount: int
    value: str
    height: int = 0
    block_hash: str = ""


class Record:
    """What each client has sent, by nonce. Each event is one line, so that threads can append at once."""

    def __init__(self, folder: Path) -> None:
        self.file = folder / RECORD_FILE

    def add(self, event: str, **fields: Any) -> None:
        with self.file.open("a") as file:
            file.write(json.dumps({"event": event, **fields}) + "\n")

    def read(self) -> dict[str, list[Sent]]:
        sent: dict[str, list[Sent]] = {client: [] for client in CLIENTS}
        for line in map(json.loads, self.file.read_text().split("\n")[:-1]):
            if line["event"] == "disaster":
                for one in (one for own in sent.values() for one in own if one.height > line["backed_up"]):
                    one.height = 0
                continue
            own, nonce = sent[line["client"]], line["nonce"]
            if line["event"] == "sent":
                if not acknowledged(own) <= nonce <= len(own):
                    raise RuntimeError(f"{line['client']} had {acknowledged(own)} acknowledged, but got nonce {nonce}")
                own[nonce:] = [Sent(line["id"], line["amount"], line["value"])]
            else:
                own[nonce].height, own[nonce].block_hash = line["height"], line["block_hash"]
        return sent

    def height(self) -> int:
        return max((one.height for own in self.read().values() for one in own), default=0)


def acknowledged(own: list[Sent]) -> int:
    return next((nonce + 1 for nonce in reversed(range(len(own))) if own[nonce].height), 0)


def key_of(client: str) -> SecretKey:
    return SecretKey.load(Path("clients/keys") / client)


def payee_of(client: str) -> str:
    return SecretKey(client.encode().hex().ljust(64, "7")).address


def slot(nonce: int) -> bytes:
    return str(nonce % RECORDS_PER_CLIENT).encode()


@cache
def tokens() -> dict[str, str]:
    return dict(json.loads(Path(TOKENS_FILE).read_text()))


def request(url: str, path: str, body: Any = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    headers = {"Content-Type": "application/json", "Authorization": f"Bearer {tokens()[url]}"}
    message = urllib.request.Request(f"{url}/v1/{path}", data, headers)
    with HTTP.open(message, timeout=REQUEST_SECONDS) as response:
        return json.load(response)


def commit(transaction: Transaction, urls: list[str]) -> Any:
    is_accepted = False
    for url in cycle(urls):
        try:
            if not is_accepted:
                [answer] = request(url, "transactions", [{"transaction": transaction.encoded.hex()}])
                is_accepted = answer["status"] in ("pending", "committed")
                # This node lacks the block of the transaction before, or it starts or stops.
                if answer["code"] in ("future_nonce", "not_ready"):
                    time.sleep(PAUSE_SECONDS)
                    continue
            if is_accepted:
                answer = request(url, f"transactions/{transaction.id}?wait=2")
        except (OSError, HTTPException) as error:
            print(f"{transaction.id} at {url}: {error}", file=sys.stderr)
            time.sleep(PAUSE_SECONDS)
            continue
        assert answer["status"] != "failed", answer
        if answer["status"] == "committed":
            return answer


def keep_sending(client: str, genesis: Genesis, urls: list[str]) -> None:
    record, key = Record(Path()), key_of(client)
    nodes = Client(*urls, trust=genesis, token={url: tokens()[url] for url in urls})
    for nonce in count(nodes.account(key.address).nonce):
        amount, value = random.randint(1, 1000), random.randbytes(100).hex()
        first = () if nonce else (CreateSpace(client),)
        operations = (*first, Transfer(payee_of(client), amount), Put(client, slot(nonce), value.encode()))
        transaction = Transaction.sign(key, genesis.chain_id, nonce, LAST_VALID, operations)
        record.add("sent", client=client, nonce=nonce, id=transaction.id, amount=amount, value=value)
        answer = commit(transaction, urls)
        record.add("committed", client=client, nonce=nonce, height=answer["height"], block_hash=answer["block_hash"])
        time.sleep(PAUSE_SECONDS)


def check(client: str, genesis: Genesis, url: str) -> None:
    """The load goes on, so each answer must be the result of all that was acknowledged before the
    question, and perhaps of some of what was sent after that, in order and each once."""
    record = Record(Path())
    at_least = acknowledged(record.read()[client])
    node = Client(url, trust=genesis, min_height=record.height(), token=tokens()[url])
    sender, payee = node.account(key_of(client).address), node.account(payee_of(client))
    records = list(node.records(client))
    assert sender.verified and payee.verified and all(one.verified for one in records)
    sent = record.read()[client]
    possible = [sent[:length] for length in range(at_least, len(sent) + 1)]
    assert sender.nonce in map(len, possible), f"{url}: {client} has nonce {sender.nonce} after {len(sent)}"
    sums = [sum(one.amount for one in done) for done in possible]
    assert payee.balance in sums, f"{url}: {client} has paid {payee.balance}, and not one of {sums}"
    spaces = [{slot(nonce): one.value.encode() for nonce, one in enumerate(done)} for done in possible]
    assert {one.key: one.value for one in records} in spaces, f"{url}: the records of {client} differ"


def end_process(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main() -> None:
    genesis, urls = Genesis.load(sys.argv[1]), sys.argv[2:]
    threading.excepthook = end_process
    for index, client in enumerate(CLIENTS):
        threading.Thread(target=keep_sending, args=(client, genesis, urls[index:] + urls[:index]), daemon=True).start()
    for _ in sys.stdin:
        for client, url in zip(CLIENTS, urls, strict=True):
            check(client, genesis, url)
        print(AGREES, flush=True)


if __name__ == "__main__":
    main()
