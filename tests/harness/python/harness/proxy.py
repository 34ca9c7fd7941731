"""A proxy that answers some requests in the place of its node."""

import json
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from email.message import Message
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from typing import Any
from urllib.error import HTTPError
from urllib.request import Request

from harness.program import HTTP, TIMEOUT_SECONDS

UNKNOWN_PATH = json.dumps({"error": {"code": "not_found", "message": "no such path", "help": ""}}).encode()


class Server(ThreadingHTTPServer):
    # With the default of 5, a client that opens several connections at once waits a second for some.
    request_queue_size = 128


def without_paths(node: str, pattern: str) -> AbstractContextManager[str]:
    """Makes a node answer `not_found` for some paths."""
    return proxy(node, lambda path, _: (404, UNKNOWN_PATH) if re.search(pattern, path) else None)


@contextmanager
def proxy(node: str, answer: Callable[[str, bytes | None], tuple[int, bytes] | None]) -> Iterator[str]:
    """Yields the proxy's URL. `answer` gets the path and the body, and leaves the request to the node with `None`."""

    def forward(path: str, sent: bytes | None, given: Message) -> Any:
        headers = {"Content-Type": given.get("Content-Type", "application/json")}
        headers |= {"Authorization": token} if (token := given["Authorization"]) else {}
        try:
            return HTTP.open(Request(node + path, sent, headers), timeout=TIMEOUT_SECONDS)
        except HTTPError as error:
            return error

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.do_GET(self.rfile.read(int(self.headers["Content-Length"])))

        def do_GET(self, sent: bytes | None = None) -> None:
            # If the node or the client is gone, the other one loses its connection.
            with suppress(OSError, HTTPException):
                if own := answer(self.path, sent):
                    return self.reply(own[0], str(len(own[1])), [own[1]])
                with forward(self.path, sent, self.headers) as response:
                    self.reply(response.status, response.headers["Content-Length"], iter(response.read1, b""))

        def reply(self, status: int, length: str | None, parts: Iterable[bytes]) -> None:
            self.send_response_only(status)
            if length:
                self.send_header("Content-Length", length)
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.writelines(parts)

    with Server(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
