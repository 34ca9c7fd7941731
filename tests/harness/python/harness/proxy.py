"""The fake node of all tests in Python. It answers as a test says, and can leave the rest to a real node."""

import json
import re
import socket
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, closing, contextmanager, suppress
from http.client import HTTPConnection, HTTPException
from queue import SimpleQueue
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Thread
from typing import NamedTuple, Self
from urllib.parse import urlsplit

from harness.program import TIMEOUT_SECONDS

UNKNOWN_PATH = json.dumps({"error": {"code": "not_found", "message": "no such path", "help": ""}}).encode()
# Begins an answer that ends with its connection.
HEAD = b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"
FORWARDED_HEADERS = ("content-type", "authorization", "tintype-token")

# The HTTP status and the body.
type Reply = tuple[int, bytes]
# Gets the path, and the body of a POST. Plain bytes are sent as they are, so they include the head.
type Answer = Callable[[str, bytes | None], Reply | bytes | None]


class Request(NamedTuple):
    path: str
    # The names are in lower case.
    headers: dict[str, str]
    body: bytes | None


class FakeNode(ThreadingTCPServer):
    """Serves on loopback within a `with` block. A test may replace `answer` and `change` at any time.

    If `answer` returns `None`, the request goes to `node`. Without a node, the test gets the connection from `held`.
    `change` gets the path and the node's reply, and returns another, or `None` to close the connection. Streams
    pass only while there is no `change`. With a `prefix`, all paths must begin with it.
    """

    daemon_threads = True
    # With the default of 5, a client that opens several connections at once waits a second for some.
    request_queue_size = 256

    def __init__(self, answer: Answer = lambda *_: None, node: str | None = None, prefix: str = "") -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.answer, self.node, self.prefix = answer, node, prefix
        self.change: Callable[[str, Reply], Reply | None] | None = None
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.url = f"http://{self.address}{prefix}"
        self.requests: list[Request] = []
        self.waiting: SimpleQueue[socket.socket] = SimpleQueue()
        self.left: SimpleQueue[None] = SimpleQueue()
        self._is_open = True
        self._listener = Thread(target=self._listen, daemon=True)

    def __enter__(self) -> Self:
        self._listener.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_open = False
        # A connection wakes the listener. `serve_forever` would poll instead.
        with socket.create_connection(self.socket.getsockname()):
            pass
        self._listener.join()
        self.server_close()

    def _listen(self) -> None:
        while self._is_open:
            self.handle_request()

    def held(self) -> socket.socket:
        """Waits for the next request that has no answer."""
        return self.waiting.get(timeout=TIMEOUT_SECONDS)

    def wait_until_left(self) -> None:
        """Waits until the client has closed the connection of such a request."""
        self.left.get(timeout=TIMEOUT_SECONDS)


class _Handler(StreamRequestHandler):
    server: FakeNode
    disable_nagle_algorithm = True

    def handle(self) -> None:
        # If the node or the client is gone, the other one loses its connection.
        with suppress(OSError, HTTPException):
            if not (request := self._read()):
                return
            self.server.requests.append(request)
            if (answer := self.server.answer(request.path, request.body)) is not None:
                self._send(answer)
            elif self.server.node:
                self._forward(request, self.server.node)
            else:
                self._hold()

    def _read(self) -> Request | None:
        lines = list(iter(lambda: self.rfile.readline().decode("latin-1").strip(), ""))
        if not lines:
            return None
        method, path, _ = lines[0].split()
        assert path.startswith(self.server.prefix), path
        fields = (line.partition(":") for line in lines[1:])
        headers = {name.lower(): value.strip() for name, _, value in fields}
        body = self.rfile.read(int(headers["content-length"])) if method == "POST" else None
        return Request(path.removeprefix(self.server.prefix), headers, body)

    def _send(self, answer: Reply | bytes) -> None:
        self.wfile.write(answer if isinstance(answer, bytes) else _head(answer[0], len(answer[1])) + answer[1])

    def _forward(self, request: Request, node: str) -> None:
        headers = {name: value for name, value in request.headers.items() if name in FORWARDED_HEADERS}
        with closing(HTTPConnection(urlsplit(node).netloc, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request("GET" if request.body is None else "POST", request.path, request.body, headers)
            with connection.getresponse() as response:
                if change := self.server.change:
                    self._send(change(request.path, (response.status, response.read())) or b"")
                    return
                self._send(_head(response.status, response.length))
                self.wfile.writelines(iter(response.read1, b""))

    def _hold(self) -> None:
        self.server.waiting.put(self.connection)
        with suppress(OSError):
            self.rfile.read()
        self.server.left.put(None)


def _head(status: int, length: int | None) -> bytes:
    field = "" if length is None else f"Content-Length: {length}\r\n"
    return f"HTTP/1.1 {status} X\r\nConnection: close\r\n{field}\r\n".encode()


def whole(document: object, status: int = 200) -> bytes:
    """All bytes of an answer with this JSON."""
    body = json.dumps(document).encode()
    return _head(status, len(body)) + body


def event(document: object) -> bytes:
    return f"data: {json.dumps(document, ensure_ascii=False)}\n\n".encode()


@contextmanager
def proxy(node: str, answer: Answer) -> Iterator[str]:
    """Yields the URL of a fake node in front of a real one."""
    with FakeNode(answer, node) as fake:
        yield fake.url


def without_paths(node: str, pattern: str) -> AbstractContextManager[str]:
    """Makes a node answer `not_found` for some paths."""
    return proxy(node, lambda path, _: (404, UNKNOWN_PATH) if re.search(pattern, path) else None)
