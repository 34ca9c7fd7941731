"""Answers that break off or are compressed, events that cannot be read, and private certificate authorities."""

import gzip
import itertools
import os
import ssl
import subprocess
import tempfile
import tracemalloc
import unittest
from unittest import mock

from harness.program import TIMEOUT_SECONDS
from harness.proxy import HEAD, FakeNode, event, whole

from tests.fake_chain import GENESIS, FakeChain
from tests.test_closing import FOR_EVER, in_thread
from tests.test_events import block_event, chain_answer
from tintype import Client, Error, SecretKey, Sender, Transfer, UnreachableError, events, send_loop
from tintype.node import Node


class BrokenAnswers(unittest.TestCase):
    def test_a_read_that_breaks_off_at_any_byte_is_unreachable(self):
        chunked = b'HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n8\r\n{"a": 1}\r\n'
        refusal = whole({"error": {"code": "not_found"}}, 404)
        answers = (whole({"a": 1}), HEAD + b'{"a": 1}', chunked, refusal)
        server = self.enterContext(FakeNode())
        for answer in answers:
            for end in range(len(answer)):
                server.answer = lambda *_, part=answer[:end]: part
                with self.subTest(answer[:end]), self.assertRaises(UnreachableError):
                    Node(server.url).get("/")

    def test_a_sender_pays_once_if_each_answer_breaks_off_at_first(self):
        chain, seen = FakeChain(key := SecretKey.create(), seed=0, fault_rate=0), set()

        def answer(path, body):
            status, document = chain.nodes[0].request(path, body)
            is_first, _ = path not in seen, seen.add(path)
            return whole(document, status)[: -5 if is_first else None]

        del chain.nodes[1:]
        payment, server = Transfer(SecretKey.create().address, 5), self.enterContext(FakeNode(answer))
        with Client(server.url, trust=GENESIS) as client, mock.patch.object(send_loop, "PAUSE_SECONDS", 0):
            self.assertTrue(Sender(client, key).send(payment).verified)
        self.assertEqual(chain.operations(), [payment])

    def test_a_node_cannot_call_a_result_repeated(self):
        chain = FakeChain(key := SecretKey.create(), seed=0, fault_rate=0)
        del chain.nodes[1:]
        submit = chain.nodes[0].submit
        chain.nodes[0].submit = lambda one: submit(one) | {"repeated": True, "first": {"id": "ab" * 32, "height": 1}}
        client = Client("http://unused", trust=GENESIS)
        client.nodes = chain.nodes
        sent = Sender(client, key).transfer(key.address, 5)
        self.assertEqual((sent.repeated, client.transaction(sent.id).repeated), (False, False))


def gzipped(body, status=200):
    """The answers with this compressed body: with a length, in a chunk, and ended by the connection."""
    head = b"HTTP/1.1 %d X\r\nConnection: close\r\nContent-Encoding: gzip\r\n" % status
    return (
        head + b"Content-Length: %d\r\n\r\n%s" % (len(body), body),
        head + b"Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n" % (len(body), body),
        head + b"\r\n" + body,
    )


class CompressedAnswers(unittest.TestCase):
    def setUp(self):
        self.server = self.enterContext(FakeNode())

    def request(self, answer, body=None):
        self.server.answer = lambda *_: answer
        return Node(self.server.url).request("/", body)

    def test_gzip_is_requested_and_read(self):
        for status, body in ((200, None), (200, b"posted"), (404, None)):
            for answer in gzipped(gzip.compress(b'{"a": 1}'), status):
                self.assertEqual(self.request(answer, body), (status, {"a": 1}))
                self.assertEqual(self.server.requests[-1].headers["accept-encoding"], "gzip")

    def test_a_stream_does_not_request_it(self):
        self.server.answer = lambda *_: HEAD + b": alive\n"
        self.assertEqual(list(Node(self.server.url).lines("/", TIMEOUT_SECONDS)), [": alive"])
        self.assertEqual(self.server.requests[-1].headers["accept-encoding"], "identity")

    @mock.patch("tintype.node.ANSWER_BYTES_MAX", 100_000)
    def test_the_limit_applies_after_decompression(self):
        longest, too_long, huge = (gzipped(gzip.compress(b"7".ljust(size)))[0] for size in (100_000, 100_001, 20 << 20))
        self.assertEqual(self.request(longest), (200, 7))
        self.assertRaisesRegex(UnreachableError, "too long", self.request, too_long)
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        self.assertRaisesRegex(UnreachableError, "too long", self.request, huge)
        self.assertLess(tracemalloc.get_traced_memory()[1], 2 << 20)

    def test_a_body_that_breaks_off_or_is_damaged_is_lost(self):
        body = gzip.compress(b'{"a": 1}')
        damaged = (body[:10] + b"\xff" + body[11:], body[:-8] + bytes(4) + body[-4:])
        for part in (*(body[:end] for end in range(1, len(body))), *damaged):
            for answer in gzipped(part):
                with self.subTest(answer):
                    self.assertRaises(UnreachableError, self.request, answer)
        self.assertRaises(UnreachableError, self.request, gzipped(b"")[-1])


