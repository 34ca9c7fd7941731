"""The loads of the scenario `links`. Each starts the nodes, and returns the figures of a run."""

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from itertools import cycle
from pathlib import Path

from chains import NEVER, Chain
from distance import delay
from harness.cluster import ROW_BYTES, SPACE, Cluster, random_rows
from harness.hosts import Host, behind_router, second_site
from harness.program import eventually
from results import Figures
from speed import RATE
from trial import P50, P99, SECONDS, STALLED, Trial, trial
from writes import Request, signed, submit

from tintype import Operation, Put, SecretKey, Transaction, Transfer

LINK_LIMIT, UPLOAD = "link limit, transfers/s", "the other upload, Mbit/s"
# The time limit of a load with a fixed amount of work.
LIMIT_SECONDS = 45
# How long after its load `bench` may take to finish.
DRAIN_SECONDS = 30
IMPORT_ROWS = 5000
# A large transaction has 240 kB, and a full block has eight of them.
LARGE_VALUES, LARGE_VALUE_BYTES = 4, 60_000
LARGE_BYTES = LARGE_VALUES * LARGE_VALUE_BYTES
LARGE_PER_BLOCK = 8
# How many more transfers `bench` may have sent than the links have carried.
IN_FLIGHT_MAX = 16_384
# `bench` funds its accounts with fewer transactions than this, and begins its load with more.
FUNDING_TRANSACTIONS_MAX = 16
# Another follower is suspended this often, and for this long.
SUSPEND_EVERY_SECONDS, SUSPENDED_SECONDS = 2, 6


def transfer_bytes(nodes: Cluster) -> int:
    key = SecretKey.load(nodes.client.folder / "keys/bob")
    return len(Transaction.sign(key, nodes.status()["chain_id"], 0, NEVER, (Transfer(key.address, 1),)).encoded)


def timed_import(nodes: Cluster, row_count: int, limit_seconds: int) -> Figures:
    """`tx import` through the first validator, while another account pays through the same one."""
    rows = random_rows(row_count)
    with trial(nodes, limit_seconds) as run:

        def send() -> float:
            run.attempt(lambda: nodes.import_rows(rows))
            return time.monotonic()

        run.begin()
        sending = run.pool.submit(send)
        run.pay_during(sending)
        ended = sending.result()
        run.await_followers()
        sent_bytes = run.sent_bytes()
        run.await_picture()
        nodes.deadline = None
        # Rows that were committed after the import gave up count, too. They only lower the overhead.
        stored = len(rows.items() & (run.attempt(nodes.records) or {}).items())
        if not run.figures[STALLED]:
            run.judge(stored == len(rows), f"the chain has {stored} of {len(rows)} rows")
        run.figures[SECONDS] = ended - run.begun
        run.record_gap(ended)
        run.record_traffic(sent_bytes, stored * ROW_BYTES * (len(nodes.first_nodes) - 1))
    return run.figures


def imported(nodes: Cluster, _seconds: int, limit_seconds: int = LIMIT_SECONDS) -> Figures:
    nodes.start_validators(uplink_mbit=10)
    return timed_import(nodes, IMPORT_ROWS, limit_seconds)


def start_upload(sender: Host, receiver: Host, seconds: int) -> subprocess.Popen[str]:
    script = [sys.executable, "-B", str(Path(__file__).with_name("upload.py"))]
    sender.use_congestion_control("cubic")
    receiver.spawn([*script, "receive", receiver.address, str(seconds)], log="upload")
    eventually(f"{receiver.name} listens", (receiver.folder / "upload.log").read_text)
    return sender.spawn([*script, "send", receiver.address, str(seconds)], log="upload")


