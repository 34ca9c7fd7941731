"""Runs validators on hosts of their own, and a round trip of 50 ms between any two.

A process on each host delays its packets (wire.py). It takes CPU time from the nodes, and the round
trip grows when it waits for a core.
"""

import shutil
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from ipaddress import ip_interface
from pathlib import Path
from statistics import median

from chains import LOW_RATE, Chain
from harness.hosts import Host, network
from harness.program import eventually
from results import Figures, Result
from settings import Settings

ROUND_TRIP_MS = 50
# The proposal, the prevotes and the precommits.
CONSENSUS_MS = 3 * ROUND_TRIP_MS / 2
VALIDATORS = ("paris", "rome", "oslo", "bern")
P2P_PORT, HTTP_PORT = 26000, 26001


def delay(host: Host, congestion_control: str = "cubic", trip_ms: float = ROUND_TRIP_MS, loss: float = 0) -> None:
    """Puts a slow wire between a host's address and its cable. It drops the share `loss` of the sent packets."""
    # With ARP, the bridge would answer for the address, and packets would go around the wire.
    # CUBIC is the default of Linux; the machine's own choice would change the figures.
    taps = f"""address flush dev eth0
        link add outer up arp off type bridge
        tuntap add far mode tap
        tuntap add near mode tap
        link set eth0 master outer
        link set far master outer up
        link set near up
        address add {host.address}/24 dev near noprefixroute
        route add {ip_interface(f"{host.address}/24").network} dev near congctl {congestion_control}"""
    host.run(["ip", "-batch", "-"], stdin=taps)
    # A round trip passes the wires of two hosts, each in both directions.
    wire = [sys.executable, "-B", str(Path(__file__).with_name("wire.py")), "far", "near"]
    host.spawn([*wire, str(trip_ms / 4), str(loss)], log="wire")
    eventually("the wire is connected", lambda: "state forwarding" in host.run("bridge link show dev far".split()))


def url(host: Host) -> str:
    return f"http://{host.address}:{HTTP_PORT}"


def round_trip_ms(origin: Host, target: Host) -> float:
    curl = ["curl", "--disable", "--silent", "--output", "/dev/null", "--write-out", "%{time_connect}"]
    return 1e3 * float(origin.run([*curl, f"{url(target)}/v1/parameters"]))


def is_ready(host: Host) -> bool:
    return bool(Chain(host, Path(), url(host)).metrics("ready")[0])


@contextmanager
def distant(program: Path, prepared: Path | None = None) -> Iterator[tuple[Chain, list[Host]]]:
    """The chain as its first validator sees it, and the hosts.

    With the folder of a `prepared` testnet, the validators continue its chain.
    """
    with network(VALIDATORS) as validators:
        for host in validators:
            delay(host)
        first = Chain(validators[0], program, url(validators[0]))
        for host in validators:
            peers = " ".join(f"--peer /ip4/{peer.address}/tcp/{P2P_PORT}" for peer in validators if peer != host)
            listen = f"--listen /ip4/{host.address}/tcp/{P2P_PORT} --http {host.address}:{HTTP_PORT}"
            first(f"init --dir {host.folder}/node --name {host.name} {listen} {peers}")
        if prepared:
            shutil.copytree(prepared / "keys", first.host.folder / "client/keys")
            settings = shutil.ignore_patterns("tintype.toml")
            for number, host in enumerate(validators):
                shutil.copytree(prepared / f"node{number}", host.folder / "node", ignore=settings, dirs_exist_ok=True)
        else:
            payer = first("keys add payer --dir client")["address"]
            folders = " ".join(f"{host.folder}/node" for host in validators)
            access = first.host.program(program).open_option()
            first(f"genesis {folders} {access} --account payer={payer}=1000000000000 --dir client")
        for host in validators:
            start(host, program)
        for host in validators:
            eventually(f"{host.name} is ready", partial(is_ready, host))
        eventually("all validators are connected", lambda: first.metrics("peers") == [len(validators) - 1])
        yield first, validators


def start(host: Host, program: Path) -> None:
    host.spawn([program, "node", "--dir", host.folder / "node"], log="node")


def distance(settings: Settings) -> Result:
    """four validators with a round trip of 50 ms: latency at low rates"""

    def measure(program: Path) -> Figures:
        with distant(program) as (chain, hosts):
            idle_trip = median(round_trip_ms(*hosts[:2]) for _ in range(5))
            # A client at its validator, so that the latency has no way to a node in it.
            near = f"--dir client --node {chain.url}"
            lone, steady = (chain.load(settings.program, settings.seconds, f"{near} --rate {n}") for n in (3, LOW_RATE))
        return {
            "p50 at 3 transfers/s, ms": lone.p50,
            f"p50 at {LOW_RATE} transfers/s, ms": steady.p50,
            "limit: three one-way delays (calculated), ms": CONSENSUS_MS,
            "round trip when idle, ms": idle_trip,
        }

    return settings.against_baseline(measure)