@mock.patch.object(events, "RECONNECT_PAUSE_SECONDS", 0)
class Streams(unittest.TestCase):
    def node(self, *answers):
        """Gives these answers to the requests for events, and repeats the last."""
        streams = itertools.chain(answers, itertools.repeat(answers[-1]))
        return self.enterContext(FakeNode(lambda path, _: chain_answer(path) or next(streams))).url

    def first(self, *urls):
        with Client(*urls) as client:
            return next(client.events(start=1))

    def test_a_stream_that_breaks_off_at_any_byte_goes_on(self):
        answer = HEAD + event(block_event(1) | {"note": "é", "round": 7})
        refusal = whole({"error": {"code": "unauthorized"}}, 401)[:-20]
        parts = [answer[:end] for end in (*range(60), *range(len(answer) - 12, len(answer)))]
        self.assertEqual(self.first(self.node(refusal, *parts, HEAD + event(block_event(1)))).round, 0)

    def test_only_a_line_feed_ends_a_line(self):
        noted = event(block_event(1) | {"memo": "a\u2028b\u2029c\x85d"})
        for answer in (noted, noted.replace(b"\n", b"\r\n")):
            self.assertEqual(self.first(self.node(HEAD + b"id: 7\n\n" + event({"event": "new"}) + answer)).height, 1)

    @mock.patch.multiple("tintype.node", READ_BYTES=3, ANSWER_BYTES_MAX=12)
    def test_a_line_may_span_reads_and_has_a_limit(self):
        def lines(text):
            return list(Node(self.node(HEAD + text.encode())).lines("/", TIMEOUT_SECONDS))

        self.assertEqual(lines("ééé\r\n\n\na\n12345678901\ncut"), ["ééé", "", "", "a", "12345678901"])
        for too_long in ("123456789012\n", "1234567890123"):
            self.assertRaisesRegex(Error, "too long", lines, too_long)

    def test_an_unreadable_event_is_an_error_also_after_a_comment(self):
        wrong_field = event(block_event(1) | {"height": "one"})
        for data in (b"data: {\n\n", b"data: []\n\n", b"data: {}\n\n", b"data:\n\n", b'data: "\xff"\n\n', wrong_field):
            with self.subTest(data[:20]):
                broken = self.node(HEAD + b": alive\n\n" + data + event(block_event(2)))
                self.assertRaisesRegex(Error, r"unreadable event.*\(bad_answer\)", self.first, broken)
                self.assertRaisesRegex(Error, "bad_answer", self.first, broken, broken)
                self.assertEqual(self.first(broken, self.node(HEAD + event(block_event(1)))).height, 1)

    def test_an_unreadable_event_is_an_error_while_another_node_is_down(self):
        broken, down = self.node(HEAD + b": alive\n\ndata: {\n\n"), self.node(b"")
        with mock.patch.object(events, "RECONNECT_SECONDS", 0.2):
            self.assertRaisesRegex(Error, "bad_answer", self.first, broken, down)

    def test_the_error_page_of_a_proxy_is_waited_out(self):
        page = b"HTTP/1.1 404 Not Found\r\nContent-Length: 4\r\n\r\ngone"
        self.assertEqual(self.first(self.node(page, HEAD + event(block_event(1)))).height, 1)


class PrivateAuthority(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.certify("ca")

    def certify(self, name, *options):
        key = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key"
        words = [*f"openssl req -x509 {key} -subj /CN={name} -out {name}.pem".split(), *options]
        subprocess.run(words, cwd=self.folder, check=True, capture_output=True)

    def issue(self, name, issuer="ca", address="127.0.0.1"):
        extensions = f"-addext subjectAltName=IP:{address} -addext basicConstraints=CA:FALSE"
        self.certify(name, *f"-CA {issuer}.pem -CAkey {issuer}.key {extensions}".split())

    def serve(self, *chain, ca_file="ca.pem"):
        with open(f"{self.folder}/chain.pem", "w") as file:
            subprocess.run(["cat", *(f"{name}.pem" for name in chain)], cwd=self.folder, stdout=file, check=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(file.name, f"{self.folder}/{chain[0]}.key")
        server = FakeNode(lambda *_: whole({"a": 1}))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        with mock.patch.dict(os.environ, TINTYPE_CA_FILE=ca_file and f"{self.folder}/{ca_file}"):
            return self.enterContext(server), Client(f"https://{server.address}")

    def get(self, *chain, **options):
        return self.serve(*chain, **options)[1].nodes[0].get("/")

    def test_closing_ends_an_encrypted_read(self):
        self.issue("node")
        server, client = self.serve("node")
        server.answer = lambda *_: None
        read = in_thread(lambda: client.ask(lambda node: node.get("/", FOR_EVER)))
        server.held()
        client.close()
        self.assertEqual(read.exception(TIMEOUT_SECONDS).code, "closed")

    def test_an_authority_from_plain_openssl_is_accepted(self):
        self.issue("node")
        self.assertEqual(self.get("node"), {"a": 1})
        self.assertRaisesRegex(UnreachableError, "set TINTYPE_CA_FILE", self.get, "node", ca_file="")

    def test_chains_and_names_are_still_verified(self):
        self.certify("other")
        self.issue("node")
        self.issue("foreign", issuer="other")
        self.issue("misnamed", address="127.0.0.2")
        self.issue("forged", issuer="node")
        for chain in (["foreign"], ["misnamed"], ["forged", "node"]):
            with self.subTest(chain), self.assertRaisesRegex(UnreachableError, "VERIFY_FAILED") as raised:
                self.get(*chain)
            self.assertRegex(raised.exception.help, r"dates; \S+ca.pem must contain its authority$")
