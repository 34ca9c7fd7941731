"""The two sides of a conversation in `test_conversations.py`: the real chain, and a user behind a lying node."""

import itertools
import shutil
import time
import unittest
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import replace
from threading import Lock
from types import SimpleNamespace
from typing import Any

from forks import local_user_of
from harness.fixtures import set_clock
from harness.program import TIMEOUT_SECONDS, Program, eventually, fetch
from harness.proxy import proxy
from harness.scene import LAST_VALID
from liar import HONEST, Liar, Lie, Reply
from nodes import command
from orders import Verdict
from users import SCRIPTED, CommandLine, User, order_for

from tintype import Operation, SecretKey, Transaction, Transfer

AMOUNT, FUNDS = 1000, 20_000
# For calls that must end with a result.
PATIENT_SECONDS = TIMEOUT_SECONDS // 2


class TooSlow(Exception):
    """On a busy machine, a call in a hurry has timed out before it sent anything."""


class Chain:
    """The real node, which the test reads and writes without any sender."""

    def __init__(self, program: Program, name: str, options: str = "") -> None:
        self.folder = program.folder / name
        program.start_testnet(f"--validators 1 --snapshot-interval {LAST_VALID} --dir {name} {options}")
        self.url, self.id = program.url(f"{name}/node0"), program.status(f"{name}/node0")["chain_id"]
        self.faucet, self.lock = SecretKey.load(self.folder / "keys/faucet"), Lock()
        self.nonces = itertools.count(self.account(self.faucet.address)["nonce"])

    def account(self, address: str) -> Any:
        return fetch(f"{self.url}/v1/accounts/{address}")

    def look_up(self, id: str) -> Any:
        return fetch(f"{self.url}/v1/transactions/{id}?wait=5")

    def post(self, key: SecretKey, nonce: int, operations: Sequence[Operation]) -> str:
        tx = Transaction.sign(key, self.id, nonce, LAST_VALID, tuple(operations))
        fetch(f"{self.url}/v1/transactions", [tx.encoded.hex()])
        return tx.id

    def await_commit(self, id: str) -> str:
        eventually("it is committed", lambda: self.look_up(id)["status"] == "committed")
        return id

    def commit(self, key: SecretKey, nonce: int, *operations: Operation) -> str:
        return self.await_commit(self.post(key, nonce, operations))

    def fund(self, *keys: SecretKey) -> str:
        with self.lock:
            id = self.post(self.faucet, next(self.nonces), [Transfer(key.address, FUNDS) for key in keys])
        return self.await_commit(id)


