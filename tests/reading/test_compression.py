"""Large answers to other hosts are compressed, and the Rust client is as strict with them as with plain ones."""

import gzip
import json
import unittest
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager

from harness.hosts import Host, curl, network
from harness.program import binary, eventually, request
from harness.proxy import FakeNode
from harness.scene import Scene

RECORDS = 2000
PAGE = "/v1/spaces/generated/records?limit=1000"
GZIP = "Accept-Encoding: gzip"


class BetweenHosts(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        with ExitStack() as stack:
            cls.paris, cls.desk = stack.enter_context(network(["paris", "desk"]))
            program = cls.paris.program(binary())
            program("init --dir node --http [::]:26001 --listen 127.0.0.1:26000 --no-discovery")
            program(f"genesis node/ --open --entries {RECORDS} --out node/genesis.json")
            cls.desk.program(binary()).write("genesis.json", program.read("node/genesis.json"))
            program.spawn("node --dir node", "node.log")
            eventually("it has a block", lambda: program("query block 1 --dir node"))
            cls.url = f"http://{cls.paris.address}:26001"
            cls.addClassCleanup(stack.pop_all().close)

    def get(self, host: Host, url: str, *headers: str) -> tuple[dict[str, list[str]], bytes]:
        """The headers and the undecoded body of an answer."""
        options = (word for header in headers for word in ("--header", header))
        head = host.run([*curl(None, None), *options, "--output", "body", "--write-out", "%{header_json}", url])
        return json.loads(head), (host.folder / "body").read_bytes()

    def is_compressed(self, host: Host, url: str, *headers: str) -> bool:
        return self.get(host, url, *headers)[0].get("content-encoding") == ["gzip"]

    def test_a_large_answer_is_compressed_on_request(self) -> None:
        plain_head, plain = self.get(self.desk, self.url + PAGE)
        head, body = self.get(self.desk, self.url + PAGE, GZIP)
        self.assertEqual(json.loads(gzip.decompress(body))["records"], json.loads(plain)["records"])
        self.assertEqual((head["content-encoding"], head["content-length"]), (["gzip"], [str(len(body))]))
        for found in (head, plain_head):
            self.assertEqual(sorted(found["vary"]), ["accept-encoding", "origin"])
        for accepted, is_compressed in {"br, GZIP;q=0.5": True, "gzip;q=0.0": False, "identity": False}.items():
            found = self.is_compressed(self.desk, self.url + PAGE, f"Accept-Encoding: {accepted}")
            self.assertEqual(found, is_compressed, accepted)
        self.assertTrue(self.is_compressed(self.desk, f"{self.url}/metrics", GZIP))

    def test_loopback_gets_plain_answers_unless_a_proxy_asks_for_another_host(self) -> None:
        for address in ("127.0.0.1", "[::1]"):
            url = f"http://{address}:26001{PAGE}"
            self.assertFalse(self.is_compressed(self.paris, url, GZIP))
            self.assertFalse(self.is_compressed(self.paris, url, GZIP, "X-Forwarded-For: 127.0.0.1"))
            self.assertTrue(self.is_compressed(self.paris, url, GZIP, f"X-Forwarded-For: {self.desk.address}"))

    def test_other_answers_stay_plain_and_nothing_is_compressed_twice(self) -> None:
        self.assertFalse(self.is_compressed(self.desk, f"{self.url}/v1/status", GZIP))
        post = [*curl(None, None), "--header", GZIP, "--json", json.dumps(["00"] * 500)]
        self.assertEqual(len(json.loads(self.desk.run([*post, f"{self.url}/v1/transactions"]))), 500)
        script = f"{self.url}/client/index.js"
        self.assertEqual(gzip.decompress(self.get(self.desk, script, GZIP)[1]), self.get(self.desk, script)[1])
        stream = [*curl(None, None), "--no-buffer", "--header", GZIP, f"{self.url}/v1/events?from=1"]
        self.addCleanup(self.desk.stop, self.desk.spawn(stream, log="events"))
        eventually("an event arrives", lambda: b"data: {" in (self.desk.folder / "events.log").read_bytes())

    def test_a_command_reads_a_space_in_far_fewer_bytes(self) -> None:
        _, page = self.get(self.desk, f"{self.url}{PAGE}&proof=true")
        self.desk.downlink.limit(None)
        before = self.desk.downlink.sent_bytes()
        answer = self.desk.program(binary())(f"query space generated --all --dir . --node {self.url}")
        self.assertEqual((len(answer["records"]), answer["verified"], answer["complete"]), (RECORDS, True, True))
        self.assertLess(self.desk.downlink.sent_bytes() - before, len(page) * (RECORDS // 1000) * 0.4)


class DamagedBodies(Scene):
    @classmethod
    def prepare(cls) -> None:
        cls.program.start_testnet("--validators 1 --entries 10 --dir net")

    @contextmanager
    def command(self, encode: Callable[[bytes], bytes]) -> Iterator[str]:
        """Yields a query through a proxy whose pages of records have the body that `encode` makes, and no length."""
        node = self.program.url("net/node0")

        def answer(path: str, _: bytes | None) -> bytes:
            status, text = request(node + path)
            body = encode(text.encode()) if "/records" in path else gzip.compress(text.encode())
            return b"HTTP/1.0 %d X\r\nContent-Encoding: gzip\r\n\r\n%s" % (status, body)

        with FakeNode(answer) as fake:
            yield f"query space generated --all --dir net --node {fake.url}"

    def test_a_body_that_breaks_off_is_asked_for_once_more(self) -> None:
        # Before the header, within it, within the data, before the checksum and within the length.
        for end in (0, 4, 200, -8, -1):
            ends = iter([end, None, end, end])
            with self.command(lambda body, ends=ends: gzip.compress(body)[: next(ends)]) as line:
                self.assertEqual(len(self.program(line)["records"]), 10, end)
                self.assert_fails(line, 5, "unreachable")

    def test_a_wrong_checksum_is_no_answer(self) -> None:
        with self.command(lambda body: gzip.compress(body)[:-8] + bytes(8)) as line:
            self.assert_fails(line, 5, "unreachable")

    def test_the_limit_applies_after_decompression(self) -> None:
        with self.command(lambda body: gzip.compress(body + b" " * (64 << 20), 1)) as line:
            self.assertIn(f"limit: {64 << 20}", self.program(line, 5)["error"]["message"])


if __name__ == "__main__":
    unittest.main()
