"""Scenarios with validators on hosts of their own, and a round trip of 50 ms between any two.

A process on each host delays its packets (wire.py). It takes CPU time from the nodes, and the round
trip grows when it waits for a core. So the tables give both.
"""

import shutil
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from functools import partial
from ipaddress import ip_interface
from pathlib import Path
from statistics import median

from chains import LOW_RATE, NEVER, Chain, fetch_seconds
from harness.hosts import Host, child_of, network
from harness.program import eventually
from meter import cpu_seconds
from results import Figures, Result
from settings import Settings

ROUND_TRIP_MS = 50
# The proposal, the prevotes and the precommits.
CONSENSUS_MS = 3 * ROUND_TRIP_MS / 2
VALIDATORS = ("paris", "rome", "oslo", "bern")
P2P_PORT, HTTP_PORT = 26000, 26001


def delay(host: Host, congestion_control: str = "cubic") -> int:
    """Puts a slow wire between a host's address and its cable. Returns the wire's process."""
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
    wire = [sys.executable, "-B", str(Path(__file__).with_name("wire.py")), "far", "near", str(ROUND_TRIP_MS / 4)]
    process = host.spawn(wire, log="wire")
    eventually("the wire is connected", lambda: "state forwarding" in host.run("bridge link show dev far".split()))
    return child_of(process.pid)


def url(host: Host) -> str:
    return f"http://{host.address}:{HTTP_PORT}"


def round_trip_ms(origin: Host, target: Host) -> float:
    curl = ["curl", "--disable", "--silent", "--output", "/dev/null", "--write-out", "%{time_connect}"]
    return 1e3 * float(origin.run([*curl, f"{url(target)}/v1/parameters"]))


def is_ready(host: Host) -> bool:
    return bool(Chain(host, Path(), url(host)).metrics("ready")[0])


@contextmanager
def distant(
    program: Path, genesis: str = "", prepared: Path | None = None
) -> Iterator[tuple[Chain, list[Host], list[int]]]:
    """The chain as its first validator sees it, the hosts, and the processes of the wires.

    The node of the last host is no validator, and has not started. With the folder of a `prepared`
    testnet, the validators continue its chain.
    """
    with network([*VALIDATORS, "newcomer"]) as hosts:
        wires = [delay(host) for host in hosts]
        first, validators = Chain(hosts[0], program, url(hosts[0])), hosts[:-1]
        for host in hosts:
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
            first(f"genesis {folders} --account payer={payer}=1000000000000 {genesis}")
            shutil.copy(first.host.folder / "genesis.json", hosts[-1].folder / "node")
        for host in validators:
            start(host, program)
        for host in validators:
            eventually(f"{host.name} is ready", partial(is_ready, host))
        eventually("all validators are connected", lambda: first.metrics("peers") == [len(validators) - 1])
        yield first, hosts, wires


def start(host: Host, program: Path) -> None:
    host.spawn([program, "node", "--dir", host.folder / "node"], log="node")


def distance(settings: Settings) -> Result:
    """four validators with a round trip of 50 ms: latency and rate"""

    def measure(program: Path) -> Figures:
        with distant(program) as (chain, hosts, wires):
            idle_trip = median(round_trip_ms(*hosts[:2]) for _ in range(5))
            # A client at its validator, so that the latency has no way to a node in it.
            near = f"--dir client --node {chain.url}"
            lone, steady = (chain.load(settings.program, settings.seconds, f"{near} --rate {n}") for n in (3, LOW_RATE))
            everywhere = " ".join(["--dir client", *(f"--node {url(host)}" for host in hosts[:-1])])
            trips, before = [], cpu_seconds(wires)
            with ThreadPoolExecutor(1) as pool:
                running = pool.submit(chain.load, settings.program, settings.seconds, everywhere)
                while wait([running], timeout=settings.seconds / 10).not_done:
                    trips.append(round_trip_ms(*hosts[:2]))
            full = running.result()
            return {
                "transfers/s": full.rate,
                "p50 at 3/s, ms": lone.p50,
                "p50 at 50/s, ms": steady.p50,
                "p50 at 3/s, in three one-way delays (75 ms)": lone.p50 / CONSENSUS_MS,
                "p50 at 50/s, in three one-way delays": steady.p50 / CONSENSUS_MS,
                "time of a block at 50/s, ms": 1e3 * steady.used.seconds / steady.used.blocks,
                "p50 at full load, ms": full.p50,
                "round trip when idle, ms": idle_trip,
                "longest round trip at full load, ms": max(trips),
                "cores that the wires use at full load": (cpu_seconds(wires) - before) / full.report["seconds"],
            }

    return settings.against_baseline(measure)


def distant_join(settings: Settings) -> Result:
    """a new node fetches 1 M entries from four validators with a round trip of 50 ms"""
    entries = settings.large_state(1_000_000)

    def measure(program: Path) -> Figures:
        with distant(program, f"--entries {entries} --snapshot-interval {NEVER}") as (_, hosts, wires):
            *validators, newcomer = hosts
            for host in validators:
                (chain := Chain(host, program, url(host))).await_snapshot()
                chain.await_rest()
            begun, before, log = time.monotonic(), cpu_seconds(wires), newcomer.folder / "node.log"
            start(newcomer, program)
            fetch = eventually("the newcomer has the snapshot", lambda: fetch_seconds(log))
            verified = time.monotonic() - begun
            eventually("the newcomer follows the chain", lambda: is_ready(newcomer))
            return {
                "until it follows the chain, s": time.monotonic() - begun,
                "until the state is verified, s": verified,
                "of this, fetching, s": fetch,
                "CPU of the wires, s": cpu_seconds(wires) - before,
            }

    return settings.against_baseline(measure)
