"""The HTTP API of one node."""

from __future__ import annotations

import gzip
import http.client
import io
import json
import os
import re
import socket
import ssl
import zlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from contextvars import ContextVar
from typing import Any
from urllib.parse import SplitResult, quote, urlencode, urlsplit

from .closing import interruptible, run_detached
from .credentials import check_plain_http, headers_for
from .errors import InputError, RefusedError, UnreachableError, UnreadableEventError, bad_answer, error_from
from .pace import Pace
from .quiet import StreamTimeout

CONNECT_SECONDS = 2.0
REQUEST_SECONDS = 10.0
# The largest answer is a block with many transactions. The limit applies before and after decompression.
ANSWER_BYTES_MAX = 64 << 20
READ_BYTES = 1 << 16
IDLE_CONNECTIONS_MAX = 16
SET_CA_FILE = "set TINTYPE_CA_FILE for a private authority"
# The ends of the addresses that people copy from a browser.
_PAGE = re.compile(r"(/explorer)?/index\.html$|/openapi\.json$|/v1/status$")

_timed_out: ContextVar[set[Node] | None] = ContextVar("timed_out", default=None)


@contextmanager
def waiting_once() -> Iterator[None]:
    """Within this block, a node that has timed out fails at once. Verifying one answer can take many requests, and
    each of them would wait for a suspended node again."""
    known = _timed_out.get()
    token = _timed_out.set(set() if known is None else known)
    try:
        yield
    finally:
        _timed_out.reset(token)


def api_path(*segments: str | bytes | int, **query: str | bytes | int | None) -> str:
    """The path of a request. Parameters that are `None` are left out."""
    path = "/v1/" + "/".join(map(_escaped, segments))
    given = {name: value for name, value in query.items() if value is not None}
    return f"{path}?{urlencode(given)}" if given else path


def _escaped(segment: str | bytes | int) -> str:
    text = quote(segment if isinstance(segment, bytes) else str(segment), safe="")
    # A proxy would take these for steps in the path.
    return text.replace(".", "%2E") if text in (".", "..") else text


def parse_url(text: str) -> SplitResult:
    """The base of a node's API, from its URL, that of its explorer, or `HOST:PORT`."""
    return _split_login(text)[0]


def _split_login(text: str) -> tuple[SplitResult, str]:
    """Also returns the `USER:PASSWORD`, which the URL lacks so that no error has it."""
    with suppress(ValueError):
        if isinstance(text, str):
            has_scheme = "://" in re.split("[?#]", text)[0]
            parts = urlsplit(text.strip() if has_scheme else f"http://{text.strip()}")
            # These raise `ValueError` for a wrong port, and for a name that no host can have.
            port, host = parts.port, (parts.hostname or "").encode("idna")
            if parts.scheme in ("http", "https") and re.fullmatch(rb"[!-~]+", host) and (has_scheme or port):
                path = quote(_PAGE.sub("", parts.path.rstrip("/")), safe="/%:@!$&'()*+,;=")
                login, _, place = parts.netloc.rpartition("@")
                return SplitResult(parts.scheme, place, path, "", ""), login
    help = "give each node as one str, such as http://127.0.0.1:26001 or localhost:26001"
    if isinstance(text, str) and "@" in text:
        help += "; in a proxy's password, escape / ? # [ ] as %2F %3F %23 %5B %5D"
    raise InputError("malformed", "this is not the address of a node", help)


def nodes_at(urls: Sequence[str], token: str | Mapping[str, str | None] | None, allow_http: bool) -> list[Node]:
    """`token` is that of the only node, or has one for each URL."""
    if not isinstance(token, Mapping):
        if token is not None and len(set(map(parse_url, urls))) > 1:
            raise InputError("malformed", "each of several nodes needs a token of its own", "give {url: token}")
        return [Node(url, token=token, allow_http=allow_http) for url in urls]
    tokens = {parse_url(url): own for url, own in token.items()}
    if tokens.keys() - set(map(parse_url, urls)):
        raise InputError("malformed", "a token is for a URL that is not among the nodes", "give {url: token}")
    return [Node(url, token=tokens.get(parse_url(url)), allow_http=allow_http) for url in urls]


def _tls_context(ca_file: str | None) -> ssl.SSLContext:
    """Trusts the certificates in this file besides those of the system."""
    context = ssl.create_default_context()
    # This flag refuses an authority without the extension `keyUsage`, which `openssl req -x509` leaves out. Chains,
    # names, dates and the extensions that are present are verified without it.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if not ca_file:
        return context
    try:
        context.load_verify_locations(ca_file)
    except OSError as error:
        message = f"cannot use the CA file {ca_file}: {error}"
        raise InputError("malformed", message, "TINTYPE_CA_FILE must name a PEM file with certificates") from error
    return context


