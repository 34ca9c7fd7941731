"""A payment with a reference is made once, and so is one that follows a recipe of the README."""

import json
import re
import signal
import subprocess
import sys
import unittest
from datetime import UTC, datetime
from functools import partial
from types import SimpleNamespace
from unittest import mock

from harness.proxy import FakeNode

import tintype
from tintype import Client, RefusedError, SecretKey, Sender, Transfer

from .testnet import PACKAGE, Testnet

# Another worker takes the first nonce, and the app dies when a node has accepted the payment.
APP = """
import os, signal, sys, tintype
url, seed, to, fate = sys.argv[1:]
client, key = tintype.Client(url), tintype.SecretKey(seed)
request, rivals = client.nodes[0].request, [tintype.Sender(tintype.Client(url), key)]
def disturbed(path, body=None, *rest, **named):
    if body and rivals:
        rivals.pop().transfer(key.address, 0)
    answer = request(path, body, *rest, **named)
    if body and answer[1][0]["status"] != "failed" and fate == "killed":
        os.kill(os.getpid(), signal.SIGKILL)
    return answer
client.nodes[0].request = disturbed
tintype.Sender(client, key).transfer(to, 1000, reference="INV-7", memo="Rent for March")
"""
# The parent has an idle connection and a payment under way when it forks its workers.
FORKING_APP = """
import os, sys, threading, tintype
url, seed, to = sys.argv[1:]
client, key = tintype.Client(url), tintype.SecretKey(seed)
signed, forked = threading.Event(), threading.Event()
sender = tintype.Sender(client, key, on_signed=lambda _: signed.is_set() or (signed.set(), forked.wait()))
waiting = sender.submit(tintype.Transfer(to, 100))
signed.wait()
for _ in range(3):
    if os.fork() == 0:
        for _ in range(30):
            assert client.nodes[0].get(f"/v1/accounts/{key.address}")["address"] == key.address
            assert "header" in client.nodes[0].get("/v1/light/latest")
        sender.transfer(to, 1, timeout=30)
        os._exit(0)
forked.set()
waiting.result()
sys.exit(any([os.wait()[1] for _ in range(3)]))
"""
# The main thread ends as soon as a daemon, like a handler of `ThreadingHTTPServer`, has submitted its payments.
DAEMON_APP = """
import sys, threading, tintype
url, seed, to = sys.argv[1:]
sender = tintype.Sender(tintype.Client(url), tintype.SecretKey(seed))
handler = threading.Thread(target=lambda: [sender.submit(tintype.Transfer(to, 1)) for _ in range(20)], daemon=True)
handler.start()
handler.join()
"""


class Payments(unittest.TestCase):
    options = ()

    @classmethod
    def setUpClass(cls):
        cls.net = Testnet("--validators", "1", *cls.options)
        cls.addClassCleanup(cls.net.stop)
        cls.alice = cls.net.key("alice")

    def setUp(self):
        self.client, self.key, self.to = self.net.client(), SecretKey.create(), SecretKey.create().address_bech32
        Sender(self.client, self.alice).transfer(self.key.address, 5000)
        self.sender = Sender(self.client, self.key)

    def pay(self, sender=None, amount=5):
        return (sender or self.sender).transfer(self.to, amount, memo="März", reference="INV/7 ä")

    def device(self, key):
        return Sender(self.client, SimpleNamespace(**vars(key), sign=key.sign))

    def kinds(self, status):
        return [one.kind for one in self.client.transaction(status.id).actions]


