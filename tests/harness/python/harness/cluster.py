"""Nodes on the hosts of hosts.py, for tests that limit the links between them.

The nodes reach each other only over their uplinks and downlinks. Commands run on a further host,
and reach the nodes over unlimited client links. So the bytes on the uplinks are those of the peer
protocol, and a saturated link delays no request.

    with cluster(binary()) as nodes:
        nodes.start_validators(uplink_mbit=10)
        nodes("tx transfer bob alice 1")
"""

import base64
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any

from harness.hosts import Host, child_of, network
from harness.program import TIMEOUT_SECONDS, Program, eventually

P2P_PORT, HTTP_PORT = 26000, 26001
# The default of Linux. The machine's own choice would change the results.
CONGESTION_CONTROL = "cubic"
# Each job has its own account, so that none waits for the nonces of another. alice owns `SPACE`,
# bob makes single payments, and carol requests snapshots. `bench` takes the richest.
BALANCES = {"alice": 10**9, "bob": 10**9, "carol": 10**9, "faucet": 10**15}
SPACE = "rows"
# A node dials this many peers. It has more only if others choose it.
DISCOVERED_PEERS_MIN = 16
ROW_BYTES = 1000
# The exit code of timeout(1) after it has killed its command.
KILLED = 137


@dataclass
class Cluster:
    """Commands run on `client`, and ask the first validator unless they name nodes."""

    binary: Path
    # The binary for commands. It may be newer than that of the nodes.
    client_binary: Path
    client: Host
    validators: list[Host]
    # Hosts whose nodes are no validators, and start with the validators.
    followers: list[Host]
    # Hosts whose nodes are no validators, and start only with `start`.
    newcomers: list[Host]
    # Hosts without a node.
    bystanders: list[Host]
    # Whether the followers are the validators' sentries, in turn. A validator then reaches no other node.
    has_sentries: bool
    congestion_control: str
    # On the monotonic clock. A command that runs then is killed, and raises `TimeoutError`.
    deadline: float | None = None
    _processes: dict[str, subprocess.Popen[str]] = field(default_factory=dict)

    def __call__(self, line: str, hosts: Sequence[Host] = ()) -> Any:
        """Returns the JSON document of a command that must succeed."""
        seconds = TIMEOUT_SECONDS if self.deadline is None else max(self.deadline - time.monotonic(), 0.001)
        # A signal from outside would only reach nsenter.
        limit = ["timeout", "--foreground", "--signal=KILL", f"{seconds:.3f}"]
        program = self.client.program(self.client_binary, seconds + TIMEOUT_SECONDS)
        program = replace(program, enter=lambda words: self.client.command([*limit, *words]))
        with (self.client.folder / "commands.log").open("a") as errors:
            done = program.execute(f"--json {line} {self.options(hosts or self.validators[:1])}", stderr=errors)
        if done.returncode == KILLED:
            raise TimeoutError(f"`{line}` has not finished in time")
        assert done.returncode == 0, f"`{line}` exited with {done.returncode}: {done.stdout.decode():.600}"
        return json.loads(done.stdout)

    @property
    def first_nodes(self) -> list[Host]:
        """The nodes that run from the first block on."""
        return [*self.validators, *self.followers]

    def reachable_from(self, host: Host) -> list[Host]:
        """The other `first_nodes` that no firewall hides from this host."""
        if not self.has_sentries:
            return [other for other in self.first_nodes if other != host]
        if host in self.validators:
            return self.followers[self.validators.index(host) :: len(self.validators)]
        own = [validator for validator in self.validators if host in self.reachable_from(validator)]
        return [*own, *(other for other in self.followers if other != host)]

    def options(self, hosts: Sequence[Host]) -> str:
        """The options with which a command on `client` finds its keys and these nodes."""
        return f"--dir . --node {','.join(map(self.url, hosts))}"

    def url(self, host: Host) -> str:
        return f"http://{host.client_address}:{HTTP_PORT}"

    def get(self, path: str, host: Host | None = None) -> Any:
        status, body = self.client.get(self.url(host or self.validators[0]) + path)
        assert status == 200, f"{path}: {status} {body}"
        return json.loads(body)

    def status(self, host: Host | None = None) -> Any:
        return self.get("/v1/status", host)

    def start(self, host: Host) -> None:
        self._processes[host.name] = host.spawn([self.binary, "node", "--dir", host.folder / "node"], log="node")

    def stop(self, host: Host) -> None:
        host.stop(self._processes.pop(host.name))

    @contextmanager
    def suspended(self, host: Host) -> Iterator[None]:
        """The node's process is stopped, and its connections stay open."""
        process = self._processes[host.name]
        pid = child_of(process.pid)
        os.kill(pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGCONT)
            # nsenter stops when its child does.
            process.send_signal(signal.SIGCONT)

    def start_validators(self, uplink_mbit: float | None) -> None:
        """Starts the followers, too. Returns when all are ready and connected, and `SPACE` exists."""
        for host in self.first_nodes:
            host.uplink.limit(uplink_mbit)
            self.start(host)

        def is_connected(host: Host) -> bool:
            status = self.status(host)
            reachable = len(self.reachable_from(host))
            needed = reachable if host in self.validators else min(reachable, DISCOVERED_PEERS_MIN)
            return bool(status["ready"] and needed <= status["peers"] <= reachable)

        for host in self.first_nodes:
            eventually(f"{host.name} is ready and connected", partial(is_connected, host))
        self(f"tx space create {SPACE}")

    def sent_bytes(self) -> int:
        """The sum over the uplinks of all nodes."""
        return sum(host.uplink.sent_bytes() for host in (*self.first_nodes, *self.newcomers))

    def import_rows(self, rows: Mapping[str, str]) -> Any:
        """Runs `tx import` through the first validator."""
        lines = (f"{key},{value}\n" for key, value in rows.items())
        (self.client.folder / "rows.csv").write_text("".join(["key,value\n", *lines]))
        return self(f"tx import {SPACE} rows.csv --label rows --key-column key --value-column value --yes")

    def records(self) -> dict[str, str]:
        """The verified contents of `SPACE`."""
        return {record["key"]: record["value"] for record in self(f"query space {SPACE} --all")["records"]}

    def has_all_reports(self, height: int) -> bool:
        """Whether blocks contain the complete reports of all validators for a picture."""
        reports = self.get(f"/v1/pictures/{height}")["certified"]["reports"]
        return sum(report["is_validator"] and report["is_complete"] for report in reports) == len(self.validators)