def _interruptible(sock: socket.socket) -> AbstractContextManager[None]:
    def shut_down() -> None:
        with suppress(OSError):
            # `SSLSocket.shutdown` would switch TLS off under the thread that uses the socket.
            socket.socket.shutdown(sock, socket.SHUT_RDWR)

    return interruptible(shut_down)


def _read_body(response: http.client.HTTPResponse) -> bytearray:
    """The decompressed body. Raises `OSError` or `HTTPException` if the answer breaks off."""
    content = _read_bounded(response)
    if response.length:
        raise OSError("the answer broke off")
    if response.getheader("Content-Encoding", "").lower() != "gzip":
        return content
    try:
        with gzip.GzipFile(fileobj=io.BytesIO(content)) as decompressed:
            return _read_bounded(decompressed)
    except (EOFError, gzip.BadGzipFile, zlib.error) as error:
        raise OSError("the compressed answer broke off or is damaged") from error


def _read_bounded(source: io.BufferedIOBase) -> bytearray:
    content = bytearray()
    while part := source.read1(READ_BYTES):
        content += part
        if len(content) > ANSWER_BYTES_MAX:
            raise OSError("the answer is too long")
    return content


def _read_lines(response: http.client.HTTPResponse, sock: socket.socket) -> Iterator[str]:
    """The whole lines, without their ends. `response.readline` is several times slower for a line of megabytes."""
    line = bytearray()
    while True:
        with _interruptible(sock):
            part = response.read1(READ_BYTES)
        if not part:
            return
        for piece in io.BytesIO(part):
            line += piece
            if len(line) > ANSWER_BYTES_MAX:
                raise UnreadableEventError("a line is too long")
            if piece.endswith(b"\n"):
                yield _take_text(line)


def _take_text(line: bytearray) -> str:
    """Empties the buffer, so that a large event is not kept twice."""
    while line.endswith((b"\r", b"\n")):
        line.pop()
    try:
        text = line.decode()
    except UnicodeDecodeError:
        raise UnreadableEventError("a line is not UTF-8") from None
    line.clear()
    return text


