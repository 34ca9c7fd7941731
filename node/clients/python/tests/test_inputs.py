"""Values as programs pass them: what is accepted, and what is refused before it is signed."""

import enum
import json
from array import array
from dataclasses import dataclass
from fractions import Fraction
from types import SimpleNamespace
from unittest import mock

from tests.fake_chain import CHAIN_ID, FakeChain
from tests.secrecy import SecrecyTest
from tests.test_vectors import load
from tintype import (
    ActAs,
    Approve,
    ChangeParameters,
    ChangeValidator,
    Checkpoint,
    Client,
    CreateSpace,
    Delete,
    Genesis,
    InputError,
    Operation,
    Parameters,
    Put,
    SecretKey,
    Sender,
    SetWriters,
    Transaction,
    Transfer,
    address_of,
    format_address,
    format_public_key,
    parse_address,
    parse_public_key,
)
from tintype.node import Node, api_path

ALICE, BOB = SecretKey.create(), SecretKey.create()


def sign(*operations):
    return Transaction.sign(ALICE, CHAIN_ID, 0, 9, operations)


def sender_on_fake_chain(**options):
    chain = FakeChain(ALICE, seed=0, fault_rate=0)
    client = Client("http://unused")
    client.nodes = list(chain.nodes)
    return chain, Sender(client, ALICE, **options)


class FormsTest(SecrecyTest):
    def test_every_form_signs_the_same_bytes(self):
        def operations(address, public_key):
            writers = (CreateSpace("a", (address,)), SetWriters("a", [address]))
            return Transfer(address, 1), ActAs(address), Approve(ChangeValidator(public_key, 1)), *writers

        expected = sign(*operations(BOB.address, BOB.public_key))
        plain = BOB.address, BOB.public_key
        for pair in (plain, [f"0x{digits}" for digits in plain], (BOB.address_bech32, BOB.public_key_bech32)):
            for change in (str, str.upper, " {}\n".format):
                address, public_key = map(change, pair)
                self.assertEqual(sign(*operations(address, public_key)), expected)
                self.assertEqual((parse_address(address), parse_public_key(public_key)), plain)
                self.assertEqual(address_of(public_key), BOB.address)

    def test_any_changed_missing_or_added_character_is_noticed(self):
        text = BOB.address_bech32
        for at in range(len("tt1"), len(text) + 1):
            for other in ("", *"qpzl1bä"):
                if (typed := text[:at] + other + text[at + 1 :]) != text:
                    self.assert_refused("checksum", text, parse_address, typed)

    def test_one_thing_is_not_taken_for_another(self):
        stranger = "5a" * 32
        wrong = [
            (Transfer(format_public_key(stranger), 1), "is a public key, not an address"),
            (Approve(ChangeValidator(format_address(stranger), 1)), "is an address, not a public key"),
        ]
        for key in (ALICE, BOB):
            wrong += [
                (Transfer(key.public_key, 1), "is a public key, not an address"),
                (CreateSpace("a", (key.public_key,)), "is a public key, not an address"),
                (Approve(ChangeValidator(key.address, 1)), "is an address, not a public key"),
                (Transfer(f"0x{key.seed}", 1), "is the seed"),
                (Approve(ChangeValidator(key.seed, 0)), "is the seed"),
            ]
        wrong.append((Transfer(ALICE.seed[:-1], 1), "neither 64 hex digits"))
        for operation, cause in wrong:
            with self.subTest(cause):
                self.assert_refused(cause, ALICE.seed, sign, operation)
        removal = Approve(ChangeValidator(BOB.address, 0))
        self.assertEqual(sign(removal).operations, (removal,))

    def test_what_the_genesis_knows_to_be_no_address_is_refused(self):
        genesis = Genesis(json.dumps(load("light-blocks.json")["genesis"]))
        sender = Sender(Client("http://unused", trust=genesis), ALICE)
        for digits, cause in ((genesis.validators[0].public_key, "a public key"), (genesis.chain_id, "the chain id")):
            self.assert_refused(cause, digits, sender.submit, Transfer(digits, 1))

    def test_the_seed_of_the_sender_is_written_into_no_record(self):
        chain, sender = sender_on_fake_chain()
        texts = ALICE.seed, f"0x{ALICE.seed.upper()}\n", json.dumps({"seed": ALICE.seed})
        wrong = [Put(ALICE.seed, b"k", b"v")]
        for secret in (bytes.fromhex(ALICE.seed), *map(str.encode, texts)):
            wrong += [Put("a", secret, b"v"), Put("a", b"k", secret), Delete("a", secret)]
        for operation in wrong:
            for function in (sign, sender.send, sender.submit):
                self.assert_refused("the sender's secret key", ALICE.seed, function, operation)
        harmless = Put("a", ALICE.address.encode(), bytes.fromhex(ALICE.public_key))
        sender.send(harmless)
        self.assertEqual(chain.operations(), [harmless])

    def test_a_seed_is_sent_to_no_node(self):
        client = Client("http://unused")
        client.nodes = []
        by_account = (lambda text: client.history(account=text), lambda text: client.events(account=text))
        for read in (client.account, client.transaction, client.block, *by_account):
            self.assert_refused("is the seed", BOB.seed, read, BOB.seed)

    def test_addresses_of_nodes(self):
        for base in ("localhost:26001", "[::1]:26001", "127.0.0.1:80/ledger"):
            for scheme in ("", "http://", "http://user:password@"):
                for end in ("", "/", "/#chain=ab", "?from=http://a", "/index.html#a", "/explorer/index.html", "\n"):
                    self.assertEqual(Node(scheme + base + end).url, f"http://{base}")
        self.assertEqual(Node("https://example.com/a/").url, "https://example.com/a")
        for wrong in (BOB.seed, f"http://{BOB.seed}", f"a:{BOB.seed}", "node0", "ftp://a", "a b:1", "", ["a:1"], None):
            self.assert_refused("not the address of a node", BOB.seed, Client, wrong)

    def test_no_key_is_a_step_in_the_path(self):
        self.assertEqual(api_path(b"..", ".", b"a/b", b"a.b"), "/v1/%2E%2E/%2E/a%2Fb/a.b")

    def test_a_checkpoint_may_have_0x(self):
        self.assertEqual(Checkpoint.parse(f"5:0x{'AB' * 32}\n"), Checkpoint(5, "ab" * 32))


