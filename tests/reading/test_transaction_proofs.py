"""The command line proves a transaction by its own path, whatever its block's size and the local clock."""

import json
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from harness.fixtures import set_clock
from harness.program import eventually, fetch
from harness.proxy import proxy
from harness.scene import ACCOUNTS, PAYEE, Network, Scene
from test_reading import unhurry
from test_values import echo

from tintype import call, deploy

PROOF_BYTES_MAX = 8000


class Paths(Scene):
    url: str
    paid: str
    others: list[str]
    called: str

    @classmethod
    def prepare(cls) -> None:
        net = Network(cls.program, dict.fromkeys("abcd", 1))
        for node in "abcd":
            unhurry(cls.program, node)
        net.start(*"abcd")
        payments = [one for sender in ACCOUNTS for one in net.payments(sender, 100)]
        with net.paused("c"), net.paused("d"):
            net.send("a", payments)
        heights = {net.block_of("a", one) for one in payments}
        cls.paid, *cls.others = max((net.get("a", f"blocks/{height}")["transactions"] for height in heights), key=len)
        net.commit("a", net.sign("alice", deploy("echo", echo())))
        called = net.sign("alice", call("echo", "echo", {"n": 1}))
        net.commit("a", called)
        cls.url, cls.called = cls.program.url("a"), called.id

    def test_a_saved_payment_is_small_and_names_no_other_transaction(self) -> None:
        self.assertGreater(len(self.others), 64)
        saved = self.query(f"tx {self.paid} --proof", "a")
        text = json.dumps(saved, indent=2)
        self.assertLess(len(text), PROOF_BYTES_MAX)
        self.assertEqual([id for id in self.others if id in text], [])
        self.program.write("paid.json", saved)
        self.assert_has(self.program("verify answer paid.json --dir a"), not_proven=[], height=saved["height"])

    def test_lookups_and_histories_request_no_block(self) -> None:
        asked: list[str] = []
        with proxy(self.url, lambda path, _: asked.append(path)) as url:
            self.query(f"tx {self.paid} --node {url}", "a")
            receipt = self.query(f"tx {self.called} --proof --node {url}", "a")["receipt"]
            history = self.query(f"history of-alice --limit 100 --node {url}", "a")["transactions"]
        self.assertEqual((len(history), history[0]["receipt"]), (100, receipt))
        self.assertEqual([path for path in asked if "/blocks/" in path], [])

    def test_a_history_must_match_its_paths(self) -> None:
        def set_first(**fields: Any) -> Callable[[Any], None]:
            return lambda page: page["transactions"][0].update(fields)

        for code, change in (
            ("verification_failed", set_first(outcome="insufficient_balance")),
            ("verification_failed", set_first(time=1)),
            ("verification_failed", lambda page: page["transactions"][0]["inclusion"].update(path="07" * 32)),
            ("verification_failed", lambda page: page["transactions"][0]["inclusion"]["receipt_page"].update(path="")),
            ("verification_failed", lambda page: page["headers"][0]["certificate"].update(signatures=[])),
            ("unverified", lambda page: page["transactions"][0]["inclusion"].pop("receipt_page")),
            ("unverified", set_first(inclusion=None)),
            ("unverified", lambda page: page["headers"].pop()),
        ):

            def answer(path: str, _: bytes | None, change: Callable[[Any], Any] = change) -> tuple[int, bytes] | None:
                if "/transactions?" not in path:
                    return None
                change(page := fetch(self.url + path))
                return 200, json.dumps(page).encode()

            with proxy(self.url, answer) as url:
                self.assert_fails(f"query history of-alice --dir a --node {url}", 4, code)

    def test_a_node_that_leaves_out_the_paths_is_skipped(self) -> None:
        def without_proof(path: str, _: bytes | None) -> tuple[int, bytes] | None:
            if "/transactions" not in path:
                return None
            return 200, json.dumps(fetch(self.url + path.replace("proof=true", "proof=false"))).encode()

        with proxy(self.url, without_proof) as url:
            for line in (f"tx {self.called}", "history of-alice"):
                self.assert_fails(f"query {line} --dir a --node {url}", 4, "unverified")
                self.assert_has(self.program(f"query {line} --dir a --node {url} --unverified"), verified=False)
                self.query(f"{line} --node {url} --node {self.url}", "a")
        self.assert_fails("query history of-alice --before x --dir a", 3, "bad_request")

    def test_a_slow_clock_does_not_matter(self) -> None:
        slow = replace(self.program, env=dict(self.program.env))
        set_clock(slow, int(time.time()) - 300)
        saved = slow(f"query tx {self.paid} --proof --dir a")
        for answer in (saved, self.query("account of-alice --proof", "a")):
            self.program.write("saved.json", answer)
            self.assert_has(slow("verify answer saved.json --dir a"), verified=True)
        self.assertIn("clock", slow("query account of-alice --dir a", 4)["error"]["message"])


class Undecided(Scene):
    def test_a_payment_whose_result_was_shown_is_not_taken_over(self) -> None:
        net = self.network({"a": 1, "b": 1})
        line = "tx transfer of-a of-bob 7 --key a/key --dir a"
        with net.paused("b"):
            code, first = self.program.run(f"{line} --timeout 1")
            self.assertNotIn(code, (0, 3), first)
        eventually("it is committed", lambda: net.get("a", f"transactions/{first['id']}?wait=5")["height"])
        with open("/dev/full", "w") as full:
            self.assertEqual(self.program.execute(f"query tx {first['id']} --dir a", stdout=full).returncode, 1)
        self.copy("a/sending", "unseen")
        self.assert_has(self.program(line), id=first["id"], repeated=True)
        self.copy("unseen", "a/sending")
        self.query(f"tx {first['id']}", "a")
        self.assertNotEqual(self.program(line)["id"], first["id"])
        with open("/dev/full", "w") as full:
            self.assertEqual(self.program.execute(line, stdout=full).returncode, 1)
        self.assert_has(self.program(line), repeated=True)


class WholeBalance(Scene):
    def test_a_transfer_of_everything_is_repeated_although_the_balance_has_changed(self) -> None:
        net = self.network({"a": 1, "b": 1})
        line = "tx transfer of-a of-bob all --key a/key --dir a"
        with net.paused("b"):
            code, first = self.program.run(f"{line} --timeout 1")
            self.assertNotIn(code, (0, 3), first)
        self.assert_has(self.program(line), id=first["id"], repeated=True)
        self.assertNotEqual(self.program(line)["id"], first["id"])


class WithoutFolder(Scene):
    def test_a_command_without_a_folder_notes_its_payment_among_the_users_files(self) -> None:
        net = self.network({"a": 1, "b": 1})
        user = replace(self.program, env=self.program.env | {"XDG_STATE_HOME": str(self.program.folder / "state")})
        line = f"tx transfer payer {PAYEE} 7 --new-address --key a/key --dir missing --node {self.program.url('a')}"
        with net.paused("b"):
            code, first = user.run(f"{line} --timeout 1")
            self.assertNotIn(code, (0, 3), first)
        self.assert_has(user(line), id=first["id"], repeated=True, verified=False)
        self.assertEqual(self.paid("a"), 7)
        self.assertFalse((self.program.folder / "missing").exists())


class SlowSender(Scene):
    def test_a_slow_clock_does_not_stop_a_payment_under_a_reference(self) -> None:
        self.network({"a": 1})
        late = replace(self.program, env=dict(self.program.env))
        set_clock(late, int(time.time()) - 300)
        paid = late("tx transfer of-a of-bob 7 --reference INV-7 --key a/key --dir a")
        self.assert_has(paid, status="committed", verified=True)