class Talk(unittest.TestCase):
    """One user's side of a conversation, with assertions about it."""

    def __init__(self, program: Program, chain: Chain, cleanup: ExitStack, name: str, hurried_seconds: int) -> None:
        super().__init__()
        self.cleanup, self.name, self.hurried_seconds = cleanup, name, hurried_seconds
        self.program = replace(program, env=dict(program.env), cleanup=cleanup)
        self.recipient, self.amount = SecretKey.create(), AMOUNT
        self.desk = program.folder / self.recipient.address
        self.desk.mkdir()
        self.key_file = self.desk / "payer"
        self.key_file.touch(0o600)
        self.use_account(chain, SecretKey.create())

    def use_account(self, chain: Chain, payer: SecretKey) -> None:
        self.chain, self.payer, self.liar = chain, payer, Liar(chain.url)
        self.key_file.write_text(payer.seed)
        chain.fund(payer, self.recipient)

    def begin(
        self,
        lie: Lie,
        has_second_node: bool = False,
        trusts: bool = True,
        answer: Callable[[str, bytes | None], Reply | None] | None = None,
    ) -> None:
        self.liar.lie = lie
        urls = [self.cleanup.enter_context(proxy(self.chain.url, answer or self.liar.answer)), self.chain.url]
        urls = urls[: 1 + has_second_node]
        genesis = shutil.copy(self.chain.folder / "genesis.json", self.desk) if trusts else ""
        net: Any = SimpleNamespace(program=self.program, genesis_file=genesis)
        self.user: User = local_user_of(self.name, net, self.desk, urls)

    def use_own_clock(self) -> None:
        """Call it before `begin`."""
        if self.name in SCRIPTED:
            return
        set_clock(self.program, int(time.time()))
        del self.program.env["FAKETIME"]
        self.program.env |= {"FAKETIME_TIMESTAMP_FILE": str(self.desk / "clock"), "FAKETIME_NO_CACHE": "1"}
        self.clock = 0
        (self.desk / "clock").write_text("+0")

    def skip(self, seconds: int) -> None:
        if self.name in SCRIPTED:
            self.user.ask("skip", seconds=seconds)
            return
        self.clock += seconds
        (self.desk / "next-clock").write_text(f"+{self.clock}")
        (self.desk / "next-clock").replace(self.desk / "clock")

    def pay_many(self, count: int, seconds: int = PATIENT_SECONDS, **options: Any) -> Any:
        draft = Transaction.sign(self.payer, self.chain.id, 0, 1, (Transfer(self.recipient.address, self.amount),))
        orders = [order_for(draft) | options] * count
        answers = self.user.ask(
            "send", key=str(self.key_file), orders=orders, seconds=seconds, valid_for=None, waits=True
        )
        for answer in answers:
            verdict = Verdict.read(answer)
            self.liar.transcript.append(f"=> {verdict} {answer.get('error', {}).get('message', ''):.200}")
        if seconds != PATIENT_SECONDS and not self.liar.payments:
            raise TooSlow
        for answer in answers:
            self.check_report(answer)
        return answers

    def pay(self, **options: Any) -> Any:
        return self.pay_many(1, **options)[0]

    def pay_in_a_hurry(self, **options: Any) -> Any:
        return self.pay(seconds=self.hurried_seconds, **options)

    def run_command(self, *words: object, seconds: int = PATIENT_SECONDS) -> tuple[int, Any]:
        assert isinstance(self.user, CommandLine)
        code, answer = command(self.program, *self.user.place, *words, "--timeout", seconds)
        self.liar.transcript.append(f"=> exit code {code}: {answer!s:.300}")
        if seconds != PATIENT_SECONDS and not self.liar.payments:
            raise TooSlow
        return code, answer

    def check_report(self, answer: Any) -> None:
        """A reported block is the true one, and a command's exit code agrees with its status."""
        verdict = Verdict.read(answer)
        if verdict.code in ("verification_failed", "unverified") and not verdict.id:
            return
        if verdict.code == "already_sent":
            verdict = Verdict("failed")
        if verdict.status == "committed" or verdict.status == "failed" and verdict.height:
            self.assertEqual(verdict, Verdict.read(self.chain.look_up(answer["id"])))
        exit_codes = (1, 5) if verdict.is_open else (0,) if verdict.status == "committed" else (3,)
        self.assertIn(answer.get("exit_code", exit_codes[0]), exit_codes, verdict)

    def assert_undecided(self, answer: Any) -> None:
        self.assertTrue(Verdict.read(answer).is_open, "the result must be undecided")

    def assert_decided(self, answer: Any, repeated: bool | None = None) -> None:
        verdict = Verdict.read(answer)
        wanted = ("committed", None) if self.amount == AMOUNT else ("failed", "insufficient_balance")
        self.assertEqual((verdict.status, verdict.code), wanted)
        self.assertTrue(verdict.height, "the result names no block")
        if repeated is not None and verdict.status == "committed":
            self.assertEqual(bool(answer.get("repeated")), repeated, "the field `repeated`")

    def assert_paid(self, times: int) -> None:
        self.liar.release()
        eventually("no payment waits", lambda: not self.has_pending())
        paid = self.chain.account(self.recipient.address)["balance"] - FUNDS
        self.assertEqual(paid, times * AMOUNT, "what the recipient has got")

    def has_pending(self) -> bool:
        account = self.chain.account(self.payer.address)
        return bool(account["nonce"] < account["next_nonce"])

    def stop_lying(self) -> None:
        self.liar.lie = HONEST
        self.liar.transcript.append("the node is honest from now on")

    def time_out(self, lie: Lie) -> None:
        self.begin(lie)
        self.assert_undecided(self.pay_in_a_hurry())
