"""Measures the figures of docs/benchmarks.md. Prints a Markdown table for each scenario.

Needs Linux, and root or user namespaces.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from datetime import date
from pathlib import Path

import books
import budget
import budget_jobs
import builds
import cold_attacks
import cometbft
import distance
import flame
import joins
import links
import programs
import release
import speed
import states
from harness.cluster import CONGESTION_CONTROL
from harness.program import LAST_RELEASE, ROOT
from results import Result, machine, with_section
from settings import RUNS, SECONDS, Settings

PAGE = ROOT / "docs/benchmarks.md"
ROWS = [*release.ROWS, *links.ROWS]
DEFAULT = (
    *(speed.transfers, speed.one_validator, speed.latency),
    *(speed.validators_13, speed.validators_25, speed.idle),
)
OTHERS = (
    *(release.release, release.accounts, links.links, joins.joins),
    *(builds.build, builds.build_profile, builds.first_test),
    *(distance.distance, distance.distant_join, cometbft.cometbft),
    *(speed.history, speed.snapshots, speed.large_snapshots, states.pauses, states.starts, states.replay),
    *(states.tree, states.jmt, states.proofs, states.store, states.index, flame.flame, flame.profiles),
    *(programs.calls, programs.burner, programs.worst_blocks, programs.latest_ten),
    *(books.pay, books.mirror, speed.signers, speed.references),
    *(budget.cold, joins.budget_join, budget.nomt, budget_jobs.budget_jobs),
    *(cold_attacks.cold_blocks, cold_attacks.slow_calls),
)
SCENARIOS: dict[str, Callable[[Settings], Result]] = {one.__name__.replace("_", "-"): one for one in DEFAULT + OTHERS}


def executable(text: str) -> Path:
    found = shutil.which(text) or shutil.which(os.path.abspath(text))
    if not found:
        raise argparse.ArgumentTypeError(f"{text} is no program")
    return Path(found).resolve()


def count(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"`{text}` is no positive number")
    return int(text)


def counts(text: str) -> list[int]:
    return sorted(set(map(count, text.split(","))))


def rows(text: str) -> list[str]:
    if unknown := [name for name in text.split(",") if name not in ROWS]:
        raise argparse.ArgumentTypeError(f"there is no row `{unknown[0]}`; choose from {', '.join(ROWS)}")
    return list(dict.fromkeys(text.split(",")))


def parser() -> argparse.ArgumentParser:
    listed = (f"  {name:<16} {'*' if one in DEFAULT else ' '} {one.__doc__}" for name, one in SCENARIOS.items())
    made = argparse.ArgumentParser(
        prog="just benchmark",
        description=__doc__,
        epilog="\n".join(["scenarios (* by default):", *listed]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = made.add_argument
    add("scenarios", nargs="*", metavar="SCENARIO")
    add("--program", type=executable, metavar="PATH", help="the program to measure [default: build this checkout]")
    add("--baseline", type=executable, metavar="PATH", help="a program to compare with")
    add("--baseline-commit", metavar="COMMIT", help="a commit to compare with; it is built unless --baseline is given")
    add("--cometbft", type=executable, metavar="PATH", help="CometBFT's program, with its tool `load` beside it")
    add("--runs", type=count, metavar="N", help=f"runs of each side [default: {RUNS}, or as the scenario says]")
    add("--seconds", type=count, metavar="S", help=f"length of a load [default: {SECONDS}, or as the scenario says]")
    add("--accounts", type=count, default=1000, metavar="N", help="senders, for the cost of a feature [default: 1000]")
    add("--sizes", type=counts, metavar="N,N", help="entries of states, or rows; a scenario with one takes the largest")
    add("--json", action="store_true", help="print a line of JSON for each scenario, with the figures of all runs")
    add("--write", action="store_true", help="also write tables and plots into docs/benchmarks.md")
    add = made.add_argument_group("options of `release`, whose chains have at most --sizes accounts").add_argument
    add("--rows", type=rows, metavar="ROW,ROW", help=f"some of {', '.join(ROWS)} [default: all]")
    add("--alone", action="store_true", help=f"do not compare with {LAST_RELEASE}")
    add("--chains", type=Path, metavar="DIR", help="keep the prepared chains here, and use them again")
    add = made.add_argument_group(f"options of `links`, whose --rows are {', '.join(links.ROWS)}").add_argument
    add("--logs", type=Path, metavar="DIR", help="keep each run's logs and list of blocks in a new folder below DIR")
    add("--tcp", default=CONGESTION_CONTROL, metavar="NAME", help="congestion control [default: %(default)s]")
    return made


def method(name: str, result: Result, settings: Settings) -> str:
    sizes = f"--sizes {','.join(map(str, settings.sizes))}" if settings.sizes else ""
    command = " ".join(filter(None, ["just benchmark", name, result.options, sizes]))
    return f"`{command}`, {date.today()}, on {machine()}."


def run(name: str, settings: Settings, as_json: bool) -> None:
    if settings.writes:
        # Fails before the measurement if its result would have no place.
        with_section(PAGE.read_text(), name, "")
    result = SCENARIOS[name](settings)
    how = method(name, result, settings)
    text = f"{result.table}\n\n{how}"
    document = {"scenario": name, "method": how, "rows": result.rows}
    print(json.dumps(document) if as_json else f"## {name}\n\n{text}\n", flush=True)
    assert not result.failures, f"runs have failed: {', '.join(result.failures)}"
    if settings.writes:
        page, text = PAGE.read_text(), f"{result.page_table or result.table}\n\n{how}"
        # The head of the page names its machine. Only a table from another one says so itself.
        if machine() in page.split("\n## ")[0]:
            text = text.replace(f", on {machine()}", "")
        PAGE.write_text(with_section(page, name, text))
        for file, svg in result.plots.items():
            (PAGE.parent / "plots" / file).write_text(svg)


def main() -> int:
    command = parser()
    given = command.parse_intermixed_args()
    names = given.scenarios or [name for name, one in SCENARIOS.items() if one in DEFAULT]
    if unknown := [name for name in names if name not in SCENARIOS]:
        command.error(f"there is no scenario `{unknown[0]}`; choose from {', '.join(SCENARIOS)}")
    if given.write and (given.baseline or given.baseline_commit):
        command.error("--write takes no baseline: the page describes one program")
    if given.alone and (given.baseline or given.baseline_commit):
        command.error("--alone takes no baseline")
    if "links" in names and (others := [name for name in given.rows or () if name not in links.ROWS]):
        command.error(f"`links` has no row `{others[0]}`; choose from {', '.join(links.ROWS)}")
    of_release = given.rows, given.alone, given.chains, given.logs, given.tcp
    programs = given.program, given.baseline, given.baseline_commit, given.cometbft
    settings = Settings(*programs, given.runs, given.seconds, given.accounts, given.sizes, given.write, *of_release)
    failed = []
    for name in names:
        print(f"== {name}: {SCENARIOS[name].__doc__}", file=sys.stderr)
        try:
            run(name, settings, given.json)
        except (AssertionError, OSError, subprocess.SubprocessError) as error:
            print(f"\nerror: {name}: {error}", file=sys.stderr)
            failed.append(name)
    if failed:
        print(f"error: no result for {', '.join(failed)}", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    # So that temporary folders are removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
