"""A proxy that makes a node look like one of a release that lacks some paths."""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.error import HTTPError

from program import HTTP, TIMEOUT_SECONDS

UNKNOWN_PATH = json.dumps({"error": {"code": "not_found", "message": "no such path", "help": ""}}).encode()


@contextmanager
def without_paths(node: str, pattern: str) -> Iterator[str]:
    """Yields the proxy's URL."""

    def forward(path: str) -> tuple[int, bytes]:
        try:
            response = HTTP.open(node + path, timeout=TIMEOUT_SECONDS)
        except HTTPError as error:
            response = error
        with response:
            return response.status, response.read()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            status, body = (404, UNKNOWN_PATH) if re.search(pattern, self.path) else forward(self.path)
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
