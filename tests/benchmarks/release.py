"""The scenario `release`: loads with many accounts and on limited links, beside the last release.

Each binary fills one chain with accounts, and a copy is kept at each size. Every run starts from
such a copy. `bench` of this binary loads both sides.
"""

import shutil
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import links
import sizing
from chains import LOW_RATE, Chain, stopped_testnet
from distance import distant, url
from harness.program import LAST_RELEASE, build
from joins import loaded_join
from results import Figures, Result, compared, comparison_table, in_turns, markdown, with_spread
from settings import LARGE_ENTRIES_MIN, OURS, Settings
from speed import BLOCK, CEILING, CPU, MEMORY, P50, RATE, REPLICA_CPU, throughput
from trial import SENT_PER_TRANSFER

RUNS = 2
TOLERANCE = 0.15
# The memory of an account in a state that is not cut into pieces. Both sides get the same budget.
ACCOUNT_BYTES = 256


@dataclass(frozen=True)
class Row:
    accounts: int
    # Those that pay their neighbours. With `None`, all accounts pay each other at random.
    senders: int | None = None
    rate: int | None = None
    # Many times the row's latency, so that the start and the end of a load count for little.
    seconds: int = 30
    is_distant: bool = False
    is_on_disk: bool = False
    # Then it has so many generated records in place of accounts.
    is_join: bool = False


ROWS = {
    "small": Row(20_000, senders=20_000),
    "large": Row(1_000_000, senders=20_000),
    "distant": Row(300_000, senders=20_000, is_distant=True),
    "random-small": Row(20_000),
    "random-large": Row(1_000_000, seconds=45),
    "random-disk": Row(1_000_000, seconds=60, is_on_disk=True),
    "latency": Row(20_000, senders=256, rate=LOW_RATE, seconds=10),
    "join": Row(1_000_000, is_join=True),
}


def grow(chain: Chain, client: Path, accounts: int) -> None:
    """The snapshot keeps the writing of the new accounts out of the next measurement."""
    chain(f"bench --random --accounts {accounts} --rate 1 --seconds 1", client)
    chain("snapshot take")
    chain.await_rest()


def prepare(program: Path, client: Path, folder: Path, sizes: set[int]) -> None:
    """Leaves a stopped testnet for each number of accounts in `folder`, unless it has one."""
    with stopped_testnet(program) as chain:
        for size in sorted(size for size in sizes if not (folder / str(size)).exists()):
            print(f"creating {size:,} accounts for {folder.name}", file=sys.stderr)
            chain.start()
            grow(chain, client, size)
            chain("testnet down")
            shutil.rmtree(partial_copy := folder / "partial", ignore_errors=True)
            shutil.copytree(chain.host.folder / "testnet", partial_copy)
            partial_copy.rename(folder / str(size))


@contextmanager
def resumed(program: Path, row: Row, prepared: Path, accounts: int) -> Iterator[tuple[Chain, str]]:
    """A running copy of a prepared testnet, and the options with which `bench` finds its nodes."""
    if row.is_distant:
        with distant(program, prepared=prepared) as (chain, hosts):
            yield chain, " ".join(["--dir client", *(f"--node {url(host)}" for host in hosts)])
        return
    with stopped_testnet(program) as chain:
        shutil.copytree(prepared, chain.host.folder / "testnet")
        chain.start(f"--state-memory {accounts * ACCOUNT_BYTES // 4}" if row.is_on_disk else "")
        yield chain, ""


def size_of(settings: Settings, row: Row) -> int:
    return min(row.accounts, max(settings.sizes or [row.accounts]))


def measure(settings: Settings, row: Row, program: Path, folder: Path) -> Figures:
    """A run that fails has no figures, so that the other runs are not lost."""
    size = size_of(settings, row)
    load = f"--accounts {min(row.senders, size)}" if row.senders else f"--accounts {size} --random --seed 1"
    try:
        if row.is_join:
            return loaded_join(program, max(size, LARGE_ENTRIES_MIN))
        with resumed(program, row, folder / str(size), size) as (chain, nodes):
            chain.await_rest()
            seconds = settings.given_seconds or row.seconds
            if row.rate:
                return {P50: chain.load(settings.program, seconds, f"{nodes} {load} --rate {row.rate}").p50}
            figures = throughput(chain, chain.load(settings.program, seconds, f"{nodes} {load}"))
            [reads] = chain.metrics("state_scratch_reads_total")
            assert bool(reads) == row.is_on_disk, f"the node has read {reads:.0f} pieces from its disk"
            return figures
    except AssertionError as error:
        print(f"error: {error}", file=sys.stderr)
        return {}


