"""The scenario `followers`: throughput and a validator's traffic against the number of nodes.

The real networks are the row `followers-2mbit` of links.py with other numbers of followers. The
simulator continues the series beyond what one machine can run.
"""

import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from statistics import median

import links
import page
import plot
from harness.program import ROOT
from results import Figures, Result, compared, in_turns, markdown
from settings import OURS, Settings
from speed import RATE
from trial import LAG, SENT_PER_TRANSFER

# The runs by the number of followers.
Series = Mapping[int, Sequence[Figures]]

ROW = links.ROWS["followers-2mbit"]
# The rows `2mbit` and `followers-2mbit` of `links` have the real networks with 0 and 8 followers.
REAL = (4, 16, 36)
SIMULATED = (0, 4, 8, 16, 36, 100, 200)
# The environment variable that names a built simulator.
SIMULATOR = "TINTYPE_SIMULATE"
COLUMNS = RATE, SENT_PER_TRANSFER, LAG
# Relative to the page.
PLOT = "../plots/followers.svg"


def simulate() -> Series:
    cargo = "cargo run --release --locked -p tintype-tests --bin simulate --".split()
    command = [os.path.abspath(built)] if (built := os.environ.get(SIMULATOR)) else cargo
    output = subprocess.check_output([*command, "--followers", ",".join(map(str, SIMULATED))], cwd=ROOT, text=True)
    try:
        series = {
            line["followers"]: [
                {
                    RATE: line["transfers_per_second"],
                    SENT_PER_TRANSFER: line["validator_bytes_per_transfer"],
                    LAG: line["lag_ms_max"] / 1e3,
                }
            ]
            for line in map(json.loads, output.splitlines())
        }
    except (ValueError, KeyError, TypeError) as error:
        raise AssertionError(f"cannot read the simulator's output ({error!r}): {output:.600}") from None
    assert tuple(series) == SIMULATED, f"the simulator has reported other sizes than {SIMULATED}: {output:.600}"
    return series


def table(real: Mapping[str, Series], simulated: Series) -> str:
    """Takes the real series by their sides."""

    def cells(network: str, count: int, result: str, runs: Sequence[Figures]) -> list[str]:
        return [network, str(count), str(ROW.validators + count), result, *(links.cell(runs, one) for one in COLUMNS)]

    lines = [
        cells("real" if side == OURS else f"real, {side}", count, links.verdict(runs), runs)
        for side, series in real.items()
        for count, runs in series.items()
    ]
    lines += [cells("simulated", count, "-", runs) for count, runs in simulated.items()]
    return markdown(["network", "followers", "nodes", "result", *COLUMNS], lines)


def points(series: Series, figure: str) -> plot.Points:
    values = {count: [run[figure] for run in runs if figure in run] for count, runs in series.items()}
    return [(ROW.validators + count, median(found)) for count, found in values.items() if found]


def write_plot(real: Series, simulated: Series) -> str:
    """Returns the Markdown that shows the plot."""
    titles = {RATE: "Transfers a second", SENT_PER_TRANSFER: "Bytes that a validator sends for a transfer"}
    charts = {title: {"real": points(real, one), "simulated": points(simulated, one)} for one, title in titles.items()}
    (page.PATH.parent / PLOT).write_text(plot.svg("nodes", charts))
    return f"![Throughput and a validator's traffic against the number of nodes, as in the table below]({PLOT})"


def followers(settings: Settings) -> Result:
    """full load at 2 Mbit/s with up to 36 real and 200 simulated followers, and a plot (one run)"""
    runs, programs = settings.runs or 1, settings.programs()
    # The simulator runs first, so that its failure wastes no real runs.
    simulated = simulate()
    by_count = {}
    for count in settings.sizes or REAL:
        print(f"-- {count} followers", file=sys.stderr)
        measure = partial(links.measure, settings, f"followers-{count}", replace(ROW, followers=count))
        by_count[count] = in_turns({side: partial(measure, side, programs[side]) for side in programs}, runs)
    real = {side: {count: sides[side] for count, sides in by_count.items()} for side in programs}
    failures = [f"{count} followers of {side}" for side in real for count in by_count if not all(real[side][count])]
    rows = [
        row | {"measure": f"{count} followers: {row['measure']}"}
        for count in sorted({*by_count, *simulated})
        for row in compared(by_count.get(count, {}) | {"simulated": simulated.get(count, [])})
    ]
    shown = table(real, simulated)
    if settings.writes and not failures:
        shown = f"{write_plot(real[OURS], simulated)}\n\n{shown}"
    return Result(rows, shown, settings.row_options(runs), failures)
