"""One timed run on limited links: it records blocks and bytes, and turns them into figures.

A run ends at a deadline. Whatever is unfinished then is killed, and the run counts as stalled. It
counts as failed if a command reports an error, or if the chain lacks what was sent.
"""

import json
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from itertools import pairwise
from statistics import median

from harness.cluster import Cluster
from harness.hosts import ENV, Host, curl
from results import Figures

# These three are 1 or 0.
STALLED, FAILED, PICTURE = "stalled", "failed", "picture complete"
SECONDS, GAP, PICTURE_SECONDS = "seconds", "longest gap, s", "picture, s"
OVERHEAD, SENT = "overhead", "sent, MB"
LAG, SENT_PER_TRANSFER = "followers' lag, s", "sent a transfer and validator, bytes"
P50, P99, PAYMENT_MAX = "p50, ms", "p99, ms", "slowest payment, ms"
POLL_SECONDS = 0.2
PAYMENT_PAUSE_SECONDS = 0.5
# Lets the load build its backlog before the picture is requested.
PICTURE_DELAY_SECONDS = 3
# With up to 32 validators, a picture accepts reports for so many blocks.
PICTURE_BLOCKS = 32


@dataclass(frozen=True)
class SeenBlock:
    # When the node announced the block, on the monotonic clock.
    time: float
    height: int
    round: int
    # Without the reports of nodes.
    transactions: int
    ids: Sequence[str]


def longest_gap(blocks: Iterable[SeenBlock], begun: float, ended: float) -> float:
    """The longest time without a block that has transactions, also at the start and at the end."""
    times = [block.time for block in blocks if block.transactions and begun < block.time < ended]
    return max(later - earlier for earlier, later in pairwise([begun, *times, ended]))


def longest_lag(chain: Iterable[SeenBlock], followed: Sequence[SeenBlock], ended: float) -> float:
    """The longest time that a follower lacked a block of the chain. A block that it never got counts until `ended`."""

    def arrival(height: int) -> float:
        return next((block.time for block in followed if block.height >= height), ended)

    return max([0, *(arrival(block.height) - block.time for block in chain)])