class References(Payments):
    options = ("--unit", "EUR", "--decimals", "2")

    def test_an_app_that_is_killed_pays_once(self):
        for fate, code in (("killed", -signal.SIGKILL), ("lives", 0), ("lives", 0)):
            words = [sys.executable, "-c", APP, self.net.urls[0], self.key.seed, self.to, fate]
            self.assertEqual(subprocess.run(words, cwd=PACKAGE).returncode, code)
        self.assertEqual(self.client.account(self.to).balance, 1000)

    def test_a_missing_reference_is_refused(self):
        for send in (partial(self.sender.transfer, self.to, 5), partial(self.sender.submit, Transfer(self.to, 5))):
            self.assertRaisesRegex(tintype.InputError, "leave `reference` out", send, reference=None)
        self.assertRaises(tintype.InputError, self.sender.call, "a", "b", reference=None)
        self.assertEqual(self.client.account(self.key.address).nonce, 0)

    def test_forked_workers_share_no_connection_and_no_payment(self):
        words = [sys.executable, "-W", "ignore", "-c", FORKING_APP, self.net.urls[0], self.key.seed, self.to]
        self.assertEqual(subprocess.run(words, cwd=PACKAGE, timeout=120).returncode, 0)
        self.assertEqual(self.client.account(self.to).balance, 103)

    def test_a_program_waits_for_what_a_daemon_thread_has_submitted(self):
        words = [sys.executable, "-c", DAEMON_APP, self.net.urls[0], self.key.seed, self.to]
        self.assertEqual(subprocess.run(words, cwd=PACKAGE, timeout=120).returncode, 0)
        self.assertEqual(self.client.account(self.to).balance, 20)

    def test_a_repeat_is_free_and_other_operations_are_refused(self):
        self.assertRaisesRegex(RefusedError, "insufficient_balance", self.pay, amount=9000)
        with self.assertRaisesRegex(RefusedError, "not_found") as absent:
            self.client.reference(self.key.address, "INV/7 ä")
        self.assertTrue(absent.exception.details["verified"])
        first, again = self.pay(), self.pay()
        self.assertEqual((first.repeated, again.repeated, again.verified), (False, True, True))
        self.assertEqual((again.id, again.height, again.block_hash), (first.id, first.height, first.block_hash))
        used = self.sender.submit(Transfer(self.to, 6), reference="INV/7 ä").exception()
        self.assertEqual(
            (used.code, used.details["first"]), ("reference_used", {"id": first.id, "height": first.height})
        )
        self.assertRaisesRegex(RefusedError, "reference_used", self.sender.call, "a", "b", reference="INV/7 ä")
        self.assertEqual(self.client.account(self.key.address).nonce, 2)
        # Another test may have restored the chain.
        statement = self.client.statement(self.to, allow_incomplete=True)
        for one in (again, next(self.client.history(account=self.to)), statement.lines[0]):
            self.assertEqual((one.memo, one.reference), ("März", "INV/7 ä"))
        self.assertEqual(self.client.unit(), tintype.Unit("EUR", 2, True))

    def test_wrong_texts_are_not_signed(self):
        for text in ("", " a", "a\n", "ä" * 65, 7, self.key.seed):
            self.assertRaises(tintype.InputError, self.sender.transfer, self.to, 1, reference=text)
        self.assertRaises(tintype.InputError, tintype.memo, "a" * 257)

    def test_the_loser_of_a_race_reports_the_winner_or_stays_undecided(self):
        first, free = self.pay(), RefusedError("not_found", "", "", {"verified": True})
        with mock.patch("tintype.once.read_reference", wraps=tintype.once.read_reference) as lookup:
            lookup.side_effect = [free, mock.DEFAULT]
            lost = self.pay()
            for problem in (free, tintype.UnreachableError("unreachable", "")):
                lookup.side_effect = [free, problem]
                self.assertRaisesRegex(tintype.UndecidedError, "the same reference", self.pay)
        self.assertEqual((lost.id, lost.repeated), (first.id, True))
        self.assertEqual(next(self.client.history(account=self.key.address)).failure, "reference_used")

    def test_a_repeat_needs_no_block(self):
        first, proxy = self.pay(), self.enterContext(FakeNode(node=self.net.urls[0]))
        pruned = 410, json.dumps({"error": {"code": "pruned"}}).encode()
        proxy.change = lambda path, answer: pruned if re.match("/v1/(blocks|transactions)", path) else answer
        again = self.pay(Sender(Client(proxy.url, trust=self.net.genesis), self.key))
        self.assertEqual((again.id, again.height, again.index, again.verified), (first.id, first.height, None, True))

    def test_a_reference_outlasts_its_key_and_a_restore(self):
        first, fresh = self.pay(self.device(self.key)), SecretKey.create().for_account(self.key.address)
        self.sender.send(tintype.replace_key(fresh.public_key))
        other = self.device(fresh).transfer(self.to, 1, reference="other")
        self.assertEqual(self.kinds(other), ["reference", "salt", "sign_for"])
        time = datetime.fromtimestamp(self.client.block(first.height).time / 1000, UTC)
        self.net.restore()
        again = self.pay(Sender(self.net.client(), fresh))
        self.assertEqual((again.id, again.height, again.repeated), (first.id, first.height, True))
        self.assertTrue(self.net.client().statement(self.to, None, time, allow_incomplete=True).closed)
        received = next(self.net.client().payments(self.to, start=1))
        self.assertEqual((received.id, received.memo, received.verified), (first.id, "März", True))


class BeforeReferences(Payments):
    options = ("--protocol", "10")

    def test_a_reference_is_refused_and_a_device_adds_no_salt(self):
        self.assertRaisesRegex(RefusedError, "need protocol 11.*tintype tx upgrade", self.pay)
        self.assertEqual(self.kinds(self.device(self.key).transfer(self.to, 1)), [])
        self.assertIsNone(self.client.unit())

    def test_resume_takes_no_new_nonce(self):
        stored = []

        def store(transaction):
            if not stored:
                self.sender.transfer(self.key.address, 0)
            stored.append(transaction)

        paid = Sender(self.client, self.key, store).transfer(self.to, 1000)
        replaced, last = map(self.sender.resume, stored)
        self.assertEqual((replaced.exception().code, last.result().id), ("stale_nonce", paid.id))
        self.assertEqual(self.client.account(self.to).balance, 1000)
