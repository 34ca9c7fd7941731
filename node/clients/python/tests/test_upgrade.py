"""A client while its chain switches from protocol 5 to 6, and to one that it lacks."""

import itertools
import unittest

from tintype import Checkpoint, Client, CreateSpace, Error, Genesis, NotVerifiedError, ProofChecker, Put, Sender

from .testnet import Testnet

# Three started KiB.
VALUE = b"x" * 2049


class UpgradeTest(unittest.TestCase):
    def test_one_client_sender_and_stream_cross_the_switch(self) -> None:
        testnet = Testnet("--protocol", "5")
        self.addCleanup(testnet.stop)
        # With one node, no answer is older than the one before it.
        url = testnet.urls[0]
        client = Client(url, trust=testnet.genesis)
        alice = Sender(client, testnet.key("alice"))
        self.addCleanup(alice.stop)
        before = alice.send(CreateSpace("notes"), Put("notes", b"before", VALUE))
        stream = client.events(start=before.height, details=True)
        events = [next(stream)]

        switch = testnet.run("tx", "upgrade", "6")
        after = alice.send(Put("notes", b"after", VALUE))
        self.assertEqual((switch["protocol"], before.verified, after.verified), (6, True, True))

        events += itertools.islice(stream, after.height - before.height)
        self.assertEqual([event.height for event in events], list(range(before.height, after.height + 1)))

        last, first = client.block(switch["height"] - 1), client.block(switch["height"], details=True)
        self.assertEqual([(b.header.protocol_version, b.verified) for b in (last, first)], [(5, True), (6, True)])
        self.assertEqual(tuple(one.id for one in events[first.height - before.height].details), first.transactions)
        approvals = first.transactions_detail[:3]
        self.assertEqual(len({approval.transaction.sender for approval in approvals}), 3)
        for approval in approvals:
            transaction = approval.transaction
            self.assertEqual((transaction.nonce, transaction.operations), (0, (Put("", b"upgrade", b"6"),)))
            self.assertTrue(transaction.has_valid_signature())
            status = client.transaction(approval.id)
            self.assertEqual((status.status, status.verified), ("committed", True))
            self.assertIn(approval, list(client.history(account=transaction.sender)))

        history = [(one.id, one.verified) for one in client.history(space="notes")]
        self.assertEqual(history, [(after.id, True), (before.id, True)])
        self.assertTrue(client.record("notes", b"before", height=last.height).verified)
        deposit = client.parameters().entry_deposit
        trusts = [testnet.genesis, Checkpoint(last.height, last.hash), Checkpoint(first.height, first.hash)]
        for reader in [client, *(Client(url, trust=trust) for trust in trusts)]:
            deposits = {record.key: record.deposit for record in reader.records("notes") if record.verified}
            self.assertEqual(deposits, {b"before": deposit, b"after": 3 * deposit})

    def test_a_breaking_protocol_asks_for_a_newer_library_whatever_its_encodings_are(self) -> None:
        expected = "needs protocol 1000.*update the tintype library"
        answer = {"header": {"protocol_version": 1000}}
        checker = ProofChecker(Checkpoint(1, "ab" * 32))
        for read, document in [
            (checker.block, answer),
            (checker.space, answer),
            (checker.space, {"error": {"code": "not_found"}, "absence": answer}),
        ]:
            with self.assertRaisesRegex(NotVerifiedError, expected) as raised:
                read(document, "latest")
            self.assertEqual((raised.exception.code, raised.exception.details), ("unverified", {"protocol": 1000}))
        with self.assertRaisesRegex(Error, expected):
            Genesis('{"protocol_version": 1000}')
