"""Usage: JOB. Runs one job of `jobs.py` through the Python client. Its times exclude the start of Python."""

import json
import sys
import time
from collections.abc import Callable, Iterable
from itertools import islice
from typing import Any

import tintype

PROGRAM, SPACE = "counter", "generated"


def repeat(count: int, once: Callable[[], object]) -> tuple[int, object]:
    return count, [once() for _ in range(count)][-1]


def count_and_sum(numbers: Iterable[int]) -> tuple[int, int]:
    count = total = 0
    for number in numbers:
        count, total = count + 1, total + number
    return count, total


def follow(client: tintype.Client, first: int, count: int) -> tuple[int, int]:
    seen = 0
    for event in client.events(start=first, details=True):
        seen += len(event.details or ())
        if seen >= count:
            break
    return seen, event.height


def answer(name: str, url: str, count: int, account: str, height: int) -> Any:
    client = tintype.Client(url, trust=tintype.Genesis.load("genesis.json"))
    match name:
        case "balance":
            return repeat(count, lambda: client.account(account).balance)
        case "history":
            ids = [one.id for one in islice(client.history(account=account), count)]
            return len(ids), ids[-1]
        case "follow":
            return follow(client, height, count)
        case "payments":
            return count_and_sum(payment.amount for payment in islice(client.payments(account, start=height), count))
        case "statement":
            return count_and_sum(line.amount for line in client.statement(account).lines)
        case "space":
            return count_and_sum(len(record.value) for record in client.records(SPACE))
        case "range":
            records = client.record_range(SPACE, limit=count).records
            return len(records), records[-1].key.hex()
        case "query":
            return repeat(count, lambda: client.query(PROGRAM, "count").result)
    sender = tintype.Sender(client, tintype.SecretKey.load("keys/alice"))
    match name:
        case "send":
            futures = [sender.submit(tintype.Transfer(account, 1)) for _ in range(count)]
            return len({future.result().id for future in futures}), None
        case "call":
            return repeat(count, lambda: sender.call(PROGRAM, "add").result)


if __name__ == "__main__":
    begun, before = time.monotonic(), time.process_time()
    found = answer(**json.loads(sys.argv[1]))
    times = {"seconds": time.monotonic() - begun, "cpu_seconds": time.process_time() - before}
    print(json.dumps({"answer": found, **times}), flush=True)
