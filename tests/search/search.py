"""Draws steps at random, runs them on real processes, and judges everything that users are told."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ProcessPoolExecutor, wait
from dataclasses import dataclass, field
from itertools import combinations, count, islice
from pathlib import Path
from random import Random
from typing import Any

import copies  # noqa: F401
import folders  # noqa: F401
import going_back  # noqa: F401
import guest_validators  # noqa: F401
import injected_faults  # noqa: F401
import invoices  # noqa: F401
import lists  # noqa: F401
import proofs  # noqa: F401
import receiving  # noqa: F401
import relays  # noqa: F401
import repeats  # noqa: F401
import restoring  # noqa: F401
import statements  # noqa: F401
import tokens  # noqa: F401
from harness.faults import CONTROL, with_faults
from harness.program import LAST_RELEASE, binary, build, example, sandbox
from layouts import complete_layout
from members import judge_members
from mirroring import judge_mirror
from nodes import CommandOptions, Layout, succeed
from operating import heal_all
from promises import Broken, Findings, Promise, expect
from reading import balances
from rekeying import judge_keys
from world import KINDS, World

# Two kinds meet if at most so many steps lie between them.
MEETING_STEPS = 20
# A kind is drawn so much more often until it has run once, so it runs soon after it is possible.
NEW_KIND_BOOST = 6
# Real processes do not repeat exactly, so a shorter list gets several runs to fail.
REPLAYS = 2
# No seed goes without the kinds that end faults, or that others need.
ALWAYS = ("heal", "recover_node", "fund", "set_up_space", "deploy_program", "upgrade")

# The number of a step seeds its choices, so it chooses alike when other steps are left out.
Step = tuple[int, str]


@dataclass
class Run:
    seed: int
    layout: Layout
    steps: list[Step] = field(default_factory=list)
    story: list[str] = field(default_factory=list)
    # Each broken promise, with the first words that say how.
    broken: dict[str, str] = field(default_factory=dict)
    seconds: Counter[str] = field(default_factory=Counter)


def draw(world: World, seed: int, steps: int, deadline: float) -> Iterator[Step]:
    """Each seed leaves some kinds out and favours others, so that rare pairs meet often."""
    random = Random(f"kinds {seed}")
    weights = {
        name: kind.weight * (1 if name in ALWAYS else random.choice((0, 1, 1, 3))) for name, kind in KINDS.items()
    }
    boosts = dict.fromkeys(KINDS, NEW_KIND_BOOST)
    for number in range(1, steps + 1):
        if time.time() > deadline:
            return
        chances = [weight * boosts.get(name, 1) for name, weight in weights.items()]
        while not KINDS[name := random.choices(list(weights), chances)[0]].is_possible(world):
            pass
        boosts.pop(name, None)
        yield number, name


def finish(world: World) -> None:
    """After the faults, all nodes have the model's state."""
    heal_all(world)
    judge_members(world)
    judge_keys(world)
    world.orders.judge()
    # Nodes replace damaged files from their peers, which would hide a broken format.
    signs = [file for name in ("*.damaged*", "damaged/*", "evidence/*") for file in world.program.folder.rglob(name)]
    expect(not signs, Promise.LIVE, f"a node has found damage, or accuses a validator: {signs}")
    for node in world.net.nodes:
        answer = succeed(world.program, "query", "accounts", "--node", node.url, "--dir", world.net.desk)
        world.chain.advance()
        said, truth = balances(world.chain.states[answer["height"]], answer)
        expect(said == truth, Promise.READ, f"{node.name} has {said}, and not {truth}")
        expect(not node.metric("state_pieces_borrowed_total"), Promise.MEMORY, f"{node.name} exceeds its budget")


def processes_in(folder: Path) -> list[str]:
    """What the threads of each node are doing, for a node that neither answers nor logs."""
    lines = []
    for file in sorted((*folder.glob("*/run.json"), *folder.glob("*/*/run.json"))):
        words = ["ps", "-L", "-o", "comm=,state=,wchan=", "-p", str(json.loads(file.read_text())["pid"])]
        if threads := subprocess.run(words, capture_output=True, text=True).stdout.splitlines():
            lines.append(f"threads of {file.parent.name}: {sorted({' '.join(one.split()) for one in threads})}")
    return lines


def run(seed: int, options: Any, steps: list[Step] | None = None) -> Run:
    """Runs the given steps as far as they are possible, or else draws them."""
    result = Run(seed, options.layout or list(Layout)[seed % len(Layout)])
    Findings.keeps_going, Findings.found = options.keep_going, {}
    CommandOptions.state_memory = Random(f"memory {seed}").choice(((), (), ("--state-memory", "1KB")))
    with sandbox(binary()) as program:
        program.env = with_faults(program.env)
        program.cleanup.callback(Path(program.env[CONTROL]).unlink)
        try:
            world = World(program, Random(seed), options.code, options.old, result.layout)
            result.story = world.story
            complete_layout(world)
            for number, name in draw(world, seed, options.steps, options.deadline) if steps is None else steps:
                if steps is None or KINDS[name].is_possible(world):
                    result.steps.append((number, name))
                    world.note(f"{number}:{name}, at block {world.chain.height}")
                    world.random, started = Random(f"{seed} {number}"), time.monotonic()
                    KINDS[name].run(world)
                    world.chain.advance()
                    world.orders.judge()
                    result.seconds[name] += round(1000 * (time.monotonic() - started))
            finish(world)
            if "mirror" in world.kept and time.time() < options.deadline:
                judge_mirror(world)
        except Broken as broken:
            Findings.found[str(broken)] = broken
            result.story += processes_in(program.folder)
        except Exception:
            result.broken["The search itself"] = traceback.format_exc()
        for found in Findings.found.values():
            result.broken.setdefault(found.promise.value, str(found))
        if result.broken and options.keep and steps is options.only:
            program.stop_testnets()
            shutil.copytree(
                program.folder, options.keep / f"{seed}-{program.folder.name}", ignore_dangling_symlinks=True
            )
    return result


