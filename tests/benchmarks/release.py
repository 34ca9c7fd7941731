"""Scenarios with many accounts: the comparison with the last release, and the rate by their number.

For the comparison, each program fills one chain with accounts, and a copy is kept at each size.
Every run starts from such a copy. `bench` of this program loads both sides.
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
from chains import LOW_RATE, Chain, stopped_testnet, testnet
from distance import distant, url
from harness.program import LAST_RELEASE, build
from joins import LOADED, P99, loaded_join
from meter import peak_and_resident_bytes
from results import Figures, Plot, Result, compared, comparison_table, in_turns, markdown, with_spread
from settings import LARGE_ENTRIES_MIN, OURS, Settings
from speed import P50, RATE
from states import by_size

RUNS = 2
TOLERANCE = 0.15
# The memory of an account in a state that is not cut into pieces. Both sides get the same budget.
ACCOUNT_BYTES = 256
BLOCK, MEMORY = "transfers a block", "peak memory of a node, MB"
ACCOUNTS = [1000, 3000, 10_000, 30_000, 100_000, 300_000, 1_000_000, 3_000_000]


@dataclass(frozen=True)
class Row:
    accounts: int
    # Those that pay their neighbours. With `None`, all accounts pay each other at random.
    senders: int | None = None
    rate: int | None = None
    is_distant: bool = False
    is_on_disk: bool = False
    # Then it has so many generated records in place of accounts.
    is_join: bool = False


ROWS = {
    "small": Row(20_000, senders=20_000),
    "large": Row(1_000_000, senders=20_000),
    "distant": Row(300_000, senders=20_000, is_distant=True),
    "random-small": Row(20_000),
    "random-large": Row(1_000_000),
    "random-disk": Row(1_000_000, is_on_disk=True),
    "latency": Row(20_000, senders=256, rate=LOW_RATE),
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
        with distant(program, prepared=prepared) as (chain, hosts, _):
            yield chain, " ".join(["--dir client", *(f"--node {url(host)}" for host in hosts[:-1])])
        return
    with stopped_testnet(program) as chain:
        shutil.copytree(prepared, chain.host.folder / "testnet")
        chain.start(f"--state-memory {accounts * ACCOUNT_BYTES // 4}" if row.is_on_disk else "")
        yield chain, ""


def under_load(settings: Settings, chain: Chain, options: str) -> Figures:
    load = chain.load(settings.program, settings.seconds, options)
    return {
        RATE: load.rate,
        P50: load.p50,
        BLOCK: load.report["committed"] / load.report["blocks"],
        MEMORY: max(peak_and_resident_bytes(pid)[0] for pid in chain.pids()) / 1e6,
    }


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
            if row.rate:
                return {P50: under_load(settings, chain, f"{nodes} {load} --rate {row.rate}")[P50]}
            figures = under_load(settings, chain, f"{nodes} {load}")
            [reads] = chain.metrics("state_scratch_reads_total")
            assert bool(reads) == row.is_on_disk, f"the node has read {reads:.0f} pieces from its disk"
            return figures
    except AssertionError as error:
        print(f"error: {error}", file=sys.stderr)
        return {}


def is_worse(figure: str, ratio: float | None) -> bool:
    """The size of blocks is neither good nor bad."""
    if ratio is None or figure == BLOCK:
        return False
    return ratio < 1 - TOLERANCE if figure == RATE else ratio > 1 + TOLERANCE


def own_table(rows: Mapping[str, Sequence[Mapping[str, Any]]]) -> str:
    figures = RATE, P50, BLOCK, MEMORY, LOADED, P99

    def cells(name: str) -> list[str]:
        found = {row["measure"]: with_spread(row["medians"].get(OURS), row["runs"][OURS]) for row in rows[name]}
        return [f"`{name}`", *(found.get(figure, "-") for figure in figures)]

    return markdown(["row", *figures], map(cells, rows))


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
    return Result(rows, comparison_table(rows), "", page_table=own_table(by_name), failures=failures)


def release(settings: Settings) -> Result:
    """small and large chains, near and distant, on disk, a join, limited links: beside the last release (two runs)"""
    runs = settings.runs or RUNS
    programs = settings.programs()
    if not settings.baseline and not settings.is_alone:
        programs[LAST_RELEASE] = build(LAST_RELEASE)
    parts = []
    for known, compare in ((ROWS, on_unlimited_links), (links.ROWS, links.on_limited_links)):
        if names := [name for name in settings.rows or known if name in known]:
            parts.append(compare(settings, names, programs, runs))
    return Result(
        [row for part in parts for row in part.rows],
        "\n\n".join(part.table for part in parts),
        settings.row_options(runs),
        page_table="\n\n".join(part.page_table for part in parts),
        failures=[failure for part in parts for failure in part.failures],
    )


def accounts(settings: Settings) -> Result:
    """random transfers on one chain that grows from 1,000 to 3,000,000 accounts"""
    with testnet(settings.program) as chain:

        def at_size(size: int) -> Figures:
            grow(chain, settings.program, size)
            return under_load(settings, chain, f"--random --accounts {size}")

        plot = Plot("accounts.svg", "Random transfers on four validators", [RATE])
        result = by_size(settings, at_size, ACCOUNTS, plot, unit="accounts")
    result.options = f"--seconds {settings.seconds}"
    return result
