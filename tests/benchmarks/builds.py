"""The scenarios that build into an empty folder."""

import os
import resource
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from pathlib import Path

from harness.program import ROOT, source_of
from results import Figures, Result
from settings import OURS, Settings

FIRST_STEPS = {
    "`cargo run`": "run -- --version",
    "then the build of the tests": "test --workspace --no-run",
    "then the tests": "test --workspace",
}


def timed_cargo(source: Path, target: str, line: str) -> tuple[float, float]:
    """Returns the CPU minutes and the minutes of a command."""
    # A wrapper such as sccache would make the build warm.
    env = {**os.environ, "RUSTC_WRAPPER": "", "CARGO_TARGET_DIR": target}
    begun, before = time.monotonic(), resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(["cargo", "--quiet", "--locked", *line.split()], cwd=source, env=env, stdout=sys.stderr, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    cpu_seconds = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return cpu_seconds / 60, (time.monotonic() - begun) / 60


def release_build(source: Path, target: str) -> Figures:
    cpu_minutes, minutes = timed_cargo(source, target, "build --release")
    size = Path(target, "release/tintype").stat().st_size
    return {"CPU minutes": cpu_minutes, "minutes": minutes, "binary, MB": size / 1e6}


def first_steps(source: Path, target: str) -> Figures:
    return {f"{step}, CPU minutes": timed_cargo(source, target, line)[0] for step, line in FIRST_STEPS.items()}


def compare_builds(settings: Settings, measure: Callable[[Path, str], Figures]) -> Result:
    def cold(source: Path) -> Figures:
        subprocess.run(["cargo", "fetch", "--quiet"], cwd=source, check=True)
        with tempfile.TemporaryDirectory(prefix="tintype-build-") as target:
            return measure(source, target)

    commit = settings.baseline_commit
    with source_of(commit) if commit else nullcontext() as old:
        sources = {OURS: ROOT, str(commit): old}
        result = settings.compare({side: partial(cold, path) for side, path in sources.items() if path}, runs=1)
    result.options = f"--runs {settings.runs or 1}"
    return result


def build(settings: Settings) -> Result:
    """a cold release build of this checkout, and of --baseline-commit (one run)"""
    return compare_builds(settings, release_build)


def first_run(settings: Settings) -> Result:
    """the same for the README's `cargo run` and `cargo test`"""
    return compare_builds(settings, first_steps)
