"""Times the jobs of `jobs.py` through the command line and the three libraries."""

import os
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import nullcontext
from functools import partial
from pathlib import Path
from typing import Any

from harness.hosts import Words
from harness.program import ROOT, TARGET, source_of
from jobs import COMMAND_LINE, JAVASCRIPT, JOBS, PYTHON, RUST, User
from results import Figures, Result, compared, in_turns, markdown, number
from settings import OURS, Settings
from workbench import SIZE_MIN, workbench

ROWS = JOBS
SIZES = [1000, 100_000]
# The environment variable that names a built driver for Rust.
RUST_USER = "TINTYPE_RUST_USER"
HERE = Path(__file__).resolve().parent
COLUMNS = "items", "seconds", "CPU an item, µs", "node's CPU an item, µs", "bytes an item", "peak memory, MB"


def rust_driver(source: Path, commit: str | None) -> Path | None:
    """The driver is compiled against its own commit's library, so a commit without one has no figures for Rust."""
    if not commit and (built := os.environ.get(RUST_USER)):
        return Path(built).resolve()
    if not (source / "tests/src/bin/rust-user/jobs.rs").exists():
        return None
    target = TARGET / "releases" / commit if commit else TARGET
    cargo = "cargo build --release --locked -p tintype-tests --bin rust-user --target-dir".split()
    subprocess.run([*cargo, target], cwd=source, stdout=sys.stderr, check=True)
    return target / "release/rust-user"


def drivers_of(source: Path, commit: str | None = None) -> dict[str, Words]:
    clients, node = source / "node/clients", shutil.which("node")
    assert node, "this scenario needs Node.js"
    drivers: dict[str, Words] = {
        PYTHON: ["env", f"PYTHONPATH={clients / 'python'}", sys.executable, HERE / "python_jobs.py"],
        JAVASCRIPT: [node, HERE / "javascript_jobs.mjs", clients / "javascript/src/index.js"],
    }
    if rust := rust_driver(source, commit):
        drivers[RUST] = [rust, "--job"]
    return drivers


def cases(settings: Settings) -> dict[str, tuple[str, int, str]]:
    """The job, the size and the interface of each row of the table, by its label."""
    return {
        f"`{name}`, {size:,}, {interface}": (name, size, interface)
        for name, job in JOBS.items()
        if name in (settings.rows or JOBS)
        for size in settings.sizes or SIZES
        for interface in job.interfaces
    }


def measure(settings: Settings, program: Path, drivers: Mapping[str, Words]) -> Figures:
    """Leaves out the figures of a job that fails."""
    figures: Figures = {}
    for size in settings.sizes or SIZES:
        with workbench(program, size) as bench:
            for label, (name, its_size, interface) in cases(settings).items():
                if its_size != size or interface not in (COMMAND_LINE, *drivers):
                    continue
                print(f"\n  {label} ... ", end="", file=sys.stderr, flush=True)
                try:
                    items, used = JOBS[name].run(User(bench, interface, program, drivers))
                except (AssertionError, TimeoutError) as error:
                    print(f"failed: {error}", file=sys.stderr)
                    continue
                totals = 1e6 * used.cpu_seconds, 1e6 * used.node_cpu_seconds, used.traffic_bytes
                values = items, used.seconds, *(total / items for total in totals), used.peak_bytes / 1e6
                figures |= {f"{label}: {column}": value for column, value in zip(COLUMNS, values, strict=True)}
                print(f"{number(used.seconds)} s", end="", file=sys.stderr)
    print(file=sys.stderr)
    return figures


def table(labels: Sequence[str], rows: Sequence[Mapping[str, Any]], sides: Sequence[str]) -> str:
    """With a baseline, each cell has both medians."""
    medians = {row["measure"]: row["medians"] for row in rows}

    def cell(measure: str) -> str:
        found = medians.get(measure, {})
        return " / ".join(number(found[side]) if side in found else "-" for side in sides)

    head = "job, size and interface" + (f" ({' / '.join(sides)})" if len(sides) > 1 else "")
    return markdown([head, *COLUMNS], ([label, *(cell(f"{label}: {name}") for name in COLUMNS)] for label in labels))


def interfaces(settings: Settings) -> Result:
    """each feature through the command line, Rust, Python and JavaScript, on a small and a busy chain (one run)"""
    assert min(settings.sizes or SIZES) >= SIZE_MIN, f"this scenario needs --sizes {SIZE_MIN} or more"
    runs, commit = settings.runs or 1, settings.baseline_commit
    with source_of(commit) if commit else nullcontext() as old:
        drivers = {OURS: drivers_of(ROOT)} | ({commit: drivers_of(old, commit)} if commit and old else {})
        programs = settings.programs().items()
        sides = {side: partial(measure, settings, program, drivers.get(side, {})) for side, program in programs}
        figures = in_turns(sides, runs)
    rows, labels = compared(figures), [*cases(settings)]
    # A baseline may lack a feature.
    failures = [label for label in labels if any(f"{label}: {COLUMNS[0]}" not in run for run in figures[OURS])]
    result = Result(rows, table(labels, rows, [*sides]), f"--runs {runs}", failures)
    settings.write("interfaces", result.table, settings.command("interfaces", result.options), bool(settings.rows))
    return result
