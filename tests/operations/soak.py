"""Checks that a node's cost follows its state, not its age: `just soak`.

Two networks of one validator commit transfers from `tintype bench`, a young one a tenth of those of an old one. Neither
is restarted meanwhile. Then both are measured in turns, so that a machine that gets slower or faster affects both. This
is done once with a limit for the ledger and once without. Progress goes to standard error, and the result to standard
output as JSON. The exit code is 1 if a goal is missed. It needs Linux, and room in TMPDIR.
"""

import argparse
import http.client
import json
import os
import secrets
import shutil
import statistics
import sys
import threading
import time
from contextlib import closing, suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from harness.program import TIMEOUT_SECONDS, Program, binary, request, sandbox, stop

NODE = "testnet/node0"
LIMITED = ("ledger", "index", "history", "movements")
OVER_LIMIT_MAX = 1.2
SLOWDOWN_MAX = 1.25
TRANSFER_BYTES_MAX = 350
# A measurement takes the median of this many turns.
TURNS = 5
LOOKUPS = 500
SAMPLE_SECONDS = 0.1
SEGMENT_BYTES = 64 << 20
TAIL_BYTES = SEGMENT_BYTES // 2
# What a transfer takes in the block log.
LOGGED_BYTES = 211
# The history index rests while the chain is busy. It has caught up when the node is idle for a second.
IDLE_CPU_SECONDS = 0.05


@dataclass
class Round:
    per_second: float
    cpu_seconds_per_transfer: float
    memory_bytes: int


@dataclass
class Measurement:
    transfers: int
    per_second: float
    cpu_seconds_per_transfer: float
    memory_bytes: int
    lookup_ms: float
    # The median of the first restarts, each from a copy of the folder as the long run has left it.
    restart_ms: float
    first_restarts_ms: list[float]
    later_restarts_ms: list[float]
    restart_read_bytes: int
    tail_bytes: tuple[int, int]
    folder_bytes: dict[str, int]


def bytes_in(folder: Path) -> int:
    """Counts as `du` does, while files come and go."""
    total = 0
    for parent, _, files in os.walk(folder):
        for file in files:
            with suppress(FileNotFoundError):
                total += os.stat(os.path.join(parent, file)).st_blocks * 512
    return total


