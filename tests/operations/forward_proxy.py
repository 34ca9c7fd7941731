"""A proxy for clients, on loopback. It knows only the host `node.test`, which is this machine."""

import http.client
import select
import socket
import threading
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import urlsplit

from harness.program import Program

# `me:se cret` for basic authentication.
AUTHORIZATION = "Basic bWU6c2UgY3JldA=="


def start(program: Program) -> tuple[str, list[str]]:
    """Returns the proxy's URL with its password, and a list that gets each request's method."""
    methods: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def port_of(self, url: str) -> int | None:
            methods.append(self.command)
            if urlsplit(url).hostname == "node.test" and self.headers["Proxy-Authorization"] == AUTHORIZATION:
                return urlsplit(url).port
            self.send_error(407)
            return None

        def do_CONNECT(self) -> None:
            if port := self.port_of(f"//{self.path}"):
                self.close_connection = True
                with socket.create_connection(("127.0.0.1", port)) as server:
                    self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
                    relay(self.connection, server)

        def do_GET(self) -> None:
            if port := self.port_of(self.path):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                headers = {"Content-Type": "application/json"}
                with closing(http.client.HTTPConnection("127.0.0.1", port)) as server:
                    server.request(self.command, "/" + self.path.split("/", 3)[3], body, headers)
                    answer = server.getresponse()
                    content = answer.read()
                self.send_response(answer.status)
                self.send_header("Content-Length", str(len(content)))
                self.end_headers()
                self.wfile.write(content)

        do_POST = do_GET

        def log_message(self, format: str, *args: Any) -> None:
            pass

    proxy = program.cleanup.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=proxy.serve_forever, args=(0.05,)).start()
    program.cleanup.callback(proxy.shutdown)
    return f"http://me:se%20cret@127.0.0.1:{proxy.server_port}", methods


def relay(one: socket.socket, other: socket.socket) -> None:
    with suppress(ConnectionError):
        while True:
            source = select.select([one, other], [], [])[0][0]
            if not (data := source.recv(1 << 16)):
                return
            (other if source is one else one).sendall(data)
