"""Limits the bytes that a sender has in flight to what the chain commits in a few seconds."""

import time
from collections import deque

# About three seconds on a link that carries 80 kB/s.
FIRST_BYTES = 256_000
BYTES_MIN = 64_000
SECONDS = 2.0
# A transaction takes two to three blocks, so slow blocks need more than `SECONDS` in flight.
BLOCKS_MIN = 3
# The most work in flight. If the sender's own link is the slowest, each request gets into a single block.
SECONDS_MAX = 10.0


class Window:
    """`limit` is what was committed lately. It doubles with each round trip until transactions queue."""

    def __init__(self) -> None:
        self.limit = FIRST_BYTES
        self._since = time.monotonic()
        self._commits = deque([(self._since, FIRST_BYTES)])

    def record(self, committed_bytes: int) -> None:
        now = time.monotonic()
        self._commits.append((now, committed_bytes))
        while len(self._commits) > BLOCKS_MIN and self._commits[0][0] < now - SECONDS:
            self._since = self._commits.popleft()[0]
        total = sum(count for _, count in self._commits)
        self.limit = max(BYTES_MIN, int(total * SECONDS_MAX / max(now - self._since, SECONDS_MAX)))
