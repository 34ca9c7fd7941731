"""What the disk alone allows: the reads of cold blocks, without a node."""

import mmap
import os
import random
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from budget import PIECE_BYTES, block_times
from delays import Delays, Span
from results import Figures, Result
from settings import Settings

BLOCK_PIECES_MAX = 320
FILE_MIB = 4096
# As much as 2,500 cold writes a second put into the scratch file.
WRITTEN_MIB_PER_SECOND = 60


def write(path: Path, mib: int) -> None:
    """Syncs each MiB, so that no burst of writes builds up."""
    data, start = os.urandom(1 << 20), time.monotonic()
    with path.open("wb", buffering=0) as file:
        for written in range(1, mib + 1):
            file.write(data)
            os.fdatasync(file.fileno())
            time.sleep(max(0, start + written / WRITTEN_MIB_PER_SECOND - time.monotonic()))


def read_blocks(path: Path, seconds: int) -> list[Span]:
    """Each read waits for the one before, as those of a program do."""
    blocks, end = [], time.time() + seconds
    with open(os.open(path, os.O_RDONLY | os.O_DIRECT), "rb") as file, mmap.mmap(-1, PIECE_BYTES) as piece:
        while (start := time.time()) < end:
            for offset in random.sample(range(0, (FILE_MIB - 1) << 20, mmap.PAGESIZE), BLOCK_PIECES_MAX):
                os.preadv(file.fileno(), [piece], offset)
            blocks.append((1e3 * start, 1e3 * time.time()))
    return blocks


def disk(settings: Settings) -> Result:
    """only the reads of full cold blocks, without a node: beside steady writes, and on an idle disk"""

    def measure(path: Path, written_mib: int) -> Figures:
        delays = Delays()
        with ThreadPoolExecutor() as pool, delays.measured(path):
            # Each run has a new file, because freeing a large one can stall the disk for seconds.
            writer = pool.submit(write, path.with_name(os.urandom(8).hex()), written_mib)
            blocks = read_blocks(path, settings.seconds)
            writer.result()
        return block_times("blocks", blocks, delays) | {"the disk's longest stall, ms": delays.longest_stall_ms()}

    with tempfile.TemporaryDirectory() as folder:
        write(path := Path(folder) / "read", FILE_MIB)
        sides = {"beside writes": WRITTEN_MIB_PER_SECOND * settings.seconds, "idle": 0}
        return settings.compare({name: partial(measure, path, mib) for name, mib in sides.items()}, runs=1)
