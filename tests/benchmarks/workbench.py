"""Fills a chain with known contents, and measures commands that use it from another host."""

import json
import math
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from chains import NEVER, Chain
from harness.cluster import Cluster, cluster
from harness.hosts import ENV, Host, Words
from harness.program import eventually, example
from meter import COMMAND_SECONDS_MAX, cpu_seconds
from writes import send, signed

from tintype import SecretKey, TakeSnapshot, Transfer

# A stream that misses its last item would otherwise never end.
JOB_SECONDS_MAX = 600
# `bench` signs `--rate-max` transfers for each of these seconds, and stops when they are used up.
LOAD_SECONDS = 1000
TRANSFERS_PER_RECORD = 3
# So each account of `bench` sends 30 transfers, and receives as many.
RECORDS_PER_ACCOUNT = RECORDS_PER_PAYMENT = 10
SIZE_MIN = 1000
IN_FLIGHT = 16_384
TRANSFERS_PER_REQUEST = 1000
SMALL_BLOCK_BYTES = 32_768


@dataclass
class Usage:
    seconds: float
    cpu_seconds: float
    peak_bytes: float
    node_cpu_seconds: float
    traffic_bytes: float


def traffic(host: Host) -> int:
    """The bytes that a host has sent to others and received from them."""
    devices = json.loads(host.run(["ip", "-json", "-statistics", "link"]))
    return sum(one["stats64"][way]["bytes"] for one in devices if one["ifname"] != "lo" for way in ("rx", "tx"))


@dataclass
class Workbench:
    nodes: Cluster
    # The validator, as the client's host sees it.
    chain: Chain
    # The number of records in the space `generated`.
    size: int
    picture: Any
    # The first and the last block of the load, and the number of its transfers.
    first: int
    last: int
    transfers: int
    # An account of `bench`.
    trader: str
    # An account that has received `amounts`, and nothing else.
    payee: str
    amounts: range

    def measure[T](self, words: Words, read: Callable[[Iterator[str]], T], host: Host | None = None) -> tuple[T, Usage]:
        """Runs a command until `read`, which gets the lines of its output, has returned."""
        host = host or self.nodes.client
        usage_file, log = host.folder / "usage", host.folder / "job.log"
        script: Words = [sys.executable, "-I", "-S", Path(__file__).resolve().with_name("usage.py")]
        line, pipe = host.command([*script, usage_file, str(JOB_SECONDS_MAX), *words]), subprocess.PIPE
        validator = self.chain.pids()
        bytes_before, cpu_before = traffic(host), cpu_seconds(validator)
        with (
            log.open("w") as errors,
            subprocess.Popen(line, env=ENV, stdin=pipe, stdout=pipe, stderr=errors, text=True) as process,
        ):
            assert process.stdout
            try:
                answer = read(process.stdout)
            except (AssertionError, LookupError, ValueError) as error:
                raise AssertionError(f"{error!r:.500}\n{log.read_text()[-1000:]}") from error
        seconds, cpu, peak = map(float, usage_file.read_text().split())
        node_cpu = cpu_seconds(validator) - cpu_before
        return answer, Usage(seconds, cpu, peak, node_cpu, traffic(host) - bytes_before)


def take_picture(nodes: Cluster, chain: Chain) -> Any:
    """Its request is followed by more transfers than fit into its block, so that they are pending in it."""
    limits = ("transaction_bytes_max", "block_bytes_max")
    before = nodes.get("/v1/parameters")["parameters"]
    approve = f"tx parameter --key {nodes.validators[0].folder}/node/key"
    for name in limits:
        nodes(f"{approve} {name} {SMALL_BLOCK_BYTES}")
    transfers = [[Transfer(SecretKey.create().address, 1)]] * (TRANSFERS_PER_REQUEST - 1)
    send(chain, signed(chain, [[TakeSnapshot()], *transfers], TRANSFERS_PER_REQUEST, "keys/carol"))
    for name in reversed(limits):
        nodes(f"{approve} {name} {before[name]}")
    height = nodes.get("/v1/pictures")["pictures"]["newest"]["height"]
    eventually("the picture has its report", lambda: nodes.has_all_reports(height))
    picture = nodes.get(f"/v1/pictures/{height}")
    assert picture["waiting"], "the picture is empty"
    return picture


def trade(nodes: Cluster, size: int) -> str:
    """Runs `bench` at full speed for a fixed number of transfers. Returns one of its accounts."""
    length = f"--seconds {LOAD_SECONDS} --rate-max {math.ceil(size * TRANSFERS_PER_RECORD / LOAD_SECONDS)}"
    nodes(f"bench --accounts {size // RECORDS_PER_ACCOUNT} --in-flight {IN_FLIGHT} {length}")
    accounts = nodes.get("/v1/accounts?limit=20")["accounts"]
    return str(next(account["address"] for account in accounts if not account["name"] and account["nonce"]))


@contextmanager
def workbench(program: Path, size: int) -> Iterator[Workbench]:
    """The only snapshot comes before the load, so that a restore must execute the load's blocks."""
    options = f"--entries {size} --snapshot-interval {NEVER}"
    with cluster(program, validators=1, newcomers=1, genesis_options=options) as nodes:
        nodes.start_validators(None)
        nodes.deadline = time.monotonic() + COMMAND_SECONDS_MAX
        chain = Chain(nodes.client, program, nodes.url(nodes.validators[0]))
        nodes(f"program deploy counter {example('counter')}")
        picture = take_picture(nodes, chain)
        first = nodes("program call counter add")["height"] + 1
        [before] = chain.metrics("transactions_total")
        trader = trade(nodes, size)
        payee, amounts = SecretKey.create().address, range(1, size // RECORDS_PER_PAYMENT + 1)
        payments = ([Transfer(payee, amount)] for amount in amounts)
        last = send(chain, signed(chain, payments, TRANSFERS_PER_REQUEST, "keys/faucet"))
        chain.await_rest()
        transfers = int(chain.metrics("transactions_total")[0] - before)
        yield Workbench(nodes, chain, size, picture, first, last, transfers, trader, payee, amounts)
