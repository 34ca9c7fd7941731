"""Scenarios with large states: real nodes, and the benchmarks of the crates."""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from chains import NEVER, fetch_seconds, stopped_testnet, testnet
from harness.program import ROOT, TARGET, eventually
from meter import peak_and_resident_bytes, thread_seconds
from results import Figures, Plot, Result, drawn, measured, sizes_table
from settings import Settings

SIZES = [10_000, 100_000, 1_000_000, 10_000_000]
REPLAYED_TRANSFERS = 200_000
PEERS = {
    "jmt": 'jmt = { version = "=0.12.0", default-features = false, features = ["std", "sha2"] }',
    "nomt": 'nomt = "=1.0.5"\ntempfile = "3"',
}


def by_size(
    settings: Settings,
    measure: Callable[[int], Figures],
    sizes: list[int],
    plot: Plot | None = None,
    unit: str = "entries",
) -> Result:
    rows = [{unit: n, **measured(f"{n:,} {unit}", partial(measure, n))} for n in settings.sizes or sizes]
    plots = {plot.file: drawn(plot, rows, unit)} if plot and settings.writes else {}
    return Result(rows, sizes_table(rows, unit), "", plots)


def timed(action: Callable[[], object]) -> float:
    begun = time.monotonic()
    action()
    return time.monotonic() - begun


def starts(settings: Settings) -> Result:
    """first start, restart and join of real nodes, by the size of the state (14 GB of memory)"""

    def measure(entries: int) -> Figures:
        with stopped_testnet(settings.program) as chain:
            first = timed(lambda: chain.start(f"--validators 1 --entries {entries} --snapshot-interval {NEVER}"))
            chain("snapshot take")
            chain("testnet kill node0")
            restart = timed(lambda: chain("testnet start node0"))
            restart += timed(lambda: eventually("the node answers", lambda: chain("query block latest")))
            [pid] = chain.pids()
            eventually("the state is loaded", lambda: "state-loader" not in thread_seconds(pid))
            peak, resident = peak_and_resident_bytes(pid)
            # The first two give the third its three sources.
            *_, join = (timed(lambda: chain("testnet add --sync snapshot")) for _ in range(3))
            fetch = fetch_seconds(chain.host.folder / "testnet/node3/node.log")
            assert fetch, "the new node fetched no snapshot"
            return {
                "first block, s": first,
                "restart, s": restart,
                "memory per entry, bytes": resident / entries,
                "peak memory, MB": peak / 1e6,
                "join: state verified, s": fetch,
                "join: entries/s": entries / fetch,
                "join: follows the chain, s": join,
                "join: peak memory, MB": peak_and_resident_bytes(chain.pids()[-1])[0] / 1e6,
            }

    return by_size(settings, measure, SIZES)


def replay(settings: Settings) -> Result:
    """a join by executing 200,000 transfers, and by snapshot (one run)"""

    def measure(mode: str) -> Figures:
        with testnet(settings.program, "--snapshot-interval 50") as chain:
            while (transfers := chain.metrics("transactions_total")[0]) < REPLAYED_TRANSFERS:
                chain(f"bench --seconds {settings.seconds}")
            chain.await_snapshot()
            seconds = timed(lambda: chain(f"testnet add --sync {mode}"))
            return {"until it follows the chain, s": seconds, "transfers in the chain": transfers}

    return settings.compare({f"`--sync {mode}`": partial(measure, mode) for mode in ("blocks", "snapshot")}, runs=1)


def pauses(settings: Settings) -> Result:
    """how snapshots of 10 M entries delay the transfers of one validator (one run)"""

    def measure(interval: int) -> Figures:
        options = f"--validators 1 --entries {settings.large_state(SIZES[-1])} --snapshot-interval {interval}"
        with testnet(settings.program, options) as chain:
            chain.await_snapshot()
            latency = chain(f"bench --seconds {settings.seconds} --rate 300")["latency_ms"]
            taken, pause = chain.metrics("snapshots_taken_total", "snapshot_pause_microseconds_max")
        figures = {"p50, ms": latency["p50"], "p99, ms": latency["p99"]}
        return {"snapshots taken": taken, "longest pause, ms": pause / 1e3, **figures}

    return settings.compare({"every 100 blocks": partial(measure, 100), "never": partial(measure, NEVER)}, runs=1)


def cargo(entries: int, *words: str | Path, **variables: str) -> dict[str, Figures]:
    """Runs a benchmark in Rust, and returns its figures by case."""
    with tempfile.NamedTemporaryFile("r") as out:
        env = {**os.environ, "ENTRIES": str(entries), "SIZES": str(entries), "TINTYPE_BENCH_OUT": out.name, **variables}
        subprocess.run(["cargo", *words], cwd=ROOT, env=env, stdout=sys.stderr, check=True)
        return {line["case"]: line for line in map(json.loads, out)}


