"""Clients keep working on a newer, compatible protocol. Commands that execute blocks stop."""

import json
import sqlite3
from contextlib import closing

from future_chain import GIFT, FutureChain, submitted
from harness.program import text_of
from harness.proxy import proxy
from harness.scene import PAY, PAYEE, Scene
from test_reading import javascript

from tintype import Client, Genesis, NotVerifiedError, SecretKey, Sender, Transaction, Unrecognized

BREAKING = 1000


class NewerProtocols(Scene):
    @classmethod
    def prepare(cls):
        program = cls.program
        program.start_testnet("--validators 1")
        cls.genesis = program.folder / "testnet/genesis.json"
        cls.carol = SecretKey.load(program.folder / "testnet/keys/carol")
        cls.bob = program("query account bob")
        program(f"tx transfer alice {PAYEE} 1 --new-address")
        program("mirror before.sqlite --once")
        gift = program(f"tx transfer alice bob {GIFT}")
        cls.height = gift["height"]
        cls.version = program.newest_protocol() + 1
        cls.chain = FutureChain(program, cls.version, cls.height)
        cls.gift = cls.chain.translate(gift["id"])
        cls.compatible = cls.serve(cls.chain.answer)
        cls.breaking = cls.serve(FutureChain(program, BREAKING, cls.height).answer)

    @classmethod
    def serve(cls, answer):
        return cls.program.cleanup.enter_context(proxy(cls.chain.node, answer))

    def client(self, url):
        return Client(url, trust=Genesis.load(self.genesis))

    def pay_with_python(self, url):
        sender = Sender(self.client(url), self.carol)
        self.addCleanup(sender.stop)
        self.assertTrue(sender.send(PAY).verified)

    def pay_with_javascript(self, url):
        payment = json.dumps({"kind": "transfer", "to": PAYEE, "amount": 1})
        script = f"return client.sender(await Key.import('{self.carol.seed}')).send({payment});"
        self.assertTrue(javascript([url], self.genesis, script)["verified"])

    def test_commands_verify_and_send(self):
        node = f"--node {self.compatible}"
        self.assert_has(self.query(f"account bob {node}", "testnet"), balance=self.bob["balance"] + GIFT)
        actions = [{"operation": 0, "kind": "unrecognized"}]
        self.assert_has(self.query(f"tx {self.gift} {node}", "testnet"), status="committed", actions=actions)
        (listed,) = self.query(f"history bob {node}", "testnet")["transactions"]
        self.assert_has(listed, id=self.gift, actions=actions)
        self.assertIn("unrecognized", text_of(self.program, f"query tx {self.gift} {node}"))
        self.assert_has(self.program(f"query statement bob {node}"), complete=True)
        self.program(f"verify chain {node}")
        self.assert_has(self.program(f"tx transfer dave alice all --yes {node}"), status="committed")

    def test_python_verifies_and_sends(self):
        client = self.client(self.compatible)
        account = client.account(self.bob["address"])
        self.assertEqual((account.balance, account.verified), (self.bob["balance"] + GIFT, True))
        self.assertEqual(client.block(self.height, details=True).header.protocol_version, self.version)
        (listed,) = client.history(account=account.address)
        self.assertEqual((listed.id, listed.actions, listed.verified), (self.gift, (Unrecognized(),), True))
        self.assertEqual([(one.kind, one.amount) for one in listed.movements], [("gift", GIFT)])
        self.pay_with_python(self.compatible)

    def test_javascript_verifies_and_sends(self):
        script = f"""
            const {{ address, balance, verified }} = await client.account('{self.bob["address"]}');
            const {{ protocol_version }} = await client.block({self.height}, {{ details: true }});
            const {{ transactions }} = await client.history({{ account: address }});
            return {{ balance: Number(balance), verified, protocol_version, transactions }};"""
        found = javascript([self.compatible], self.genesis, script)
        self.assert_has(found, balance=self.bob["balance"] + GIFT, verified=True, protocol_version=self.version)
        (listed,) = found["transactions"]
        self.assert_has(listed, id=self.gift, verified=True, actions=[{"operation": 0, "kind": "unrecognized"}])
        self.pay_with_javascript(self.compatible)

    def test_no_client_signs_again_after_a_refusal_that_it_does_not_know(self):
        posted = []

        def refuse_first(path, body):
            if body is None:
                return self.chain.answer(path, body)
            posted.extend(Transaction.decode(bytes.fromhex(one)).id for one in submitted(body))
            refusal = {"id": posted[0], "status": "failed", "code": "new_code", "message": "a new rule"}
            return (200, json.dumps([refusal]).encode()) if len(posted) == 1 else self.chain.answer(path, body)

        def pay_with_command(url):
            self.assert_fails(f"tx transfer carol {PAYEE} 1 --node {url}", 3, "new_code")

        url = self.serve(refuse_first)
        for pay in (self.pay_with_python, self.pay_with_javascript, pay_with_command):
            posted.clear()
            pay(url)
            self.assertEqual(len(set(posted)), 1, pay)

    def test_every_client_refuses_a_breaking_version(self):
        error = self.program(f"query account bob --node {self.breaking}", 4)["error"]
        self.assert_has(error, code="unverified")
        self.assertIn(f"version {BREAKING}", error["message"])
        with self.assertRaisesRegex(NotVerifiedError, f"needs protocol {BREAKING}"):
            self.client(self.breaking).account(PAYEE)
        script = f"return client.account('{PAYEE}').catch(({{ code, details }}) => [code, details.protocol]);"
        self.assertEqual(javascript([self.breaking], self.genesis, script), ["unverified", BREAKING])

    def test_the_mirror_stops_at_both_kinds_of_version(self):
        for url in (self.compatible, self.breaking):
            self.assert_fails(f"mirror before.sqlite --once --node {url}", 3, "unsupported_protocol")

    def test_a_mirror_that_a_newer_binary_wrote_is_not_verified(self):
        self.program("mirror newer.sqlite --once")
        with closing(sqlite3.connect(self.program.folder / "newer.sqlite")) as database, database:
            block, hash = database.execute("SELECT certified, block_hash FROM mirror").fetchone()
            made_up = (bytes.fromhex(self.chain.translate(block.hex())), self.chain.translate(hash))
            database.execute("UPDATE mirror SET certified = ?, block_hash = ?", made_up)
        self.assert_fails("mirror verify newer.sqlite", 3, "unsupported_protocol")

    def test_a_node_refuses_a_genesis_that_clients_accept(self):
        genesis = self.program.read("testnet/genesis.json") | {"protocol_version": self.version}
        self.program.write("newer.json", genesis)
        Genesis.load(self.program.folder / "newer.json")
        _, refusal = self.program.run("init --dir newer --genesis newer.json")
        self.assertIn(f"protocol version {self.version}", refusal["error"]["message"])
        self.assertFalse((self.program.folder / "newer").exists())
