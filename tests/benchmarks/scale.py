"""The scenario `scale`: testnets with many nodes, slow links or slow disks.

A run that fails is a result like any other, because a release to compare with may do so. Each row
yields its metrics one by one, so a failed run keeps what it has measured until then.
"""

import json
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from statistics import mean, median

from chains import NEVER, Chain, stopped_testnet
from harness.program import eventually
from meter import cpu_seconds
from results import Figures, Result, compared, in_turns, markdown, with_spread
from settings import Settings
from speed import BLOCK_CPU, P50
from trial import FAILED

Metrics = Iterator[tuple[str, float]]

BLOCK_SECONDS = "seconds a block"
VALIDATORS = 4
PAYMENTS = 5
PAYMENT_SECONDS_MAX = 300
SLOW_DISK_RATE = 20
# Longer than the six rounds that a block takes before the timeouts have adapted.
SLOW_LINK_SECONDS = 30


def capped(nodes: int, settings: Settings) -> int:
    return min(nodes, max(settings.sizes or [nodes]))


def next_block(chain: Chain) -> tuple[int, float]:
    """Waits for the first node's next block. Returns its height, and the time on the monotonic clock."""

    def height() -> int:
        return int(chain.metrics("height")[0])

    last = height()
    return eventually(f"a block follows {last}", lambda: (now, time.monotonic()) if (now := height()) > last else None)


def loopback_bytes(chain: Chain) -> int:
    """What all nodes have sent, with the headers of TCP and IP."""
    [device] = json.loads(chain.host.run("ip -json -statistics link show dev lo".split()))
    return int(device["stats64"]["tx"]["bytes"])


def many_validators(validators: int, chain: Chain, settings: Settings) -> Metrics:
    validators = capped(validators, settings)
    yield "nodes", validators
    begun = time.monotonic()
    chain.start(f"--validators {validators}")
    yield "start, s", time.monotonic() - begun
    seconds = []
    for _ in range(PAYMENTS):
        begun = time.monotonic()
        height = chain(f"tx transfer alice bob 1 --timeout {PAYMENT_SECONDS_MAX}")["height"]
        seconds.append(time.monotonic() - begun)
    yield "median payment, s", median(seconds)
    yield "slowest payment, s", max(seconds)

    def agreeing_nodes() -> int:
        # The command compares at the lowest height, so it passes even if a node is still at the genesis.
        report = chain("verify roots")
        return sum(node["root"] == report["root"] for node in report["nodes"]) if report["height"] >= height else 0

    eventually("`verify roots` passes on all nodes after the payments", lambda: agreeing_nodes() == validators)
    yield "nodes that pass `verify roots`", validators


def idle(validators: int, followers: int, chain: Chain, settings: Settings) -> Metrics:
    nodes = capped(validators + followers, settings)
    yield "nodes", nodes
    chain.start(f"--validators {min(validators, nodes)} --snapshot-interval {NEVER}")
    for _ in range(nodes - validators):
        chain("testnet add --sync blocks")
    time.sleep(settings.seconds)
    pids = chain.pids()
    assert len(pids) == nodes, f"only {len(pids)} of {nodes} nodes are running"

    # Polling for a block costs bytes and CPU time, so it stays outside the counted interval.
    first, first_time = next_block(chain)
    bytes_before, cpu_before, begun = loopback_bytes(chain), cpu_seconds(pids), time.monotonic()
    time.sleep(settings.seconds)
    sent, used = loopback_bytes(chain) - bytes_before, cpu_seconds(pids) - cpu_before
    seconds = time.monotonic() - begun
    yield "traffic of all nodes, kB/s", sent / 1e3 / seconds
    yield "CPU of all nodes, % of a core", 100 * used / seconds

    last, last_time = next_block(chain)
    block_seconds = (last_time - first_time) / (last - first)
    blocks = seconds / block_seconds
    yield BLOCK_SECONDS, block_seconds
    yield "traffic a block and node, kB", sent / 1e3 / blocks / nodes
    yield BLOCK_CPU, 1e3 * used / blocks / nodes
    # A stalled node would make the network look cheap.
    eventually("all nodes have followed the chain", lambda: chain("verify roots")["height"] >= last)