class Node:
    """Sends requests to one node. Many threads can share it, and it uses connections again. It
    follows no redirect."""

    def __init__(self, url: str, *, token: str | None = None, allow_http: bool = False) -> None:
        self._idle: list[http.client.HTTPConnection] = []
        self._process = os.getpid()
        self._parts, login = _split_login(url)
        self._secrets = headers_for(login, token)
        if self._secrets and not allow_http:
            check_plain_http(self._parts)
        self.url = self._parts.geturl()
        self._ca_file = os.environ.get("TINTYPE_CA_FILE")
        self._tls = _tls_context(self._ca_file) if self._parts.scheme == "https" else None

    def close(self) -> None:
        """Closes the idle connections."""
        with suppress(IndexError):
            while True:
                self._idle.pop().close()

    __del__ = close

    def get(self, path: str, seconds: float = REQUEST_SECONDS) -> dict[str, Any]:
        """Returns the decoded answer. Raises `Error` if the request fails."""
        status, document = self.request(path, seconds=seconds)
        if status >= 300 or not isinstance(document, dict):
            raise error_from(document, status)
        return document

    def request(self, path: str, body: bytes | None = None, seconds: float = REQUEST_SECONDS) -> tuple[int, Any]:
        """Returns the HTTP status and the decoded answer. Posts the `body`, if there is one.

        The node may be silent for `seconds`. A large request or answer takes as long as it needs at 8 kB/s or more.

        Raises `UnreachableError` if there is no answer. The node may have received the request all the same.
        """
        timed_out = _timed_out.get()
        if timed_out and self in timed_out:
            raise self._unreachable(TimeoutError("timed out"))
        connection = self._idle_connection()
        is_reused = connection.sock is not None
        try:
            try:
                response, sock = self._send(connection, path, body, seconds)
            except ConnectionError, ssl.SSLEOFError:
                if not is_reused:
                    raise
                # The node closed the connection while it was idle. This opens it again.
                connection.close()
                response, sock = self._send(connection, path, body, seconds)
            with response, _interruptible(sock):
                content = _read_body(response)
        except BaseException as error:
            connection.close()
            if not isinstance(error, OSError | http.client.HTTPException):
                raise
            if timed_out is not None and isinstance(error, TimeoutError) and seconds >= REQUEST_SECONDS:
                timed_out.add(self)
            raise self._unreachable(error) from error
        if len(self._idle) < IDLE_CONNECTIONS_MAX:
            self._idle.append(connection)
        else:
            connection.close()
        return response.status, self._decoded(content, response)

    def lines(self, path: str, seconds: float) -> Iterator[str]:
        """The whole lines of an answer that does not end by itself. Raises `UnreachableError` after so many seconds
        without a line."""
        connection = self._new_connection()
        try:
            response, sock = self._send(connection, path, None, seconds, is_stream=True)
            with response:
                if response.status != 200:
                    with _interruptible(sock):
                        content = _read_body(response)
                    raise error_from(self._decoded(content, response), response.status)
                yield from _read_lines(response, sock)
        except (OSError, http.client.HTTPException) as error:
            raise self._unreachable(error) from error
        finally:
            connection.close()

    def _idle_connection(self) -> http.client.HTTPConnection:
        # After a fork, parent and child would read each other's answers. Some servers fork without Python's hooks.
        if self._process != os.getpid():
            inherited = self._idle
            self._idle = []
            self._process = os.getpid()
            for connection in inherited:
                connection.close()
        try:
            return self._idle.pop()
        except IndexError:
            return self._new_connection()

    def _new_connection(self) -> http.client.HTTPConnection:
        """A connection that is not open yet."""
        host, port = str(self._parts.hostname), self._parts.port
        # Without a port, `http.client` takes the end of an IPv6 address for one.
        if self._parts.scheme == "https":
            port = port or http.client.HTTPS_PORT
            return http.client.HTTPSConnection(host, port, timeout=CONNECT_SECONDS, context=self._tls)
        return http.client.HTTPConnection(host, port or http.client.HTTP_PORT, timeout=CONNECT_SECONDS)

    def _send(
        self,
        connection: http.client.HTTPConnection,
        path: str,
        body: bytes | None,
        seconds: float,
        is_stream: bool = False,
    ) -> tuple[http.client.HTTPResponse, socket.socket]:
        """Also returns the socket, which the connection forgets if the response is its last."""
        if connection.sock is None:
            run_detached(connection.connect, connection.close)
        sock = connection.sock
        sock.settimeout(seconds)
        pace = Pace(sock, seconds)
        if not is_stream:
            connection.response_class = pace.response  # type: ignore[assignment]
        elif isinstance(seconds, StreamTimeout):
            connection.response_class = seconds.response  # type: ignore[assignment]
        target = self._parts.path.rstrip("/") + path
        # A proxy that compresses a stream would hold its events back.
        headers = {"Accept-Encoding": "identity" if is_stream else "gzip", **self._secrets}
        with _interruptible(sock):
            if body is None:
                connection.request("GET", target, headers=headers)
            else:
                headers |= {"Content-Type": "application/octet-stream", "Content-Length": str(len(body))}
                connection.request("POST", target, pace.parts(body), headers)
            return connection.getresponse(), sock

    def _decoded(self, content: bytes | bytearray, response: http.client.HTTPResponse) -> Any:
        status, location = response.status, response.getheader("Location")
        if 300 <= status < 400 and location:
            help = "if you trust that address, use it as the node's URL"
            raise bad_answer(status, f"{self.url} redirects to {location}", help)
        try:
            document, is_json = json.loads(content), True
        except ValueError, RecursionError:
            document, is_json = None, False
        # Without a length, only the content shows that an answer has ended early.
        is_unframed = response.length is None and not response.chunked
        is_cut_short = not content and status not in (401, 413)
        if not is_json and is_unframed and (content.startswith((b"{", b"[")) or is_cut_short):
            raise self._unreachable(OSError(f"the answer broke off after the HTTP status {status}"))
        if status == 401 and not re.search(rb'"code": ?"unauthorized"', content):
            help = "put the right one into the node's URL, as https://USER:PASSWORD@HOST"
            raise RefusedError("unauthorized", f"the proxy at {self.url} asks for a password", help, {"proxy": True})
        if not is_json:
            if status == 413:
                help = "send less at once, or raise the limit (nginx: `client_max_body_size 8m`)"
                raise RefusedError("too_large", f"the request is too large for the proxy at {self.url}", help)
            message = f"{self.url} did not answer with JSON (HTTP status {status})"
            raise bad_answer(status, message, "check that this is the URL of a running node")
        return document

    def _unreachable(self, error: Exception) -> UnreachableError:
        reason = str(error) or type(error).__name__
        help = "check that the node is running and reachable"
        if isinstance(error, ssl.SSLCertVerificationError):
            authority = f"{self._ca_file} must contain its authority" if self._ca_file else SET_CA_FILE
            help = f"check the certificate's names and dates; {authority}"
        return UnreachableError("unreachable", f"cannot reach {self.url}: {reason}", help)
