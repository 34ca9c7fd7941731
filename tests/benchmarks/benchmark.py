"""Measures the figures of docs/reference/benchmarks.md. Prints a Markdown table for each scenario.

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
from pathlib import Path

import budget
import builds
import cold_attacks
import cometbft
import distance
import flame
import followers
import interfaces
import joins
import links
import page
import release
import scale
import speed
import states
from harness.cluster import CONGESTION_CONTROL
from harness.program import LAST_RELEASE
from results import Result
from settings import RUNS, SECONDS, Settings

ON_PAGE = (
    *(release.release, speed.one_validator, speed.idle, distance.distance),
    *(cometbft.cometbft, speed.features, states.starts, joins.joins),
)
OTHERS = (
    *(links.links, followers.followers, scale.scale, speed.transfers, speed.streams, flame.flame),
    *(builds.build, builds.first_run, budget.cold, cold_attacks.cold_blocks, joins.budget_join),
    *(interfaces.interfaces, states.jmt, budget.nomt),
)
# These scenarios take --rows, and write their tables themselves, even if one row has failed.
WITH_ROWS = {
    "release": [*release.ROWS, *links.RELEASE_ROWS],
    "links": [*links.ROWS],
    "scale": [*scale.ROWS],
    "interfaces": [*interfaces.ROWS],
}
ROWS = [*release.ROWS, *links.ROWS, *scale.ROWS, *interfaces.ROWS]
SCENARIOS: dict[str, Callable[[Settings], Result]] = {one.__name__.replace("_", "-"): one for one in ON_PAGE + OTHERS}


def executable(text: str) -> Path:
    found = shutil.which(text) or shutil.which(os.path.abspath(text))
    if not found:
        raise argparse.ArgumentTypeError(f"{text} is not an executable")
    return Path(found).resolve()


def count(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"`{text}` is no positive number")
    return int(text)


def counts(text: str) -> list[int]:
    return sorted({0 if word == "0" else count(word) for word in text.split(",")})


def rows(text: str) -> list[str]:
    if unknown := [name for name in text.split(",") if name not in ROWS]:
        raise argparse.ArgumentTypeError(f"there is no row `{unknown[0]}`; choose from {', '.join(ROWS)}")
    return list(dict.fromkeys(text.split(",")))


def parser() -> argparse.ArgumentParser:
    listed = (f"  {name:<16} {'*' if one in ON_PAGE else ' '} {one.__doc__}" for name, one in SCENARIOS.items())
    made = argparse.ArgumentParser(
        prog="just benchmark",
        description=__doc__,
        epilog="\n".join(["scenarios (`page` runs each one with a * once):", *listed]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = made.add_argument
    add("scenarios", nargs="+", metavar="SCENARIO")
    add("--program", type=executable, metavar="PATH", help="the binary to measure [default: build this checkout]")
    add("--baseline", type=executable, metavar="PATH", help="a binary to compare with")
    add("--baseline-commit", metavar="COMMIT", help="a commit to compare with; it is built unless --baseline is given")
    add("--cometbft", type=executable, metavar="PATH", help="CometBFT's binary, with its tool `load` beside it")
    add("--runs", type=count, metavar="N", help=f"runs of each side [default: {RUNS}, or as the scenario says]")
    add("--seconds", type=count, metavar="S", help=f"length of a load [default: {SECONDS}, or as the scenario says]")
    add("--sizes", type=counts, metavar="N,N", help="entries or accounts; a scenario with one takes the largest")
    add("--json", action="store_true", help="print a line of JSON for each scenario, with the figures of all runs")
    add("--write", action="store_true", help="also write the tables into docs/reference/benchmarks.md")
    add = made.add_argument_group("options of `release`, whose chains have at most --sizes accounts").add_argument
    add("--rows", type=rows, metavar="ROW,ROW", help=f"some of {', '.join(WITH_ROWS['release'])} [default: all]")
    add("--alone", action="store_true", help=f"do not compare with {LAST_RELEASE}")
    add("--chains", type=Path, metavar="DIR", help="keep the prepared chains here, and use them again")
    add = made.add_argument_group(f"options of `links`, whose --rows are {', '.join(links.ROWS)}").add_argument
    add("--logs", type=Path, metavar="DIR", help="keep each run's logs and list of blocks in a new folder below DIR")
    add("--tcp", default=CONGESTION_CONTROL, metavar="NAME", help="hosts' congestion control [default: %(default)s]")
    made.add_argument_group(
        "options of `followers`",
        f"--sizes gives the numbers of real followers [default: {','.join(map(str, followers.REAL))}]. "
        f"--logs and --tcp apply, too. {followers.SIMULATOR} may name a built `simulate`.",
    )
    made.add_argument_group(
        f"options of `scale`, whose --rows are {', '.join(scale.ROWS)}",
        "--sizes limits the nodes of the large rows. A row without load settles for --seconds first.",
    )
    made.add_argument_group(
        f"options of `interfaces`, whose --rows are {', '.join(interfaces.ROWS)}",
        f"--sizes gives the records of each chain [default: {','.join(map(str, interfaces.SIZES))}]. "
        f"{interfaces.RUST_USER} may name a built `rust-user`.",
    )
    return made


def run(name: str, settings: Settings, as_json: bool) -> None:
    if settings.writes:
        # Fails before the measurement if its result would have no place.
        page.section(page.PATH.read_text(), name)
    result = SCENARIOS[name](settings)
    command = settings.command(name, result.options)
    if name in WITH_ROWS and settings.rows:
        command += f" --rows {','.join(settings.rows)}"
    method = f"`{command}`. {settings.origin()}"
    document = {"scenario": name, "method": method, "rows": result.rows}
    print(json.dumps(document) if as_json else f"## {name}\n\n{result.table}\n\n{method}\n", flush=True)
    assert not result.failures, f"runs have failed: {', '.join(result.failures)}"
    if name not in WITH_ROWS:
        settings.write(name, result.table, command)


def main() -> int:
    command = parser()
    given = command.parse_intermixed_args()
    names = given.scenarios
    if "page" in names:
        if len(names) > 1 or given.rows or given.baseline or given.baseline_commit:
            command.error("`page` takes no other scenario, no --rows and no baseline")
        if not given.cometbft:
            command.error("`page` needs --cometbft PATH; see tests/benchmarks/README.md")
        names = [name for name, one in SCENARIOS.items() if one in ON_PAGE]
        given.alone = True
        given.runs = given.runs or 1
    if unknown := [name for name in names if name not in SCENARIOS]:
        command.error(f"there is no scenario `{unknown[0]}`; choose from {', '.join(SCENARIOS)}")
    if 0 in (given.sizes or ()) and set(names) != {"followers"}:
        command.error("only `followers` takes a size of 0")
    if given.write and (given.baseline or given.baseline_commit):
        command.error("--write takes no baseline: the page describes one binary")
    if given.alone and (given.baseline or given.baseline_commit):
        command.error("--alone takes no baseline")
    for scenario, known in WITH_ROWS.items():
        if scenario in names and (others := [name for name in given.rows or () if name not in known]):
            command.error(f"`{scenario}` has no row `{others[0]}`; choose from {', '.join(known)}")
    of_release = given.rows, given.alone, given.chains, given.logs, given.tcp
    programs = given.program, given.baseline, given.baseline_commit, given.cometbft
    settings = Settings(*programs, given.runs, given.seconds, given.sizes, given.write, *of_release)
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
