"""Scenarios that measure this binary on one host, alone or beside a baseline.

Each run has a new chain, and `bench` of this binary loads both sides.
"""

import json
import subprocess
import sys
import time
from pathlib import Path
from statistics import quantiles

from chains import Chain, Load, testnet
from harness.hosts import ENV
from harness.program import example
from meter import SERIAL_THREAD, cpu_seconds, peak_and_resident_bytes
from results import Figures, Result
from settings import RUNS, Settings

RATE, P50, BLOCK_CPU = "transfers/s", "p50, ms", "CPU a block and node, ms"
CEILING, BLOCK, MEMORY = "signature limit, transfers/s", "transfers a block", "peak memory of a node, MB"
CPU, REPLICA_CPU = "CPU a transfer and node, µs", f"`{SERIAL_THREAD}` thread a transfer, µs"
# Nodes connect and exchange their heads for a moment after the first block.
SETTLE_SECONDS = 3
ONE_VALIDATOR_SECONDS = 15
STREAMS, STREAMS_RATE = 2000, 1000


def throughput(chain: Chain, load: Load) -> Figures:
    used = load.used
    assert SERIAL_THREAD in used.threads, f"the node has no thread `{SERIAL_THREAD}`"
    return {
        RATE: load.rate,
        P50: load.p50,
        CPU: 1e6 * used.cpu_seconds / used.transactions / load.nodes,
        REPLICA_CPU: 1e6 * used.threads[SERIAL_THREAD] / used.transactions,
        CEILING: load.report["ceiling_per_second"],
        BLOCK: load.report["committed"] / load.report["blocks"],
        MEMORY: max(peak_and_resident_bytes(pid)[0] for pid in chain.pids()) / 1e6,
    }


def transfers(settings: Settings) -> Result:
    """four validators under full load from 256 accounts: a quick comparison with a baseline"""

    def measure(program: Path) -> Figures:
        with testnet(program) as chain:
            return throughput(chain, chain.load(settings.program, settings.seconds))

    return settings.against_baseline(measure)


def one_validator(settings: Settings) -> Result:
    """one validator with all cores, and random transfers among 20,000 accounts (15 s)"""
    seconds = settings.given_seconds or ONE_VALIDATOR_SECONDS
    options = f"--random --seed 1 --accounts {max(settings.sizes or [20_000])}"

    def measure(program: Path) -> Figures:
        with testnet(program, "--validators 1") as chain:
            figures = throughput(chain, chain.load(settings.program, seconds, options))
        limit = f"limit of the `{SERIAL_THREAD}` thread (calculated), transfers/s"
        return figures | {limit: 1e6 / figures[REPLICA_CPU]}

    result = settings.against_baseline(measure)
    result.options = settings.row_options(settings.runs or RUNS)
    return result


def idle(settings: Settings) -> Result:
    """four validators without transactions"""
    name = "CPU of four nodes, % of a core"

    def measure(program: Path) -> Figures:
        with testnet(program) as chain:
            pids = chain.pids()
            time.sleep(min(SETTLE_SECONDS, settings.seconds))
            [height] = chain.metrics("height")
            begun, before = time.monotonic(), cpu_seconds(pids)
            time.sleep(settings.seconds)
            seconds, used = time.monotonic() - begun, cpu_seconds(pids) - before
            return {
                name: 100 * used / seconds,
                "blocks/s": (chain.metrics("height")[0] - height) / seconds,
            }

    return settings.against_baseline(measure)


def features(settings: Settings) -> Result:
    """calls of a program and transfers with references, each at full load, beside plain transfers"""
    code = example("counter")
    # References come last, because they enlarge the state.
    loads = {"calls": "--call counter add", "transfers with a reference": "--references"}

    def measure(program: Path) -> Figures:
        with testnet(program) as chain:
            chain(f"program deploy counter {code}")
            plain = chain.load(settings.program, settings.seconds, "").rate
            figures: Figures = {}
            for name, load in loads.items():
                rate = chain.load(settings.program, settings.seconds, load).rate
                figures |= {f"{name}/s": rate, f"{name}, % of the plain rate": 100 * rate / plain}
            return figures

    return settings.against_baseline(measure)


def streams(settings: Settings) -> Result:
    """2,000 event streams on one node, each for its own account, at 1,000 transfers/s"""
    count = max(settings.sizes or [STREAMS])
    options = f"--accounts {count} --rate {STREAMS_RATE}"
    script = [sys.executable, "-B", str(Path(__file__).with_name("listeners.py"))]

    def measure(program: Path) -> Figures:
        with testnet(program) as chain:
            chain(f"bench --seconds {count // STREAMS_RATE + 2} {options}", settings.program)
            node, words = chain.pids()[:1], chain.host.command([*script, chain.url, str(count)])
            with subprocess.Popen(words, env=ENV, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
                assert process.stdout and process.stdout.readline(), "the streams were not opened"
                begun, before = time.monotonic(), cpu_seconds(node)
                load = chain.load(settings.program, settings.seconds, options)
                cores = (cpu_seconds(node) - before) / (time.monotonic() - begun)
                time.sleep(SETTLE_SECONDS)
                received = json.loads(process.communicate()[0])
            delays = quantiles(received["delays_ms"], n=100)
            return {
                RATE: load.rate,
                "delivered, %": 100 * received["transactions"] / load.report["committed"],
                "streams that were opened again": received["opened"] - received["streams"],
                "from the proposal to the event, p50, ms": delays[49],
                "from the proposal to the event, p99, ms": delays[98],
                "CPU of the node, % of a core": 100 * cores,
                MEMORY: peak_and_resident_bytes(node[0])[0] / 1e6,
            }

    return settings.against_baseline(measure)
