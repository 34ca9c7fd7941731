"""The iterator of a list that is read page by page."""

from collections import deque
from collections.abc import Iterator, Sequence


class Paged[T](Iterator[T]):
    """Holds one page at a time. `operator.length_hint` gives the number of items that need no further request."""

    def __init__(self, pages: Iterator[Sequence[T]]) -> None:
        self._pages = pages
        self._items: deque[T] = deque()

    def __next__(self) -> T:
        while not self._items:
            self._items.extend(next(self._pages))
        return self._items.popleft()

    def __length_hint__(self) -> int:
        return len(self._items)
