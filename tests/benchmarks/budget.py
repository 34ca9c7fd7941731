"""Scenarios with a state that is larger than its budget of memory."""

import os
import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from statistics import harmonic_mean, quantiles

from chains import NEVER, Chain, fetch_seconds, stopped_testnet
from harness.program import eventually
from meter import output, peak_and_resident_bytes, thread_seconds
from results import Figures, Result
from settings import Settings
from states import by_size, crate_bench, peer_bench, timed
from writes import OPERATIONS_PER_REQUEST, puts, send, signed

PROOFS = 1000
WRITES = 64_000
PIECE_BYTES, PIECES = 24 << 10, 2000
DROP_SECONDS = 0.1
# With 100 M entries, each node needs 40 GB of disk.
JOINED_ENTRIES_MAX = 20_000_000


def option(entries: int) -> str:
    """A budget of a twentieth of the state, but at least 64 MiB."""
    return f"--state-memory {max(64 << 20, entries * 15)}"


def scratch_file(pid: int) -> Path:
    files = Path(f"/proc/{pid}/fd").iterdir()
    return next(file for file in files if os.path.realpath(file).endswith("/scratch/pieces"))


@contextmanager
def without_page_cache(pid: int) -> Iterator[None]:
    """Drops the pages of a node's scratch file again and again."""
    path, done = scratch_file(pid), threading.Event()
    with path.open("rb") as file:

        def drop() -> None:
            while not done.wait(DROP_SECONDS):
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

        # Any file that the system writes back meanwhile would keep the disk busy.
        os.sync()
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        (dropper := threading.Thread(target=drop)).start()
        try:
            yield
        finally:
            done.set()
            dropper.join()


def bytes_from_disk(pid: int) -> int:
    return int(dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())["read_bytes"])


def cold_proofs(chain: Chain, pid: int) -> Figures:
    """Each proves that a random key has no record, which needs its piece all the same."""
    urls = (f"{chain.url}/v1/spaces/generated/records/{os.urandom(16).hex()}?proof=true" for _ in range(PROOFS))
    curl = ["curl", "--silent", "--noproxy", "*", "--write-out", "%{http_code} %{time_total}\n"]
    with without_page_cache(pid):
        lines = output(chain.host, curl + [word for url in urls for word in ("-o", "/dev/null", url)]).splitlines()
    assert {line.split()[0] for line in lines} == {"404"}, f"a proof has failed: {set(lines)}"
    times = quantiles((1e3 * float(line.split()[1]) for line in lines), n=100)
    return {"cold proof, p50, ms": times[49], "cold proof, p99, ms": times[98]}


def disk_reads_per_second(pid: int) -> float:
    path = scratch_file(pid)
    with without_page_cache(pid), path.open("rb") as file:
        offsets = random.sample(range(0, os.fstat(file.fileno()).st_size, 4096), PIECES)
        return PIECES / timed(lambda: [os.pread(file.fileno(), PIECE_BYTES, offset) for offset in offsets])


