"""Measures how far `tintype backup` is behind a testnet under `tintype bench`.

The lag of a block runs from its event at the node that the backup follows to the backup's line
that covers it. This script times both, and does not use the backup's own `behind_ms`.
"""

import argparse
import json
import math
import subprocess
import time
from threading import Thread

from harness.program import HTTP, TIMEOUT_SECONDS, Program, binary, eventually, sandbox

from tintype.events import read_events

NODE = "testnet/node0"


def time_commits(url: str, times: dict[int, float]) -> None:
    with HTTP.open(f"{url}/v1/events", timeout=TIMEOUT_SECONDS) as stream:
        for event in read_events(line.decode().rstrip() for line in stream):
            if event and event.get("event") == "block":
                times[event["height"]] = time.monotonic()


def time_backup(backup: subprocess.Popen[str], times: dict[int, float]) -> None:
    for text in backup.stdout or ():
        now, line = time.monotonic(), json.loads(text)
        assert "error" not in line, line
        if line.get("kind") == "blocks":
            for height in range(line["from"], line["to"] + 1):
                times.setdefault(height, now)


def measure(program: Program, rate: int, seconds: int) -> dict[str, object]:
    committed: dict[int, float] = {}
    stored: dict[int, float] = {}
    program.start_testnet()
    Thread(target=time_commits, args=(program.url(NODE), committed), daemon=True).start()
    program("snapshot take")
    backup = program.spawn("backup backup --node node0")
    reader = Thread(target=time_backup, args=(backup, stored), daemon=True)
    reader.start()

    def catch_up() -> int:
        height = int(program.status(NODE)["height"]) + 1
        eventually(f"the backup has block {height}", lambda: max(stored.copy(), default=0) >= height)
        eventually(f"block {height} is announced", lambda: max(committed.copy(), default=0) >= height)
        return height

    catch_up()
    first = program.status(NODE)["height"] + 1
    process = program.spawn(f"bench --rate {rate} --seconds {seconds}")
    bench = json.loads(process.communicate(timeout=seconds + TIMEOUT_SECONDS)[0])
    assert process.returncode == 0, bench
    heights = range(first, catch_up())
    backup.terminate()
    reader.join(TIMEOUT_SECONDS)
    assert stored.keys() >= set(heights), "the backup skipped blocks"
    # The two streams race, so a line can arrive before the event.
    lags = sorted(max(0, round(1000 * (stored[height] - committed[height]))) for height in heights)
    ranks = {"p50": 0.5, "p99": 0.99, "max": 1}
    return {
        "offered_per_second": rate,
        "committed_per_second": bench["committed_per_second"],
        "blocks": len(lags),
        "lag_ms": {name: lags[math.ceil(rank * len(lags)) - 1] for name, rank in ranks.items()},
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rate", type=int, default=1000, help="transactions per second (default: 1000)")
    parser.add_argument("--seconds", type=int, default=30, help="duration of the load (default: 30)")
    options = parser.parse_args()
    with sandbox(binary()) as program:
        print(json.dumps(measure(program, options.rate, options.seconds)))


if __name__ == "__main__":
    main()
