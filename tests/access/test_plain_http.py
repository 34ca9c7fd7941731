"""No token or password crosses the network in clear, and a node's own folder needs no token at all."""

import re
import sys
import unittest
from contextlib import ExitStack
from dataclasses import replace

from harness.hosts import network
from harness.program import binary, eventually, text_of
from harness.scene import hurry

# Prints a line for each connection to port 8000.
SINK = """
import socket
server = socket.create_server(("", 8000))
print("listening", flush=True)
while True:
    server.accept()[0].close()
    print("connected", flush=True)
"""


def with_variables(program, **variables):
    return replace(program, enter=lambda words: program.enter(["env", *map("=".join, variables.items()), *words]))


class PlainHttp(unittest.TestCase):
    """A private chain on `paris`, whose API listens on that host's address only."""

    @classmethod
    def setUpClass(cls):
        with ExitStack() as stack:
            cls.paris_host, cls.desk_host = stack.enter_context(network(["paris", "desk"]))
            cls.paris, cls.desk = (host.program(binary()) for host in (cls.paris_host, cls.desk_host))
            cls.processes = {}
            cls.url = cls.start(cls.paris_host.address, 26001, "node")
            cls.addClassCleanup(stack.pop_all().close)

    @classmethod
    def start(cls, address, port, folder):
        paris = cls.paris
        # Without discovery, commands sign no requests with the node's key.
        paris(f"init --dir {folder} --http {address}:{port} --listen 127.0.0.1:{port - 1} --no-discovery")
        paris(f"genesis {folder}/ --private --out {folder}.json")
        paris.write(f"{folder}/genesis.json", paris.read(f"{folder}.json"))
        hurry(paris, folder)
        cls.processes[folder] = paris.spawn(f"node --dir {folder}", f"{folder}.log")
        eventually("it has a block", lambda: paris(f"query block 1 --dir {folder}"))
        return f"http://{cls.paris_host.address}:{port}"

    def new_token(self, name):
        token = self.paris(f"token add {name} --scope send --dir node")["token"]
        (self.desk.folder / f"{name}.token").write_text(token)
        return token

    def assert_refused(self, program, line):
        error = program(line, 2)["error"]
        self.assertEqual(error["code"], "plain_http", line)
        self.assertRegex(error["help"], "https://.*--allow-http")
        self.assertNotRegex(str(error), "tttok_|secret")

    def test_commands_fail_before_they_connect(self):
        desk, sink = self.desk, f"{self.paris_host.address}:8000"
        log = self.paris.folder / "sink.log"
        self.paris_host.spawn([sys.executable, "-c", SINK], log="sink")
        eventually("the sink listens", log.read_text)
        with_token = with_variables(desk, TINTYPE_TOKEN=self.new_token("unsent"))
        for command in ("status", "query block 1", "events", "bench", "backup b", "mirror m.sqlite", "verify roots"):
            self.assert_refused(with_token, f"{command} --node {sink}")
            self.assert_refused(desk, f"{command} --node http://me:secret@paris:8000")
        self.assert_refused(with_token, f"restore http://{sink} --dir new")
        self.assert_refused(with_token, f"remote add sink {sink} --dir none")
        self.assert_refused(desk, f"remote add sink {sink} --token-file unsent.token --dir none")
        self.assert_refused(desk, f"remote add sink http://me:secret@{sink} --dir none")
        self.assert_refused(desk, f"snapshot take --local --node {sink} --token-file unsent.token")
        self.assert_refused(with_variables(with_token, TINTYPE_ALLOW_HTTP="0"), f"status {sink}")
        self.assert_refused(with_variables(with_token, HTTP_PROXY=f"http://{sink}"), f"status {self.url}")
        self.assertFalse((desk.folder / "none").exists())
        self.assertEqual(log.read_text(), "listening\n")
        with_token(f"status {sink} --allow-http", 5)
        eventually("the sink sees an allowed request", lambda: "connected" in log.read_text())

    def test_the_option_and_the_variable_allow_it(self):
        refused = self.desk(f"query block 1 --node {self.url} --unverified", 3)["error"]
        self.assertRegex(refused["help"], "TINTYPE_TOKEN.*--allow-http")
        with_token = with_variables(self.desk, TINTYPE_TOKEN=self.new_token("allowed"))
        with_token(f"status {self.url} --allow-http")
        with_variables(with_token, TINTYPE_ALLOW_HTTP="1")(f"status {self.url}")

    def test_a_stored_remote_keeps_working_and_the_advice_for_a_new_token_works(self):
        desk = self.desk
        self.new_token("lost")
        desk(f"remote add paris {self.url} --token-file lost.token --allow-http --dir office")
        self.assertTrue(desk("query validators --dir office")["verified"])
        desk(f"remote add paris {self.url} --dir office")
        self.paris("token remove lost --dir node")
        self.new_token("new")
        self.assert_refused(desk, f"remote add paris {self.url} --token-file new.token --dir office")
        refused = desk("status --dir office", 5)
        self.assertIn("--allow-http", refused["remedies"][0]["command"])
        advice = re.search("`tintype (remote add .*?)`", refused["error"]["help"])[1]
        text_of(desk, advice.replace("FILE", "new.token"))
        desk("status --dir office")

    def test_a_remote_keeps_its_token_when_its_node_starts_to_serve_tls(self):
        paris, host = self.paris, self.paris_host
        url = self.start(host.address, 26005, "later")
        (self.desk.folder / "later.token").write_text(paris("token add desk --scope read --dir later")["token"])
        self.desk(f"remote add paris {url} --token-file later.token --allow-http --dir moved")
        secure = url.replace("http:", "https:")
        self.desk(f"remote add paris {secure} --dir moved", 5)
        host.stop(self.processes["later"])
        names = f"-subj /CN=paris -addext subjectAltName=IP:{host.address}"
        key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout later/tls.key"
        host.run(f"openssl req -x509 {key} {names} -out later/tls.pem".split())
        paris.configure("later", "[http]", '[http]\ntls_certificate = "tls.pem"\ntls_key = "tls.key"')
        paris.spawn("node --dir later", "later.log")
        eventually("its folder needs no CA", lambda: paris("query block 1 --dir later"))

        self.assertIn(secure, self.desk(f"query block 1 --node {url} --unverified", 3)["error"]["help"])
        refused = self.desk("status --dir moved", 5)
        self.assertIn(secure, refused["remedies"][0]["action"])
        advice = re.search("`tintype (remote add .*?)`", refused["error"]["help"])[1]
        desk = with_variables(self.desk, TINTYPE_CA_FILE=str(paris.folder / "later/tls.pem"))
        text_of(desk, advice)
        self.assertTrue(desk("query validators --dir moved")["verified"])
        self.assertEqual(list(desk.read("moved/credentials.json")), [secure])

    def test_the_folder_of_a_node_needs_no_token_at_any_of_its_addresses(self):
        everywhere = self.start("0.0.0.0", 26003, "all")
        urls = {"node": [self.url], "all": [everywhere, "127.0.0.1:26003", "localhost:26003"]}
        # Nothing listens there.
        paris = with_variables(self.paris, HTTP_PROXY=f"http://{self.desk_host.address}:1")
        for folder, own in urls.items():
            for url in own:
                self.assertTrue(paris(f"query validators --node {url} --dir {folder}")["verified"])
        other = self.paris(f"query validators --node {everywhere} --dir node", 3)
        self.assertEqual(other["error"]["code"], "unauthorized")
        # The same port on another host is another node.
        self.paris(f"query validators --node {self.desk_host.address}:26003 --dir all", 5)
