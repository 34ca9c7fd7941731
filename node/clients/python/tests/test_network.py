"""Everything together, on a real testnet."""

from __future__ import annotations

import json
import os
import select
import subprocess
import sys
import threading
import time
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Any
from unittest import mock

from tests.testnet import PACKAGE, Testnet
from tintype import (
    Checkpoint,
    Client,
    CreateSpace,
    Delete,
    Error,
    NotVerifiedError,
    Put,
    SecretKey,
    Sender,
    TransactionDetail,
    Transfer,
)
from tintype.node import Node, api_path

PAYMENTS = 300
THREADS = 20
RECORDS = 1100
# The most operations of a transaction.
OPERATIONS = 64


class LyingNode(Node):
    """Changes the answers of a real node."""

    def __init__(self, url: str, lies: dict[str, object]) -> None:
        super().__init__(url)
        self.lies = lies

    def request(self, path: str, body: bytes | None = None, seconds: float = 10) -> tuple[int, Any]:
        status, answer = super().request(path, body, seconds)
        return status, answer | self.lies


class ChangingNodes(unittest.TestCase):
    def test_payments_while_nodes_are_killed(self) -> None:
        """Many threads send payments to new accounts. Two nodes are killed one after the other, and each payment
        arrives exactly once."""
        testnet = Testnet()
        self.addCleanup(testnet.stop)
        client = testnet.client()
        alice = testnet.key("alice")
        before = client.account(alice.address)
        receivers = [SecretKey(f"{number:064x}").address for number in range(1, PAYMENTS + 1)]
        sender = Sender(client, alice)
        finished = threading.Semaphore(0)

        def pay(number: int) -> int | None:
            try:
                return sender.send(Transfer(receivers[number], number + 1)).height
            finally:
                finished.release()

        def wait_for(payments: int) -> None:
            for _ in range(payments):
                finished.acquire()

        with ThreadPoolExecutor(THREADS) as pool:
            heights = pool.map(pay, range(PAYMENTS))
            for node in (0, 1):
                wait_for(PAYMENTS // 4)
                testnet.kill(node)
                wait_for(PAYMENTS // 4)
                testnet.start(node)
        self.assertGreater(len(set(heights)), 10, "the payments are in many blocks")
        for number, receiver in enumerate(receivers):
            self.assertEqual(client.account(receiver).balance, number + 1)
        after = client.account(alice.address)
        deposits = PAYMENTS * client.parameters().entry_deposit
        self.assertEqual(before.balance - after.balance, sum(range(1, PAYMENTS + 1)) + deposits)
        self.assertEqual(after.nonce - before.nonce, PAYMENTS)

    def test_the_validators_change(self) -> None:
        """A later state is verified from the genesis, although both validators were replaced."""
        testnet = Testnet("--validators", "2")
        self.addCleanup(testnet.stop)
        for old in ("node0", "node1"):
            testnet.run("testnet", "add", "--validator")
            removed = testnet.run("tx", "validator", "remove", old)
        client = testnet.client()
        # This node lies about the validators, which are needed to verify the answers of all nodes.
        client.nodes.insert(0, LyingNode(testnet.urls[1], {"validators": []}))
        self.assertTrue(client.account(testnet.key("dave").address, min_height=removed["height"] + 2).verified)


class NetworkTest(unittest.TestCase):
    testnet: Testnet

    @classmethod
    def setUpClass(cls) -> None:
        cls.testnet = Testnet("--validators", "1", "--entries", "50")
        cls.addClassCleanup(cls.testnet.stop)
        # The node keeps only its recent states.
        cls.first_records = list(cls.testnet.client().records("generated", height=0))

    def assert_code(self, code: str, function: Any, *arguments: Any, **options: Any) -> Error:
        """Checks that a call fails with this code."""
        with self.assertRaises(Error) as raised:
            function(*arguments, **options)
        self.assertEqual(raised.exception.code, code)
        return raised.exception

    def wait_for_history(self, height: int) -> None:
        """Waits until the first node lists the transactions of this height in histories."""
        path = api_path("accounts", self.testnet.key("dave").address, "transactions")
        while Node(self.testnet.urls[0]).get(path)["to_height"] < height:
            time.sleep(0.01)

    def test_records(self) -> None:
        """Writes a space with several pages, and reads it with proofs."""
        client = self.testnet.client()
        bob, carol = self.testnet.key("bob"), self.testnet.key("carol")
        sender = Sender(client, bob)
        sender.send(CreateSpace("notes", (carol.address,)))
        values = {b"key %d \xff" % number: b"value %d" % number for number in range(RECORDS)}
        puts = [Put("notes", key, value, if_version=0) for key, value in values.items()]
        futures = [sender.submit(*puts[at : at + OPERATIONS]) for at in range(0, RECORDS, OPERATIONS)]
        written = client.transaction(futures[-1].result().id or "")
        self.assertEqual((written.status, written.verified), ("committed", True))

        self.assertEqual({record.key: record.value for record in client.records("notes")}, values)
        record = client.record("notes", b"key 7 \xff")
        self.assertEqual((record.value, record.writer, record.verified), (b"value 7", bob.address, True))
        space = client.space("notes")
        self.assertEqual((space.owner, space.writers, space.records), (bob.address, (carol.address,), RECORDS))

        Sender(client, carol).send(Delete("notes", b"key 7 \xff"))
        error = self.assert_code("not_found", client.record, "notes", b"key 7 \xff")
        self.assertTrue(error.details["verified"], "the absence is proven")
        self.assertEqual(client.record("notes", b"key 7 \xff", height=record.height), record)
        self.assert_code("not_found", lambda: list(client.records("nothing")))
        self.assert_code("not_a_writer", Sender(client, self.testnet.key("dave")).send, Put("notes", b"mine", b""))

    def test_a_transaction_that_the_chain_does_not_allow_stops_no_other(self) -> None:
        dave = self.testnet.key("dave")
        sender = Sender(self.testnet.client(), dave)
        futures = [
            sender.submit(operation)
            for operation in (Transfer(dave.address, 1), Delete("notes", b"k" * 300), Transfer(dave.address, 2))
        ]
        self.assert_code("out_of_bounds", futures[1].result)
        self.assertEqual([futures[at].result().status for at in (0, 2)], ["committed", "committed"])
        with self.assertRaises(ValueError):
            sender.send(Transfer("dave", 1))

    def test_a_failure_among_the_payments_of_one_block(self) -> None:
        with self.testnet.client() as client, Sender(client, key := self.testnet.key("bob")) as sender:
            to, balance = self.testnet.key("carol").address, client.account(key.address).balance
            futures = [sender.submit(Transfer(to, 2**60 if at == 30 else 1)) for at in range(60)]
            self.assert_code("insufficient_balance", futures.pop(30).result)
            for future in (futures[0], futures[29], futures[-1]):
                found = client.transaction(future.result().id)
                self.assertEqual(future.result(), replace(found, transaction=None, last_valid=None))
            self.assertEqual(client.account(key.address).balance, balance - 59)

    def test_an_unknown_account_cannot_send(self) -> None:
        nobody = SecretKey.create()
        self.assert_code("not_found", Sender(self.testnet.client(), nobody).send, Transfer(nobody.address, 1))

    def test_a_program_continues_after_a_crash(self) -> None:
        """The transaction is signed, but the program ends before it is sent. The next run sends it, and the one after
        that finds it."""
        client, carol = self.testnet.client(), self.testnet.key("carol")
        stored = []

        def crash(transaction: Any) -> None:
            stored.append(transaction)
            raise KeyError("crash")

        with self.assertRaises(KeyError):
            Sender(client, carol, on_signed=crash).send(Transfer(carol.address, 5))
        results = [Sender(client, carol).resume(stored[0]).result() for _ in range(2)]
        self.assertEqual([result.id for result in results], [stored[0].id] * 2)
        self.assertEqual(results[0].height, results[1].height)

    def test_lies_are_noticed_and_another_node_is_asked(self) -> None:
        honest = self.testnet.client()
        dave = honest.account(self.testnet.key("dave").address)
        lies = {
            "state_root": "00" * 32,
            "proof": "00",
            "header": None,
            "certificate": None,
            "height": 0,
            "error": {"code": "not_found"},
        }
        for field, value in lies.items():
            with self.subTest(field=field):
                client = self.testnet.client()
                client.nodes = [LyingNode(self.testnet.urls[0], {field: value})]
                with self.assertRaises(NotVerifiedError):
                    client.account(dave.address, height=dave.height)
                client.nodes += honest.nodes
                self.assertEqual(client.account(dave.address, height=dave.height), dave)

    def test_lies_about_transactions_in_blocks_are_noticed(self) -> None:
        client = self.testnet.client()
        client.nodes = client.nodes[:1]
        dave, carol = self.testnet.key("dave"), self.testnet.key("carol")
        written = Sender(client, dave).send(CreateSpace("mine"), Put("mine", b"key", b"")).height or 0
        other = Sender(client, carol).send(Transfer(carol.address, 1)).height or 0
        self.wait_for_history(other)
        (foreign,) = client.nodes[0].get(api_path("blocks", other, details="true"))["transactions_detail"]
        honest = client.nodes[0].request
        lie: dict[str, Any] = {}

        def request(path: str, body: bytes | None = None, seconds: float = 10) -> tuple[int, Any]:
            """Changes the first transaction of a list."""
            status, answer = honest(path, body, seconds)
            for field in ("transactions", "transactions_detail"):
                if answer.get(field) and isinstance(answer[field][0], dict):
                    answer[field][0].update(lie)
            return status, answer

        def read_all() -> Iterator[Callable[[], TransactionDetail]]:
            yield lambda: (client.block(written, details=True).transactions_detail or ())[0]
            yield lambda: next(client.history(account=dave.address))
            yield lambda: next(client.history(space="mine"))
            yield lambda: next(client.history(space="mine", key=b"key"))

        with mock.patch.object(client.nodes[0], "request", request):
            for read in read_all():
                lie = {}
                self.assertTrue(read().verified)
                for lie in ({"index": 9}, {"height": other}, {"time": 1}, {"outcome": "not_a_writer"}, foreign):
                    with self.subTest(lie=lie):
                        self.assert_code("verification_failed", read)

        def repeat(path: str, body: bytes | None = None, seconds: float = 10) -> tuple[int, Any]:
            """Sends the first page of a history again as its second."""
            if "/transactions?" not in path:
                return honest(path, body, seconds)
            status, answer = honest(path.partition("?")[0] + "?proof=true", body, seconds)
            return status, answer | {"next": None if "before=" in path else f"{written}-0"}

        with mock.patch.object(client.nodes[0], "request", repeat):
            self.assert_code("verification_failed", list, client.history(space="mine"))
        transaction = next(client.history(account=dave.address))
        client.nodes = [LyingNode(self.testnet.urls[0], {"transaction": foreign["transaction"]})]
        self.assert_code("verification_failed", client.transaction, transaction.id)

    def test_only_what_the_proof_shows_counts(self) -> None:
        client = self.testnet.client()
        dave = client.account(self.testnet.key("dave").address)
        client.nodes = [LyingNode(self.testnet.urls[0], {"balance": 10**9})]
        self.assertEqual(client.account(dave.address, height=dave.height), dave)

    def test_trust_begins_with_a_checkpoint(self) -> None:
        address = self.testnet.key("dave").address
        sender = Sender(self.testnet.client(), self.testnet.key("dave"))
        sender.send(Transfer(address, 1))
        block = self.testnet.client().block(sender.send(Transfer(address, 1)).height or 0)
        later = sender.send(Transfer(address, 1))
        client = Client(*self.testnet.urls, trust=Checkpoint.parse(f"{block.height}:{block.hash}"))
        client.advance_to(later.height or 0)
        for height in (None, block.height):
            self.assertTrue(client.account(address, height=height).verified)
        self.assert_code("unverified", client.account, address, height=block.height - 1)
        self.wait_for_history(later.height or 0)
        history = client.history(account=address)
        self.assertEqual([next(history).verified for _ in range(3)], [True, True, False])
        client = Client(*self.testnet.urls, trust=Checkpoint(block.height, "00" * 32))
        self.assert_code("verification_failed", client.account, address, height=block.height)

    def test_the_first_state_follows_from_the_genesis(self) -> None:
        """No block certifies it. The testnet has generated records, which the genesis file does not list."""
        self.assertEqual((len(self.first_records), self.first_records[0].verified), (50, True))

    def test_the_example_verifies_a_balance_offline(self) -> None:
        address = self.testnet.key("dave").address
        document = Node(self.testnet.urls[0]).get(api_path("accounts", address, proof="true"))
        proven = f"{document['balance']} at height {document['height']}: proven"
        self.assertIn(proven, self.verify_balance(document, address))
        self.assertIn("do not believe this", self.verify_balance({**document, "state_root": "00" * 32}, address))
        self.assertIn("do not believe this", self.verify_balance(document, self.testnet.key("bob").address))

    def test_the_example_watches_a_space(self) -> None:
        sender = Sender(self.testnet.client(), self.testnet.key("bob"))
        sender.send(CreateSpace("example"))
        command = [sys.executable, "-u", str(PACKAGE / "examples/watch_space.py"), "example", *self.testnet.urls]
        environment = {**os.environ, "PYTHONPATH": str(PACKAGE)}
        with subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            timeout = threading.Timer(30, process.kill)
            timeout.start()
            try:
                # It begins with the next block, and takes a moment to start.
                while process.poll() is None and not select.select([process.stdout], [], [], 0)[0]:
                    sender.send(Put("example", b"key", b"value"))
                self.assertRegex(process.stdout.readline(), r"^\d+: b'key' is now b'value'$")
                height = sender.send(Delete("example", b"key")).height
                self.assertIn(f"{height}: b'key' was deleted\n", process.stdout)
            finally:
                timeout.cancel()
                process.kill()

    def verify_balance(self, document: Any, address: str) -> str:
        """Runs the example with a saved answer, and returns what it prints."""
        answer = self.testnet.folder / "answer.json"
        answer.write_text(json.dumps(document))
        command = [
            sys.executable,
            str(PACKAGE / "examples/verify_balance.py"),
            str(self.testnet.folder / "genesis.json"),
            str(answer),
            address,
        ]
        environment = {**os.environ, "PYTHONPATH": str(PACKAGE)}
        return subprocess.run(
            command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ).stdout

    def test_lists_and_history(self) -> None:
        client = self.testnet.client()
        bob, carol = self.testnet.key("bob"), self.testnet.key("carol")
        sender = Sender(client, bob)
        sent = [
            sender.send(*operations).id
            for operations in ([CreateSpace("list")], [Put("list", b"a", b"1")], [Delete("list", b"a")])
        ]
        self.assertIn(client.space("list"), list(client.spaces()))
        accounts = {account.address: account for account in client.accounts()}
        self.assertEqual(accounts[bob.address].balance, client.account(bob.address).balance)
        history = client.history(space="list")
        self.assertEqual([transaction.id for transaction in history], sent[::-1])
        self.assertEqual(history.from_height, 1)
        self.assertEqual([transaction.id for transaction in client.history(space="list", key=b"a")], sent[:0:-1])
        received = sender.send(Transfer(carol.address, 1))
        newest = next(client.history(account=carol.address))
        self.assertEqual((newest.id, newest.transaction.operations), (received.id, (Transfer(carol.address, 1),)))
        block = client.block(received.height or 0, details=True)
        self.assertIn(newest, block.transactions_detail or ())


if __name__ == "__main__":
    unittest.main()