def random_rows(count: int) -> dict[str, str]:
    """Rows of `ROW_BYTES` each, with their keys."""
    keys = (f"row{number:07}" for number in range(count))
    return {key: base64.b64encode(os.urandom(ROW_BYTES)).decode()[: ROW_BYTES - len(key)] for key in keys}


def create_nodes(program: Program, nodes: Cluster, genesis_options: str) -> None:
    for host in (*nodes.first_nodes, *nodes.newcomers):
        # Sentries are given each other's addresses. Other followers discover each other.
        known = [peer for peer in nodes.reachable_from(host) if nodes.has_sentries or peer in nodes.validators]
        peers = " ".join(f"--peer {peer.address}:{P2P_PORT}" for peer in known)
        listen = f"--listen {host.address}:{P2P_PORT} --http {host.client_address}:{HTTP_PORT}"
        program(f"init --dir {host.folder}/node --name {host.name} {listen} {peers}")
    addresses = {name: program(f"keys add {name} --dir .")["address"] for name in BALANCES}
    accounts = " ".join(f"--account {name}={addresses[name]}={balance}" for name, balance in BALANCES.items())
    folders = " ".join(f"{host.folder}/node" for host in nodes.validators)
    program(f"genesis {folders} {accounts} {program.open_option()} {genesis_options} --dir .")
    for host in (*nodes.followers, *nodes.newcomers):
        shutil.copy(program.folder / "genesis.json", host.folder / "node")


def hide_validators(nodes: Cluster) -> None:
    for host in nodes.validators:
        host.program(nodes.binary).configure("node", "[p2p]", "[p2p]\ndiscovery = false")
        allowed = [host, *nodes.reachable_from(host)]
        host.block(other for other in (*nodes.first_nodes, *nodes.newcomers) if other not in allowed)


@contextmanager
def cluster(
    binary: Path,
    validators: int = 4,
    newcomers: int = 0,
    genesis_options: str = "",
    client_binary: Path | None = None,
    congestion_control: str = CONGESTION_CONTROL,
    followers: int = 0,
    has_sentries: bool = False,
    bystanders: int = 0,
) -> Iterator[Cluster]:
    """Creates the nodes of a new chain, and starts none of them."""
    assert not has_sentries or followers >= validators, "each validator needs a follower as its sentry"
    names = [f"node{number}" for number in range(validators + followers + newcomers)]
    names += [f"bystander{number}" for number in range(bystanders)]
    with network([*names, "client"], client_links=True) as (*hosts, client):
        for host in hosts:
            host.use_congestion_control(congestion_control)
            host.uplink.limit(None)
        unused = iter(hosts)
        nodes = Cluster(
            binary,
            client_binary or binary,
            client,
            validators=list(islice(unused, validators)),
            followers=list(islice(unused, followers)),
            newcomers=list(islice(unused, newcomers)),
            bystanders=list(unused),
            has_sentries=has_sentries,
            congestion_control=congestion_control,
        )
        create_nodes(client.program(binary), nodes, genesis_options)
        if has_sentries:
            hide_validators(nodes)
        yield nodes