@contextmanager
def seen_blocks(nodes: Cluster, host: Host) -> Iterator[list[SeenBlock]]:
    """A list that grows with each block of a node."""
    blocks: list[SeenBlock] = []
    words = [*curl(None, None), "--max-time", "0", "--no-buffer", f"{nodes.url(host)}/v1/events"]

    def read(lines: Iterable[str]) -> None:
        for line in lines:
            # The stream may end within a line.
            event = json.loads(line[5:]) if line.startswith("data:") and line.endswith("\n") else {}
            if "transaction_ids" in event:
                fields = event["height"], event["round"], event["sent_transactions"], event["transaction_ids"]
                blocks.append(SeenBlock(time.monotonic(), *fields))

    with subprocess.Popen(nodes.client.command(words), env=ENV, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout and process.stdout.readline(), "the node sends no events"
        reader = threading.Thread(target=read, args=[process.stdout])
        reader.start()
        try:
            yield blocks
        finally:
            nodes.client.stop(process)
            reader.join()


def validator_bytes(nodes: Cluster) -> int:
    return sum(host.uplink.sent_bytes() for host in nodes.validators)


@dataclass
class Trial:
    nodes: Cluster
    # The first validator's blocks stand for the chain.
    blocks: list[SeenBlock]
    blocks_by_follower: list[list[SeenBlock]]
    pool: ThreadPoolExecutor
    limit_seconds: float
    _bytes_before: int
    _validator_bytes_before: int
    figures: Figures = field(default_factory=lambda: {STALLED: 0, FAILED: 0, PICTURE: 0})
    begun: float = field(default_factory=time.monotonic)
    _picture: Future[None] | None = None

    def begin(self, since: float | None = None, picture_delay_seconds: float = PICTURE_DELAY_SECONDS) -> None:
        """Starts the clock, now or at an earlier time, and requests a picture after the delay."""
        self.begun = since or time.monotonic()
        self.nodes.deadline = self.begun + self.limit_seconds
        self._picture = self.pool.submit(self._take_picture, picture_delay_seconds)

    def attempt[T](self, work: Callable[[], T]) -> T | None:
        """Returns `None` if the work has stalled or failed, and notes which."""
        try:
            return work()
        except (TimeoutError, AssertionError) as error:
            self.figures[STALLED if isinstance(error, TimeoutError) else FAILED] = 1
            self.note(str(error))
            return None

    def judge(self, is_right: bool, otherwise: str) -> bool:
        """Unless `is_right`, the run has failed."""
        if not is_right:
            self.figures[FAILED] = 1
            self.note(otherwise)
        return is_right

    def note(self, text: str) -> None:
        print(f"\n  after {time.monotonic() - self.begun:.1f} s: {text}", file=sys.stderr)

    def until[T](self, what: str, probe: Callable[[], T | None], pause_seconds: float = POLL_SECONDS) -> T:
        """Repeats `probe` while it fails or returns something false, but not beyond the deadline."""
        assert self.nodes.deadline
        while True:
            with suppress(AssertionError):
                if result := probe():
                    return result
            if time.monotonic() >= self.nodes.deadline:
                raise TimeoutError(f"gave up waiting until {what}")
            time.sleep(pause_seconds)

    def loaded_blocks(self) -> list[SeenBlock]:
        return [block for block in self.blocks if block.transactions and block.time > self.begun]

    def sent_bytes(self) -> int:
        return self.nodes.sent_bytes() - self._bytes_before

    def record_traffic(self, sent_bytes: int, minimum_bytes: int) -> None:
        self.figures[SENT] = sent_bytes / 1e6
        if minimum_bytes:
            self.figures[OVERHEAD] = sent_bytes / minimum_bytes

    def record_validator_traffic(self, transfers: int) -> None:
        sent_bytes = validator_bytes(self.nodes) - self._validator_bytes_before
        if transfers:
            self.figures[SENT_PER_TRANSFER] = sent_bytes / transfers / len(self.nodes.validators)

    def await_followers(self) -> None:
        """Records the lag. Call it before counting bytes, because a follower that is behind has saved some."""
        if not self.blocks_by_follower:
            return
        height = max((block.height for block in self.loaded_blocks()), default=0)

        def have_load() -> bool:
            return all(followed and followed[-1].height >= height for followed in self.blocks_by_follower)

        self.attempt(lambda: self.until(f"all followers have block {height}", have_load))
        chain, ended = [block for block in self.blocks if block.time > self.begun], time.monotonic()
        self.figures[LAG] = max(longest_lag(chain, followed, ended) for followed in self.blocks_by_follower)

    def record_gap(self, ended: float) -> None:
        self.figures[GAP] = longest_gap(self.blocks, self.begun, ended)

    def pay_during[T](self, load: Future[T]) -> None:
        """Makes one payment after the other. One that times out counts with the time it has waited."""
        milliseconds = []
        time.sleep(PAYMENT_PAUSE_SECONDS)
        while not load.done():
            begun = time.monotonic()
            self.attempt(lambda: self.nodes("tx transfer bob carol 1"))
            milliseconds.append(1e3 * (time.monotonic() - begun))
            time.sleep(PAYMENT_PAUSE_SECONDS)
        if milliseconds:
            self.figures |= {P50: median(milliseconds), PAYMENT_MAX: max(milliseconds)}

    def await_picture(self) -> None:
        if self._picture:
            self._picture.result()

    def _take_picture(self, delay_seconds: float) -> None:
        time.sleep(delay_seconds)
        requested = time.monotonic()
        try:
            height = self.nodes("snapshot take --from carol")["height"]

            def is_decided() -> bool:
                is_closed = self.nodes.status()["height"] >= height + PICTURE_BLOCKS
                return is_closed or self.nodes.has_all_reports(height)

            # The node reads blocks for each answer.
            self.until("the picture closes", is_decided, pause_seconds=0.5)
            assert self.nodes.has_all_reports(height), f"the picture at height {height} lacks a validator's report"
            self.figures |= {PICTURE: 1, PICTURE_SECONDS: time.monotonic() - requested}
        except (TimeoutError, AssertionError) as error:
            self.note(str(error))

    def write_blocks(self) -> None:
        lines = (
            f"{block.time - self.begun:8.2f} s  height {block.height}  round {block.round}  "
            f"transactions {block.transactions}  reports {len(block.ids) - block.transactions}\n"
            for block in self.blocks
        )
        (self.nodes.client.folder / "blocks.log").write_text("".join(lines))


@contextmanager
def trial(nodes: Cluster, limit_seconds: float) -> Iterator[Trial]:
    """Bytes count from here on. The figures are complete after the `with` block, which waits for the picture."""
    with ExitStack() as streams, ThreadPoolExecutor() as pool:
        watched = nodes.validators[0], *nodes.followers
        blocks, *by_follower = (streams.enter_context(seen_blocks(nodes, host)) for host in watched)
        run = Trial(nodes, blocks, by_follower, pool, limit_seconds, nodes.sent_bytes(), validator_bytes(nodes))
        try:
            yield run
            run.await_picture()
        finally:
            run.write_blocks()
