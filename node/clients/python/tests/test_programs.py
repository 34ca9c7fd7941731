"""Programs and ranges of keys on a testnet, also through a node that lies."""

import json
import subprocess
import unittest
from pathlib import Path

from harness.proxy import FakeNode

import tintype
from tintype import Client, CreateSpace, InputError, NotVerifiedError, Put, RefusedError, Sender

from .testnet import PACKAGE, Testnet


def example(name):
    command = ["cargo", "build", "--release", "--locked", "--target=wasm32-unknown-unknown", "--message-format=json"]
    lines = subprocess.check_output([*command, "-p", name], cwd=PACKAGE / "../../../ledger/programs").splitlines()
    return Path(json.loads(lines[-2])["filenames"][0]).read_bytes()


class Programs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        code = example("escrow")
        cls.net = Testnet("--validators", "1")
        cls.addClassCleanup(cls.net.stop)
        cls.client, cls.seller = cls.net.client(), cls.net.key("carol").address
        cls.alice = Sender(cls.client, cls.net.key("alice"))
        cls.alice.send(tintype.deploy("escrow", code))
        cls.opened = cls.alice.call("escrow", "open", {"seller": cls.seller, "deadline": 2**64 - 1}, amount=9)
        cls.shown = cls.client.query("escrow", "show", {"id": 1})
        cls.released = cls.alice.call("escrow", "release", {"id": 1})
        cls.alice.send(CreateSpace("log"), *(Put("log", bytes([key]), b"v") for key in (255, 0, 43, 32, 7)))

    def test_a_call_is_read_back_from_the_chain(self):
        [operation] = self.client.transaction(self.opened.id).transaction.operations
        terms = {"seller": self.seller, "deadline": 2**64 - 1}
        self.assertEqual(tintype.call_of(operation), tintype.Call("escrow", "open", terms, 9))
        self.assertEqual(tintype.call_of(Put("", b"call/p/m/0", b"\xff")).arguments, b"\xff")
        self.assertEqual([action.kind for action in self.client.transaction(self.opened.id).actions], ["call"])
        for other in (tintype.renounce("p"), Put("space", b"call/p/m/0", b"")):
            self.assertIsNone(tintype.call_of(other))

    def lied_to(self, lie):
        proxy = self.enterContext(FakeNode(node=self.net.urls[0]))

        def change(path, answer):
            document = json.loads(answer[1])
            lie(path, document)
            return answer[0], json.dumps(document).encode()

        proxy.change = change
        return Client(proxy.url, trust=self.net.genesis, min_height=self.client.block().height)

    def test_results_and_events_are_proven_and_a_query_is_not(self):
        self.assertEqual((self.opened.result, self.opened.verified), (1, True))
        self.assertEqual((self.shown.result["deadline"], self.shown.verified), (2**64 - 1, False))
        event = tintype.ProgramEvent("escrow", "released", {"id": 1, "to": self.seller, "amount": 9})
        self.assertEqual(self.released.events, (event,))
        followed = next(self.client.events(start=self.opened.height, account=self.seller))
        self.assertEqual(followed.receipts[0].events, (event,))
        program = self.client.program("escrow")
        self.assertEqual((program.owner, program.verified), (self.net.key("alice").address, True))

    def test_a_failure_has_the_message_and_the_fuel(self):
        for attempt in (self.alice.call, self.client.query):
            with self.assertRaises(RefusedError) as raised:
                attempt("escrow", "show", {"id": 1})
            error = raised.exception
            self.assertEqual((error.code, error.message), ("program_failed", "deal 1 is not open"))
            self.assertGreater(error.details["fuel"], 0)

    def test_histories_have_what_a_program_paid_and_wrote(self):
        both = [self.released.id, self.opened.id]
        self.assertEqual([one.id for one in self.client.history(account=self.seller)], both[:1])
        self.assertEqual([one.id for one in self.client.history(space="escrow", key=b"deal/%020d" % 1)], both)
        own = self.client.history(account=tintype.program_address("escrow"))
        self.assertEqual([one.id for one in own][:2], both)

    def test_slips_are_refused_before_anything_is_signed(self):
        for slip in (
            lambda: tintype.call("a/b", "m"),
            lambda: tintype.call("a", "m/1"),
            lambda: tintype.call("a", "m", {1, 2}),
            lambda: tintype.call("a", "m", amount=1.5),
            lambda: tintype.deploy("a", b"counter.wasm"),
            lambda: self.client.query("escrow", "show", " " * 20_000),
        ):
            self.assertRaises(InputError, slip)

    def test_a_false_receipt_is_not_believed(self):
        other = self.client.nodes[0].get(f"/v1/transactions/{self.released.id}?proof=true")["inclusion"]["receipt_page"]
        client = self.lied_to(lambda _, answer: answer.get("receipt", {}).update(result=2))
        self.assertEqual(client.receipt(self.opened.id).result, 1)
        client = self.lied_to(lambda _, answer: answer.get("inclusion", {}).update(receipt_page=other))
        self.assertRaises(NotVerifiedError, client.receipt, self.opened.id)

    def test_a_range_is_sorted_and_each_record_is_proven(self):
        page = self.client.record_range("log", from_key=b" ", reverse=True, limit=2)
        self.assertEqual(([one.key for one in page.records], page.next), ([b"\xff", b"+"], b" "))
        self.assertEqual((page.verified, page.complete), (True, False))
        with self.assertRaises(RefusedError) as raised:
            self.client.record_range("missing")
        self.assertIs(raised.exception.details["verified"], True)
        for lie in (list.reverse, lambda records: records[0].update(key_hex="01")):
            client = self.lied_to(lambda path, answer, lie=lie: "/range" in path and lie(answer["records"]))
            self.assertRaises(NotVerifiedError, client.record_range, "log")
