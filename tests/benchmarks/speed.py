"""Scenarios that measure this program: alone, beside a baseline, or beside itself without a feature.

Each run has a new chain, and `bench` of this program loads both sides.
"""

import re
import time
from functools import partial
from pathlib import Path

from chains import LOW_RATE, NEVER, Chain, Load, testnet
from meter import SERIAL_THREAD, cpu_seconds
from results import Figures, Result
from settings import Settings

RATE, P50, BLOCK_CPU = "transfers/s", "p50, ms", "CPU a block and node, ms"
# Nodes connect and exchange their heads for a moment after the first block.
SETTLE_SECONDS = 3
SIGNER_PORT = 27_000
# Threads below this share of a node's CPU time get no row of their own.
THREAD_SHARE_MIN = 0.01


def throughput(load: Load) -> Figures:
    return {
        RATE: load.rate,
        "CPU a transfer and node, µs": 1e6
        * load.used.cpu_seconds
        / load.used.transactions
        / load.nodes,
        "transfers a block": load.used.transactions / load.used.blocks,
        "cores that the nodes use": load.used.cpu_seconds / load.used.seconds,
    }


def at_low_rate(settings: Settings, validators: int, program: Path) -> Figures:
    with testnet(program, f"--validators {validators}") as chain:
        load = chain.load(settings.program, settings.seconds, f"--rate {LOW_RATE}")
    return {
        P50: load.p50,
        BLOCK_CPU: load.per_block_and_node(1e3 * load.used.cpu_seconds),
        "KB a block and node": load.per_block_and_node(load.used.loopback_bytes / 1e3),
        "packets a block and node": load.per_block_and_node(load.used.loopback_packets),
        "p99, ms": load.report["latency_ms"]["p99"],
        "blocks/s": load.used.blocks / load.used.seconds,
    }


def at_full_load(settings: Settings, options: str, program: Path) -> Figures:
    with testnet(program) as chain:
        return throughput(chain.load(settings.program, settings.seconds, options))


def transfers(settings: Settings) -> Result:
    """four validators under full load"""
    return settings.against_baseline(partial(at_full_load, settings, ""))


def one_validator(settings: Settings) -> Result:
    """one validator under full load: its threads and its serial share"""

    def measure(program: Path) -> Figures:
        with testnet(program, "--validators 1") as chain:
            load = chain.load(settings.program, settings.seconds)
        used, serial = load.used, load.used.threads.get(SERIAL_THREAD)
        assert serial, f"the node has no thread `{SERIAL_THREAD}`"
        busiest = sorted(used.threads.items(), key=lambda thread: -thread[1])
        threads = {
            f"`{name}`": s
            for name, s in busiest
            if s >= THREAD_SHARE_MIN * used.cpu_seconds
        }
        threads["other threads"] = max(used.cpu_seconds - sum(threads.values()), 0)
        return {
            RATE: load.rate,
            "serial share of the CPU time": serial / used.cpu_seconds,
            "bound by the serial thread, transfers/s": used.transactions / serial,
            **throughput(load),
            **{
                f"CPU a transfer in {name}, µs": 1e6 * s / used.transactions
                for name, s in threads.items()
            },
        }

    return settings.against_baseline(measure)


def latency(settings: Settings) -> Result:
    """four validators at 50 transfers/s: latency, and CPU a block"""
    return settings.against_baseline(partial(at_low_rate, settings, 4))


def validators_13(settings: Settings) -> Result:
    """13 validators at 50 transfers/s: bytes on the wire"""
    return settings.against_baseline(partial(at_low_rate, settings, 13))


def validators_25(settings: Settings) -> Result:
    """25 validators at 50 transfers/s: latency, and CPU a block"""
    return settings.against_baseline(partial(at_low_rate, settings, 25))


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


def with_options(settings: Settings, options: str, has_history: bool = True) -> Figures:
    with testnet(settings.program, options) as chain:
        if not has_history:
            chain("testnet down")
            for file in chain.host.folder.glob("testnet/*/tintype.toml"):
                assert "history = true" in file.read_text(), (
                    f"{file} lacks the setting `history`"
                )
                file.write_text(
                    file.read_text().replace("history = true", "history = false")
                )
            chain.start()
            # Returns when the nodes follow the chain.
            chain("tx transfer alice bob 1")
        if "--entries" in options:
            chain.await_snapshot()
        return throughput(
            chain.load(
                settings.program, settings.seconds, f"--accounts {settings.accounts}"
            )
        )


def cost(
    settings: Settings, with_it: str, without: str, has_history: bool = True
) -> Result:
    run = partial(with_options, settings)
    result = settings.compare(
        {"with": partial(run, with_it), "without": partial(run, without, has_history)},
        runs=10,
    )
    result.options += f" --accounts {settings.accounts}"
    return result


def references(settings: Settings) -> Result:
    """transfers with and without a reference on each"""

    def measure(options: str) -> Figures:
        with testnet(settings.program) as chain:
            return {"transfers/s": chain.load(settings.program, settings.seconds, options).rate}

    return settings.compare({"with references": partial(measure, "--references"), "without": partial(measure, "")})


def history(settings: Settings) -> Result:
    """the cost of the index of histories (ten runs)"""
    return cost(settings, "", "", has_history=False)


def snapshots(settings: Settings) -> Result:
    """the cost of snapshots and pictures every 100 blocks (ten runs)"""
    return cost(settings, "--snapshot-interval 100", f"--snapshot-interval {NEVER}")


def large_snapshots(settings: Settings) -> Result:
    """the cost of a snapshot every 20 blocks, with 1 M entries (ten runs)"""
    state = f"--entries {settings.large_state(1_000_000)}"
    return cost(
        settings,
        f"{state} --snapshot-interval 20",
        f"{state} --snapshot-interval {NEVER}",
    )


def move_keys_to_signers(chain: Chain) -> None:
    """Gives each validator of a running testnet a signer, and its node a key of its own."""
    chain("testnet down")
    for number, node in enumerate(sorted(chain.host.folder.glob("testnet/node?"))):
        signer, address = (
            chain.host.folder / f"signer{number}",
            f"127.0.0.1:{SIGNER_PORT + number}",
        )
        own, validator = (
            chain(f"init --dir {signer}")["public_key"],
            chain(f"keys show {node.name}")["public_key"],
        )
        for old, new in (
            (node / "key", signer / "held"),
            (signer / "key", node / "key"),
        ):
            old.rename(new)
        (signer / "held").rename(signer / "key")
        (signer / "genesis.json").write_bytes((node / "genesis.json").read_bytes())
        # The addresses of the peers name their old keys.
        config = re.sub(r"/p2p/\w+", "", (node / "tintype.toml").read_text())
        (node / "tintype.toml").write_text(
            f'{config}\n[signer]\naddress = "{address}"\npublic_key = "{validator}"\n'
        )
        options = [
            "--dir",
            str(signer),
            "--listen",
            address,
            "--allow",
            own,
            "--vote-from",
            "1",
        ]
        chain.host.spawn([chain.program, "signer", *options], log=signer.name)
    chain.start()


def signers(settings: Settings) -> Result:
    """four validators with and without signers on loopback"""

    def measure(has_signers: bool) -> Figures:
        with testnet(settings.program) as chain:
            if has_signers:
                move_keys_to_signers(chain)
            p50 = chain.load(
                settings.program, settings.seconds, f"--rate {LOW_RATE}"
            ).p50
            return {
                "transfers/s": chain.load(settings.program, settings.seconds, "").rate,
                P50: p50,
            }

    return settings.compare(
        {"with signers": partial(measure, True), "without": partial(measure, False)}
    )
