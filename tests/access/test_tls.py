"""A node serves TLS itself, and what other hosts get from its API without TLS or a token."""

import json
import shutil
import unittest

from harness.hosts import network
from harness.program import binary, eventually


def make_certificate(run, name, names):
    """Writes NAME.pem and NAME.key as the manual does."""
    key = f"-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key"
    run(f"openssl req -x509 {key} -subj /CN={name} -addext subjectAltName={names} -out {name}.pem".split())


class Tls(unittest.TestCase):
    def hosts(self, genesis_option):
        """Two validators. The certificate of paris has its name, and that of rome its address."""
        paris, rome = hosts = self.enterContext(network(["paris", "rome"]))
        for host, names in ((paris, "DNS:paris"), (rome, f"IP:{rome.address}")):
            make_certificate(host.run, "tls", names)
            tls = "--tls-certificate tls.pem --tls-key tls.key"
            line = f"init --dir node --name {host.name} --http 0.0.0.0:26001 --peer {paris.address}:26000 {tls}"
            host.program(binary()).write("identity.json", host.program(binary())(line))
        shutil.copy(rome.folder / "identity.json", paris.folder / "rome.json")
        paris.program(binary())(f"genesis identity.json rome.json {genesis_option} --out genesis.json")
        authorities = "".join((host.folder / "tls.pem").read_text() for host in hosts)
        for host in hosts:
            shutil.copy(paris.folder / "genesis.json", host.folder / "node")
            (host.folder / "ca.pem").write_text(authorities)
        self.nodes = [host.spawn([binary(), "node", "--dir", "node"]) for host in hosts]
        for host in hosts:
            eventually("the node runs", (host.folder / "node/run.json").exists)
            host.program(binary())("status --wait 60 --dir node --ca-file ca.pem")
        return hosts

    def test_other_hosts_need_tls_and_a_renewal_needs_no_restart(self):
        paris, rome = self.hosts("--private")
        program = paris.program(binary())
        token = program.token("node")

        def announced():
            return {one["name"]: one["http"] for one in json.loads(paris.get(f"{local}/v1/nodes", token)[1])["nodes"]}

        local, expected = "http://127.0.0.1:26001", {"paris": "https://paris:26001"}
        eventually("both are announced", lambda: announced() == expected | {"rome": f"https://{rome.address}:26001"})
        eventually("it is shown", lambda: program("status paris --dir node")["nodes"][0]["http"] == expected["paris"])
        self.assertIn("height", program("query validators --node rome --dir node --ca-file ca.pem"))
        self.assertEqual(paris.get(f"http://{paris.address}:26001/v1/status", token)[0], 200)
        self.assertEqual(paris.get(f"{local}/v1/status")[0], 401)
        for path in ("v1/status", "", "metrics"):
            status, body = rome.get(f"http://paris:26001/{path}", token)
            self.assertEqual((status, json.loads(body)["error"]["code"]), (403, "tls_required"))
        # A restore elsewhere must notice the running chain, whether or not it trusts the certificate.
        (rome.folder / "token").write_text(token)
        desk = rome.program(binary())
        desk("remote add paris https://paris:26001 --token-file token --ca-file ca.pem --dir desk")
        desk("snapshot take --dir node --ca-file ca.pem")
        desk("snapshot export latest archive.tintype --dir node --ca-file ca.pem")
        for trust, why in (("", "not signed by a trusted"), ("--ca-file ca.pem", "can still commit")):
            line = f"restore archive.tintype --in-flight drop --genesis desk/genesis.json --dir new {trust}"
            refused = desk(line, 1)["error"]
            self.assertEqual((refused["code"], why in refused["message"]), ("node_running", True), refused)
        for probe in ("health", "ready", "caught-up"):
            self.assertEqual(rome.get(f"http://paris:26001/{probe}")[0], 200)

        def is_trusted(ca_file):
            words = ["curl", "--disable", "--fail", "--cacert", paris.folder / ca_file, "https://paris:26001/health"]
            return rome.attempt(words).returncode == 0

        def problems():
            return " ".join(json.loads(paris.get(f"{local}/v1/status", token)[1])["problems"])

        make_certificate(paris.run, "renewed", "DNS:paris")
        shutil.copy(paris.folder / "renewed.pem", paris.folder / "tls.pem")
        eventually("the half renewal is reported", lambda: "is not the key of the first certificate" in problems())
        self.assertEqual((is_trusted("ca.pem"), is_trusted("renewed.pem")), (True, False))
        shutil.copy(paris.folder / "renewed.key", paris.folder / "tls.key")
        eventually("the new certificate is served", lambda: is_trusted("renewed.pem") and "TLS" not in problems())
        self.assertFalse(is_trusted("ca.pem"))

        paris.run("openssl x509 -in renewed.pem -signkey renewed.key -days -1 -out tls.pem".split())
        eventually("the expired one is refused", lambda: "the new certificate has expired" in problems())
        self.assertTrue(is_trusted("renewed.pem"))
        paris.stop(self.nodes[0])
        paris.spawn([binary(), "node", "--dir", "node"])
        eventually("a start reports it", lambda: "its certificate has expired" in problems())

    def test_a_validator_that_has_lost_its_disk_returns_with_tokens_and_tls(self):
        paris, rome = self.hosts("--open")
        program = rome.program(binary())
        peers = json.loads(paris.get("http://127.0.0.1:26001/v1/peers")[1])["peers"]
        self.assertEqual([peer["address"] for peer in peers], [""])
        self.assertNotIn(rome.address, paris.get("http://127.0.0.1:26001/v1/nodes")[1])
        line = paris.program(binary())("invite --dir node")["invitation"]
        rome.stop(self.nodes[1])
        tls = "--tls-certificate tls.pem --tls-key tls.key"
        for folder, options, address, is_closed in (
            ("recalled", tls, f"{rome.address}:26001", True),
            ("without-tls", "", "127.0.0.1:26001", False),
            ("typed", "--http 0.0.0.0:26001", "0.0.0.0:26001", True),
            ("told", "--http 0.0.0.0:26001 --no-require-token", "0.0.0.0:26001", False),
        ):
            with self.subTest(folder):
                program(f"join {line} --key node/key --dir {folder} {options}")
                settings = (rome.folder / folder / "tintype.toml").read_text()
                self.assertIn(f'address = "{address}"', settings)
                self.assertEqual("require_token = true\nadmit_members = true" in settings, is_closed)

    def test_unusable_files_are_named_before_a_node_needs_them(self):
        (host,) = self.enterContext(network(["paris"]))
        program = host.program(binary())
        for name in ("one", "other"):
            make_certificate(host.run, name, "DNS:paris")
        host.run(["openssl", "pkey", "-in", "one.key", "-aes256", "-passout", "pass:secret", "-out", "locked.key"])
        for certificate, key, cause in (
            ("one.pem", "other.key", "other.key for TLS: it is not the key"),
            ("one.key", "one.pem", "one.key for TLS: expected an X.509"),
            ("one.pem", "locked.key", "without a passphrase"),
            ("typo.pem", "one.key", "typo.pem"),
        ):
            refused = program(f"init --dir node --tls-certificate {certificate} --tls-key {key}", 2)
            self.assertIn(cause, refused["error"]["message"])
        both = (host.folder / "one.key").read_text() + (host.folder / "one.pem").read_text()
        (host.folder / "both.pem").write_text(both.replace("\n", "\r\n"), encoding="utf-16")
        program("init --dir node --tls-certificate both.pem --tls-key both.pem")
        program("genesis node")
        shutil.copy(host.folder / "other.key", host.folder / "both.pem")
        self.assertIn("both.pem for TLS", program("node --dir node", 1)["error"]["message"])
        self.assertIn("both.pem for TLS", str(program.run("doctor --dir node")[1]))
