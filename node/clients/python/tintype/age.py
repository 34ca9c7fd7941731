"""Refuses an answer about the present that comes from an old block. Only this module uses the local clock."""

import math
import numbers
import time
from datetime import timedelta

from .errors import InputError, NotVerifiedError
from .genesis import Genesis
from .inputs import wrong_type
from .light import Checkpoint
from .marks import BehindError
from .node import Node, api_path
from .receipts import reading

DEFAULT_MAX_AGE_SECONDS = 60
# How far a header may be ahead of the local clock. A later one would count as current for too long.
CLOCK_DRIFT_SECONDS_MAX = 60
# A header can claim any time, but not every system can format a later one than this.
_YEAR_3000 = 32_503_680_000


class AgeLimit:
    def __init__(self, max_age: float | timedelta, trust: Genesis | Checkpoint | None) -> None:
        seconds: object = max_age.total_seconds() if isinstance(max_age, timedelta) else max_age
        if isinstance(seconds, bool) or not isinstance(seconds, numbers.Real):
            raise wrong_type("`max_age`", "a number of seconds or a timedelta", max_age, "`math.inf` sets no limit")
        self._seconds = float(seconds)
        self._trust = trust
        if not self._seconds > 0:
            raise InputError("malformed", "`max_age` must be above 0", "`math.inf` sets no limit")

    def check(self, node: Node, height: int, time_ms: int | None) -> None:
        """Raises `behind` if the node's newest block is too old. A chain without a block is as old as its genesis."""
        if self._seconds == math.inf:
            return
        made_at = (self._genesis_time(node) if time_ms is None else time_ms) / 1000
        age = time.time() - made_at
        if age > self._seconds:
            message = (
                f"{node.url} is behind: its state of height {height} is {age:.0f} s old, and the limit is "
                f"{self._seconds:g} s; the node is cut off, the chain is stalled, or this computer's clock is ahead"
            )
            help = "ask another node, or check the clock; to read an older state, give `height`, or raise `max_age`"
            details = {"height": height, "age_seconds": int(age), "max_age_seconds": self._seconds}
            raise BehindError("behind", message, help, details)
        if -age > CLOCK_DRIFT_SECONDS_MAX and time_ms is not None and self._trust is not None:
            until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(min(made_at, _YEAR_3000)))
            message = (
                f"cannot verify the answer: the header of height {height} is from the future; if this computer's "
                f"clock is right, the validators' clocks were ahead, and answers cannot be verified until about {until}"
            )
            raise NotVerifiedError("unverified", message, "check this computer's clock")

    def _genesis_time(self, node: Node) -> int:
        if isinstance(self._trust, Genesis):
            return self._trust.time
        with reading():
            return int(node.get(api_path("genesis"))["time"])
