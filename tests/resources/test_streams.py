"""Event streams cost a node few threads, and little memory in the kernel if their clients stop reading."""

import os
import signal
import socket
import unittest
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

from harness.program import TIMEOUT_SECONDS, binary, sandbox

REQUEST = b"GET /v1/events?details=true HTTP/1.1\r\nhost: localhost\r\n\r\n"


class Streams(unittest.TestCase):
    def setUp(self):
        self.cleanup = ExitStack()
        self.addCleanup(self.cleanup.close)
        self.tintype = self.cleanup.enter_context(sandbox(binary()))
        (self.node,) = self.tintype.start_testnet("--validators 1")["nodes"]
        self.port = urlsplit(self.node["http"]).port

    def open_streams(self, count):
        """The node finds all requests at once."""
        os.kill(self.node["pid"], signal.SIGSTOP)
        try:
            streams = [socket.create_connection(("127.0.0.1", self.port), TIMEOUT_SECONDS) for _ in range(count)]
            for stream in streams:
                self.cleanup.enter_context(stream).sendall(REQUEST)
        finally:
            os.kill(self.node["pid"], signal.SIGCONT)
        for stream in streams:
            self.assertIn(b" 200 ", stream.recv(100))
        return streams

    def test_a_burst_of_streams_starts_few_threads(self):
        threads = Path(f"/proc/{self.node['pid']}/task")
        before = len(list(threads.iterdir()))
        self.open_streams(800)
        self.assertLess(len(list(threads.iterdir())), before + 20)

    def test_the_kernel_holds_little_for_a_client_that_does_not_read(self):
        [stream] = self.open_streams(1)
        self.tintype("tx space create notes")
        self.tintype.write("puts.json", [{"kind": "put", "space": "notes", "key": "key", "value": "x" * 60_000}])
        for _ in range(10):
            self.tintype("tx batch puts.json")
        sockets = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
        own = [fields for fields in sockets if int(fields[1].partition(":")[2], 16) == self.port]
        unsent = max(int(fields[4].partition(":")[0], 16) for fields in own)
        self.assertIn(unsent, range(1, 200_000))
        with stream.makefile("rb") as events:
            self.assertEqual(len(events.read(1_000_000)), 1_000_000, "the node had much more to send")