def slow_links(delay: str, chain: Chain, settings: Settings) -> Metrics:
    seconds = settings.given_seconds or SLOW_LINK_SECONDS
    chain.start()
    chain(f"testnet link --delay {delay}")
    time.sleep(seconds)
    first, first_time = next_block(chain)
    time.sleep(seconds)
    last, last_time = next_block(chain)
    blocks = [json.loads(chain.get(f"/v1/blocks/{height + 1}")) for height in range(first, last)]
    # A block that is proposed again keeps its first round in the header.
    yield "rounds a block", mean(block["certificate"]["round"] + 1 for block in blocks)
    yield BLOCK_SECONDS, (last_time - first_time) / len(blocks)


def mean_fsync_ms(chain: Chain) -> float:
    text = chain.get("/metrics")
    seconds, count = (
        sum(map(float, re.findall(rf"^tintype_fsync_seconds_{part}\S* (\S+)$", text, re.MULTILINE)))
        for part in ("sum", "count")
    )
    assert count, "the node reports no fsync"
    return 1e3 * seconds / count


def slow_disk(delay_ms: int, chain: Chain, settings: Settings) -> Metrics:
    source, library = Path(__file__).resolve().with_name("slow_disk.c"), chain.host.folder / "slow_disk.so"
    chain.host.run(["cc", "-shared", "-fPIC", "-O2", "-Wall", f"-DDELAY_MS={delay_ms}", "-o", library, source])
    chain.start(env={"LD_PRELOAD": str(library)})
    load = chain.load(settings.program, settings.seconds, f"--rate {SLOW_DISK_RATE}")
    fsync_ms = mean_fsync_ms(chain)
    assert fsync_ms >= delay_ms, f"an fsync took only {fsync_ms:.1f} ms: use a binary that links libc dynamically"
    yield P50, load.p50
    yield "mean fsync, ms", fsync_ms


# The rows of one table have the same metrics.
TABLES: dict[str, dict[str, Callable[[Chain, Settings], Metrics]]] = {
    "many validators": {f"validators-{count}": partial(many_validators, count) for count in (25, 50, 100)},
    "idle chain": {"idle-25": partial(idle, 25, 0), "followers-36": partial(idle, VALIDATORS, 36)},
    "slow links": {"slow-links": partial(slow_links, "1.5s")},
    "slow disk": {"fsync-10ms": partial(slow_disk, 10), "fsync-100ms": partial(slow_disk, 100)},
}
ROWS = {name: row for rows in TABLES.values() for name, row in rows.items()}


def measure(settings: Settings, name: str, program: Path) -> Figures:
    figures: Figures = {}
    with stopped_testnet(program) as chain:
        try:
            figures.update(ROWS[name](chain, settings))
        except (AssertionError, OSError, subprocess.SubprocessError) as error:
            print(f"error: {error}", error.__cause__ or "", file=sys.stderr)
            return figures | {FAILED: 1}
    return figures | {FAILED: 0}


def cell(metric: str, values: Sequence[float]) -> str:
    if metric == FAILED:
        return f"**failed** in {sum(values):.0f} of {len(values)}" if any(values) else "ok"
    return with_spread(median(values) if values else None, values)


def table(title: str, by_name: Mapping[str, Mapping[str, Sequence[Figures]]]) -> str:
    """A column for each metric. With a baseline, each row has a line for each binary."""
    found = (row["measure"] for runs in by_name.values() for row in compared(runs))
    metrics = list(dict.fromkeys([FAILED, *found]))
    lines = []
    for name, sides in by_name.items():
        for side, runs in sides.items():
            cells = [cell(metric, [run[metric] for run in runs if metric in run]) for metric in metrics]
            lines.append([f"`{name}`, {side}" if len(sides) > 1 else f"`{name}`", *cells])
    return markdown([title, "result", *metrics[1:]], lines)


def scale(settings: Settings) -> Result:
    """up to 100 validators, 36 followers, links with a delay of 1.5 s, and slow disks (one run)"""
    runs, programs = settings.runs or 1, settings.programs()
    by_name = {}
    for name in settings.rows or ROWS:
        print(f"-- {name}", file=sys.stderr)
        by_name[name] = in_turns({side: partial(measure, settings, name, programs[side]) for side in programs}, runs)
    rows = [row | {"measure": f"`{name}`: {row['measure']}"} for name in by_name for row in compared(by_name[name])]
    groups = {title: {name: by_name[name] for name in names if name in by_name} for title, names in TABLES.items()}
    tables = [table(title, group) for title, group in groups.items() if group]
    result = Result(rows, "\n\n".join(tables), settings.row_options(runs))
    settings.write("scale", result.table, settings.command("scale", result.options), len(by_name) < len(ROWS))
    return result
