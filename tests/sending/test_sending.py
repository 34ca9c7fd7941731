"""What senders are told: "failed" is final, two payments are two, a restart keeps the order of what
waits, and one refusal holds nothing else up."""

import json
import signal
from contextlib import contextmanager
from unittest import mock

from harness.program import TIMEOUT_SECONDS, eventually, fetch, request
from harness.proxy import proxy
from harness.scene import Scene

import tintype
from tintype import Client, CreateSpace, Put, SecretKey, Sender, Transaction, Transfer

LAST_VALID = 100_000
# A transfer costs about 20, and a call needs 10,000.
FEES = "tx fees --per-kib 100 --per-million-fuel 1000 --collector dave"
CALL = tintype.call("missing", "run")


class WithFees(Scene):
    VALIDATORS = 1

    @classmethod
    def prepare(cls):
        cls.program.start_testnet(f"--validators {cls.VALIDATORS}")
        cls.program(FEES)
        cls.url = cls.program.url("testnet/node0")
        cls.chain = cls.program.status("testnet/node0")["chain_id"]

    def setUp(self):
        self.payee = SecretKey.create().address_bech32

    def account(self, name, balance):
        self.program(f"keys add {name}")
        self.program(f"tx transfer alice {name} {balance} --node node0")
        return SecretKey.load(self.program.folder / "testnet/keys" / name)

    def sign(self, key, nonce, *operations):
        return Transaction.sign(key, self.chain, nonce, LAST_VALID, operations)

    def offer(self, *transactions):
        return fetch(f"{self.url}/v1/transactions", [one.encoded.hex() for one in transactions])

    def ended(self, id):
        def answer():
            found = fetch(f"{self.url}/v1/transactions/{id}?wait=5")
            return found["status"] != "pending" and found

        return eventually(f"{id} waits no longer", answer)

    def received(self):
        return self.program(f"query account {self.payee} --node node0")["balance"]

    def restart(self, how):
        self.program(f"testnet {how} node0")
        self.program("testnet start node0")
        self.program.reach("testnet/node0", 1)


class OneValidator(WithFees):
    def test_a_dropped_payment_is_unknown_and_stays_dropped(self):
        erin = self.account("erin", 1000)
        first, second = (self.sign(erin, n, Transfer(self.payee, amount)) for n, amount in enumerate((970, 300)))
        self.offer(first, second)
        undecided = {"id": second.id, "status": "unknown", "last_valid": LAST_VALID}
        (self.program.folder / "second").write_text(second.encoded.hex())
        dropped = self.ended(second.id)
        single = json.loads(request(f"{self.url}/v1/transactions", second.encoded.hex())[1])["error"]
        sent = self.program("tx send second", 5)
        for answer in (dropped, self.offer(second)[0], single, sent | sent["error"]):
            self.assert_has(answer, code="insufficient_for_fee", **undecided)
            self.assertIn(f"may still be committed until height {LAST_VALID}", answer["message"])

        self.program("tx transfer alice erin 1000")
        self.restart("stop")
        self.assert_has(self.program(f"query tx {second.id}"), code="insufficient_for_fee", **undecided)
        self.assertNotIn(second.id, json.dumps(self.rehearse("testnet")))
        other = self.program(f"tx transfer erin {self.payee} 1")
        self.assert_has(self.ended(second.id), status="failed", code="stale_nonce", replaced_by=other["id"])
        self.assertEqual(self.received(), 971)

    def test_a_failure_that_is_sent_again_is_told_as_past(self):
        program, key = self.program, self.account("overdrawn", 500)
        pay = f"tx transfer overdrawn {self.payee} 900"
        program.write("overdraft.json", signed := program(f"{pay} --sign-only"))
        height = program("tx send overdraft.json", 3)["height"]
        program("tx transfer alice overdrawn 5000")
        overdraft = Transaction.decode(bytes.fromhex(signed["transaction"]))
        of_python = Sender(Client(self.url), key).resume(overdraft).exception(TIMEOUT_SECONDS)
        for told in (program("tx send overdraft.json", 3)["error"], self.offer(overdraft)[0], vars(of_python)):
            self.assertRegex(told["message"], rf"balance was \d+[^()]* \(at height {height}\)$")
            self.assertEqual(told["help"].count("sign a new one with the account's next nonce"), 1)
        program(pay)
        self.assertEqual(self.received(), 900)

    def test_a_node_that_is_not_ready_leaves_a_payment_to_another(self):
        refused = []

        def refuse_first(_path, sent):
            if not sent or refused:
                return None
            refused.append(Transaction.decode(bytes.fromhex(json.loads(sent)[0])).id)
            verdict = {"id": refused[0], "status": "failed", "code": "not_ready", "message": "it is stopping"}
            return 200, json.dumps([verdict]).encode()

        with proxy(self.url, refuse_first) as one, proxy(self.url, refuse_first) as other:
            paid = self.program(f"tx transfer alice {self.payee} 5 --yes --node {one} --node {other}")
        self.assertEqual(([paid["id"]], self.received()), (refused, 5))

    def test_python_sends_a_transfer_after_an_unaffordable_call(self):
        for name, on_signed in (("plain", None), ("storing", lambda _: None)):
            sender = Sender(Client(self.url), self.account(name, 1000), on_signed)
            self.addCleanup(sender.stop)
            call, transfer = sender.submit(CALL), sender.submit(Transfer(self.payee, 7))
            self.assertEqual(transfer.result(TIMEOUT_SECONDS).status, "committed")
            self.assertIsInstance(call.exception(), tintype.RefusedError)
            self.assertEqual(call.exception().code, "insufficient_for_fee")
        self.assertEqual(self.received(), 14)

    def test_python_pays_twice_although_a_node_is_behind(self):
        key, answers = self.account("twice", 1000), []
        behind = request(f"{self.url}/v1/accounts/{key.address}?proof=true")[1].encode()

        def lagging(path, _):
            return (200, answers.pop()) if answers and path.startswith("/v1/accounts/") else None

        # Chance must not be all that tells them apart.
        with proxy(self.url, lagging) as url, mock.patch("secrets.randbelow", return_value=9000):
            for _ in range(2):
                answers.append(behind)
                Sender(Client(url), key).send(Transfer(self.payee, 5))
        self.assertEqual(self.received(), 10)


