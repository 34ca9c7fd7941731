"""Resets objects in the child of a `fork()`, which inherits their locks and queues but not their threads."""

import os
from collections.abc import Callable
from typing import Any
from weakref import WeakKeyDictionary

_resets: WeakKeyDictionary[Any, Callable[[Any], None]] = WeakKeyDictionary()


def reset_after_fork[T](owner: T, reset: Callable[[T], None]) -> None:
    """`reset` must not be a bound method, which would keep its owner alive."""
    _resets[owner] = reset


def _reset_all() -> None:
    for owner, reset in list(_resets.items()):
        reset(owner)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset_all)
