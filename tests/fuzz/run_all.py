#!/usr/bin/env python3
"""Runs every fuzz target for 10 M executions or ten minutes of CPU time, and prints the counts.

The targets take turns, so a run that is cut short has covered all of them alike. The corpus, the
logs and the counts stay in a folder, and the next run goes on from there. An input that failed is
tried again first, and joins the corpus once it passes. Exits with 0 only if all targets are done.
"""

import argparse
import json
import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict, dataclass, field
from pathlib import Path
from types import FrameType

HERE = Path(__file__).resolve().parent
PROGRAMS = HERE / "target" / "all" / "release"
EXECUTIONS = 10_000_000
# CPU time, so that a busy machine does not shorten the search.
CPU_SECONDS = 600
# An input that takes this long counts as a hang.
HANG_SECONDS = 60
# Two targets write a file for each input. In memory, they do not wait for the disk.
SCRATCH = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None


@dataclass
class Count:
    executions: int = 0
    cpu_seconds: float = 0
    commits: list[str] = field(default_factory=list)

    def is_done(self) -> bool:
        return self.executions >= EXECUTIONS or self.cpu_seconds >= CPU_SECONDS


class Campaign:
    """The folder of a search, and the fuzzer that is running in it."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.file = folder / "counts.json"
        stored = json.loads(self.file.read_text()) if self.file.exists() else {}
        self.counts = {name: Count(**count) for name, count in stored.items()}
        self.fuzzer: subprocess.Popen[bytes] | None = None
        self.is_stopped = False

    def count(self, target: str) -> Count:
        return self.counts.setdefault(target, Count())

    def path(self, *parts: str) -> Path:
        path = self.folder.joinpath(*parts)
        path.mkdir(parents=True, exist_ok=True)
        return path

    def failures(self, target: str) -> list[Path]:
        found = self.path("artifacts", target).iterdir()
        return sorted(path for path in found if not path.name.startswith("slow-unit-"))

    def stop(self, _signal: int, _frame: FrameType | None) -> None:
        self.is_stopped = True
        if self.fuzzer:
            self.fuzzer.terminate()

    def run(self, target: str, arguments: list[str]) -> tuple[int, str]:
        """Runs a target once. Returns its exit code and what it added to its log."""
        log = self.path("logs") / f"{target}.log"
        artifacts = self.path("artifacts", target)
        command = [str(PROGRAMS / target), f"-artifact_prefix={artifacts}/", f"-timeout={HANG_SECONDS}", *arguments]
        with log.open("a+b") as output, tempfile.TemporaryDirectory(dir=SCRATCH) as scratch:
            start = output.tell()
            env = {**os.environ, "TMPDIR": scratch, "TINTYPE_FUZZ_SEEDS": str(self.path("corpus", target))}
            self.fuzzer = subprocess.Popen(command, env=env, stdout=output, stderr=output)
            code = self.fuzzer.wait()
            output.seek(start)
            return code, output.read().decode(errors="replace")

    def retry_failures(self, target: str) -> None:
        for failure in self.failures(target):
            if self.run(target, [str(failure)])[0] == 0:
                failure.rename(self.path("corpus", target) / failure.name)

    def take_turn(self, target: str, seconds: int, commit: str) -> None:
        count, before = self.count(target), children_cpu_seconds()
        seconds = min(seconds, int(CPU_SECONDS - count.cpu_seconds) + 1)
        limits = [f"-runs={EXECUTIONS - count.executions}", f"-max_total_time={seconds}"]
        code, log = self.run(target, [*limits, "-print_final_stats=1", str(self.path("corpus", target))])
        if executed := re.search(r"stat::number_of_executed_units: (\d+)", log):
            count.executions += int(executed[1])
            count.cpu_seconds += children_cpu_seconds() - before
            count.commits = list(dict.fromkeys([*count.commits, commit]))
        written = self.file.with_suffix(".new")
        written.write_text(json.dumps({name: asdict(each) for name, each in self.counts.items()}, indent=1))
        written.replace(self.file)
        if code != 0 and not self.is_stopped and not self.failures(target):
            sys.exit(f"error: {target} exited with {code}, and saved no input:\n{log[-2000:]}")

    def report(self, targets: list[str]) -> bool:
        """Prints the table. Returns whether all targets are done, and none has failed."""
        print("| target | executions | CPU seconds | corpus | result |\n|---|--:|--:|--:|---|")
        for target in targets:
            count, corpus = self.count(target), len(list(self.path("corpus", target).iterdir()))
            result = "done" if count.is_done() else "unfinished" if count.executions else "not run"
            if failures := self.failures(target):
                result = f"failed: {failures[0]}"
            print(f"| `{target}` | {count.executions:,} | {count.cpu_seconds:.0f} | {corpus} | {result} |")
        commits = dict.fromkeys(commit for target in targets for commit in self.count(target).commits)
        total = sum(self.count(target).executions for target in targets)
        print(f"\n{total:,} executions; commits: {', '.join(commits) or 'none'}; logs: {self.folder / 'logs'}")
        return all(self.count(target).is_done() and not self.failures(target) for target in targets)


def children_cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def all_targets() -> list[str]:
    return re.findall(r'\[\[bin\]\]\nname = "(\w+)"', (HERE / "Cargo.toml").read_text())


def build(targets: list[str]) -> str:
    """Builds the targets, and returns the commit."""
    command = ["cargo", "build", "--release", "--locked", "--target-dir", str(PROGRAMS.parent)]
    command += ["--config", 'profile.release.debug="none"', "--config", 'profile.release.strip="none"']
    command += [f"--bin={target}" for target in targets]
    if subprocess.run(command, cwd=HERE, env={**os.environ, "RUSTC_WRAPPER": str(HERE / "instrument")}).returncode:
        sys.exit("error: the fuzz targets could not be built")
    described = subprocess.run(["git", "describe", "--always", "--dirty"], cwd=HERE, capture_output=True, text=True)
    return described.stdout.strip() or "unknown"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("targets", nargs="*", metavar="TARGET", help="the targets to run (default: all)")
    parser.add_argument("--dir", type=Path, default=HERE / "target" / "search", help="keeps corpus, logs and counts")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="begin no turn after this time")
    parser.add_argument("--turn", type=int, default=60, metavar="SECONDS", help="the length of a turn (default: 60)")
    parser.add_argument("--table", action="store_true", help="only print the counts")
    options = parser.parse_args()
    targets = options.targets or all_targets()
    if unknown := set(targets) - set(all_targets()):
        parser.error(f"unknown target {min(unknown)}; there are {', '.join(all_targets())}")
    if options.turn < 1:
        parser.error("--turn must be at least 1")
    campaign = Campaign(options.dir.resolve())
    if not options.table:
        commit = build(targets)
        end = time.monotonic() + options.minutes * 60
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, campaign.stop)
        for target in targets:
            campaign.retry_failures(target)
        while not campaign.is_stopped and time.monotonic() < end:
            unfinished = [t for t in targets if not campaign.count(t).is_done() and not campaign.failures(t)]
            if not unfinished:
                break
            target = min(unfinished, key=lambda name: campaign.count(name).cpu_seconds)
            campaign.take_turn(target, options.turn, commit)
            print(f"{target}: {campaign.count(target).executions:,} executions", file=sys.stderr)
    return 0 if campaign.report(targets) else 1


if __name__ == "__main__":
    sys.exit(main())
