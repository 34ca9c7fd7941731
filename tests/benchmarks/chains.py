"""Starts Tintype networks in namespaces of their own, and loads them with `tintype bench`."""

import os
import re
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness.hosts import Host, network
from harness.program import eventually
from meter import COMMAND_SECONDS_MAX, Counters, counters, cpu_seconds, processes_in, sampled, under_load

# No benchmark reaches this snapshot interval.
NEVER = 1_000_000_000
LOW_RATE = 50
# Nodes are at rest if on average each uses less than this share of a core for a second.
REST_CORES_MAX = 0.06


@dataclass
class Load:
    """The report of `tintype bench`, and what the nodes used meanwhile."""

    report: Any
    samples: list[Counters]
    nodes: int

    @property
    def used(self) -> Counters:
        return under_load(self.samples, self.report["committed"])

    @property
    def rate(self) -> float:
        return float(self.report["committed_per_second"])

    @property
    def p50(self) -> float:
        return float(self.report["latency_ms"]["p50"])

    def per_block_and_node(self, total: float) -> float:
        return total / self.used.blocks / self.nodes


@dataclass
class Chain:
    """Nodes of `program`, as `host` sees them. Commands use the folder `testnet` by default."""

    host: Host
    program: Path
    url: str = ""

    def __call__(self, line: str, program: Path | None = None) -> Any:
        return self.host.program(program or self.program, COMMAND_SECONDS_MAX)(line)

    def pids(self) -> list[int]:
        return processes_in(self.host.folder.parent, "node")

    def get(self, path: str) -> str:
        status, body = self.host.get(self.url + path)
        assert status == 200, f"{path}: {status} {body}"
        return body

    def metrics(self, *names: str) -> list[float]:
        values = dict(re.findall(r"^tintype_(\w+) (\S+)$", self.get("/metrics"), re.MULTILINE))
        return [float(values[name]) for name in names]

    def load(self, client: Path, seconds: int, options: str = "") -> Load:
        """Runs `bench` of the program `client`, which fails if a transfer is lost or roots differ."""
        pids, line = self.pids(), f"bench --seconds {seconds} {options}"
        report, samples = sampled(
            lambda: self(line, client), lambda: counters(pids, *self.metrics("height", "transactions_total")), seconds
        )
        if report["ended_early"] and not report["refused"] and "--rate" not in options:
            # The machine was slow while `bench` estimated how many transfers to sign.
            return self.load(client, seconds, f"{options} --rate-max {2 * round(report['committed_per_second'])}")
        assert not report["ended_early"] and not report["refused"], f"`{line}` is incomplete: {report}"
        return Load(report, samples, len(pids))

    def await_snapshot(self) -> None:
        eventually("the node has a snapshot", lambda: self.metrics("snapshot_height")[0])

    def await_rest(self) -> None:
        """Waits for work in the background, such as loading a state or writing a snapshot."""
        pids = self.pids()

        def is_at_rest() -> bool:
            before = cpu_seconds(pids)
            time.sleep(1)
            return cpu_seconds(pids) - before < REST_CORES_MAX * len(pids)

        eventually("the nodes are at rest", is_at_rest)
        os.sync()

    def start(self, options: str = "", env: Mapping[str, str] | None = None) -> None:
        """Returns when all nodes of the testnet run, and the first block is final. The nodes inherit `env`."""
        launcher = self.host.program(self.program, COMMAND_SECONDS_MAX)
        launcher.env = {**launcher.env, **(env or {})}
        nodes = launcher.start_testnet(options)["nodes"]
        assert len(self.pids()) == len(nodes), f"cannot find the processes of {len(nodes)} nodes"
        self.url = nodes[0]["http"]


@contextmanager
def stopped_testnet(program: Path) -> Iterator[Chain]:
    with network(["testnet"]) as (host,):
        yield Chain(host, program)


@contextmanager
def testnet(program: Path, options: str = "") -> Iterator[Chain]:
    with stopped_testnet(program) as chain:
        chain.start(options)
        yield chain


def fetch_seconds(log: Path) -> float | None:
    """How long a node took to fetch and verify a snapshot, once its log says so."""
    found = re.search(r"fetched and verified the snapshot.*fetch_ms=(\d+)", log.read_text())
    return int(found[1]) / 1e3 if found else None
