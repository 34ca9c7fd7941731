"""What the command line chose: the programs, and how long and how often to measure."""

import subprocess
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import cached_property, partial
from pathlib import Path

from harness.program import ROOT, TARGET, build
from results import Figures, Result, compared, comparison_table, in_turns

RUNS = 5
SECONDS = 10
# Of a state with this many entries, nodes take a snapshot at their first block.
LARGE_ENTRIES_MIN = 100_000


@dataclass
class Settings:
    given_program: Path | None
    given_baseline: Path | None
    baseline_commit: str | None
    cometbft: Path | None
    runs: int | None
    given_seconds: int | None
    accounts: int
    sizes: list[int] | None
    writes: bool
    rows: list[str] | None
    is_alone: bool
    chains: Path | None

    @property
    def seconds(self) -> int:
        return self.given_seconds or SECONDS

    @cached_property
    def program(self) -> Path:
        if self.given_program:
            return self.given_program
        subprocess.run(["cargo", "build", "--release", "--locked"], cwd=ROOT, stdout=sys.stderr, check=True)
        return TARGET / "release" / "tintype"

    @cached_property
    def baseline(self) -> Path | None:
        return self.given_baseline or (build(self.baseline_commit) if self.baseline_commit else None)

    def large_state(self, default: int) -> int:
        entries = max(self.sizes or [default])
        assert entries >= LARGE_ENTRIES_MIN, f"this scenario needs --sizes {LARGE_ENTRIES_MIN} or more"
        return entries

    def compare(self, sides: Mapping[str, Callable[[], Figures]], runs: int = RUNS) -> Result:
        runs = self.runs or runs
        rows = compared(in_turns(sides, runs))
        return Result(rows, comparison_table(rows), f"--runs {runs} --seconds {self.seconds}")

    def against_baseline(self, measure: Callable[[Path], Figures]) -> Result:
        programs = {"this program": self.program, self.baseline_commit or "the baseline": self.baseline}
        return self.compare({side: partial(measure, program) for side, program in programs.items() if program})