def shared_uplink(nodes: Cluster, _seconds: int) -> Figures:
    """The importing validator shares a router with a host that uploads as fast as it can."""
    sender, receiver = nodes.bystanders
    bottleneck = behind_router([nodes.validators[0], sender])
    bottleneck.limit(20, buffer_ms=200)
    nodes.start_validators(uplink_mbit=None)
    upload = start_upload(sender, receiver, seconds=4 * LIMIT_SECONDS)
    eventually("the upload has filled the router's buffer", bottleneck.dropped_packets)
    bytes_before, begun = sender.uplink.sent_bytes(), time.monotonic()
    figures = timed_import(nodes, 3000, LIMIT_SECONDS)
    assert upload.poll() is None, "the upload has ended before the import"
    return figures | {UPLOAD: 8 * (sender.uplink.sent_bytes() - bytes_before) / 1e6 / (time.monotonic() - begun)}


def begin_bench(
    run: Trial, seconds: int, uplink_mbit: float | None, rate: int | None = None, through: Sequence[Host] = ()
) -> subprocess.Popen[str]:
    """Starts `bench`, by default through all validators. Begins the run when the first validator has its load."""
    nodes = run.nodes
    line = f"bench --seconds {seconds} {nodes.options(through or nodes.validators)}"
    if rate:
        line += f" --rate {rate}"
    elif uplink_mbit:
        # `bench` signs in advance, and more transfers than the links can carry only take time.
        count = len(nodes.first_nodes)
        links_rate = count * uplink_mbit * 1e6 / 8 / ((count - 1) * transfer_bytes(nodes))
        run.figures[LINK_LIMIT] = links_rate
        line += f" --rate-max {round(links_rate + IN_FLIGHT_MAX / seconds)}"
    bench = nodes.client.program(nodes.client_binary).spawn(line, "bench.log")
    last_idle = time.monotonic()

    def is_loaded() -> bool:
        nonlocal last_idle
        asked, status = time.monotonic(), nodes.status()
        # At a low rate, neither the mempool nor a single block may ever have that many.
        committed = sum(block.transactions for block in run.blocks)
        if max(status["mempool"], status["last_block_transactions"], committed) > FUNDING_TRANSACTIONS_MAX:
            return True
        last_idle = asked
        return False

    eventually("`bench` sends its load", lambda: bench.poll() is not None or is_loaded())
    assert bench.poll() is None, f"`bench` has sent no load: {bench.communicate()[0]}"
    # A loaded node answers late, and a late start would flatter the rate.
    run.begin(since=last_idle)
    return bench


def end_bench(run: Trial, bench: subprocess.Popen[str]) -> int:
    """Records the rate, the latency and the gap. Returns how many transactions the blocks contain."""
    has_exited = run.attempt(lambda: run.until("`bench` exits", lambda: bench.poll() is not None))
    run.nodes.client.stop(bench, signal.SIGKILL)
    output = bench.communicate()[0]
    with (run.nodes.client.folder / "bench.log").open("a") as log:
        log.write(output)
    blocks = run.loaded_blocks()
    committed = sum(block.transactions for block in blocks)
    # After its last block, `bench` checks the accounts.
    ended = blocks[-1].time if bench.returncode == 0 and blocks else time.monotonic()
    run.figures[RATE] = committed / (ended - run.begun)
    run.record_gap(ended)
    if has_exited and run.judge(bench.returncode == 0, f"`bench` exited with {bench.returncode}: {output:.600}"):
        report = json.loads(output)
        run.figures |= {P50: report["latency_ms"]["p50"], P99: report["latency_ms"]["p99"]}
        is_whole = not (report["ended_early"] or report["refused"] or report.get("pending"))
        run.judge(is_whole, f"`bench` is incomplete: {report}")
        in_blocks = sum(block.transactions for block in run.blocks)
        run.judge(in_blocks >= report["submitted"], f"blocks contain {in_blocks} of {report['submitted']} transfers")
    return committed


def transfers(nodes: Cluster, seconds: int, uplink_mbit: float | None, rate: int | None = None) -> Figures:
    """Without a `rate`, this is full load."""
    size = transfer_bytes(nodes)
    with trial(nodes, seconds + DRAIN_SECONDS) as run:
        committed = end_bench(run, begin_bench(run, seconds, uplink_mbit, rate))
        run.await_followers()
        run.record_traffic(run.sent_bytes(), committed * size * (len(nodes.first_nodes) - 1))
        run.record_validator_traffic(committed)
    return run.figures