def is_worse(figure: str, ratio: float | None) -> bool:
    """The size of blocks is neither good nor bad, and the signature limit describes the machine."""
    if ratio is None or figure in (BLOCK, CEILING):
        return False
    return ratio < 1 - TOLERANCE if figure == RATE else ratio > 1 + TOLERANCE


def own_table(rows: Mapping[str, Sequence[Mapping[str, Any]]]) -> str:
    """Leaves out the join, for which the page has the table of `joins`."""
    figures = RATE, CEILING, P50, CPU, REPLICA_CPU, MEMORY

    def cells(name: str) -> list[str]:
        found = {row["measure"]: with_spread(row["medians"].get(OURS), row["runs"][OURS]) for row in rows[name]}
        return [f"`{name}`", *(found.get(figure, "-") for figure in figures)]

    return markdown(["row", *figures], (cells(name) for name in rows if not ROWS[name].is_join))


def on_unlimited_links(settings: Settings, names: Sequence[str], programs: Mapping[str, Path], runs: int) -> Result:
    by_name, failures = {}, []
    with tempfile.TemporaryDirectory(prefix="tintype-chains-") as temporary:
        folders = {side: (settings.chains or Path(temporary)) / side.replace(" ", "-") for side in programs}
        sizes = {size_of(settings, ROWS[name]) for name in names if not ROWS[name].is_join}
        for side, program in programs.items():
            prepare(program, settings.program, folders[side], sizes)
        for name in names:
            print(f"-- {name}", file=sys.stderr)
            sides = {side: partial(measure, settings, ROWS[name], programs[side], folders[side]) for side in programs}
            figures = in_turns(sides, runs)
            failures += [f"`{name}` of {side}" for side in sides if not all(figures[side])]
            by_name[name] = compared(figures)
    rows = [
        row | {"measure": f"`{name}`: {row['measure']}", "is_worse": is_worse(row["measure"], row["ratio"])}
        for name in names
        for row in by_name[name]
    ]
    assert rows, "every run has failed"
    command = settings.command("release", settings.row_options(runs))
    settings.write("release", own_table(by_name), command, len(names) < len(ROWS))
    return Result(rows, comparison_table(rows), "", failures)


def sizing_table(rows: Sequence[Mapping[str, Any]]) -> str | None:
    """Needs the rows `random-large` and `10mbit`. Only the latter counts bytes without those of clients."""
    ours = {row["measure"]: row["medians"][OURS] for row in rows if OURS in row["medians"]}
    if f"`random-large`: {CPU}" not in ours or f"`10mbit`: {SENT_PER_TRANSFER}" not in ours:
        return None
    return sizing.table(
        cpu_us=ours[f"`random-large`: {CPU}"],
        replica_us=ours[f"`random-large`: {REPLICA_CPU}"],
        sent_bytes=ours[f"`10mbit`: {SENT_PER_TRANSFER}"],
        memory_mb=ours[f"`random-large`: {MEMORY}"],
    )


def release(settings: Settings) -> Result:
    """small and large chains, near and distant, on disk, a join, limited links: beside the last release (two runs)"""
    runs = settings.runs or RUNS
    programs = settings.programs()
    if not settings.baseline and not settings.is_alone:
        programs[LAST_RELEASE] = build(LAST_RELEASE)
    parts = []
    for known, compare in ((ROWS, on_unlimited_links), (links.RELEASE_ROWS, links.on_limited_links)):
        if names := [name for name in settings.rows or known if name in known]:
            parts.append(compare(settings, names, programs, runs))
    rows = [row for part in parts for row in part.rows]
    tables = [part.table for part in parts]
    options = settings.row_options(runs)
    if hosts := sizing_table(rows):
        tables.append(hosts)
        settings.write("release: hosts", hosts, settings.command("release", f"{options} --rows random-large,10mbit"))
    return Result(rows, "\n\n".join(tables), options, [failure for part in parts for failure in part.failures])