class TypesTest(SecrecyTest):
    def test_wrong_operations_are_not_signed(self):
        pay = Transfer(BOB.address, 1)
        wrong = [
            *((Transfer(BOB.address, amount), "`amount` .* must be int") for amount in (True, 1.0, "5", "", None)),
            *((Transfer(BOB.address, amount), "`amount` .* must be from 0 to") for amount in (-1, 2**64)),
            *((Transfer(to, 1), "`to` .* must be an address") for to in (None, BOB, bytes(32), 5)),
            *((Put("a", b"k", value), "`value` .* must be bytes") for value in (5, None, "text", [1], array("I", [1]))),
            *((SetWriters("a", writers), "a tuple") for writers in ("", BOB.address, b"", None, iter(()))),
            *((Delete("a", b"k", version), "`if_version`") for version in (False, 1.0, -1)),
            *((Delete(space, b"k"), "`space`") for space in (b"a", None, "\udc80")),
            *((other, "must be Operation") for other in ([pay], (pay,), None, {}, Transfer, ChangeValidator("", 1))),
            (Operation(), "one of the kinds"),
            (Approve(pay), "must be Proposal"),
            (Approve(ChangeParameters(Parameters(1, 1, 2**32, 1, 1, 1, 1, 1, 1))), "`operations_max`"),
        ]
        _, sender = sender_on_fake_chain()
        with mock.patch.object(ALICE, "sign") as signature:
            for operation, cause in wrong:
                for function in (sign, sender.send, sender.submit):
                    with self.subTest(operation=operation):
                        self.assert_refused(cause, ALICE.seed, function, operation)
                        self.assert_refused("operation 2 of 2", ALICE.seed, function, pay, operation)
        signature.assert_not_called()

    def test_other_wrong_arguments_are_not_signed(self):
        pay = Transfer(BOB.address, 1)
        right = (ALICE, CHAIN_ID, 0, 9, (pay,))
        both = {pay, Transfer(BOB.address, 2)}
        for at, value in ((0, ALICE.seed), (1, "net"), (1, ALICE.seed), (2, True), (3, 1.5), (4, pay), (4, both)):
            self.assert_refused("", ALICE.seed, Transaction.sign, *right[:at], value, *right[at + 1 :])
        chain, sender = sender_on_fake_chain()
        for timeout in ("5", True, float("nan")):
            self.assertRaises(InputError, sender.send, pay, timeout=timeout)
        self.assert_refused("another key", BOB.seed, sender.resume, Transaction.sign(BOB, *right[1:]))
        self.assert_refused("must be Transaction", BOB.seed, sender.resume, sign(pay).encoded)
        self.assert_refused("must be SecretKey", BOB.seed, Sender, Client("http://unused"), BOB.seed)
        self.assert_refused("`trust`", BOB.seed, lambda: Client("http://unused", trust="genesis.json"))
        for timeout in (None, float("inf")):
            sender.send(pay, timeout=timeout)
        self.assertEqual(chain.operations(), [pay, pay])

    def test_other_types_with_one_meaning_are_accepted(self):
        @dataclass(frozen=True)
        class Note(Put):
            author: str = ""

        self.addCleanup(Operation.variants.remove, Note)
        price = enum.IntEnum("Price", {"LARGEST": 2**64 - 1})
        given = Transfer(BOB.address, price.LARGEST), SetWriters("a", {BOB.address}), Note("a", memoryview(b"k"), b"")
        meant = Transfer(BOB.address, 2**64 - 1), SetWriters("a", (BOB.address,)), Put("a", b"k", b"")
        self.assertEqual(Transaction.sign(ALICE, CHAIN_ID, 0, 9, list(given)), sign(*meant))

    def test_what_worked_with_the_releases_is_accepted(self):
        given = SetWriters("a", {BOB.address: "bob"}), Put("a", b"k", array("B", b"v"))
        meant = SetWriters("a", (BOB.address,)), Put("a", b"k", b"v")
        signer = SimpleNamespace(address=ALICE.address, public_key=ALICE.public_key, sign=ALICE.sign)
        self.assertEqual(Transaction.sign(signer, CHAIN_ID, 0, 9, dict(enumerate(given)).values()), sign(*meant))
        self.assertEqual(Transaction.sign(ALICE, CHAIN_ID, 0, 9, {meant[0]}), sign(meant[0]))
        chain, client = FakeChain(ALICE, seed=0, fault_rate=0), Client("http://unused")
        client.nodes = list(chain.nodes)
        Sender(mock.Mock(wraps=client, nodes=client.nodes, checker=client.checker), signer).send(
            *given, timeout=Fraction(600)
        )
        self.assertEqual(chain.operations(), list(meant))

    def test_a_buffer_that_changes_after_submit_does_not_change_the_transaction(self):
        chain, sender = sender_on_fake_chain()
        value = bytearray(b"meant")
        with chain.lock:
            future = sender.submit(Put("a", b"k", value))
            value[:] = b"later"
        future.result()
        self.assertEqual(chain.operations(), [Put("a", b"k", b"meant")])

    def test_an_error_of_this_library_in_on_signed_reaches_the_caller(self):
        chain, sender = sender_on_fake_chain(on_signed=lambda _: parse_address("bob"))
        self.assertRaises(InputError, sender.send, Transfer(BOB.address, 1))
        self.assertEqual(chain.operations(), [])
