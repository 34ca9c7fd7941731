"""The command line, the clients and the explorer work through nginx with TLS and a path prefix."""

import http.client
import json
import os
import re
import ssl
import subprocess
import unittest
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path
from unittest import mock
from urllib.parse import urljoin, urlsplit

import forward_proxy
import nginx
from harness.program import TIMEOUT_SECONDS, binary, eventually, sandbox

import tintype
from tintype.node import Node


class BehindNginx(unittest.TestCase):
    """`documented` has the manual's settings, and `bare` only `proxy_pass`."""

    @classmethod
    def setUpClass(cls):
        stack = ExitStack()
        cls.addClassCleanup(stack.close)
        program = cls.program = stack.enter_context(sandbox(binary()))
        program.start_testnet("--validators 1")
        program("tx space create notes --writer alice --writer bob --writer carol")
        node = cls.node = program.url("testnet/node0")
        folder, port = nginx.folder_of(program), program.reserve_ports()
        cls.plain = f"http://localhost:{port}"
        bare = f"location /bare/ {{ proxy_pass {node}/; }}"
        moves = {"away": f"http://127.0.0.1:{port}/bare", "down": f"{cls.plain}/bare", "here": "/bare"}
        locations = bare + "".join(f"rewrite ^/{old}/(.*) {new}/$1 redirect;" for old, new in moves.items())
        (folder / "users").write_text("me:{PLAIN}secret\n")
        locations += f"location /locked/ {{ auth_basic node; auth_basic_user_file users; proxy_pass {node}/; }}"
        servers = f"server {{ listen 127.0.0.1:{port}; {locations} }}"
        cls.others = {}
        for name, issuer, days in (("expired", "ca", 0), ("own", None, 2), ("own-expired", None, 0)):
            port += 1
            pem = nginx.certificate(folder, name, issuer, days)
            files = f"ssl_certificate {pem}; ssl_certificate_key {pem.with_suffix('.key')};"
            servers += f"server {{ listen 127.0.0.1:{port} ssl; {files} {bare} }}"
            cls.others[name] = f"--node https://localhost:{port}/bare --ca-file nginx/{issuer or name}.pem"
        cls.nginx = nginx.start(program, node, locations, servers)
        cls.origin = f"https://localhost:{cls.nginx.port}"
        cls.documented, cls.bare = cls.nginx.url, f"{cls.origin}/bare"
        cls.trusting = cls.with_variables(TINTYPE_CA_FILE=str(cls.nginx.ca_file))
        cls.redirecting = [f"{cls.plain}/away", f"{cls.origin}/down", f"{cls.origin}/here"]

    @classmethod
    def with_variables(cls, **variables):
        return replace(cls.program, env=cls.program.env | variables)

    def open(self, url, body=None, **headers):
        context = ssl.create_default_context(cafile=self.nginx.ca_file)
        connection = http.client.HTTPSConnection("localhost", self.nginx.port, context=context, timeout=TIMEOUT_SECONDS)
        self.addCleanup(connection.close)
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request("GET" if body is None else "POST", url.removeprefix(self.origin), body, headers)
        return connection.getresponse()

    def test_commands_send_and_read_keys_with_slashes(self):
        for url, key in ((self.bare, "draft/1 ?%+"), (self.documented, "/a//b/../transactions")):
            self.trusting(f"tx put notes '{key}' hello --node {url}")
            record = self.trusting(f"query record notes '{key}' --node {url}/")
            self.assertEqual((record["value"], record["verified"]), ("hello", True))

    def test_snapshots_and_forks_come_through(self):
        through = f"--node {self.bare} --ca-file {self.nginx.ca_file}"
        height = self.program(f"snapshot take {through}")["height"]
        self.program(f"snapshot export {height} state.tintype {through}")
        self.program("snapshot verify state.tintype")
        self.trusting.start_testnet(f"--validators 1 --fork {self.bare} --dir fork")
        self.assertEqual(self.program("query space notes --dir fork")["space"], "notes")
        self.program("testnet down --dir fork")

    def test_a_stream_begins_before_its_first_event(self):
        # If nginx buffered, it would take hours of comments to fill its buffer.
        with closing(self.open(f"{self.bare}/v1/events?space=silent")) as stream:
            self.assertEqual(stream.readline(), b": open\n")
        events = self.trusting.spawn(f"events --space notes --from 1 --node {self.bare}")
        self.assertEqual(json.loads(events.stdout.readline())["details"][0]["outcome"], "applied")
        events.terminate()

    def test_a_bad_certificate_is_explained(self):
        def assert_refused(line, why, advice):
            def refusal():
                error = self.program(line, 5)["error"]
                self.assertEqual(error["code"], "bad_certificate")
                self.assertIn(why, error["message"])
                return error

            # A certificate for zero days expires within a second.
            error = eventually("it has expired", refusal) if why == "expired" else refusal()
            self.assertIn(advice, error["help"])

        read = "query block latest"
        by_address = ("//localhost", "//127.0.0.1")
        private = f"--node {self.bare} --ca-file {self.nginx.ca_file}"
        for command in (read, "tx transfer alice bob 1", "events --from 1", "bench"):
            assert_refused(f"{command} --node {self.bare}", "trusted authority", "--ca-file")
        self.program(f"{read} {self.others['own']}")
        assert_refused(f"{read} {self.others['own'].split(' --ca-file')[0]}", "trusted authority", "--ca-file")
        for options in (private, self.others["own"]):
            assert_refused(f"{read} {options.replace(*by_address)}", "not valid for name", "subjectAltName")
        for name in ("expired", "own-expired"):
            assert_refused(f"{read} {self.others[name]}", "expired", "renew")

    def test_the_authorities_of_the_system_count(self):
        self.with_variables(SSL_CERT_FILE=str(self.nginx.ca_file))(f"query block latest --node {self.bare}")

    def test_wrong_schemes_and_files_are_explained(self):
        error = self.trusting(f"query block latest --node {self.node.replace('http:', 'https:')}", 5)["error"]
        self.assertIn("http://", error["help"])
        error = self.program(f"query block latest --node {self.bare} --ca-file nginx/ca.key", 2)["error"]
        self.assertIn("no certificate", error["message"])
        for command in ("backup", "snapshot verify"):
            self.assertIn("--node", self.trusting(f"{command} {self.bare}", 2)["error"]["help"])

    def test_a_password_in_the_url_reaches_the_proxy(self):
        self.assertIn("password", self.trusting(f"query block latest --node {self.origin}/locked", 1)["error"]["help"])
        self.trusting(f"query block latest --node https://me:secret@localhost:{self.nginx.port}/locked")

    def test_redirects_stay_on_the_host_and_keep_tls(self):
        *refused, followed = self.redirecting
        for url in refused:
            self.assertIn("redirects to", self.trusting(f"query block latest --node {url}", 1)["error"]["message"])
        self.trusting(f"query block latest --node {followed}")

    def test_the_proxy_variables_apply_except_on_loopback(self):
        proxy, methods = forward_proxy.start(self.program)
        behind = self.with_variables(https_proxy=proxy, HTTP_PROXY=proxy, TINTYPE_CA_FILE=str(self.nginx.ca_file))
        behind("query block latest")
        behind(f"query block latest --node {self.bare}")
        self.assertEqual(methods, [])
        behind(f"query block latest --node {self.bare.replace('localhost', 'node.test')}")
        self.assertEqual(set(methods), {"CONNECT"})
        methods.clear()
        behind(f"tx transfer alice bob 1 --node http://node.test:{urlsplit(self.node).port}")
        self.assertEqual(set(methods), {"GET", "POST"})

    def test_the_python_client(self):
        trust = tintype.Genesis.load(self.program.folder / "testnet/genesis.json")
        with self.assertRaisesRegex(tintype.UnreachableError, "TINTYPE_CA_FILE"):
            Node(self.bare).get("/v1/status")
        with mock.patch.dict(os.environ, TINTYPE_CA_FILE=str(self.nginx.ca_file)):
            client = tintype.Client(self.bare, trust=trust)
            bare, documented, *redirecting = map(Node, (self.bare, self.documented, *self.redirecting))
        sender = tintype.Sender(client, tintype.SecretKey.load(self.program.folder / "testnet/keys/bob"))
        # More than nginx takes in one request.
        futures = [sender.submit(tintype.Put("notes", b"py/1", bytes([index]) * 60_000)) for index in range(24)]
        height = [future.result(TIMEOUT_SECONDS) for future in futures][0].height
        self.assertTrue(client.record("notes", b"py/1").verified)
        self.assertEqual(next(client.events(start=height)).height, height)
        for node in redirecting:
            with self.assertRaisesRegex(tintype.Error, "redirects to"):
                node.get("/v1/status")
        with self.assertRaisesRegex(tintype.RefusedError, "too_large"):
            bare.request("/v1/transactions", bytes(2 << 20))
        self.assertNotEqual(documented.request("/v1/transactions", bytes(2 << 20))[0], 413)

    def test_the_javascript_client(self):
        printed = subprocess.check_output(
            ["node", Path(__file__).with_name("client_behind_tls.mjs"), self.bare, *self.redirecting],
            cwd=self.program.folder,
            env=self.program.env | {"NODE_EXTRA_CA_CERTS": str(self.nginx.ca_file)},
            timeout=TIMEOUT_SECONDS,
        )
        result = json.loads(printed)
        self.assertTrue(result["verified"] and result["isEventRight"], result)
        self.assertEqual(["redirects to" in text for text in result["redirects"]], [True, True, False])
        self.assertEqual(result["redirects"][2], "followed")

    def test_only_the_own_page_and_the_token_have_rights(self):
        def status(origin, site):
            return self.open(f"{self.bare}/v1/status", Origin=origin, Sec_Fetch_Site=site).status

        self.assertEqual(status(self.origin, "same-origin"), 200)
        self.assertEqual(status("https://other.test", "cross-site"), 403)
        self.assertEqual(self.open(f"{self.bare}/v1/snapshots", b"").status, 401)

    def test_all_files_of_the_explorer_lie_under_the_prefix(self):
        self.assertEqual(self.open(self.documented).getheader("Location"), f"{self.documented}/")
        links = re.compile(r"""(?:\b(?:src|href)="|\b(?:from|import) ?\(?')([\w./-]+\.(?:js|css|svg))["']""")
        found = [f"{self.documented}/"]
        for url in found:
            self.assertTrue(url.startswith(f"{self.documented}/"), url)
            answer = self.open(url, Origin=self.origin, Sec_Fetch_Site="same-origin")
            self.assertEqual(answer.status, 200, url)
            found += {urljoin(url, link) for link in links.findall(answer.read().decode())} - set(found)
        self.assertTrue(any("/client/" in url for url in found), found)
