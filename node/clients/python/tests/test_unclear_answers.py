"""Unclear answers, nodes that are behind and a chain that goes back, on a testnet of one node."""

import json
import secrets
import threading
import time
import unittest
from datetime import timedelta
from unittest import mock

from harness.program import fetch
from harness.proxy import FakeNode

from tests.testnet import Testnet
from tintype import (
    ActAs,
    Approve,
    ChangeValidator,
    Client,
    CreateSpace,
    Error,
    InputError,
    NotVerifiedError,
    Put,
    RefusedError,
    SecretKey,
    Sender,
    SetWriters,
    Transfer,
    UndecidedError,
    UnreachableError,
    address_of,
    floor,
    format_address,
    mix_ups,
    replace_key,
    set_program_owner,
    set_space_owner,
    verify_answer,
)
from tintype.node import Node, api_path

BAD_GATEWAY = 502, b"<html>Bad Gateway</html>"


def with_fields(answer, **fields):
    """The answer with other fields in its document, or in each one of its list."""
    document = json.loads(answer[1])
    changed = [one | fields for one in document] if isinstance(document, list) else document | fields
    return answer[0], json.dumps(changed).encode()


def clock_off_by(seconds):
    now = time.time
    return mock.patch("time.time", lambda: now() + seconds)


class SlipsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.testnet = Testnet("--validators", "1")
        cls.addClassCleanup(cls.testnet.stop)
        cls.url, cls.alice, cls.bob = cls.testnet.urls[0], cls.testnet.key("alice"), cls.testnet.key("bob")
        cls.first = Node(cls.url).get(api_path("accounts", cls.bob.address, height=0, proof="true"))
        cls.pay = Transfer(cls.bob.address_bech32, 1)
        Sender(cls.testnet.client(), cls.alice).send(CreateSpace("notes"))

    def setUp(self):
        self.proxy = self.enterContext(FakeNode(node=self.url, prefix="/ledger"))
        # As people copy it from the explorer.
        self.proxy.url = f"{self.proxy.address}/ledger/#explorer"

    def sender(self, client, **options):
        sender = Sender(client, self.alice, **options)
        self.addCleanup(sender.stop)
        return sender

    def balance(self):
        return self.testnet.client().account(self.bob.address_bech32).balance

    def test_the_node_and_the_program_agree_on_the_forms(self):
        exported = self.testnet.run("keys", "export", "bob")
        self.assertEqual(SecretKey(json.dumps(exported)).address, self.bob.address)
        client = self.testnet.client()
        sent = self.sender(client).send(self.pay)
        page = Node(self.url).get(api_path("accounts", self.bob.address_bech32, "transactions"))
        self.assertEqual(page["transactions"][0]["id"], sent.id)
        self.assertEqual(next(client.history(account=self.bob.address_bech32)).id, sent.id)
        self.assertEqual(client.transaction(f"0x{sent.id.upper()}").id, sent.id)
        self.assertIn(sent.id, next(client.events(start=sent.height, account=self.bob.address_bech32)).transaction_ids)

    def test_the_chain_shows_hex_of_the_wrong_kind(self):
        # No key of this program and no genesis knows these.
        public_key = secrets.token_hex(32)
        address, signed, paths = address_of(public_key), [], []
        self.sender(self.testnet.client()).send(Transfer(address, 1), new_address=True)
        self.proxy.change = lambda path, answer: paths.append(path) or answer
        sender = self.sender(Client(self.proxy.url), on_signed=signed.append)
        for operation in (Transfer(f"0x{public_key}", 500), SetWriters("notes", [public_key]), ActAs(public_key)):
            with self.assertRaisesRegex(InputError, "operation 2 of 2 is the public key of an account"):
                sender.send(self.pay, operation)
        with self.assertRaisesRegex(InputError, "is the address of an account"):
            sender.send(Approve(ChangeValidator(address, 1)))
        many = [Transfer(secrets.token_hex(32), 1) for _ in range(mix_ups.LOOKUPS_MAX)]
        paths.clear()
        self.assertRaisesRegex(
            InputError, "public key", sender.send, *many, Transfer(public_key, 500), new_address=True
        )
        self.assertEqual(signed, [])
        self.assertEqual(
            [path for path in paths if self.alice.address not in path], ["/v1/accounts?proof=true&limit=1000"]
        )

        paths.clear()
        futures = [sender.submit(Transfer(to, 1)) for to in (address, public_key, *[address] * 20)]
        self.assertEqual([at for at, future in enumerate(futures) if future.exception()], [1])
        self.assertEqual(paths.count(api_path("accounts", address, proof="true")), 1)
        # The checksum form says what is meant, and then hex is the address of an account.
        for to in (format_address(public_key), public_key):
            sender.send(Transfer(to, 1))

    def test_hex_that_nobody_knows_needs_confirmation(self):
        signed, typo = [], secrets.token_hex(32)
        sender = self.sender(self.testnet.client(), on_signed=signed.append)
        member = Put("", b"network", json.dumps({"add_member": typo}, separators=(",", ":")).encode())
        gifts = [Transfer(typo, 1), CreateSpace("gift", [typo]), SetWriters("notes", [typo]), member]
        gifts += [set_space_owner("notes", typo), set_program_owner("a", typo), replace_key(typo)]
        for gift in (*gifts, Approve(ChangeValidator(typo, 1))):
            self.assertRaisesRegex(InputError, r"operation 2 of 2 .*\(new_address\)", sender.send, self.pay, gift)
        # Also if the chain has too many accounts to list them.
        many = [Transfer(secrets.token_hex(32), 1) for _ in range(mix_ups.LOOKUPS_MAX + 1)]
        for accounts_max in (mix_ups.ACCOUNTS_MAX, 1):
            with mock.patch.object(mix_ups, "ACCOUNTS_MAX", accounts_max):
                futures = [sender.submit(transfer) for transfer in many]
                self.assertEqual({future.exception().code for future in futures}, {"new_address"})
        self.assertEqual(signed, [])
        sender.transfer(typo, 1, new_address=True)
        for to in (typo, format_address(secrets.token_hex(32)), SecretKey.create().address):
            sender.transfer(to, 1)

    def test_reads_need_a_root_of_trust_and_a_sender_does_not(self):
        client, believer = Client(self.url), Client(self.url, unverified=True)
        sent = self.sender(client).send(self.pay)
        self.assertEqual((sent.status, sent.verified), ("committed", False))
        for read in (*self.reads_of_the_present(), lambda one: one.transaction(sent.id), lambda one: one.block(1)):
            self.assertRaisesRegex(NotVerifiedError, r"\(unverified\).*`unverified=True`", read, client)
            read(believer)

    def reads_of_the_present(self):
        def absent(read):
            return lambda client: self.assertRaisesRegex(RefusedError, "not_found", read, client)

        return [
            lambda client: client.account(self.bob.address),
            lambda client: list(client.spaces()),
            lambda client: client.record_range("notes"),
            lambda client: client.block(),
            lambda client: client.history(account=self.bob.address),
            lambda client: client.statement(self.bob.address),
            lambda client: client.statement(self.bob.address, None, "2999-01"),
            lambda client: client.save_proof(account=self.bob.address),
            absent(lambda client: client.reference(self.bob.address, "INV-7")),
            absent(lambda client: client.transaction("ab" * 32)),
        ]

    def test_an_old_block_answers_only_about_the_past(self):
        client = self.testnet.client()
        with clock_off_by(3600), mock.patch.object(floor, "CATCH_UP_SECONDS", 0):
            sent = self.sender(client).send(self.pay)
            for read in (*self.reads_of_the_present(), Client.members):
                self.assertRaisesRegex(UnreachableError, r"is 3\d{3} s old.*clock.*\(behind\).*`max_age`", read, client)
                read(Client(self.url, trust=self.testnet.genesis, max_age=timedelta(hours=2)))
            self.assertTrue(client.account(self.bob.address, height=sent.height).verified)
            self.assertTrue(client.transaction(sent.id).verified)
            self.assertTrue(client.statement(self.bob.address, None, sent.height).complete)
            # A node can prove the genesis state for ever.
            first = (200, json.dumps(self.first).encode())
            self.proxy.change = lambda path, answer: first if "proof" in path else answer
            replayed = Client(self.proxy.url, trust=self.testnet.genesis)
            self.assertRaisesRegex(UnreachableError, "height 0 is .* old", replayed.account, self.bob.address)
        for wrong in (0, -1, None, "1h", float("nan")):
            self.assertRaises(InputError, Client, self.url, max_age=wrong)

    def test_a_slow_clock_fails_no_payment_and_no_proof_of_one(self):
        with clock_off_by(-300):
            sent = self.sender(self.testnet.client()).send(self.pay)
            text = self.testnet.client().save_proof(transaction=sent.id)
            self.assertEqual(verify_answer(text, self.testnet.genesis).not_proven, ())
            self.assertRaisesRegex(NotVerifiedError, "clock", self.testnet.client().account, self.bob.address)

    def test_a_proof_and_a_history_need_no_block(self):
        paths, client = [], Client(self.proxy.url, trust=self.testnet.genesis)
        sender = self.sender(client)
        sent = [future.result() for future in [sender.submit(self.pay) for _ in range(200)]][-1]
        self.proxy.change = lambda path, answer: paths.append(path) or answer
        self.assertTrue(sender.send(self.pay).verified)
        self.assertLessEqual(len(paths), 3, "the nonce, the payment, and its result with the proof")
        self.assertTrue(client.transaction(sent.id).verified)
        self.assertTrue(all(one.verified for one in client.history(account=self.bob.address)))
        self.assertLess(len(client.save_proof(transaction=sent.id)), 4000)
        self.assertEqual([path for path in paths if "/blocks" in path], [])

    def test_a_node_that_leaves_out_the_paths_is_skipped(self):
        def without_proof(path, answer):
            if "/transactions" not in path:
                return answer
            return 200, json.dumps(fetch(self.url + path.replace("proof=true", "proof=false"))).encode()

        sent = self.sender(self.testnet.client()).send(self.pay)
        self.proxy.change = without_proof
        for read in (lambda one: one.transaction(sent.id), lambda one: next(one.history(account=self.bob.address))):
            alone = Client(self.proxy.url, trust=self.testnet.genesis)
            self.assertRaisesRegex(NotVerifiedError, r"\(unverified\)", read, alone)
            self.assertTrue(read(Client(self.proxy.url, self.url, trust=self.testnet.genesis)).verified)
        self.assertRaisesRegex(RefusedError, "bad_request", self.testnet.client().transaction, "xyz")

    def test_subjects_as_the_releases_took_them(self):
        client = self.testnet.client()
        sent = self.sender(client).send(self.pay, Put("notes", b"k", b"v"))
        self.assertEqual(next(client.history(account=self.bob.address[:8])).id, sent.id)
        self.assertIn(sent.id, next(client.events(start=sent.height, space=b"notes")).transaction_ids)

    def test_keys_that_look_like_paths(self):
        client = Client(self.proxy.url, trust=self.testnet.genesis)
        keys = (b"..", b".", b"a/b", b"../x", b"%2E", b"?#", b"transactions")
        sent = self.sender(client).send(*(Put("notes", key, key) for key in keys))
        for key in keys:
            self.assertEqual(client.record("notes", key).value, key)
            self.assertEqual([one.id for one in client.history(space="notes", key=key)], [sent.id])
        self.assertRaisesRegex(RefusedError, "empty key.*not_found", client.record, "notes", b"")

    def test_after_an_unclear_answer_the_same_bytes_are_sent_again(self):
        refusal = {"status": "failed", "height": None}
        faults = [
            lambda _: None,
            lambda _: BAD_GATEWAY,
            lambda _: (500, b'{"error": {"code": "internal"}}'),
            lambda _: (302, b""),
            lambda _: (200, b"[]"),
            lambda answer: (200, answer[1][:30]),
            lambda answer: with_fields(answer, id="ab" * 32, code="expired", **refusal),
            lambda answer: with_fields(answer, id="ab" * 32, code="malformed", **refusal),
            lambda answer: with_fields(answer, status="pending", height=1),
        ]
        before = self.balance()
        for is_waiting in (False, True):
            left = list(faults)

            def change(path, answer, left=left, is_waiting=is_waiting):
                if not left or not path.startswith("/v1/transactions"):
                    return answer
                if is_waiting and "wait=" not in path:
                    return with_fields(answer, status="pending", height=None)
                return left.pop()(answer)

            self.proxy.change, self.proxy.requests = change, []
            self.assertEqual(self.sender(Client(self.proxy.url)).send(self.pay).status, "committed")
            self.assertEqual((left, len({one.body for one in self.proxy.requests if one.body})), ([], 1))
        self.assertEqual(self.balance(), before + 2)

    def test_what_stays_unclear_names_its_id(self):
        posted, signed, before = threading.Event(), [], self.balance()

        def change(path, answer):
            if path != "/v1/transactions":
                return answer
            posted.set()
            return BAD_GATEWAY

        self.proxy.change = change
        sender = self.sender(Client(self.proxy.url), on_signed=signed.append)
        # The time is over when the transaction has left, however slow this machine is.
        with mock.patch("concurrent.futures.wait", side_effect=lambda *_: posted.wait(60)):
            with self.assertRaises(UndecidedError) as raised:
                sender.send(self.pay, timeout=1)
        future = sender.resume(signed[0])
        sender.stop()
        for error, code in ((raised.exception, "timeout"), (future.exception(), "stopped")):
            self.assertEqual((type(error), error.code, error.id), (UndecidedError, code, signed[0].id))
            self.assertRegex(str(error), f"{error.id} may still be committed until height .*or look it up")
        self.sender(self.testnet.client()).resume(signed[0]).result()
        self.assertEqual((len(signed), self.balance()), (1, before + 1))

    def test_a_failed_batch_names_its_operation(self):
        with self.assertRaisesRegex(RefusedError, "operation 2 of 3: ") as raised:
            self.sender(self.testnet.client()).send(self.pay, Transfer(self.bob.address, 2**60), self.pay)
        self.assertEqual((raised.exception.code, raised.exception.failed_operation), ("insufficient_balance", 1))

    def test_no_read_is_older_than_a_write(self):
        for trust in (None, self.testnet.genesis):
            self.check_reads(trust, SecretKey.create().address, b"trusted" if trust else b"believed")

    def check_reads(self, trust, payee, key):
        old, sent = {}, self.sender(self.testnet.client()).send(self.pay)
        reads = [
            lambda client, **options: client.account(payee, **options),
            lambda client, **options: client.record("notes", key, **options),
            lambda client, **options: client.space("notes", **options),
            lambda client, **options: client.parameters(**options),
            lambda client, **options: client.block(**options),
            lambda client, **options: client.transaction(sent.id, **options),
            lambda client, **options: list(client.accounts(**options)),
            lambda client, **options: list(client.records("notes", **options)),
            lambda client, **options: list(client.history(account=payee, **options)),
        ]
        # From here on the proxy repeats its first answers, like a node that stands still.
        self.proxy.change = lambda path, answer: old.setdefault(path, answer)
        for read in (*reads, Client.status):
            try:
                read(Client(self.proxy.url, trust=trust, unverified=True))
            except RefusedError as error:
                self.assertEqual(error.code, "not_found")
        client = Client(self.url, trust=trust, unverified=True)
        height = self.sender(client).send(Transfer(payee, 1), Put("notes", key, b"")).height
        current, behind = client.nodes[0], Node(self.proxy.url)
        for at, read in enumerate(reads):
            with self.subTest(at=at, trust=trust), mock.patch.object(floor, "CATCH_UP_SECONDS", 0):
                client.nodes = [behind]
                for reader, options in [
                    (client, {}),
                    (Client(self.proxy.url, trust=trust, unverified=True), {"min_height": height}),
                    (Client(self.proxy.url, trust=trust, unverified=True, min_height=height), {}),
                ]:
                    with self.assertRaises(UnreachableError) as raised:
                        read(reader, **options)
                    self.assertEqual(raised.exception.code, "behind")
            client.nodes = [behind, current, behind]
            read(client)
        self.assertRaises(InputError, client.parameters, height=1, min_height=2)
        # A read waits for a node that catches up.
        client.nodes, self.proxy.change = [behind], lambda path, answer: old.pop(path, answer)
        self.assertEqual(client.account(payee).balance, 1)

    def test_with_trust_a_node_cannot_just_say_that_the_chain_went_back(self):
        client = Client(self.proxy.url, trust=self.testnet.genesis)
        old = Node(self.url).get(api_path("accounts", self.bob.address, proof="true"))
        self.sender(client).send(self.pay)

        def change(path, answer):
            if path == "/v1/status":
                return with_fields(answer, height=old["height"], block_time=2**62)
            return (200, json.dumps(old).encode()) if path.startswith("/v1/accounts") else answer

        self.proxy.change = change
        with mock.patch.object(floor, "CATCH_UP_SECONDS", 0):
            self.assertRaisesRegex(Error, "behind", client.account, self.bob.address)

    def test_after_a_load_followers_fail_and_clients_go_on(self):
        before = self.balance()
        self.testnet.run("testnet", "save", "before")
        clients = [Client(self.url, unverified=True), self.testnet.client()]
        senders = [self.sender(client) for client in clients]
        for sender in senders * 5:
            height = sender.send(self.pay).height
        streams = [clients[0].events(start=height), clients[0].events(start=height, account=self.bob.address)]
        for stream in streams:
            self.assertEqual(next(stream).height, height)
        streams.append(clients[1].events(space="silent"))

        self.testnet.run("testnet", "load", "before")
        with mock.patch.object(floor, "CATCH_UP_SECONDS", 60):
            self.assertEqual([client.account(self.bob.address).balance for client in clients], [before] * 2)
        for stream in streams:
            with self.assertRaisesRegex(NotVerifiedError, "at height .* at height .*start again") as raised:
                list(stream)
            self.assertEqual(raised.exception.code, "chain_went_back")
        nonce = clients[0].account(self.alice.address).nonce
        for sender in senders:
            sender.send(self.pay)
        self.assertEqual((self.balance(), clients[1].account(self.alice.address).nonce), (before + 2, nonce + 2))
