"""Scenarios with a state that is larger than its budget of memory."""

import json
import os
import random
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from itertools import cycle, dropwhile, islice, pairwise
from pathlib import Path
from statistics import harmonic_mean, mean, median, quantiles

from chains import NEVER, Chain, fetch_seconds, stopped_testnet, testnet
from delays import Delays, Span, lengths
from meter import output, peak_and_resident_bytes, thread_seconds
from program import eventually, example
from results import Figures, Result
from settings import Settings
from states import by_size, crate_bench, peer_bench, timed
from writes import OPERATIONS_PER_REQUEST, puts, send, signed

from tintype import Operation, Put, call

PROOFS = 1000
WRITES = 64_000
# They fill two blocks.
WARM_KEYS = 640
PIECE_BYTES, PIECES = 24 << 10, 2000
# The fuel of a call suffices for these reads.
LONG_READS = 7500
LARGE_READS, LARGE_VALUE = 2800, bytes(60_000)
OPERATIONS_MAX = 4096
DROP_SECONDS = 0.1
# Half of the default proposal timeout.
BLOCK_MS_MAX = 250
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
    delays = Delays()
    with without_page_cache(pid), delays.measured(scratch_file(pid)):
        lines = output(chain.host, curl + [word for url in urls for word in ("-o", "/dev/null", url)]).splitlines()
    assert {line.split()[0] for line in lines} == {"404"}, f"a proof has failed: {set(lines)}"
    times = quantiles((1e3 * float(line.split()[1]) for line in lines), n=100)
    return {
        "cold proof, p50, ms": times[49],
        "cold proof, p99, ms": times[98],
        "the disk's longest stall beside these, ms": delays.longest_stall_ms(),
    }


def disk_reads_per_second(pid: int) -> float:
    path = scratch_file(pid)
    with without_page_cache(pid), path.open("rb") as file:
        offsets = random.sample(range(0, os.fstat(file.fileno()).st_size, 4096), PIECES)
        return PIECES / timed(lambda: [os.pread(file.fileno(), PIECE_BYTES, offset) for offset in offsets])


