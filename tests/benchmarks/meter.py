"""Measures processes from outside while a load runs: their CPU time and memory."""

import os
import re
import shlex
import subprocess
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from harness.hosts import ENV, Host, Words

# Only a hang reaches this limit: `tintype bench` runs for an hour at most.
COMMAND_SECONDS_MAX = 4000
SERIAL_THREAD = "replica"


def output(host: Host, words: Words) -> str:
    """Like `Host.run`, for commands that may take long."""
    line = host.command(words)
    done = subprocess.run(line, env=ENV, input="", capture_output=True, text=True, timeout=COMMAND_SECONDS_MAX)
    assert done.returncode == 0, f"`{shlex.join(map(str, words))}` failed: {done.stdout}{done.stderr}"
    return done.stdout


def processes_in(folder: Path, command: str) -> list[int]:
    """The machine's ids of the processes that run a subcommand on a path in `folder`, by path."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            words = file.read_text(errors="replace").split("\0")
            if words[1:2] == [command] and any(word.startswith(f"{folder}/") for word in words):
                found.append((words, int(file.parent.name)))
    return [pid for _, pid in sorted(found)]


def cpu_seconds(pids: Sequence[int]) -> float:
    # The clock of clock_getcpuclockid(3). It includes threads that ended, and /proc/PID/stat counts
    # only in steps of 10 ms.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


def thread_seconds(pid: int) -> dict[str, float]:
    """The CPU time of the living threads of a process, by name."""
    seconds: dict[str, float] = {}
    for task in sorted(map(int, os.listdir(f"/proc/{pid}/task"))):
        with suppress(FileNotFoundError, ProcessLookupError):
            folder = Path(f"/proc/{pid}/task/{task}")
            name = re.sub(r"[-\d\s]+$", "", (folder / "comm").read_text())
            # A thread without a name, as in a pool of rayon, inherits that of its creator.
            if name == SERIAL_THREAD and name in seconds:
                name = f"started by {name}"
            seconds[name] = seconds.get(name, 0) + int((folder / "schedstat").read_text().split()[0]) / 1e9
    return seconds


def peak_and_resident_bytes(pid: int) -> tuple[int, int]:
    peak, resident = re.findall(r"^Vm(?:HWM|RSS):\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE)
    return int(peak) * 1024, int(resident) * 1024


@dataclass
class Counters:
    """Totals of a network at one moment, or their growth between two moments."""

    seconds: float
    blocks: float
    transactions: float
    cpu_seconds: float
    # Those of the first node.
    threads: dict[str, float]

    def __sub__(self, earlier: Counters) -> Counters:
        totals = {name: value - getattr(earlier, name) for name, value in vars(self).items() if name != "threads"}
        # A name's sum falls when one of its threads ends.
        threads = {name: max(value - earlier.threads.get(name, 0), 0) for name, value in self.threads.items()}
        return Counters(**totals, threads=threads)


def counters(pids: Sequence[int], blocks: float, transactions: float) -> Counters:
    return Counters(time.monotonic(), blocks, transactions, cpu_seconds(pids), thread_seconds(pids[0]))


def sampled[T](work: Callable[[], T], probe: Callable[[], Counters], seconds: int) -> tuple[T, list[Counters]]:
    """Probes while `work` runs, about ten times in `seconds`, and once more after it."""
    samples = []
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)
        while wait([running], timeout=seconds / 10).not_done:
            samples.append(probe())
    return running.result(), [*samples, probe()]


def under_load(samples: Sequence[Counters], committed: float) -> Counters:
    """The growth while the last `committed` transactions went through.

    This leaves out what a load tool does before and after them, such as funding its accounts.
    """
    last = samples[-1].transactions
    inside = [sample for sample in samples if last - committed < sample.transactions < last]
    assert inside and inside[-1].blocks > inside[0].blocks, "the load had too few blocks to measure: raise --seconds"
    return inside[-1] - inside[0]
