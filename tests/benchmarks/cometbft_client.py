"""Usage: RATE SECONDS NODE... Sends to CometBFT at an even pace, and prints the p50 in milliseconds.

CometBFT's own tool sends each second's transactions at once, and takes the latency from the time in
the block's header. This counts as `tintype bench --rate` does: from when a transaction is due until
its client knows of the commit.
"""

import json
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http.client import HTTPConnection
from statistics import median

# About as long as a transfer of Tintype.
TRANSACTION_BYTES = 200
WAITING_MAX = 256


def commit(node: str, number: int, due: float) -> float:
    transaction = f"a={number}".ljust(TRANSACTION_BYTES, "x").encode().hex()
    with closing(HTTPConnection(node, timeout=60)) as connection:
        connection.request("GET", f"/broadcast_tx_commit?tx=0x{transaction}")
        answer = json.load(connection.getresponse())
    assert int(answer.get("result", {}).get("height", 0)), f"CometBFT did not commit a transaction: {answer}"
    return time.monotonic() - due


def main(rate: int, seconds: int, nodes: list[str]) -> None:
    begun, commits = time.monotonic(), []
    with ThreadPoolExecutor(WAITING_MAX) as pool:
        for number in range(rate * seconds):
            due = begun + number / rate
            time.sleep(max(due - time.monotonic(), 0))
            commits.append(pool.submit(commit, nodes[number % len(nodes)], number, due))
    print(1e3 * median(one.result() for one in commits))


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3:])