def crate_bench(crate: str, name: str, entries: int, **variables: str) -> dict[str, Figures]:
    return cargo(entries, "bench", "--locked", "-p", f"tintype-{crate}", "--bench", name, **variables)


def peer_bench(name: str, entries: int) -> dict[str, Figures]:
    """Runs the benchmark of another tree. Its package is outside the workspace, so no other build needs it."""
    manifest, source = TARGET / name / "Cargo.toml", json.dumps(str(ROOT / f"ledger/benches/tree/{name}.rs"))
    manifest.parent.mkdir(parents=True, exist_ok=True)
    manifest.write_text(f"""
workspace = {{}}
package = {{ name = "{name}-bench", edition = "2024" }}
bin = [{{ name = "{name}-bench", path = {source} }}]
profile.release.overflow-checks = true

[dependencies]
anyhow = "1"
sha2 = "0.11"
{PEERS[name]}
""")
    return cargo(entries, "run", "--release", "--manifest-path", manifest)


def tree(settings: Settings) -> Result:
    """updates of the state tree"""
    kinds = {"held": "snapshot kept", "roots8": "8 states kept"}

    def measure(entries: int) -> Figures:
        cases, figures = crate_bench("ledger", "tree", entries), {}
        for case, kind in kinds.items():
            figures[f"{kind}, updates/s"] = cases[case]["updates_per_second"]
            figures[f"{kind}, quiet, ns an update"] = 1e9 / cases[case]["quiet_updates_per_second"]
        return {**figures, "memory per entry, bytes": cases["memory"]["bytes_per_entry"]}

    return by_size(settings, measure, SIZES)


def jmt(settings: Settings) -> Result:
    """the state tree beside that of the crate `jmt`"""

    def measure(entries: int) -> Figures:
        ours = crate_bench("ledger", "tree", entries, CASE="held")["held"]["updates_per_second"]
        theirs = peer_bench("jmt", entries)["held"]["updates_per_second"]
        return {"Tintype, updates/s": ours, "`jmt`, updates/s": theirs, "times as fast as `jmt`": ours / theirs}

    return by_size(settings, measure, SIZES[:-1])


def proofs(settings: Settings) -> Result:
    """size and time of proofs"""
    units = {"bytes": "bytes", "prove_us": "µs to create", "verify_us": "µs to verify"}

    def measure(entries: int) -> Figures:
        cases = crate_bench("ledger", "proofs", entries)
        return {f"{case}: {unit}": cases[case][key] for case in cases for key, unit in units.items()}

    return by_size(settings, measure, SIZES[2:3])


def store(settings: Settings) -> Result:
    """snapshots on disk"""
    steps = {"first snapshot": "first snapshot", "load": "loading it", "1% changed": "next one after 1 % changed"}

    def measure(entries: int) -> Figures:
        cases, figures = crate_bench("snapshot", "store", entries), {}
        for case, step in steps.items():
            figures[f"{step}, s"] = cases[case]["seconds"]
            figures[f"{step}: limit, s"] = cases[case]["limit_seconds"]
        figures["written, entries/s"] = cases["first snapshot"]["entries_per_second"]
        figures["loaded and verified, entries/s"] = cases["load"]["entries_per_second"]
        figures["next one: bytes written per changed byte"] = cases["1% changed"]["times_changed"]
        figures["next one: chunks changed"] = cases["1% changed"]["chunks_touched"]
        figures["chunks"] = cases["1% changed"]["chunks"]
        # The crate leaves this case out for the largest states.
        if series := cases.get("100 snapshots, 1% changed each"):
            figures["a hundred: time for each, s"] = series["seconds_each"]
            figures["a hundred: bytes written per changed byte"] = series["times_changed"]
            figures["a hundred: peak disk space per byte of the state"] = series["disk_times_state"]
        return figures

    return by_size(settings, measure, SIZES)


def index(settings: Settings) -> Result:
    """the index of transactions"""

    def measure(entries: int) -> Figures:
        cases = crate_bench("ledger", "index", entries)
        return {
            "time of one core to insert one, µs": cases["put"]["cpu_ns_each"] / 1e3,
            "its limit, µs": cases["limit"]["cpu_ns_each"] / 1e3,
            "time to find one, µs": 1e6 / cases["get"]["reads_per_second"],
            "time to miss one, µs": 1e6 / cases["get none"]["reads_per_second"],
            "bytes on disk per entry": cases["disk"]["bytes_per_entry"],
        }

    return by_size(settings, measure, SIZES)
