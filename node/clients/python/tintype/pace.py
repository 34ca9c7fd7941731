"""Ends a request that falls below a minimum rate, however long it takes as a whole."""

import http.client
import io
import socket
import time
from collections.abc import Iterator
from typing import Any

# Thirty requests that share 2 Mbit/s still reach this rate.
BYTES_PER_SECOND_MIN = 8000
PART_BYTES = 32 << 10


class Pace:
    """The deadline of one request. It starts `seconds` away, and each byte moves it back."""

    def __init__(self, sock: socket.socket, seconds: float) -> None:
        self._socket = sock
        self._seconds = seconds
        self._deadline = time.monotonic() + seconds

    def parts(self, body: bytes) -> Iterator[bytes]:
        """Yields the body in parts. The caller sends each before it takes the next."""
        for start in range(0, len(body), PART_BYTES):
            part = body[start : start + PART_BYTES]
            # Sent bytes may still wait in the kernel's buffer, so they can save up more time.
            self.extend(len(part), reserves=2)
            self.limit_socket()
            yield part

    def response(self, sock: socket.socket, *arguments: Any, **options: Any) -> http.client.HTTPResponse:
        """Makes a response whose head and body must keep this pace."""
        response = http.client.HTTPResponse(sock, *arguments, **options)
        response.fp = io.BufferedReader(_PacedReader(response.fp.detach(), self))
        return response

    def extend(self, count: int, reserves: int = 1) -> None:
        """The reserve is limited, so that a node that falls silent is noticed after a fast start, too."""
        earned = self._deadline + count / BYTES_PER_SECOND_MIN
        self._deadline = min(earned, time.monotonic() + reserves * self._seconds)

    def limit_socket(self) -> None:
        left = self._deadline - time.monotonic()
        if left <= 0:
            raise TimeoutError("timed out")
        self._socket.settimeout(left)


class _PacedReader(io.RawIOBase):
    def __init__(self, raw: io.RawIOBase, pace: Pace) -> None:
        self._raw = raw
        self._pace = pace

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int | None:
        self._pace.limit_socket()
        count = self._raw.readinto(buffer)
        self._pace.extend(count or 0)
        return count

    def close(self) -> None:
        self._raw.close()
        super().close()
