"""Tokens, a proxy's password, members, and keys and owners that change."""

import base64
import json
import time
import unittest
import unittest.mock

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from harness.proxy import FakeNode

import tintype
from tintype import Client, CreateSpace, Genesis, InputError, Put, RefusedError, SecretKey, Sender, Transfer

from .secrecy import SecrecyTest
from .testnet import Testnet

SECRET = "tttok_0123456789abcdefghijklmnop"


class WithoutNodes(SecrecyTest):
    def test_each_node_gets_only_its_own_token_beside_the_password_of_its_proxy(self):
        server = self.enterContext(FakeNode(lambda *_: (401, b"<html>Unauthorized</html>")))
        rome, oslo, bern = (f"{server.address}/{name}" for name in ("rome", "oslo", "bern"))
        tokens = {f"http://{rome}/": f"\ufeff{SECRET}1\r\n", oslo: f"{SECRET}2"}
        client = Client(f"app:{SECRET}%40ä@{rome}", oslo, bern, token=tokens)
        for ask in (client.members, lambda: next(client.events(start=1))):
            with self.assertRaisesRegex(RefusedError, r"proxy .* \(unauthorized\)") as raised:
                ask()
            self.assert_hides(raised.exception, SECRET)
        basic = "Basic " + base64.b64encode(f"app:{SECRET}@ä".encode()).decode()
        wanted = {"rome": (basic, f"{SECRET}1"), "oslo": (f"Bearer {SECRET}2", None), "bern": (None, None)}
        seen = {
            path.split("/")[1]: (headers.get("authorization"), headers.get("tintype-token"))
            for path, headers, _ in server.requests
        }
        self.assertEqual(seen, wanted)
        self.assertNotIn(SECRET, f"{client!r} {vars(client)} {[node.url for node in client.nodes]}")

    def test_a_token_that_cannot_be_meant_is_refused(self):
        rome, oslo = "localhost:1", "localhost:2"
        wrong = [([rome], token) for token in ({oslo: SECRET}, f"{SECRET}\nmore", SECRET.encode(), "")]
        for urls, token in [([rome, oslo], SECRET), *wrong]:
            self.assert_refused("token", SECRET, lambda urls, token: Client(*urls, token=token), urls, token)

    def test_no_secret_is_for_plain_http_to_another_host_unless_allowed(self):
        # A client connects only when it is asked something.
        hosts = ("192.0.2.1:1", "HTTP://a.localhost", "127.0.0.1.test:1", "[2001:db8::1]:1")
        for url, token in [*((url, SECRET) for url in hosts), (f"http://localhost:{SECRET}@a.test", None)]:
            with self.assertRaisesRegex(InputError, r"\(plain_http\).*allow_http") as raised:
                Client("localhost:1", url, token={url: token})
            self.assert_hides(raised.exception, SECRET)
            Client(url, token=token, allow_http=True)
            with unittest.mock.patch.dict("os.environ", TINTYPE_ALLOW_HTTP="1"):
                Client(url, token=token)
        for url in ("https://a.test", "LocalHost:1", "127.8.0.1:1", "[::1]:1", "0.0.0.0:1"):
            Client(url, token=SECRET)
        Client("http://a.test")

    def test_operations_have_one_spelling(self):
        digits = "ab" * 32

        def read(key, value="", version=None):
            return tintype.action_of(Put("", key.encode(), value.encode(), version))

        self.assertEqual(read("network", '"open"'), tintype.ApproveNetwork(False))
        self.assertEqual(read("network", f'{{"remove_member":"{digits}"}}'), tintype.ApproveMember(digits, False))
        self.assertEqual(read(f"space-owner/{digits}/a/b"), tintype.SetSpaceOwner("a/b", digits))
        self.assertEqual(read(f"program-owner/{digits}/a"), tintype.SetProgramOwner("a", digits))
        name, long = f"for/{digits}", f"space-owner/{digits}/{'ä' * 33}"
        for other in ([name, "x"], [name, "", 0], [f"{name}/"], [f"for/{digits.upper()}"], [long], ["network", "1"]):
            self.assertEqual(read(*other), tintype.Unrecognized())

    def test_key_files_can_name_an_account_or_have_a_passphrase(self):
        key, other = SecretKey.create(), SecretKey.create()
        document = {"seed": key.seed, "address": other.address, "account": other.address_bech32}
        read = SecretKey(json.dumps(document))
        self.assertEqual((read.address, read.for_account(key.address).signs_for), (other.address, None))
        for wrong in ({"address": key.address}, {"account": 5}):
            self.assert_refused("damaged", key.seed, SecretKey, json.dumps(document | wrong))
        self.assert_refused("is a public key", key.seed, key.for_account, other.public_key)

        form = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8)
        plain = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(key.seed))
        pem = plain.private_bytes(*form, serialization.BestAvailableEncryption(SECRET.encode())).decode()
        self.assertEqual(SecretKey(pem, passphrase=SECRET).seed, key.seed)
        self.assert_refused("another passphrase", SECRET, lambda: SecretKey(pem, passphrase=f"{SECRET}x"))
        listed = f"Public key: {other.public_key_bech32}\n{pem}"
        self.assert_refused("damaged", SECRET, lambda: SecretKey(listed, passphrase=SECRET))


