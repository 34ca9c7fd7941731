"""Compares four validators of an installed CometBFT with four of Tintype.

docs/reference/benchmarks.md lists how their work differs. CometBFT runs with the fastest settings
that we found, under the load of its own tool.
"""

import json
import os
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from chains import LOW_RATE, testnet
from cometbft_client import TRANSACTION_BYTES
from harness.hosts import Host, checked, network
from harness.program import eventually
from meter import Counters, counters, output, processes_in, sampled, under_load
from results import Figures, Result
from settings import Settings
from speed import BLOCK_CPU, P50, RATE

SETTINGS = {
    "proxy_app": "kvstore",
    "log_level": "error",
    "consensus.timeout_commit": "0s",
    "consensus.peer_gossip_sleep_duration": "2ms",
    "tx_index.indexer": "null",
    "mempool.size": 50_000,
    "mempool.recheck": False,
    "p2p.flush_throttle_timeout": "1ms",
    "p2p.send_rate": 1_000_000_000,
    "p2p.recv_rate": 1_000_000_000,
    # Each client that waits for its commit holds a subscription.
    "rpc.max_subscription_clients": 1000,
}
ADDRESSES = [f"127.0.0.{number}" for number in range(1, 5)]
RPC = [f"{address}:26657" for address in ADDRESSES]
OFFERED_FIRST, OFFERED_MAX = 2000, 1_000_000


def configured(text: str, settings: dict[str, Any]) -> str:
    """Changes settings in the text of a `config.toml`, which must have them all."""
    for name, value in settings.items():
        section, _, key = name.rpartition(".")
        head = rf"^\[{section}\]$" if section else r"\A"
        line = re.search(rf"{head}(?:(?!^\[).)*?^{key} = ([^\n]*)", text, re.MULTILINE | re.DOTALL)
        assert line, f"this CometBFT lacks the setting `{name}`"
        text = text[: line.start(1)] + json.dumps(value) + text[line.end(1) :]
    return text


def ask(host: Host, node: str, method: str) -> Any:
    status, body = host.get(f"http://{node}/{method}")
    assert status == 200, f"{method}: {status} {body}"
    return json.loads(body)["result"]


def progress(host: Host, node: str = RPC[0]) -> tuple[int, int]:
    """The blocks and the transactions that a node has committed."""
    info = ask(host, node, "abci_info")["response"]
    return int(info.get("last_block_height", 0)), json.loads(info["data"])["size"]


@contextmanager
def running(program: Path) -> Iterator[tuple[Host, Callable[[], Counters]]]:
    with network(["cometbft"]) as (host,):
        host.run([program, "testnet", "--home", "home", "--o", ".", "--starting-ip-address", ADDRESSES[0]])
        for number, address in enumerate(ADDRESSES):
            home = host.folder / f"node{number}"
            own = {"rpc.laddr": f"tcp://{RPC[number]}", "p2p.laddr": f"tcp://{address}:26656"}
            file = home / "config/config.toml"
            file.write_text(configured(file.read_text(), {**SETTINGS, **own}))
            host.spawn([program, "start", "--home", home], log=home.name)
        eventually("all nodes commit blocks", lambda: all(progress(host, node)[0] for node in RPC))
        pids = processes_in(host.folder, "start")
        assert len(pids) == len(RPC), "cannot find the processes of CometBFT"
        yield host, lambda: counters(pids, *progress(host))


def committed_per_second(program: Path, seconds: int, offered: int) -> float:
    """Counts as `tintype bench` does: from the first transaction until the last one is committed."""
    endpoints = ",".join(f"ws://{node}/websocket" for node in RPC)
    options = f"-c 1 -T {seconds + 1} -r {offered // len(RPC)} -s {TRANSACTION_BYTES} --broadcast-tx-method async"
    with running(program) as (host, _):
        # `load` sends once a second, and not in the first.
        begun = time.monotonic() + 1
        output(host, [program.with_name("load"), *options.split(), "--endpoints", endpoints])
        eventually("the mempool is empty", lambda: ask(host, RPC[0], "num_unconfirmed_txs")["total"] == "0")
        return progress(host)[1] / (time.monotonic() - begun)


def measure_cometbft(program: Path, seconds: int) -> Figures:
    # `load` does not wait for commits, and too much of it slows the nodes. So the offered rate rises
    # until it has brought no gain twice: once may be noise.
    offered, rates = OFFERED_FIRST, [0.0]
    while offered < OFFERED_MAX and max(rates) in rates[-2:]:
        rates.append(committed_per_second(program, seconds, offered))
        print(f"{rates[-1]:.0f} of {offered}/s, ", end="", file=sys.stderr, flush=True)
        offered = offered * 3 // 2
    client = [sys.executable, "-B", str(Path(__file__).with_name("cometbft_client.py")), str(LOW_RATE), str(seconds)]
    with running(program) as (host, probe):
        p50, samples = sampled(partial(output, host, [*client, *RPC]), probe, seconds)
    used = under_load(samples, LOW_RATE * seconds)
    return {RATE: max(rates), P50: float(p50), BLOCK_CPU: 1e3 * used.cpu_seconds / used.blocks / len(RPC)}


def cometbft(settings: Settings) -> Result:
    """four validators beside those of CometBFT; needs --cometbft (three runs)"""
    program = settings.cometbft
    assert program, "name CometBFT's binary with --cometbft PATH; see tests/benchmarks/README.md"
    assert os.access(program.with_name("load"), os.X_OK), f"CometBFT's tool `load` must be in {program.parent}"

    def ours() -> Figures:
        with testnet(settings.program) as chain:
            low = chain.load(settings.program, settings.seconds, f"--rate {LOW_RATE}")
            full = chain.load(settings.program, settings.seconds)
        return {RATE: full.rate, P50: low.p50, BLOCK_CPU: low.per_block_and_node(1e3 * low.used.cpu_seconds)}

    name = f"CometBFT {checked([program, 'version']).strip()}"
    result = settings.compare({"Tintype": ours, name: partial(measure_cometbft, program, settings.seconds)}, runs=3)
    result.options += " --cometbft PATH"
    return result
