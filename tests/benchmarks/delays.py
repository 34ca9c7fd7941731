"""Measures what delays a node from outside: a disk that stalls, and a host that takes the cores."""

import mmap
import os
import random
import re
import threading
import time
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from itertools import islice
from pathlib import Path

# A disk is quiet after so many probes in a row without a stall.
PROBE_SECONDS, QUIET_PROBES, STALL_MS = 0.01, 200, 20
PROBED_PAGES = 2000
QUIET_WAIT_SECONDS = 60

# When something began and when it ended, in milliseconds since 1970.
Span = tuple[float, float]


def lengths(spans: list[Span]) -> list[float]:
    return [end - start for start, end in spans]


def stolen_ms() -> list[float]:
    """How long the host of this virtual machine has kept each core waiting."""
    ticks = re.findall(r"(?m)^cpu\d+(?: \d+){7} (\d+)", Path("/proc/stat").read_text())
    return [1e3 * int(stolen) / os.sysconf("SC_CLK_TCK") for stolen in ticks]


@dataclass
class Delays:
    # Single reads, and the steal times at the end of each.
    probes: list[Span] = field(default_factory=list)
    stolen: list[list[float]] = field(default_factory=list)

    def longest_stall_ms(self) -> float:
        return max(lengths(self.probes), default=0)

    def stolen_within(self, span: Span) -> list[float]:
        """For each core. The system counts a wait when it ends, so each end takes the next probe."""
        first, last = (bisect_left(self.probes, at, hi=len(self.probes) - 1, key=lambda one: one[1]) for at in span)
        return [after - before for before, after in zip(self.stolen[first], self.stolen[last], strict=True)]

    def deducted_from(self, blocks: list[Span]) -> list[float]:
        """The time of each block, less its stalls or one core's steal time. These overlap, so only the most counts."""
        stalls = [(start, end) for start, end in self.probes if end - start > STALL_MS]

        def rest(start: float, end: float) -> float:
            stalled = sum(max(0, min(end, to) - max(start, at)) for at, to in stalls)
            return end - start - max(stalled, *self.stolen_within((start, end)))

        return [rest(*block) for block in blocks]

    @contextmanager
    def measured(self, path: Path, wait_seconds: int = QUIET_WAIT_SECONDS) -> Iterator[None]:
        """Waits until the disk has got over earlier writes. Then it goes on timing single reads of this file."""
        done = threading.Event()
        with open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb") as file, mmap.mmap(-1, mmap.PAGESIZE) as page:

            def probe() -> Iterator[Span]:
                while not done.wait(PROBE_SECONDS):
                    start = time.time()
                    os.preadv(file.fileno(), [page], random.randrange(PROBED_PAGES) * mmap.PAGESIZE)
                    yield 1e3 * start, 1e3 * time.time()

            def record() -> None:
                for span in probe():
                    self.probes.append(span)
                    self.stolen.append(stolen_ms())

            end = time.monotonic() + wait_seconds
            while time.monotonic() < end and max(lengths(list(islice(probe(), QUIET_PROBES)))) > STALL_MS:
                pass
            (prober := threading.Thread(target=record)).start()
            try:
                yield
            finally:
                done.set()
                prober.join()
