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
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from harness.hosts import Host, network
from harness.program import TIMEOUT_SECONDS, Program, eventually

P2P_PORT, HTTP_PORT = 26000, 26001
# The default of Linux. The machine's own choice would change the results.
CONGESTION_CONTROL = "cubic"
# Each job has its own account, so that none waits for the nonces of another. alice owns `SPACE`,
# bob makes single payments, and carol requests snapshots. `bench` takes the richest.
BALANCES = {"alice": 10**9, "bob": 10**9, "carol": 10**9, "faucet": 10**15}
SPACE = "rows"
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
    # Hosts whose nodes are no validators, and start only with `start`.
    newcomers: list[Host]
    congestion_control: str
    # On the monotonic clock. A command that runs then is killed, and raises `TimeoutError`.
    deadline: float | None = None
    _processes: dict[str, "subprocess.Popen[str]"] = field(default_factory=dict)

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

    def start_validators(self, uplink_mbit: float | None) -> None:
        """Returns when all validators are connected and ready, and `SPACE` exists."""
        for host in self.validators:
            host.uplink.limit(uplink_mbit)
            self.start(host)

        def is_connected(host: Host) -> bool:
            status = self.status(host)
            return bool(status["ready"] and status["peers"] == len(self.validators) - 1)

        for host in self.validators:
            eventually(f"{host.name} is ready and connected", partial(is_connected, host))
        self(f"tx space create {SPACE}")

    def sent_bytes(self) -> int:
        """The sum over the uplinks of all nodes."""
        return sum(host.uplink.sent_bytes() for host in (*self.validators, *self.newcomers))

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
    for host in (*nodes.validators, *nodes.newcomers):
        peers = " ".join(f"--peer {peer.address}:{P2P_PORT}" for peer in nodes.validators if peer != host)
        listen = f"--listen {host.address}:{P2P_PORT} --http {host.client_address}:{HTTP_PORT}"
        program(f"init --dir {host.folder}/node --name {host.name} {listen} {peers}")
    addresses = {name: program(f"keys add {name} --dir .")["address"] for name in BALANCES}
    accounts = " ".join(f"--account {name}={addresses[name]}={balance}" for name, balance in BALANCES.items())
    folders = " ".join(f"{host.folder}/node" for host in nodes.validators)
    program(f"genesis {folders} {accounts} {genesis_options}")
    for host in nodes.newcomers:
        shutil.copy(program.folder / "genesis.json", host.folder / "node")


@contextmanager
def cluster(
    binary: Path,
    validators: int = 4,
    newcomers: int = 0,
    genesis_options: str = "",
    client_binary: Path | None = None,
    congestion_control: str = CONGESTION_CONTROL,
) -> Iterator[Cluster]:
    """Creates the nodes of a new chain, and starts none of them."""
    names = [f"node{number}" for number in range(validators + newcomers)]
    with network([*names, "client"], client_links=True) as (*hosts, client):
        for host in hosts:
            host.use_congestion_control(congestion_control)
            host.uplink.limit(None)
        nodes = Cluster(
            binary, client_binary or binary, client, hosts[:validators], hosts[validators:], congestion_control
        )
        create_nodes(client.program(binary), nodes, genesis_options)
        yield nodes