def cold_writes(chain: Chain, pid: int, per_transaction: int, blocks: list[Span]) -> Figures:
    """Adds its blocks to `blocks`."""
    batches = (puts(per_transaction) for _ in range(WRITES // per_transaction))
    requests = signed(chain, batches, OPERATIONS_PER_REQUEST // per_transaction)
    with without_page_cache(pid):
        [reads, height], read_bytes = chain.metrics("state_scratch_reads_total", "height"), bytes_from_disk(pid)
        seconds = timed(lambda: send(chain, requests))
        spans = block_spans(chain, range(int(height) + 1, int(chain.metrics("height")[0]) + 1))
        blocks += spans
        return {
            "cold transactions/s": WRITES / per_transaction / seconds,
            "the longest of their blocks, ms": max(lengths(spans)),
            "cold writes a block": WRITES / (chain.metrics("height")[0] - height),
            "pieces read for each": (chain.metrics("state_scratch_reads_total")[0] - reads) / WRITES,
            "KB from the disk for each": (bytes_from_disk(pid) - read_bytes) / WRITES / 1e3,
        }


def warm_blocks(chain: Chain, writes: list[list[Operation]]) -> list[Span]:
    """Blocks of as many pieces as cold ones have, which an earlier pass has brought into memory."""
    per_request = OPERATIONS_PER_REQUEST // 64
    first = send(chain, signed(chain, writes, per_request)) + 1
    last = send(chain, signed(chain, islice(cycle(writes), WRITES // 64), per_request))
    return block_spans(chain, range(first, last + 1))


def block_times(name: str, blocks: list[Span], delays: Delays) -> Figures:
    times, own = lengths(blocks), delays.deducted_from(blocks)
    stolen = sum(mean(delays.stolen_within(block)) for block in blocks)
    return {
        name: len(times),
        f"{name}: median, ms": median(times),
        f"{name}: over {BLOCK_MS_MAX} ms": sum(ms > BLOCK_MS_MAX for ms in times),
        f"{name}: the longest, ms": max(times),
        f"{name}: steal time, %": 100 * stolen / sum(times),
        f"{name}: the longest without stalls and steal time, ms": max(own),
    }


def load_with_snapshots(chain: Chain, pid: int, seconds: int) -> Figures:
    """Rounds of cold writes and then warm ones, each beside a snapshot of the round before."""
    delays, warm_writes = Delays(), [puts(64) for _ in range(WARM_KEYS // 64)]
    cold: list[Span] = []
    warm: list[Span] = []
    rounds, snapshots, overlaps = [], [], 0
    with ThreadPoolExecutor() as pool, delays.measured(scratch_file(pid)):
        start = time.monotonic()
        while time.monotonic() < start + seconds:
            snapshot = pool.submit(timed, partial(chain, "snapshot take --from bob --node node0"))
            rounds.append(cold_writes(chain, pid, 64, cold))
            warm += warm_blocks(chain, warm_writes)
            overlaps += not snapshot.done()
            snapshots.append(snapshot.result())
    return {
        "rounds": len(rounds),
        "rounds that ended before their snapshot": overlaps,
        "cold writes/s in a round": 64 * harmonic_mean(one["cold transactions/s"] for one in rounds),
        **block_times("cold blocks", cold, delays),
        **block_times("warm blocks", warm, delays),
        "rounds: the disk's longest stall, ms": delays.longest_stall_ms(),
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


def reading(reads: int, first: int | None = None) -> Operation:
    first = first or random.randrange(1 << 31)
    return call("vault", "count", {"space": "generated", "from": first, "to": first + reads})


def blocks_ms(chain: Chain, batches: list[list[Operation]]) -> list[float]:
    """Sends these transactions at once. Returns the time from each of their blocks to the next."""
    requests = signed(chain, batches, len(batches))
    return lengths(block_spans(chain, range(int(chain.metrics("height")[0]) + 1, send(chain, requests) + 1)))


def block_spans(chain: Chain, heights: range) -> list[Span]:
    """The last block has no successor, so it does not count. Nor do empty ones before the first transaction."""
    blocks = (json.loads(chain.get(f"/v1/blocks/{height}")) for height in heights)
    times = [block["time"] for block in dropwhile(lambda block: not block["transactions"], blocks)]
    return list(pairwise(times))


def after_restart(chain: Chain, pid: int) -> Figures:
    delays = Delays()
    with without_page_cache(pid), delays.measured(scratch_file(pid), wait_seconds=0):
        times = blocks_ms(chain, [[reading(LONG_READS)], puts(1)])
    return {
        "restart: blocks for a long call": len(times),
        "restart: their median, ms": median(times),
        "restart: the longest, ms": max(times),
        "restart: the disk's longest stall beside them, ms": delays.longest_stall_ms(),
    }


def cold(settings: Settings) -> Result:
    """one validator whose budget is a twentieth of its state: cold reads and writes, restart and join"""
    code = example("vault")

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
            chain(f"program deploy vault {code}")
            figures |= cold_proofs(chain, pid) | cold_writes(chain, pid, 1, [])
            figures |= load_with_snapshots(chain, pid, settings.seconds)
            chain("snapshot take")
            figures["peak memory, MB"] = peak_and_resident_bytes(pid)[0] / 1e6
            await_key_order(pid)
            chain("testnet kill node0")
            pay = partial(eventually, "it takes a transfer", partial(chain, "tx transfer alice bob 1"))
            figures["restart: first transfer, s"] = timed(lambda: (chain("testnet start node0"), pay()))
            figures["restart: the latest ten, ms"] = latest_ten_ms(chain)
            [pid] = chain.pids()
            figures |= after_restart(chain, pid)
            if entries > JOINED_ENTRIES_MAX:
                return figures
            chain("testnet add --sync snapshot --timeout 3600")
            fetch = fetch_seconds(chain.host.folder / "testnet/node1/node.log")
            assert fetch, "the new node fetched no snapshot"
            figures["join: entries/s"] = entries / fetch
            figures["join: peak memory, MB"] = peak_and_resident_bytes(chain.pids()[-1])[0] / 1e6
            return figures

    return replace(by_size(settings, measure, [4_000_000, 20_000_000]), options=f"--seconds {settings.seconds}")


def longest_cold_block_ms(chain: Chain, delays: Delays, batches: list[list[Operation]]) -> tuple[float, int]:
    [pid] = chain.pids()
    with without_page_cache(pid), delays.measured(scratch_file(pid)):
        times = blocks_ms(chain, batches)
    return max(times), len(times)


def cold_blocks(settings: Settings) -> Result:
    """the slowest blocks that cold keys can make on one validator, under protocols 10 and 9"""
    entries, code = settings.large_state(4_000_000), example("vault")

    @contextmanager
    def started(protocol: int) -> Iterator[Chain]:
        options = f"--validators 1 --entries {entries} --snapshot-interval {NEVER} --protocol {protocol}"
        with testnet(settings.program, f"{options} {option(entries)}") as chain:
            chain.await_snapshot()
            await_key_order(chain.pids()[0])
            yield chain

    def measure(protocol: int) -> Figures:
        delays = Delays()
        with started(protocol) as chain:
            longest = partial(longest_cold_block_ms, chain, delays)
            chain(f"program deploy vault {code}")
            # With two warm writes, a transaction is not read ahead with its neighbours. Nor is a program's write.
            warm = puts(1) * 2
            figures = {"single writes, ms": longest([puts(1) + warm for _ in range(2400)])[0]}
            figures["writes and calls, ms"] = longest([[reading(250), *puts(63)] for _ in range(8)])[0]
            # This comes last, because it makes its sender's next call wait for fuel. The write makes one more block.
            long = longest([[reading(LONG_READS)], puts(1)])
            figures["one long call, ms"], figures["blocks for that call"] = long
        with started(protocol) as chain:
            longest = partial(longest_cold_block_ms, chain, delays)
            chain(f"tx parameter operations_max {OPERATIONS_MAX} transaction_bytes_max {1 << 20}")
            long = longest([puts(OPERATIONS_MAX), puts(1)])
            figures["one transaction of 4,096 writes, ms"], figures["blocks for that transaction"] = long
            chain(f"program deploy vault {code}")
            chain("tx transfer faucet alice 100000000")
            large = [Put("generated", (1 << 31 | n).to_bytes(4, "big"), LARGE_VALUE) for n in range(LARGE_READS)]
            send(chain, signed(chain, (large[first : first + 8] for first in range(0, LARGE_READS, 8)), 1))
            figures["one call that reads 168 MB, ms"] = longest([[reading(LARGE_READS, 1 << 31)], puts(1)])[0]
        return figures | {"the disk's longest stall beside these, ms": delays.longest_stall_ms()}

    return settings.compare({f"protocol {version}": partial(measure, version) for version in (10, 9)}, runs=3)


def budget_join(settings: Settings) -> Result:
    """a join to four validators with 20 M entries and a budget, and with half as many and none, or on the baseline"""
    entries = settings.large_state(JOINED_ENTRIES_MAX)

    def measure(program: Path, entries: int, budget: str) -> Figures:
        with stopped_testnet(program) as chain:
            chain.start(f"--entries {entries} --snapshot-interval {NEVER} {budget}")
            while not chain.metrics("snapshot_height")[0]:
                time.sleep(1)
            chain("snapshot take")
            chain("testnet add --sync snapshot --timeout 3600")
            fetch = fetch_seconds(chain.host.folder / "testnet/node4/node.log")
            assert fetch, "the new node fetched no snapshot"
            *sources, joiner = (peak_and_resident_bytes(pid)[0] / 1e6 for pid in chain.pids())
            return {
                "entries": entries,
                "entries/s": entries / fetch,
                "peak memory of the new node, MB": joiner,
                "peak memory of a validator, MB": max(sources),
            }

    without = partial(measure, settings.baseline or settings.program, entries // 2, "")
    with_budget = partial(measure, settings.program, entries, option(entries))
    return settings.compare({"with a budget": with_budget, settings.baseline_commit or "without": without}, runs=1)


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


def within_budget(settings: Settings) -> Result:
    """transfers on one validator, if only the accounts in use fit the budget and if the whole state does"""
    entries = settings.large_state(1_000_000)

    def measure(program: Path, budget: str) -> Figures:
        with testnet(program, f"--validators 1 --entries {entries} {budget}") as chain:
            chain.await_snapshot()
            await_key_order(chain.pids()[0])
            rate = chain.load(settings.program, settings.seconds, f"--accounts {settings.accounts}").rate
            return {"transfers/s": rate, "peak memory, MB": peak_and_resident_bytes(chain.pids()[0])[0] / 1e6}

    sides = {"with a budget": (settings.program, option(entries)), "without": (settings.program, "")}
    if settings.baseline:
        sides[settings.baseline_commit or "baseline"] = (settings.baseline, "")
    result = settings.compare({name: partial(measure, *side) for name, side in sides.items()}, 3)
    result.options += f" --accounts {settings.accounts}"
    return result
