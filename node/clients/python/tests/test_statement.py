"""Movements of transactions, and statements that add up or say what they lack."""

import json
import tempfile
import unittest
from dataclasses import replace
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path
from unittest import mock

from harness.proxy import FakeNode

import tintype
from tintype import Client, CreateSpace, Delete, InputError, Movement, NotVerifiedError, ProvenParts, Put, Sender
from tintype.moments import end_ms

from .testnet import Testnet

LARGE = 2**60 + 1
PROVEN, UNPROVEN = ProvenParts(True, True, True), ProvenParts(False, False, False)


def kinds(statement):
    return " ".join(line.kind for line in statement.lines)


class Statements(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.rich = tintype.SecretKey.create()
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "accounts.csv")
            file.write_text(f"address,balance\n{cls.rich.address_bech32},{2 * LARGE}\n")
            cls.net = Testnet("--validators", "1", "--accounts-file", file)
        cls.addClassCleanup(cls.net.stop)
        cls.net.run("tx", "fees", "--per-kib", "100", "--per-million-fuel", "1000", "--collector", "dave")
        cls.client, key = cls.net.client(), tintype.SecretKey.create()
        cls.erin, cls.dave, sender = key.address, cls.net.key("dave").address, Sender(cls.client, key)
        cls.funded = Sender(cls.client, cls.rich).send(tintype.Transfer(cls.erin, LARGE))
        cls.written = sender.send(CreateSpace("notes"), Put("notes", b"k", b"v")).height
        cls.deleted = sender.send(Delete("notes", b"k"))

    def behind_proxy(self, change, *others):
        """A client of a node whose documents `change` edits."""
        proxy = self.enterContext(FakeNode(node=self.net.urls[0]))

        def edit(path, answer):
            document = json.loads(answer[1])
            return change(path, document) or answer[0], json.dumps(document).encode()

        proxy.change = edit
        return Client(proxy.url, *others, trust=self.net.genesis)

    def test_a_transaction_has_its_movements_in_every_answer(self):
        found, height = self.client.transaction(self.deleted.id), self.deleted.height
        self.assertGreater(found.fee, 0)
        expected = (Movement("refund", None, self.erin, 1), Movement("fee", self.erin, self.dave, found.fee))
        for one in (
            found,
            next(self.client.history(account=self.erin)),
            self.client.block(height, details=True).transactions_detail[found.index],
            next(self.client.events(account=self.erin, start=height)).details[0],
        ):
            self.assertEqual((one.movements, one.fee), (expected, found.fee))

        def forget(_, document):
            for name in ("movements", "fee"):
                document.pop(name, None)

        unknown = self.behind_proxy(forget).transaction(self.deleted.id)
        self.assertEqual((unknown.movements, unknown.fee, unknown), (None, None, found))

    def test_statements_add_up_also_for_the_collector(self):
        own, balance = self.client.statement(self.erin), self.client.account(self.erin).balance
        self.assertRegex(kinds(own), "^transfer (deposit )+fee refund fee$")
        first = own.lines[0]
        self.assertEqual((own.opening, first.change, first.balance, first.id), (0, LARGE, LARGE, self.funded.id))
        self.assertEqual((own.closing, own.lines[-1].balance), (balance, balance))
        self.assertEqual((own.complete, own.missing, own.unexplained, own.proven), (True, (), 0, PROVEN))
        collected = self.client.statement(self.dave)
        self.assertEqual((collected.opening, kinds(collected), collected.proven), (1_000_000, "fee fee fee", PROVEN))
        believed = Client(*self.net.urls, unverified=True).statement(self.rich.address)
        self.assertEqual((believed.opening, believed.complete, believed.proven), (2 * LARGE, True, UNPROVEN))
        with mock.patch("tintype.statement.LINES_MAX", 2), self.assertRaisesRegex(tintype.Error, "too_large"):
            self.client.statement(self.dave)

    def test_a_period_is_given_by_heights_texts_or_dates(self):
        found = self.client.statement(self.erin, self.written, self.written)
        self.assertRegex(kinds(found), "^(deposit )+fee$")
        self.assertEqual((found.since, found.until), (self.written, self.written))
        self.assertEqual((found.opening, found.proven), (LARGE, PROVEN))
        time = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=found.lines[0].time)
        ahead = time.astimezone(timezone(timedelta(hours=2)))
        for end in (ahead, ahead.isoformat(timespec="milliseconds"), time.astimezone().replace(tzinfo=None)):
            self.assertEqual(self.client.statement(self.erin, end, end), found)
        self.assertIn(found.lines[-1], self.client.statement(self.erin, time.date(), time.date()).lines)
        for end in (1.5, True, -1, b"1"):
            self.assertRaises(InputError, self.client.statement, self.erin, end)
        checkpoint = tintype.Checkpoint.parse(f"{self.deleted.height}:{self.deleted.block_hash}")
        late = Client(*self.net.urls, trust=checkpoint).statement(self.erin, self.written, self.written)
        self.assertEqual(late, replace(found, proven=UNPROVEN))

    def test_a_time_covers_all_of_its_last_unit(self):
        for rest in ("", "-28", "-28 23:59", "-28T23:29:59-00:30", "-28 23:59:59.999 UTC", "-28T23:59:59.9999Z"):
            self.assertEqual(end_ms(f"2026-02{rest}"), 1_772_323_200_000, rest)

    def test_a_time_is_reached_only_by_a_certified_block_after_it(self):
        future = self.client.statement(self.erin, None, "2999-01")
        self.assertEqual((future.closed, future.complete, future.proven.closing), (False, False, False))
        time = datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=future.lines[1].time)

        def end_early(path, document):
            if "before=0-0" in path:
                document["until"] = self.written - 1

        def forge(path, document):
            end_early(path, document)
            if path == f"/v1/light/{self.written}":
                document["header"]["time"] += 1

        with self.assertRaisesRegex(NotVerifiedError, "after the period.*incomplete"):
            self.behind_proxy(end_early).statement(self.erin, None, time)
        with self.assertRaisesRegex(NotVerifiedError, "verification_failed"):
            self.behind_proxy(forge).statement(self.erin, None, time)
        whole = self.behind_proxy(end_early, *self.net.urls).statement(self.erin, None, time)
        self.assertEqual((whole.until, whole.closed, whole.complete, whole.proven), (self.written, True, True, PROVEN))

    def test_balances_of_pruned_states_are_computed_back_from_the_latest(self):
        def prune(path, document):
            if "height=" not in path:
                return None
            document.clear()
            document["error"] = {"code": "pruned"}
            return 410

        period = (self.erin, self.written, self.written)
        kept = self.client.statement(*period)
        self.assertEqual(self.behind_proxy(prune).statement(*period), replace(kept, proven=UNPROVEN))

    def test_lines_that_contradict_the_balances_are_an_error(self):
        for lie, message in (
            (lambda page: page["movements"].pop(), "do not add up"),
            (lambda page: page["movements"][0].update(amount=1), "do not add up"),
            (lambda page: page["movements"].reverse(), "movements are out of order"),
            (lambda page: page.update(movements=[], next=f"{self.written}-0"), "pages are out of order"),
        ):

            def change(path, document, lie=lie):
                if "/movements" in path and document["movements"]:
                    lie(document)

            with self.subTest(message), self.assertRaisesRegex(NotVerifiedError, f"{message}.*verification_failed"):
                self.behind_proxy(change).statement(self.dave)

    def test_a_statement_says_what_a_node_lacks_unless_another_one_has_it(self):
        def lack(path, document):
            if "/movements" in path:
                document["movements"] = [one for one in document["movements"] if one["height"] != self.written]
                document["missing"] = [{"from": self.written, "to": self.written}]

        period = (self.dave, 1, self.deleted.height)
        with self.assertRaisesRegex(NotVerifiedError, f"blocks {self.written} to {self.written} .incomplete"):
            self.behind_proxy(lack).statement(*period)
        whole, part = self.client.statement(*period), self.behind_proxy(lack).statement(*period, allow_incomplete=True)
        self.assertEqual((part.complete, part.missing), (False, ((self.written, self.written),)))
        self.assertEqual((part.unexplained, part.closing), (whole.lines[1].amount, whole.closing))
        self.assertEqual([line.balance for line in part.lines], [None, None])
        self.assertEqual(part.proven, replace(PROVEN, sum=False))
        self.assertEqual(self.behind_proxy(lack, *self.net.urls).statement(*period), whole)
