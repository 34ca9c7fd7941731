"""A server on loopback whose answers a test writes byte by byte."""

import json
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from queue import SimpleQueue
from socketserver import StreamRequestHandler, ThreadingTCPServer

from harness.program import TIMEOUT_SECONDS

HEAD = b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"


def whole(document: object, status: int = 200) -> bytes:
    body = json.dumps(document).encode()
    return b"HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body)


def event(document: object) -> bytes:
    return f"data: {json.dumps(document, ensure_ascii=False)}\n\n".encode()


def chain_answer(path: str) -> bytes | None:
    """What a stream asks before it connects."""
    if path == "/v1/status":
        return whole({"chain_id": "cc" * 32, "height": 60})
    return whole({"error": {"code": "pruned"}}, 410) if path.startswith("/v1/light/") else None


class RawNode(ThreadingTCPServer):
    """`answer` gets the path and the body. If it returns `None`, the test gets the connection from `held`.

    `headers` has the header lines of the last request, in lower case.
    """

    daemon_threads = True
    request_queue_size = 256

    def __init__(self, answer: Callable[[str, bytes], bytes | None] = lambda *_: None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.answer = answer
        self.headers: list[bytes] = []
        self.url = f"127.0.0.1:{self.server_address[1]}"
        self.waiting: SimpleQueue[socket.socket] = SimpleQueue()
        self.left: SimpleQueue[None] = SimpleQueue()

    def __enter__(self) -> RawNode:
        threading.Thread(target=self.serve_forever, args=[0.01]).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def held(self) -> socket.socket:
        """Waits for the next request that has no answer."""
        return self.waiting.get(timeout=TIMEOUT_SECONDS)

    def wait_until_left(self) -> None:
        """Waits until the client has closed the connection of such a request."""
        self.left.get(timeout=TIMEOUT_SECONDS)


class _Handler(StreamRequestHandler):
    server: RawNode

    def handle(self) -> None:
        with suppress(OSError, IndexError):
            path, length = self.rfile.readline().decode().split()[1], 0
            self.server.headers = headers = list(iter(lambda: self.rfile.readline().strip().lower(), b""))
            for line in headers:
                length = int(line[15:]) if line.startswith(b"content-length:") else length
            if (answer := self.server.answer(path, self.rfile.read(length))) is not None:
                return self.connection.sendall(answer)
            self.server.waiting.put(self.connection)
            with suppress(OSError):
                self.rfile.read()
            self.server.left.put(None)
