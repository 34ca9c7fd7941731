"""Reads an endless answer, and lets the reader act while it is quiet."""

import http.client
import io
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

# By default, an idle chain is never quiet for this long.
QUIET_SECONDS = 1.5


class StreamTimeout(float):
    """The seconds for which a stream may be silent. Meanwhile `on_quiet` is called after each `QUIET_SECONDS`, and may
    raise an error. It is a number, because programs may wrap or override `Node.lines(path, seconds)`."""

    on_quiet: Callable[[], None]

    def __new__(cls, seconds: float, on_quiet: Callable[[], None]) -> StreamTimeout:
        timeout = super().__new__(cls, seconds)
        timeout.on_quiet = on_quiet
        return timeout

    def response(self, sock: socket.socket, *arguments: Any, **options: Any) -> http.client.HTTPResponse:
        response = http.client.HTTPResponse(sock, *arguments, **options)
        response.fp = io.BufferedReader(_StreamReader(response.fp.detach(), sock, self, self.on_quiet))
        return response


class _StreamReader(io.RawIOBase):
    def __init__(self, file: io.RawIOBase, sock: socket.socket, seconds: float, on_quiet: Callable[[], None]) -> None:
        # The file only keeps the socket open. It would refuse all reads after the first timeout.
        self._file = file
        self._socket = sock
        self._seconds = seconds
        self._on_quiet = on_quiet

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        deadline = time.monotonic() + self._seconds
        while (left := deadline - time.monotonic()) > 0:
            self._socket.settimeout(min(left, QUIET_SECONDS))
            with suppress(TimeoutError):
                return self._socket.recv_into(buffer)
            self._on_quiet()
        raise TimeoutError("timed out")

    def close(self) -> None:
        self._file.close()
        super().close()
