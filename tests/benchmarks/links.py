"""The scenario with limited bandwidth between the nodes: its rows and its table.

link_loads.py has the loads, and trial.py measures them. A run that stalls or fails is a result
like any other, because a release to compare with may do so.
"""

import shutil
import sys
import tempfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from statistics import median

import link_loads as loads
from harness.cluster import Cluster, cluster
from results import Figures, Result, compared, in_turns, markdown, with_spread
from settings import OURS, Settings
from speed import RATE
from trial import (
    FAILED,
    GAP,
    LAG,
    OVERHEAD,
    P50,
    P99,
    PAYMENT_MAX,
    PICTURE,
    PICTURE_SECONDS,
    SECONDS,
    SENT,
    SENT_PER_TRANSFER,
    STALLED,
)

LOAD_SECONDS = 15
GAP_SECONDS_MAX = 3
COLUMNS = (
    *(RATE, loads.LINK_LIMIT, SECONDS, P50, P99, PAYMENT_MAX, GAP, LAG),
    *(OVERHEAD, SENT, SENT_PER_TRANSFER, PICTURE_SECONDS),
)
# The runs of each side, by the name of the row.
Runs = Mapping[str, Mapping[str, Sequence[Figures]]]


@dataclass(frozen=True)
class Row:
    load: Callable[[Cluster, int], Figures]
    validators: int = 4
    newcomers: int = 0
    genesis_options: str = ""
    followers: int = 0
    has_sentries: bool = False
    bystanders: int = 0


# The scenario `release` runs only these.
RELEASE_ROWS = {
    "import": Row(loads.imported),
    "2mbit": Row(partial(loads.equal_uplinks, 2)),
    "10mbit": Row(partial(loads.equal_uplinks, 10)),
    "sites": Row(loads.two_sites),
    "catch-up": Row(loads.catch_up),
    "ten": Row(partial(loads.equal_uplinks, 10), validators=10),
    "one-slow": Row(loads.one_slow_uplink),
    "delay": Row(loads.delayed),
    "joiners": Row(loads.joining, newcomers=3, genesis_options="--entries 40000"),
}
FURTHER_ROWS = {
    "followers-2mbit": Row(partial(loads.equal_uplinks, 2), followers=8),
    # Release 0.1.5 needs more than the usual limit.
    "followers-import": Row(partial(loads.imported, limit_seconds=90), followers=8),
    "followers-many": Row(partial(loads.equal_uplinks, 10, rate=100), followers=36),
    "followers-one-core": Row(loads.on_one_core, followers=36),
    "suspended-followers": Row(loads.suspended_followers, followers=12),
    "suspended-sentry": Row(loads.suspended_sentry, followers=8, has_sentries=True),
    "sentries-2mbit": Row(partial(loads.equal_uplinks, 2), followers=4, has_sentries=True),
    "sentries-10mbit": Row(partial(loads.equal_uplinks, 10), followers=4, has_sentries=True),
    "shared-uplink": Row(loads.shared_uplink, bystanders=2),
    "loss": Row(loads.lossy),
}
ROWS = RELEASE_ROWS | FURTHER_ROWS
# A table of the page never mixes commits, so the rows that `release` leaves out have their own.
TABLES = {"links": RELEASE_ROWS, "links: further": FURTHER_ROWS}


def keep_logs(nodes: Cluster, parent: Path, label: str) -> None:
    parent.mkdir(parents=True, exist_ok=True)
    folder = Path(tempfile.mkdtemp(prefix=f"{label}-", dir=parent))
    for log in nodes.client.folder.parent.glob("*/*.log"):
        shutil.copy(log, folder / f"{log.parent.name}-{log.name}")
    print(f"\n  the logs are in {folder}", file=sys.stderr)


def measure(settings: Settings, name: str, row: Row, side: str, program: Path) -> Figures:
    """A run that fails before its load has no figures, so that the other runs are not lost."""
    shape = row.validators, row.newcomers, row.genesis_options
    further_hosts = row.followers, row.has_sentries, row.bystanders
    try:
        with cluster(program, *shape, settings.program, settings.congestion_control, *further_hosts) as nodes:
            try:
                return row.load(nodes, settings.given_seconds or LOAD_SECONDS)
            finally:
                if settings.logs:
                    keep_logs(nodes, settings.logs, f"{name}-{side.replace(' ', '-').replace('/', '-')}")
    except (AssertionError, TimeoutError) as error:
        print(f"error: {error}", file=sys.stderr)
        return {}


def verdict(runs: Sequence[Figures]) -> str:
    """Names what went wrong, and in how many runs unless in all."""
    counts = {
        "did not start": sum(not run for run in runs),
        "stalled": sum(run[STALLED] for run in runs if run),
        "failed": sum(run[FAILED] for run in runs if run),
        f"gap over {GAP_SECONDS_MAX} s": sum(run.get(GAP, 0) > GAP_SECONDS_MAX for run in runs),
        "no complete picture": sum(not run[PICTURE] for run in runs if run),
    }
    problems = [
        f"**{problem}**" + (f" in {count:.0f} of {len(runs)}" if count < len(runs) else "")
        for problem, count in counts.items()
        if count
    ]
    return ", ".join(problems) or "ok"


def cell(runs: Sequence[Figures], column: str) -> str:
    values = [run[column] for run in runs if column in run]
    return with_spread(median(values) if values else None, values)


def table(by_name: Runs, sides: Sequence[str]) -> str:
    """A line for each row and side. With one side, its name is left out."""
    has_sides = len(sides) > 1

    def cells(name: str, side: str) -> list[str]:
        runs = by_name[name][side]
        return [f"`{name}`", *[side] * has_sides, verdict(runs), *(cell(runs, column) for column in COLUMNS)]

    head = ["row", *["nodes of"] * has_sides, "result", *COLUMNS]
    return markdown(head, (cells(name, side) for name in by_name for side in sides))


def on_limited_links(settings: Settings, names: Sequence[str], programs: Mapping[str, Path], runs: int) -> Result:
    by_name = {}
    for name in names:
        print(f"-- {name}", file=sys.stderr)
        sides = {side: partial(measure, settings, name, ROWS[name], side, programs[side]) for side in programs}
        by_name[name] = in_turns(sides, runs)
    rows = [row | {"measure": f"`{name}`: {row['measure']}"} for name in names for row in compared(by_name[name])]
    failures = [f"`{name}` of {side}" for name in names for side in programs if not all(by_name[name][side])]
    options = settings.row_options(runs)
    for section, known in TABLES.items():
        if part := {name: by_name[name] for name in known if name in by_name}:
            settings.write(section, table(part, [OURS]), settings.command("links", options), len(part) < len(known))
    return Result(rows, table(by_name, list(programs)), options, failures=failures)


def links(settings: Settings) -> Result:
    """limited, shared and lossy links: imports, full load, joins, followers and sentries (one run)"""
    return on_limited_links(settings, settings.rows or list(ROWS), settings.programs(), settings.runs or 1)