def cold_writes(chain: Chain, pid: int, per_transaction: int) -> Figures:
    batches = (puts(per_transaction) for _ in range(WRITES // per_transaction))
    requests = signed(chain, batches, OPERATIONS_PER_REQUEST // per_transaction)
    with without_page_cache(pid):
        [reads, height], read_bytes = chain.metrics("state_scratch_reads_total", "height"), bytes_from_disk(pid)
        seconds = timed(lambda: send(chain, requests))
        return {
            "cold transactions/s": WRITES / per_transaction / seconds,
            "cold writes a block": WRITES / (chain.metrics("height")[0] - height),
            "pieces read for each": (chain.metrics("state_scratch_reads_total")[0] - reads) / WRITES,
            "KB from the disk for each": (bytes_from_disk(pid) - read_bytes) / WRITES / 1e3,
        }


def load_with_snapshots(chain: Chain, pid: int, seconds: int) -> Figures:
    """Rounds of cold writes, each beside a snapshot of the round before."""
    rounds, snapshots, overlaps = [], [], 0
    with ThreadPoolExecutor() as pool:
        start = time.monotonic()
        while time.monotonic() < start + seconds:
            snapshot = pool.submit(timed, partial(chain, "snapshot take --from bob --node node0"))
            rounds.append(cold_writes(chain, pid, 64))
            overlaps += not snapshot.done()
            snapshots.append(snapshot.result())
    return {
        "rounds": len(rounds),
        "rounds that ended before their snapshot": overlaps,
        "cold writes/s in a round": 64 * harmonic_mean(one["cold transactions/s"] for one in rounds),
        "rounds: the longest snapshot, s": max(snapshots),
        "rounds: scratch file, MB": scratch_file(pid).stat().st_size / 1e6,
    }


def await_key_order(pid: int) -> None:
    """Returns when the thread that saves the keys of a snapshot has been idle for some seconds."""
    before = None
    while before != (before := thread_seconds(pid).get("key-order", 0)):
        time.sleep(3)


def latest_ten_ms(chain: Chain) -> float:
    url = f"{chain.url}/v1/spaces/generated/range?reverse=true&limit=10&proof=true"
    curl = ["curl", "--fail", "--silent", "--noproxy", "*", "--write-out", "%{time_total}", "-o", "/dev/null", url]
    return 1e3 * float(output(chain.host, curl))


def cold(settings: Settings) -> Result:
    """one validator whose budget is a twentieth of its state: cold reads and writes, restart and join"""

    def measure(entries: int) -> Figures:
        with stopped_testnet(settings.program) as chain:
            options = f"--validators 1 --entries {entries} --snapshot-interval {NEVER} {option(entries)}"
            figures = {"first block, s": timed(lambda: chain.start(options))}
            while not chain.metrics("snapshot_height")[0]:
                time.sleep(1)
            [pid] = chain.pids()
            budget, scratch = chain.metrics("state_budget_bytes", "state_scratch_bytes")
            figures |= {"budget, MB": budget / 1e6, "scratch file, MB": scratch / 1e6}
            await_key_order(pid)
            figures["the disk: pieces/s, one at a time"] = disk_reads_per_second(pid)
            # For the deposits.
            chain("tx transfer faucet alice 100000000")
            figures |= cold_proofs(chain, pid) | cold_writes(chain, pid, 1)
            figures |= load_with_snapshots(chain, pid, settings.seconds)
            chain("snapshot take")
            figures["peak memory, MB"] = peak_and_resident_bytes(pid)[0] / 1e6
            await_key_order(pid)
            chain("testnet kill node0")
            pay = partial(eventually, "it takes a transfer", partial(chain, "tx transfer alice bob 1"))
            figures["restart: first transfer, s"] = timed(lambda: (chain("testnet start node0"), pay()))
            figures["restart: the latest ten, ms"] = latest_ten_ms(chain)
            if entries > JOINED_ENTRIES_MAX:
                return figures
            chain("testnet add --sync snapshot --timeout 3600")
            fetch = fetch_seconds(chain.host.folder / "testnet/node1/node.log")
            assert fetch, "the new node fetched no snapshot"
            figures["join: entries/s"] = entries / fetch
            figures["join: peak memory, MB"] = peak_and_resident_bytes(chain.pids()[-1])[0] / 1e6
            return figures

    return replace(by_size(settings, measure, [4_000_000, 20_000_000]), options=f"--seconds {settings.seconds}")


def nomt(settings: Settings) -> Result:
    """cold updates of the state tree with 64 MiB of cache, beside those of the crate `nomt`"""
    entries = settings.large_state(4_000_000)

    def measure(run: Callable[[], dict[str, Figures]]) -> Figures:
        cases = run()
        return {
            "cold updates/s": cases["cold"]["updates_per_second"],
            "KB from the disk for each": cases["read"]["bytes_per_update"] / 1e3,
        }

    ours, theirs = partial(crate_bench, "ledger", "tree", entries, CASE="cold"), partial(peer_bench, "nomt", entries)
    return settings.compare({"Tintype": partial(measure, ours), "`nomt`": partial(measure, theirs)}, runs=3)