def shortened(steps: list[Step], fails: Callable[[list[Step]], list[Step] | None], deadline: float) -> list[Step]:
    """Leaves out ever smaller parts while the rest fails. `fails` returns the steps that it ran."""
    size = len(steps) // 2
    while size:
        at = 0
        while at < len(steps) and time.time() < deadline:
            rest = fails(steps[:at] + steps[at + size :])
            steps, at = (steps, at + size) if rest is None else (rest, at)
        size //= 2
    return steps


def report(failed: Run, options: Any) -> None:
    shortest = [failed]

    def fails(steps: list[Step]) -> list[Step] | None:
        for _ in range(REPLAYS):
            if (again := run(failed.seed, options, steps)).broken.keys() & failed.broken.keys():
                shortest.append(again)
                return again.steps
        return None

    steps = shortened(failed.steps, fails, time.time() + options.shorten)
    print(f"\nseed {failed.seed} fails after {len(steps)} of its {len(failed.steps)} steps:")
    print(*shortest[-1].story, *shortest[-1].broken.values(), sep="\n")
    only = ",".join(f"{number}:{name}" for number, name in steps)
    print(f"repeat it with --first {failed.seed} --layout {failed.layout.value} --only {only}", flush=True)


def search(options: Any) -> Iterator[Run]:
    seeds = islice(count(options.first), None if options.seconds else options.seeds)
    with ProcessPoolExecutor(options.jobs) as pool:
        running: set[Future[Run]] = set()
        while True:
            new = islice(seeds, (options.jobs - len(running)) * (time.time() < options.deadline))
            running |= {pool.submit(run, seed, options, options.only) for seed in new}
            if not running:
                return
            done, running = wait(running, return_when=FIRST_COMPLETED)
            yield from (future.result() for future in done)


def meetings(runs: list[Run]) -> dict[tuple[str, str], int]:
    met = dict.fromkeys(combinations(sorted(KINDS), 2), 0)
    for one in runs:
        for at, (_, name) in enumerate(one.steps):
            for other in {other for _, other in one.steps[max(0, at - MEETING_STEPS - 1) : at]} - {name}:
                met[min(name, other), max(name, other)] += 1
    return met


def parse_steps(text: str) -> list[Step]:
    steps = [(int(number), name) for number, _, name in (word.partition(":") for word in text.split(",") if word)]
    if unknown := {name for _, name in steps} - KINDS.keys():
        raise argparse.ArgumentTypeError(f"there are no steps {sorted(unknown)}")
    return steps


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--seeds", type=int, default=1, metavar="N", help="number of seeds")
    parser.add_argument("--first", type=int, default=1, metavar="S", help="first seed")
    parser.add_argument("--layout", type=Layout, metavar="NAME", help="mesh, sentries or line; else seeds take turns")
    parser.add_argument("--steps", type=int, default=100, metavar="N", help="steps of each seed")
    parser.add_argument("--seconds", type=int, metavar="S", help="draw steps for this long, in any number of seeds")
    parser.add_argument("--jobs", type=int, default=2 * (os.cpu_count() or 1), metavar="N", help="seeds at once")
    parser.add_argument("--only", type=parse_steps, metavar="STEPS", help="run these steps, as a failure prints them")
    parser.add_argument("--shorten", type=int, default=600, metavar="S", help="seconds to shorten each failure")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="copy the folders of failed seeds here")
    parser.add_argument("--keep-going", action="store_true", help="go on with a seed after a broken promise")
    parser.add_argument("--all-pairs", action="store_true", help="fail unless every pair of kinds has met")
    parser.add_argument("--old", action="store_true", help="build the last release, and let its nodes take part")
    options = parser.parse_args()
    if min(options.seeds, options.steps, options.jobs) < 1:
        parser.error("--seeds, --steps and --jobs must be at least 1")
    options.code = example("vault").read_bytes()
    options.old = build(LAST_RELEASE) if options.old else None
    options.deadline = time.time() + (options.seconds or float("inf"))
    runs = []
    for one in search(options):
        runs.append(one)
        verdict = "".join(f"\n  {why}" for why in one.broken.values()) or " passed"
        size = f"{len(one.steps)} steps, {one.seconds.total() // 1000} s"
        print(f"seed {one.seed}, {one.layout.value}, {size}:{verdict}", flush=True)
    met, kinds = meetings(runs), Counter(name for one in runs for _, name in one.steps)
    seconds = sum((one.seconds for one in runs), Counter[str]())
    print(*(f"{name:>20} {kinds[name]:5} times, {seconds[name] // 1000} s" for name in KINDS), sep="\n")
    rarest = sorted(met.items(), key=lambda pair: pair[1])[:10]
    print(f"{sum(map(bool, met.values()))} of {len(met)} pairs of kinds met; least often:")
    print(*(f"  {first} and {second}: {times}" for (first, second), times in rarest), sep="\n")
    failed = [one for one in runs if one.broken]
    for one in failed:
        report(one, options)
    for layout in Layout:
        its = [one for one in runs if one.layout is layout]
        print(f"{layout.value}: {sum(not one.broken for one in its)} of {len(its)} seeds passed")
    print(f"{len(runs) - len(failed)} of {len(runs)} seeds passed, with {kinds.total()} steps")
    sys.exit(bool(failed) or not kinds or options.all_pairs and not all(met.values()))


if __name__ == "__main__":
    main()