class TwoValidators(WithFees):
    VALIDATORS = 2

    @contextmanager
    def without_quorum(self):
        self.program("testnet pause node1")
        try:
            yield
        finally:
            self.program("testnet resume node1")

    def wait_until_pending(self, key, count):
        def listed():
            found = fetch(f"{self.url}/v1/transactions?account={key.address}")["transactions"]
            return len(found) == count and found

        return eventually(f"{count} transactions wait", listed)

    def test_equal_payments_with_one_nonce_have_two_ids(self):
        self.account("equal", 1000)
        line = f"tx transfer equal {self.payee} 5 --valid-for 50 --sign-only --node node0"

        def sign_at_one_height():
            height = self.program.status("testnet/node0")["height"]
            signed = [self.program(line + options) for options in ("", "", " --nonce 0", " --nonce 0")]
            return {one["last_valid"] for one in signed} == {height + 50} and signed

        with self.without_quorum():
            signed = eventually("the chain stands still", sign_at_one_height)
        self.assertNotEqual(signed[0]["id"], signed[1]["id"])
        self.assertEqual(signed[2]["id"], signed[3]["id"])
        for number in (0, 1):
            self.program.write(f"equal{number}", signed[number])
        self.program("tx send equal0 --node node0")
        self.assert_fails("tx send equal1 --node node0", 3, "stale_nonce")

    def test_what_may_be_committed_names_its_last_valid_height(self):
        key = self.account("patient", 1000)
        line = f"tx transfer patient {self.payee} 5 --node node0"
        with self.without_quorum():
            waiting = self.program.spawn(line)
            self.wait_until_pending(key, 1)
            waiting.send_signal(signal.SIGINT)
            told = [json.loads(waiting.communicate(timeout=TIMEOUT_SECONDS)[0])]
            told += [self.program(f"{line} --no-wait --again")]
            told += [self.program(f"query tx {told[0]['id']} --node node0")]
            told += [fetch(f"{self.url}/v1/transactions/{told[0]['id']}?wait=0"), *self.wait_until_pending(key, 2)]
        self.assertEqual([answer.get("status") for answer in told], ["unknown"] + ["pending"] * 5)
        for answer in told:
            message = answer.get("error", answer)["message"]
            self.assertIn(f"may still be committed until height {answer['last_valid']}", message)

    def test_a_dropped_call_holds_up_no_sender_that_waits(self):
        keys = [self.account(name, 11_000) for name in ("command", "python")]
        sender = Sender(Client(self.url), keys[1])
        self.addCleanup(sender.stop)
        spend = Transfer(SecretKey.create().address, 10_000)
        with self.without_quorum():
            self.offer(self.sign(keys[0], 0, spend), self.sign(keys[0], 1, CALL))
            command = self.program.spawn(f"tx transfer command {self.payee} 7 --node node0")
            futures = [sender.submit(one) for one in (spend, CALL, Transfer(self.payee, 7))]
            for key in keys:
                self.wait_until_pending(key, 3)
        self.assert_has(json.loads(command.communicate(timeout=TIMEOUT_SECONDS)[0]), status="committed")
        codes = [getattr(future.exception(TIMEOUT_SECONDS), "code", None) for future in futures]
        self.assertEqual((codes, self.received()), ([None, "insufficient_for_fee", None], 14))

    def test_a_restart_keeps_the_order_of_what_waits(self):
        rich, poor = self.account("rich", 10_000), self.account("poor", 100)
        self.program("tx transfer rich alice 1 --node node0")
        waiting = [
            self.sign(rich, 1, Transfer(poor.address, 5000), CreateSpace("shared", (poor.address,))),
            self.sign(poor, 0, Transfer(self.payee, 3000), Put("shared", b"key", b"value")),
        ]
        self.program("testnet stop node1")
        self.offer(*waiting)
        self.restart("kill")
        self.restart("stop")
        self.program("testnet start node1")
        self.assertEqual([self.ended(one.id)["status"] for one in waiting], ["committed"] * 2)
