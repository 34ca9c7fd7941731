"""A proxy on loopback that serves a node under a path prefix, and can change its answers."""

import http.client
import threading
from collections.abc import Callable
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from urllib.parse import urlsplit

PREFIX = "/ledger"

# The HTTP status and the body. `None` closes the connection instead.
Answer = tuple[int, bytes] | None


class Proxy(ThreadingTCPServer):
    """`change` gets the path and the node's answer. `posted` has the bodies of all POSTs."""

    daemon_threads = True

    def __init__(self, node_url: str) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.node = urlsplit(node_url).netloc
        self.url = f"127.0.0.1:{self.server_address[1]}{PREFIX}/#explorer"
        self.change: Callable[[str, tuple[int, bytes]], Answer] = lambda _, answer: answer
        self.posted: list[bytes] = []
        threading.Thread(target=self.serve_forever, args=[0.01]).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: Proxy

    def do_GET(self) -> None:
        self._forward(None)

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.posted.append(body)
        self._forward(body)

    def _forward(self, body: bytes | None) -> None:
        assert self.path.startswith(PREFIX)
        path = self.path.removeprefix(PREFIX)
        with closing(http.client.HTTPConnection(self.server.node)) as connection:
            connection.request(self.command, path, body, {"Content-Type": "application/octet-stream"})
            response = connection.getresponse()
            answer = self.server.change(path, (response.status, response.read()))
        if answer is not None:
            with suppress(ConnectionError):
                self.send_response(answer[0])
                self.end_headers()
                self.wfile.write(answer[1])

    def log_message(self, *_: object) -> None:
        """Prints nothing."""
