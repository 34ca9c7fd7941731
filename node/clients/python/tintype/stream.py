"""The iterator that `Client.events` and `Client.payments` return."""

import threading
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Self

from .closing import Closer, Interrupted, covered_by


@dataclass(frozen=True)
class Passed:
    """The stream has got to this position without an item."""

    position: str


class Stream[T](Iterator[T]):
    """An endless iterator, which stops only when it or its client is closed. Any thread can close it.

    After an error or a `KeyboardInterrupt`, the next read tries again at the same place.
    """

    def __init__(
        self,
        blocks: Callable[[], Generator[Sequence[T | Passed]]],
        first: Iterable[Passed] = (),
        on_position: Callable[[str], object] | None = None,
    ) -> None:
        self._connect = blocks
        self._on_position = on_position
        self._closer = Closer()
        # The thread that reads holds this lock, which protects the rest.
        self._lock = threading.Lock()
        self._blocks: Generator[Sequence[T | Passed]] | None = None
        self._items: deque[T | Passed] = deque(first)

    def __next__(self) -> T:
        while isinstance(item := self._read(), Passed):
            if self._on_position:
                self._on_position(item.position)
        if item is None:
            raise StopIteration
        return item

    def __length_hint__(self) -> int:
        """The number of reads that need not wait for a node."""
        return len(self._items)

    def close(self) -> None:
        """Closes the connection, and ends the loop that reads the stream."""
        self._closer.close()
        # Otherwise the thread that reads does this.
        if self._lock.acquire(blocking=False):
            try:
                self._disconnect()
            finally:
                self._lock.release()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _read(self) -> T | Passed | None:
        """Returns `None` if the stream is closed."""
        with self._lock:
            try:
                with covered_by(self._closer):
                    if not self._items:
                        self._blocks = self._blocks or self._connect()
                        self._items.extend(next(self._blocks))
                    return self._items.popleft()
            except BaseException as error:
                self._disconnect()
                if isinstance(error, Interrupted) and self._closer.is_closed:
                    return None
                raise

    def _disconnect(self) -> None:
        if self._blocks:
            self._blocks.close()
        self._blocks = None
