"""Scenarios that bring a list into a chain, and a chain out as SQL."""

import json
import os
import subprocess
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any

from chains import Chain, testnet
from harness.hosts import ENV
from harness.program import eventually
from meter import output, peak_and_resident_bytes
from results import Figures, Result, markdown, measured, number
from settings import Settings

RATE, MEMORY = "rows or transfers/s", "peak memory of the command, MB"
STEADY_RATE = 2000
MEMORY_POLL_SECONDS = 0.02


def seconds_and_peak_bytes(chain: Chain, line: str) -> tuple[float, int]:
    """Polls the peak, because that of `wait4` is at least the size of this process."""
    words, peak, begun = chain.host.command([chain.program, *line.split()]), 0, time.monotonic()
    nowhere = subprocess.DEVNULL
    with subprocess.Popen(words, env=ENV, stdin=nowhere, stdout=nowhere, stderr=subprocess.PIPE, text=True) as process:
        while True:
            with suppress(subprocess.TimeoutExpired):
                _, errors = process.communicate(timeout=MEMORY_POLL_SECONDS)
                break
            # The command is a child of nsenter, and may not have begun or have ended.
            with suppress(OSError, ValueError):
                child = int(Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text())
                peak = max(peak, peak_and_resident_bytes(child)[0])
    assert process.returncode == 0, f"`{line}` failed: {errors}"
    return time.monotonic() - begun, peak


def pay_new_accounts(program: Path, rows: int) -> Figures:
    """The addresses are in hex, which costs the command one more pass over the list."""
    with testnet(program) as chain:
        with (chain.host.folder / "payouts.csv").open("w") as file:
            file.write("to,amount\n")
            for _ in range(rows):
                file.write(f"{(last := os.urandom(32).hex())},1\n")
        seconds, peak = seconds_and_peak_bytes(chain, "tx pay payouts.csv --from faucet --label payouts --yes")
        assert chain(f"query account {last}")["balance"] == 1, "the last row is not paid once"
    return {RATE: rows / seconds, MEMORY: peak / 1e6}


def pay(settings: Settings) -> Result:
    """`tx pay` of 100,000 rows beside `bench`, and its memory with ten times as many"""
    fewest, *larger = sizes = settings.sizes or [100_000, 1_000_000]

    def bench() -> Figures:
        with testnet(settings.program) as chain:
            return {RATE: chain.load(settings.program, settings.seconds).rate}

    side, run = f"`tx pay`, {fewest:,} rows", partial(pay_new_accounts, settings.program)
    result = settings.compare({side: partial(run, fewest), "`bench`": bench})
    columns = [{row["measure"]: row["medians"][side] for row in result.rows}]
    columns += [measured(f"{rows:,} rows", partial(run, rows)) for rows in larger]
    result.rows += [{"rows": rows, **figures} for rows, figures in zip(sizes, columns, strict=True)]
    lines = ([label, *(number(one[name]) for one in columns)] for name, label in ((RATE, "rows/s"), (MEMORY, MEMORY)))
    result.table += "\n\n" + markdown(["rows", *(f"{rows:,}" for rows in sizes)], lines)
    return result


def behind_at_steady_rate(settings: Settings) -> Figures:
    """`behind_ms` counts from the time of a block, so it includes the block's consensus."""
    with testnet(settings.program) as chain:
        chain.host.spawn([chain.program, "--json", "mirror", "ledger.sqlite"], log="mirror")

        def commits() -> list[Any]:
            lines = (chain.host.folder / "mirror.log").read_text().split("\n")[:-1]
            return [json.loads(line) for line in lines if '"behind_ms"' in line]

        earlier = len(eventually("the mirror has a block", commits))
        load = chain.load(settings.program, settings.seconds, f"--rate {STEADY_RATE}")
        [height] = chain.metrics("height")
        eventually("the mirror has the last block", lambda: commits()[-1]["height"] >= height)
        behind = [line["behind_ms"] for line in commits()[earlier:]]
    return {
        f"behind at {STEADY_RATE:,} transfers/s, median, ms": median(behind),
        f"behind at {STEADY_RATE:,} transfers/s, at most, ms": max(behind),
        "committed meanwhile, transfers/s": load.rate,
    }


def catching_up(settings: Settings) -> Figures:
    with testnet(settings.program) as chain:
        committed = chain.load(settings.program, settings.seconds).rate
        [transfers], begun = chain.metrics("transactions_total"), time.monotonic()
        lines = output(chain.host, [chain.program, "--json", "mirror", "ledger.sqlite", "--once"]).splitlines()
        rate = transfers / (time.monotonic() - begun)
        assert json.loads(lines[-1])["complete"], f"the mirror has gaps: {lines[-1]}"
    return {
        "`mirror --once` alone, transfers/s": rate,
        "four validators had committed, transfers/s": committed,
        "ratio of these two": rate / committed,
    }


def mirror(settings: Settings) -> Result:
    """a mirror in SQLite: how far it is behind at 2,000 transfers/s, and how fast it catches up"""
    return settings.compare({"this program": lambda: behind_at_steady_rate(settings) | catching_up(settings)})
