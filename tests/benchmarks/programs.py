"""Scenarios with programs, and with records in the order of their keys."""

import json
from functools import partial
from pathlib import Path
from statistics import median

from chains import NEVER, testnet
from harness.program import BURNER, example
from meter import output
from results import Figures, Result, markdown, number
from settings import Settings
from states import cargo

RATE = "transactions/s"
# More than an account's share of fuel lets it run in a second.
BURNS_PER_SECOND = 20
REQUESTS = 200


def calls(settings: Settings) -> Result:
    """calls of the counter beside transfers or a baseline, with four validators under full load"""
    code = example("counter")

    def measure(options: str, program: Path) -> Figures:
        with testnet(program) as chain:
            chain(f"program deploy counter {code}")
            return {RATE: chain.load(settings.program, settings.seconds, options).rate}

    of_calls = partial(measure, "--call counter add")
    if settings.baseline:
        return settings.against_baseline(of_calls)
    sides = {"calls": partial(of_calls, settings.program), "transfers": partial(measure, "", settings.program)}
    return settings.compare(sides)


def burner(settings: Settings) -> Result:
    """transfers while one account calls an endless loop as often as it can"""

    def measure(burns: bool) -> Figures:
        with testnet(settings.program) as chain:
            (chain.host.folder / "burner.wasm").write_bytes(BURNER)
            chain("program deploy burner burner.wasm")
            # Not a key of the testnet, from which the load would try to pay its accounts.
            address = chain("keys add burner --dir outside")["address"]
            chain(f"tx transfer alice {address} 1 --yes")
            queued = BURNS_PER_SECOND * (settings.seconds + 10) * burns
            for nonce in range(queued):
                chain(
                    f"program call burner burn --key outside/keys/burner --nonce {nonce} --valid-for 100000 --no-wait"
                )
            rate = chain.load(settings.program, settings.seconds).rate
            burned = chain(f"query account {address}")["nonce"]
            assert not burns or burned < queued, "the burner ran out of calls"
            return {RATE: rate}

    sides = {"with the burner": partial(measure, True), "without": partial(measure, False)}
    return settings.compare(sides)


def latest_ten(settings: Settings) -> Result:
    """the ten highest keys of a space with 1 M records, and of one with 1,000"""

    def measure(entries: int) -> Figures:
        with testnet(settings.program, f"--validators 1 --entries {entries} --snapshot-interval {NEVER}") as chain:
            (space,) = json.loads(chain.get("/v1/spaces"))["spaces"]
            url = f"{chain.url}/v1/spaces/{space['name']}/range?reverse=true&limit=10&proof=true"
            curl = ["curl", "--fail", "--silent", "--noproxy", "*", "--write-out", "%{time_total}\n"]
            times = [float(line) for line in output(chain.host, curl + ["-o", "/dev/null", url] * REQUESTS).split()]
        return {"later requests, ms": 1e3 * median(times[1:]), "first request, ms": 1e3 * times[0]}

    entries = settings.large_state(1_000_000)
    sides = {f"{count:,} records": partial(measure, count) for count in (entries, 1000)}
    return settings.compare(sides, runs=3)


def worst_blocks(_: Settings) -> Result:
    """the slowest blocks that programs can make, executed on one core"""
    cases = cargo(0, "bench", "--locked", "-p", "tintype-ledger", "--bench", "programs")
    rows = sorted(cases.values(), key=lambda row: -row["scaled_ms"])
    cells = ([str(row["case"]), number(row["ms"]), number(row["scaled_ms"])] for row in rows[:5])
    head = [f"the slowest of {len(rows)} blocks, full of", "ms", "scaled to the most fuel, ms"]
    return Result(rows, markdown(head, cells), "")