class Soak:
    """A validator under load. A thread samples its disk and its memory all the time."""

    def __init__(self, program: Program, keep_bytes: int | None, round_seconds: int) -> None:
        self.program, self.round_seconds = program, round_seconds
        self.transfers = self.peak_bytes = self.peak_memory = 0
        self.rounds: list[Round] = []
        limit = f"--keep-bytes {keep_bytes}" if keep_bytes else ""
        program.start_testnet(f"--validators 1 {limit}")
        program("testnet down")
        self.node = program.start_node(NODE)
        self.url = program.url(NODE)
        self.has_ended = threading.Event()
        sampler = threading.Thread(target=self.sample)
        sampler.start()
        program.cleanup.callback(sampler.join)
        program.cleanup.callback(self.has_ended.set)

    def folder_bytes(self) -> dict[str, int]:
        return {name: bytes_in(self.program.folder / NODE / name) for name in LIMITED}

    def sample(self) -> None:
        while not self.has_ended.wait(SAMPLE_SECONDS):
            self.peak_bytes = max(self.peak_bytes, sum(self.folder_bytes().values()))
            # There is no process during a restart.
            with suppress(OSError):
                pages = int(Path(f"/proc/{self.node.pid}/statm").read_text().split()[1])
                self.peak_memory = max(self.peak_memory, pages * os.sysconf("SC_PAGE_SIZE"))

    def cpu_seconds(self) -> float:
        fields = Path(f"/proc/{self.node.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def load_until(self, transfers: int) -> None:
        while self.transfers < transfers:
            self.wait_for("/ready")
            # Signing takes as long as the load itself, so sign little more than can be committed.
            best = max((past.per_second for past in self.rounds), default=0)
            signed = f"--rate-max {int(best * 1.2) + 1}" if best else ""
            self.peak_memory, cpu = 0, self.cpu_seconds()
            report = self.program(f"bench --seconds {self.round_seconds} {signed}")
            # The benchmark counts the ids that it has signed and then found in blocks.
            count = report["committed"]
            if not count or report["lost"] or report["refused"] or not report["balances_right"]:
                raise SystemExit(f"the load went wrong: {report}")
            self.transfers += count
            last = Round(report["committed_per_second"], (self.cpu_seconds() - cpu) / count, self.peak_memory)
            self.rounds.append(last)
            print(
                f"{self.transfers:>12,} transfers  {last.per_second:>7,.0f}/s"
                f"  {last.cpu_seconds_per_transfer * 1e6:5.1f} µs CPU each  memory {last.memory_bytes >> 20} MiB"
                f"  disk {sum(self.folder_bytes().values()) >> 20} MiB, peak {self.peak_bytes >> 20} MiB",
                file=sys.stderr,
            )

    def tail_bytes(self) -> tuple[int, int]:
        """The sizes of the last segment of the block log, and of the write-ahead log."""
        folder = self.program.folder / NODE
        return max((folder / "ledger").glob("*.log")).stat().st_size, bytes_in(folder / "wal")

    def send(self, transfers: int) -> None:
        seconds = transfers // 20_000 + 1
        self.transfers += self.program(f"bench --seconds {seconds} --rate {transfers // seconds + 1}")["committed"]

    def fill_tails(self) -> None:
        """A start reads both tails. Each fills and empties again and again, so their sum must not be left to chance."""
        if sum(self.tail_bytes()) > TAIL_BYTES:
            self.send((SEGMENT_BYTES + TAIL_BYTES // 2 - self.tail_bytes()[0]) // LOGGED_BYTES)
        while (missing := TAIL_BYTES - sum(self.tail_bytes())) > TAIL_BYTES // 100:
            # A transfer goes into both, and the write-ahead log may be emptied on the way.
            self.send(missing // 2 // LOGGED_BYTES)

    def wait_for(self, path: str) -> None:
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while self.node.poll() is None and time.monotonic() < deadline:
            with suppress(OSError):
                if request(self.url + path)[0] == 200:
                    return
            time.sleep(0.002)
        raise SystemExit(f"the node does not answer {path}")

    def wait_until_idle(self) -> None:
        for _ in range(10 * TIMEOUT_SECONDS):
            before = self.cpu_seconds()
            time.sleep(1)
            if self.cpu_seconds() - before <= IDLE_CPU_SECONDS:
                return
        raise SystemExit("the node stays busy without load")

    def lookup_ms(self) -> float:
        times = []
        with closing(http.client.HTTPConnection(urlsplit(self.url).netloc, timeout=TIMEOUT_SECONDS)) as connection:
            for _ in range(LOOKUPS):
                path, begun = f"/v1/transactions/{secrets.token_hex(32)}", time.perf_counter()
                connection.request("GET", path)
                response = connection.getresponse()
                answer = response.read()
                times.append(time.perf_counter() - begun)
                if response.status != 404:
                    raise SystemExit(f"an unknown id got the answer {answer!r}")
        return round(statistics.median(times) * 1000, 3)

    def first_restart_ms(self) -> float:
        """A start tidies the folder, so only the first one shows its age. A copy lets us repeat that one."""
        stop(self.node)
        folder, aged = self.program.folder / NODE, self.program.folder / "aged"
        if aged.exists():
            shutil.rmtree(folder)
        else:
            folder.rename(aged)
        shutil.copytree(aged, folder)
        return self.restart_ms()

    def restart_ms(self) -> float:
        """From the start of the process until it answers queries."""
        stop(self.node)
        # A start syncs small files, which would wait for whatever else the file system has to write.
        os.sync()
        begun = time.perf_counter()
        self.node = self.program.spawn(f"node --dir {NODE}", f"{NODE}/node.log")
        self.wait_for("/v1/validators")
        return round((time.perf_counter() - begun) * 1000, 1)

    def read_bytes(self) -> int:
        """What the process has read since its start, from the disk or its cache."""
        return int(Path(f"/proc/{self.node.pid}/io").read_text().split()[1])

    def come_to_rest(self) -> None:
        self.fill_tails()
        # A start executes the blocks after the newest snapshot, and their number is a matter of chance.
        self.program("snapshot take")
        self.wait_until_idle()


def measure(soaks: list[Soak], transfers_min: int) -> list[Measurement]:
    for _ in range(TURNS):
        for soak in soaks:
            soak.load_until(soak.transfers + 1)
            soak.wait_until_idle()
    turns = [soak.rounds[-TURNS:] for soak in soaks]
    for soak in soaks:
        soak.load_until(transfers_min)
        soak.come_to_rest()
    sizes = [soak.folder_bytes() for soak in soaks]
    tails = [soak.tail_bytes() for soak in soaks]
    lookups = [[soak.lookup_ms() for soak in soaks] for _ in range(TURNS)]
    for soak in soaks:
        soak.has_ended.set()
    first_restarts = [[soak.first_restart_ms() for soak in soaks] for _ in range(TURNS)]
    read_bytes = [soak.read_bytes() for soak in soaks]
    restarts = [[soak.restart_ms() for soak in soaks] for _ in range(TURNS)]
    return [
        Measurement(
            transfers=soak.transfers,
            per_second=statistics.median(past.per_second for past in turns[index]),
            cpu_seconds_per_transfer=statistics.median(past.cpu_seconds_per_transfer for past in turns[index]),
            memory_bytes=max(past.memory_bytes for past in turns[index]),
            folder_bytes=sizes[index],
            lookup_ms=statistics.median(turn[index] for turn in lookups),
            restart_ms=statistics.median(turn[index] for turn in first_restarts),
            first_restarts_ms=[turn[index] for turn in first_restarts],
            later_restarts_ms=[turn[index] for turn in restarts],
            restart_read_bytes=read_bytes[index],
            tail_bytes=tails[index],
        )
        for index, soak in enumerate(soaks)
    ]


def goal(value: float, at_most: float) -> dict[str, Any]:
    return {"value": round(value, 3), "at_most": at_most, "ok": value <= at_most}


def run(options: argparse.Namespace, keep_bytes: int | None) -> dict[str, Any]:
    print(f"with a limit of {keep_bytes:,} bytes" if keep_bytes else "without a limit", file=sys.stderr)
    with sandbox(binary()) as program, sandbox(binary()) as other:
        soak = Soak(program, keep_bytes, options.round_seconds)
        soak.load_until(options.transfers)
        # The turns give the young network most of its transfers.
        soak.round_seconds = max(1, int(options.early / TURNS / max(past.per_second for past in soak.rounds)))
        young = Soak(other, keep_bytes, soak.round_seconds)
        early, end = measure([young, soak], options.early)
        first_block = program.status(NODE)["earliest_block"]
    goals = {"restart_ratio": goal(end.restart_ms / early.restart_ms, SLOWDOWN_MAX)}
    if keep_bytes:
        goals |= {
            "peak_over_limit": goal(soak.peak_bytes / keep_bytes, OVER_LIMIT_MAX),
            "memory_ratio": goal(end.memory_bytes / early.memory_bytes, SLOWDOWN_MAX),
            "slowdown": goal(early.per_second / end.per_second, SLOWDOWN_MAX),
            "lookup_ratio": goal(end.lookup_ms / early.lookup_ms, SLOWDOWN_MAX),
        }
    else:
        goals["bytes_per_transfer"] = goal(sum(end.folder_bytes.values()) / end.transfers, TRANSFER_BYTES_MAX)
    return {
        "keep_bytes": keep_bytes,
        "peak_bytes": soak.peak_bytes,
        "earliest_block": first_block,
        "early": asdict(early),
        "end": asdict(end),
        "goals": goals,
    }


def positive(text: str) -> int:
    if (number := int(text)) < 1:
        raise ValueError(text)
    return number


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--transfers", type=positive, default=20_000_000, help="transfers in all")
    parser.add_argument("--early", type=positive, help="transfers of the young network [default: a tenth]")
    parser.add_argument("--keep-bytes", type=positive, default=1 << 30, help="the limit, in bytes")
    parser.add_argument("--round-seconds", type=positive, default=10, help="duration of each round before the turns")
    parser.add_argument("--only", choices=("pruned", "unpruned"), help="leave out the other run")
    options = parser.parse_args()
    options.early = options.early or options.transfers // 10
    if options.early >= options.transfers:
        parser.error("--early must be below --transfers")
    limits = {"pruned": options.keep_bytes, "unpruned": None}
    runs = {name: run(options, limit) for name, limit in limits.items() if options.only in (None, name)}
    missed = [
        f"{name}.{what}" for name, done in runs.items() for what, found in done["goals"].items() if not found["ok"]
    ]
    print(json.dumps({"ok": not missed, "missed": missed, "cores": os.cpu_count(), **runs}, indent=2))
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