def equal_uplinks(mbit: float, nodes: Cluster, seconds: int, rate: int | None = None) -> Figures:
    nodes.start_validators(uplink_mbit=mbit)
    return transfers(nodes, seconds, mbit, rate)


def on_one_core(nodes: Cluster, seconds: int) -> Figures:
    cores = os.sched_getaffinity(0)
    # The nodes inherit this.
    os.sched_setaffinity(0, {min(cores)})
    try:
        nodes.start_validators(uplink_mbit=2)
    finally:
        os.sched_setaffinity(0, cores)
    return transfers(nodes, seconds, uplink_mbit=2)


def suspended_sentry(nodes: Cluster, seconds: int) -> Figures:
    """Payments through the first validator, while one of its sentries is suspended, and then the other."""
    nodes.start_validators(uplink_mbit=None)

    def suspend_each() -> None:
        for sentry in nodes.reachable_from(nodes.validators[0]):
            with nodes.suspended(sentry):
                time.sleep(seconds / 2)
            time.sleep(SUSPEND_EVERY_SECONDS)

    with trial(nodes, seconds + DRAIN_SECONDS) as run:
        run.begin()
        run.pay_during(run.pool.submit(suspend_each))
    return run.figures


def suspended_followers(nodes: Cluster, seconds: int) -> Figures:
    """A steady load through four followers, while the others are suspended in turn."""
    nodes.start_validators(uplink_mbit=10)
    entrances, others = nodes.followers[:4], nodes.followers[4:]

    def suspend(host: Host) -> None:
        with nodes.suspended(host):
            time.sleep(SUSPENDED_SECONDS)

    with trial(nodes, seconds + DRAIN_SECONDS) as run, ThreadPoolExecutor() as suspensions:
        bench = begin_bench(run, seconds, uplink_mbit=10, rate=300, through=entrances)
        for host, _ in zip(cycle(others), range(seconds // SUSPEND_EVERY_SECONDS)):
            suspensions.submit(suspend, host)
            time.sleep(SUSPEND_EVERY_SECONDS)
        end_bench(run, bench)
    return run.figures


def one_slow_uplink(nodes: Cluster, seconds: int) -> Figures:
    nodes.start_validators(uplink_mbit=None)
    nodes.validators[-1].uplink.limit(2)
    return transfers(nodes, seconds, uplink_mbit=None)


def delayed(nodes: Cluster, seconds: int) -> Figures:
    for host in nodes.validators:
        delay(host, nodes.congestion_control)
    return equal_uplinks(10, nodes, seconds)


def lossy(nodes: Cluster, seconds: int) -> Figures:
    for host in nodes.validators:
        delay(host, nodes.congestion_control, trip_ms=100, loss=0.01)
    nodes.start_validators(uplink_mbit=None)
    return transfers(nodes, seconds, uplink_mbit=None)


def large_transactions(nodes: Cluster, count: int) -> list[Request]:
    def values() -> list[Operation]:
        return [Put(SPACE, os.urandom(8).hex().encode(), os.urandom(LARGE_VALUE_BYTES)) for _ in range(LARGE_VALUES)]

    return signed(first_node(nodes), (values() for _ in range(count)), 1, "keys/alice")


def first_node(nodes: Cluster) -> Chain:
    return Chain(nodes.client, nodes.client_binary, nodes.url(nodes.validators[0]))


def two_sites(nodes: Cluster, _seconds: int) -> Figures:
    """Four large transactions through one validator, with two validators at each site."""
    for link in second_site(nodes.validators[2:]):
        link.limit(5)
    nodes.start_validators(uplink_mbit=None)
    requests = large_transactions(nodes, 4)
    with trial(nodes, LIMIT_SECONDS) as run:

        def missing() -> set[str]:
            return {request.last_id for request in requests}.difference(*(block.ids for block in run.blocks))

        def send() -> None:
            for request in requests:
                submit(first_node(nodes), request)
            run.until("blocks contain all transactions", lambda: not missing(), pause_seconds=0.02)

        run.begin(picture_delay_seconds=1)
        run.attempt(send)
        ended = time.monotonic()
        run.figures[SECONDS] = ended - run.begun
        run.record_gap(ended)
        committed = len(requests) - len(missing())
        run.record_traffic(run.sent_bytes(), committed * LARGE_BYTES * (len(nodes.validators) - 1))
    return run.figures


def commit_full_blocks(nodes: Cluster, count: int) -> int:
    """Leaves the last validator stopped and without these blocks. Returns the last one's height."""
    *_, resumed, absent = nodes.validators
    requests = large_transactions(nodes, count * LARGE_PER_BLOCK)
    # Without a quorum, the transactions gather until they fill their blocks.
    nodes.stop(absent)
    nodes.stop(resumed)
    for request in requests:
        submit(first_node(nodes), request)
    nodes.start(resumed)
    path = f"/v1/transactions/{requests[-1].last_id}?wait=10"
    height = int(eventually("the large transactions are committed", lambda: nodes.get(path).get("height")))
    eventually(f"{resumed.name} has them", lambda: nodes.status(resumed)["height"] >= height)
    return height


def catch_up(nodes: Cluster, _seconds: int) -> Figures:
    """A validator starts behind a slow downlink. Only the bytes on that link count."""
    blocks, lagging = 3, nodes.validators[-1]
    nodes.start_validators(uplink_mbit=None)
    height = commit_full_blocks(nodes, blocks)
    lagging.downlink.limit(6)
    with trial(nodes, LIMIT_SECONDS) as run:
        run.begin()
        nodes.start(lagging)
        has_blocks = run.attempt(
            lambda: run.until(f"{lagging.name} has block {height}", lambda: nodes.status(lagging)["height"] >= height)
        )
        run.figures[SECONDS] = time.monotonic() - run.begun
        run.record_traffic(lagging.downlink.sent_bytes(), blocks * LARGE_PER_BLOCK * LARGE_BYTES if has_blocks else 0)
    return run.figures


@dataclass(frozen=True)
class Join:
    ready_time: float
    snapshot_height: int
    # Chunks travel compressed, so this is less than the size that `snapshot take` shows.
    snapshot_bytes: int


def await_join(run: Trial, host: Host) -> Join:
    run.until(f"{host.name} is ready", lambda: run.nodes.status(host)["ready"], pause_seconds=0.5)
    ready, origin = time.monotonic(), run.nodes.status(host)["origin"]
    assert origin["from"] == "snapshot", f"{host.name} fetched no snapshot: {origin}"
    fetched = re.findall(r"fetched_bytes=(\d+)", (host.folder / "node.log").read_text())
    assert fetched, f"the log of {host.name} lacks `fetched_bytes`"
    return Join(ready, origin["height"], int(fetched[0]))


def joining(nodes: Cluster, seconds: int) -> Figures:
    """All newcomers start when the load does. Each needs the snapshot and the later transactions once."""
    nodes.start_validators(uplink_mbit=10)
    nodes("snapshot take --from carol")
    size = transfer_bytes(nodes)
    for host in nodes.newcomers:
        host.uplink.limit(10)
        host.downlink.limit(10)
    with trial(nodes, seconds + DRAIN_SECONDS) as run:
        bench = begin_bench(run, seconds, uplink_mbit=10)
        for host in nodes.newcomers:
            nodes.start(host)
        waiting = [run.pool.submit(run.attempt, partial(await_join, run, host)) for host in nodes.newcomers]
        committed = end_bench(run, bench)
        minimum = committed * size * (len(nodes.validators) - 1)
        joins = [join for one in waiting if (join := one.result())]
        for join in joins:
            later = sum(block.transactions for block in run.loaded_blocks() if block.height > join.snapshot_height)
            minimum += join.snapshot_bytes + later * size
        if len(joins) == len(nodes.newcomers):
            run.figures[SECONDS] = max(join.ready_time for join in joins) - run.begun
        run.record_traffic(run.sent_bytes(), minimum)
        run.record_validator_traffic(committed)
    return run.figures