class PrivateChain(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.net = Testnet("--validators", "1", "--private")
        cls.addClassCleanup(cls.net.stop)
        cls.client = cls.client_with("app", "send")
        cls.first_root = cls.client.nodes[0].get("/v1/parameters?height=0")["state_root"]

    @classmethod
    def client_with(cls, name, scope):
        token = cls.net.run("token", "add", name, "--scope", scope)["token"]
        return Client(*cls.net.urls, trust=cls.net.genesis, token=token)

    def send(self, key, *operations, client=None):
        sender = Sender(client or self.client, key)
        self.addCleanup(sender.stop)
        return sender.send(*operations, timeout=20)

    def refused(self, code):
        return self.assertRaisesRegex(RefusedError, rf"\({code}\)")

    def test_a_token_reads_and_sends_as_far_as_its_scope_goes(self):
        alice, reader = self.net.key("alice"), self.client_with("reader", "read")
        pay = Transfer(alice.address, 1)
        with self.refused("unauthorized"):
            self.net.client().account(alice.address)
        with self.refused("forbidden"):
            self.send(alice, pay, client=reader)
        self.assertTrue(reader.transaction(self.send(alice, pay).id).verified)

    def test_a_stream_ends_when_its_token_is_revoked(self):
        events = self.client_with("stream", "read").events()
        next(events)
        self.net.run("token", "remove", "stream")
        deadline = time.monotonic() + 20
        with self.refused("unauthorized"):
            while time.monotonic() < deadline:
                next(events)
        self.assertLess(time.monotonic(), deadline)

    def test_members_are_listed_and_belong_to_the_genesis(self):
        key = SecretKey.create()
        added = self.net.run("tx", "member", "add", key.public_key_bech32, "--from", "node0")
        status = self.client.transaction(added["id"])
        self.assertEqual(status.actions, (tintype.ApproveMember(key.public_key, True),))
        listed = self.client.members(min_height=status.height)
        self.assertEqual((listed.private, listed.members), (True, (key.public_key,)))
        self.assertEqual(self.net.genesis.chain_id, self.client.status().chain_id)
        self.assertEqual(self.net.genesis.state_root.hex(), self.first_root)
        file, (rome, oslo) = self.net.folder / "other.json", (SecretKey.create().public_key_bech32 for _ in range(2))
        made = self.net.run("genesis", f"rome={rome}", "--private", "--member", oslo, "--out", file)
        typed = json.loads(file.read_text()) | {"members": [oslo]}
        self.assertEqual({Genesis.load(file).chain_id, Genesis(json.dumps(typed)).chain_id}, {made["chain_id"]})

    def test_a_new_key_signs_for_the_account_and_the_old_one_is_refused(self):
        old, dave, fresh = self.net.key("carol"), self.net.key("dave"), SecretKey.create()
        key, pay, unknown = fresh.for_account(old.address), Transfer(dave.address, 1), "cd" * 32
        with self.refused("wrong_key"):
            self.send(key, pay)
        self.send(old, Transfer(tintype.format_address(unknown), 1000))
        with self.assertRaisesRegex(InputError, "is the address of an account"):
            self.send(old, tintype.replace_key(unknown))
        self.send(old, CreateSpace("deeds"), tintype.replace_key(fresh.public_key))
        with self.refused("wrong_key"):
            self.send(old, pay)
        status = self.send(key, tintype.set_space_owner("deeds", dave.address))
        self.assertEqual(self.client.space("deeds").owner, dave.address)
        for of in ({"account": old.address}, {"account": dave.address}, {"space": "deeds"}):
            newest = next(iter(self.client.history(**of)))
            self.assertEqual((newest.id, newest.transaction.sender, newest.verified), (status.id, old.address, True))
        shown = self.client.nodes[0].get(f"/v1/transactions/{status.id}")["actions"]
        own = [{"operation": at, "kind": one.kind, **vars(one)} for at, one in enumerate(newest.actions)]
        self.assertEqual(own, shown)
        self.assertEqual(Sender(self.client, key).resume(newest.transaction).result(20).id, status.id)
        with self.refused("space_not_found"):
            self.send(key, tintype.set_program_owner("none", dave.address))

    def test_the_key_files_of_the_command_line_are_read(self):
        bob, passphrase = self.net.key("bob"), self.net.folder / "passphrase"
        self.net.run("keys", "add", "spare")
        self.net.run("tx", "key", "replace", "spare", "--from", "bob")
        key = SecretKey(json.dumps(self.net.run("keys", "export", "spare")))
        passphrase.touch(0o600)
        passphrase.write_text("open sesame\n")
        self.net.run("keys", "protect", "spare", "--new-passphrase-file", passphrase)
        opened = SecretKey.load(self.net.folder / "keys/spare", passphrase="open sesame")
        self.assertEqual((key.address, opened.address, opened.seed), (bob.address, bob.address, key.seed))
        exported = self.net.folder / "exported"
        self.net.run("keys", "export", "spare", exported, "--passphrase-file", passphrase)
        document = json.dumps(self.net.run("keys", "export", "spare", "--passphrase-file", passphrase))
        for text in (exported.read_text(), document):
            self.assertEqual(SecretKey(text, passphrase="open sesame").address, bob.address)
        with self.assertRaisesRegex(tintype.InputError, "is encrypted"):
            SecretKey(document)
