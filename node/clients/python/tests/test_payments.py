"""Verified events and incoming payments on a testnet, also through a node that lies."""

import asyncio
import json
import threading
import unittest
from dataclasses import replace
from itertools import islice, takewhile
from unittest import mock

import tintype
from tintype import AsyncClient, AsyncSender, Checkpoint, Client, Error, Put, SecretKey, Sender, Transfer, memo
from tintype.events import Start
from tintype.payments import payments_in
from tintype.stream import Passed

from .test_programs import example
from .testnet import Testnet

MEMO = "a\u2028b\u2029c"
LISTS = ("details", "transaction_ids")


class Payments(unittest.TestCase):
    """The shop gets a batch, a transfer and two payouts in one block. Nothing else that concerns it is a payment."""

    @classmethod
    def setUpClass(cls):
        code = example("escrow")
        cls.net = Testnet("--validators", "1")
        cls.addClassCleanup(cls.net.stop)
        cls.client, cls.alice = cls.enterClassContext(cls.net.client()), cls.net.key("alice")
        cls.shop, other = cls.net.key("carol").address, cls.net.key("bob").address
        cls.sender, own = Sender(cls.client, cls.alice), Sender(cls.client, cls.net.key("carol"))
        cls.start = cls.sender.send(tintype.deploy("escrow", code)).height + 1
        batch = (Transfer(cls.shop, 1), memo(MEMO), Transfer(other, 50), Transfer(cls.shop, 0), Transfer(cls.shop, 2))
        cls.batch = cls.sender.send(*batch, reference="INV-1")
        own.send(Transfer(cls.shop, 60), Transfer(other, 70))
        cls.sender.submit(Transfer(cls.shop, 80), Transfer(other, 2**60)).exception()
        for amount in (3, 4):
            cls.sender.call("escrow", "open", {"seller": cls.shop, "deadline": 2**64 - 1}, amount=amount)
        releases = [cls.sender.submit(tintype.call("escrow", "release", {"id": id})) for id in (1, 2)]
        cls.released = [future.result() for future in releases]
        cls.last = cls.sender.transfer(cls.shop, 5)
        cls.payments = list(islice(cls.client.payments(cls.shop, start=cls.start), 5))

    def lying(self, lie, *others, **options):
        """A client whose first node changes each block event that has transactions."""
        client = self.enterContext(Client(self.net.urls[0], *others, trust=self.net.genesis, **options))
        lines = client.nodes[0].lines

        def changed(line):
            if not line.startswith("data:") or not (document := json.loads(line[5:])).get("details"):
                return line
            lie(document)
            return f"data: {json.dumps(document)}"

        client.nodes[0].lines = lambda *arguments: map(changed, lines(*arguments))
        return client

    def all_of(self, client):
        return list(islice(client.payments(self.shop, start=self.start), 5))

    def test_each_payment_comes_once_and_in_order(self):
        alice, escrow = self.alice.address, tintype.program_address("escrow")
        expected = [
            ("transfer", alice, 1, "INV-1", MEMO, self.batch.id, True),
            ("transfer", alice, 2, "INV-1", None, self.batch.id, True),
            ("payout", escrow, 3, None, None, self.released[0].id, False),
            ("payout", escrow, 4, None, None, self.released[1].id, False),
            ("transfer", alice, 5, None, None, self.last.id, True),
        ]
        fields = ("kind", "from_", "amount", "reference", "memo", "id", "verified")
        self.assertEqual([tuple(getattr(one, name) for name in fields) for one in self.payments], expected)
        paid = islice(self.client.payments(escrow, start=self.start), 2)
        self.assertEqual([(one.from_, one.amount, one.verified) for one in paid], [(alice, 3, True), (alice, 4, True)])

    def test_each_position_continues_with_the_next_payment(self):
        for payment, following in zip(self.payments, self.payments[1:], strict=False):
            for after in (payment, payment.position):
                self.assertEqual(next(self.client.payments(self.shop, after)), following)
        event = next(self.client.events(account=self.shop, after=self.payments[0].position))
        self.assertEqual(self.payments[1].position, f"{event.position}:{self.batch.index}:1")
        self.assertEqual(next(self.client.payments(self.shop, event)), self.payments[2])
        for wrong in ("", 7, b"1", f"{event.position}:0", f"{event.position}\n"):
            self.assertRaises(tintype.InputError, self.client.payments, self.shop, wrong)
        undone = self.payments[0].position.replace(event.hash, "ab" * 32)
        self.assertRaisesRegex(Error, "chain_went_back", next, self.client.payments(self.shop, undone))

    def test_a_saved_position_replaces_the_first_height(self):
        saved = self.payments[0].position
        self.assertEqual(next(self.client.payments(self.shop, saved, start=self.start)), self.payments[1])

    def test_a_quiet_account_gets_positions(self):
        quiet, positions = SecretKey.create().address, []

        def save(position):
            positions.append(position)
            if len(positions) == 2:
                stream.close()

        stream = self.client.payments(quiet, on_position=save)
        self.assertEqual(list(stream), [])
        self.assertLess(*(int(position.partition(":")[0]) for position in positions))
        sent = self.sender.transfer(quiet, 1)
        self.assertEqual([next(self.client.payments(quiet, position)).id for position in positions], [sent.id] * 2)

    def test_events_are_verified_and_what_has_no_proof_is_marked(self):
        for options in ({}, {"details": True}, {"account": self.shop}):
            stream = self.client.events(start=self.start, **options)
            events = list(takewhile(lambda event: event.height < self.last.height, stream))
            details = [one for event in events for one in event.details]
            receipts = [one for event in events for one in event.receipts]
            self.assertEqual({one.verified for one in (*events, *details, *receipts)}, {True})
        self.assertEqual([one.id for one in receipts], [one.id for one in self.released])
        lines = self.client.statement(self.shop).lines
        self.assertEqual([{one.verified for one in some} for some in (details[0].movements, lines)], [{False}] * 2)

    def test_without_a_root_of_trust(self):
        self.assertRaisesRegex(Error, "no root of trust", Client(*self.net.urls).payments, self.shop)
        unverified = [replace(one, verified=False) for one in self.payments]
        self.assertEqual(self.all_of(Client(*self.net.urls, unverified=True)), unverified)
        later = Client(*self.net.urls, trust=Checkpoint(self.last.height, self.last.block_hash))
        self.assertRaisesRegex(Error, r"before the trusted block \(unverified\)", self.all_of, later)
        self.assertEqual(next(later.payments(self.shop, start=self.last.height)), self.payments[-1])

    def test_a_false_event_is_an_error_or_a_change_of_node(self):
        forged = tintype.Transaction.sign(self.alice, self.net.genesis.chain_id, 0, 9, (Transfer(self.shop, 999),))

        def forge(event):
            event["details"][0] |= {"id": forged.id, "transaction": forged.encoded.hex()}
            event["transaction_ids"][0] = forged.id

        def hide(event):
            detail = event["details"][0]
            detail["outcome"] = detail["inclusion"]["outcome"] = "insufficient_balance"

        lies = (
            ("verification_failed", forge),
            ("verification_failed", hide),
            ("verification_failed", lambda event: event.update(time=event["time"] + 1)),
            ("verification_failed", lambda event: event.update(details=[])),
            ("verification_failed", lambda event: [event[name].extend(event[name]) for name in LISTS]),
            ("verification_failed", lambda event: event["certificate"].update(signatures=[])),
            ("unverified", lambda event: event.pop("header")),
            ("unverified", lambda event: event["details"][0].pop("inclusion")),
            ("unverified", lambda event: [one["inclusion"].pop("receipt_page", None) for one in event["details"]]),
            ("incomplete", lambda event: event["details"][0].pop("movements")),
        )
        for at, (code, lie) in enumerate(lies):
            with self.subTest(at):
                self.assertRaisesRegex(Error, rf"\({code}\)", self.all_of, self.lying(lie))
                self.assertEqual(self.all_of(self.lying(lie, self.net.urls[0])), self.payments)
        self.assertRaisesRegex(Error, "verification_failed", self.all_of, self.lying(forge, unverified=True))
        self.assertFalse(self.all_of(self.lying(lambda event: event.pop("header"), unverified=True))[0].verified)

    def test_a_block_has_all_its_transactions_and_a_filter_only_its_own(self):
        client = self.lying(lambda event: [event[name].clear() for name in LISTS])
        self.assertRaisesRegex(Error, "other transactions", next, client.events(start=self.batch.height, details=True))
        client, stranger = self.enterContext(self.net.client()), SecretKey.create().address
        lines = client.nodes[0].lines
        client.nodes[0].lines = lambda path, seconds: lines(path.replace(stranger, self.shop), seconds)
        self.assertRaisesRegex(Error, "does not concern", list, client.events(start=self.start, account=stranger))

    def test_a_failed_transaction_pays_nothing_and_a_newer_operation_stops_the_payments(self):
        event = next(self.client.events(start=self.batch.height, account=self.shop))
        failed = replace(event, details=(replace(event.details[0], outcome="insufficient_balance"),))
        self.assertEqual(payments_in(failed, self.shop, Start(1), False), [Passed(event.position)])
        newer = replace(event.details[0].transaction, operations=(Put("", b"newer", b""),))
        event = replace(event, details=(replace(event.details[0], id=newer.id, transaction=newer),))
        self.assertRaisesRegex(Error, "unsupported_protocol", payments_in, event, self.shop, Start(1), False)

    def test_awaiting_takes_no_thread_for_the_items_that_have_arrived(self):
        async def rest(items, count):
            first = await anext(items)
            with mock.patch("tintype.aio._Job", side_effect=AssertionError("it has started a thread")):
                return [first, *[await anext(items) for _ in range(count - 1)]]

        async def run():
            async with AsyncClient(*self.net.urls, trust=self.net.genesis) as client:
                self.assertEqual(await rest(client.payments(self.shop, start=self.start), 2), self.payments[:2])
                for name, options in (("accounts", {"height": self.last.height}), ("history", {"account": self.shop})):
                    expected = list(islice(getattr(self.client, name)(**options), 3))
                    self.assertEqual(await rest(getattr(client, name)(**options), 3), expected)

        asyncio.run(run())

    def test_awaiting(self):
        async def run():
            threads, seller = set(), SecretKey.create().address

            async def save(_):
                threads.add(threading.current_thread())

            async with AsyncClient(*self.net.urls, trust=self.net.genesis) as client:
                sender = AsyncSender(client, self.net.key("dave"))
                async with client.payments(seller, on_position=save) as payments:
                    await asyncio.gather(*(sender.transfer(seller, n, reference=f"A-{n}") for n in range(1, 21)))
                    self.assertEqual([(await anext(payments)).amount for _ in range(20)], list(range(1, 21)))
                self.assertEqual(([one async for one in payments], threads), ([], {threading.current_thread()}))
                history = client.history(account=seller)
                self.assertEqual((len([one async for one in history]), history.complete), (20, True))
                receipt = await sender.call("escrow", "open", {"seller": seller, "deadline": 2**64 - 1}, amount=1)
                self.assertEqual((receipt.result, receipt.verified), (3, True))

        asyncio.run(run())
