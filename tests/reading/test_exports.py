"""An export is whole, or it fails and prints no rows. No list says "none" from a partial answer."""

import csv
import io
import json
import re
import sqlite3
from contextlib import closing
from typing import Any

from harness.program import eventually, text_of
from harness.proxy import proxy
from harness.scene import PAYEE, Network, Scene
from test_reading import javascript, unhurry

import tintype
from tintype import CreateSpace, Put

csv.field_size_limit(1 << 24)


class Exports(Scene):
    def rows(self, line: str) -> list[dict[str, str]]:
        return list(csv.DictReader(io.StringIO(text_of(self.program, f"{line} --csv"))))

    def column(self, line: str, name: str = "id") -> list[str]:
        return [row[name] for row in self.rows(line)]

    def refusal(self, line: str, exit_code: int = 4) -> str:
        done = self.program.execute(f"{line} --csv")
        self.assertEqual((done.returncode, done.stdout), (exit_code, b""), done.stderr)
        return done.stderr.decode()


class Histories(Exports):
    """`a` has everything. `late` and `filling` have joined by a snapshot, and `bare` has no index."""

    @classmethod
    def prepare(cls) -> None:
        program = cls.program
        net = cls.net = Network(program, {"a": 1, "late": 0, "filling": 0, "bare": 0})
        program.configure("bare", "history = true", "history = false")
        unhurry(program, "a")
        net.start("a", "bare")
        early = net.payments("alice", 125)
        puts = [net.sign("bob", CreateSpace("notes", ()))]
        puts += [net.sign("bob", Put("notes", b"k%03d" % number, b"v")) for number in range(110)]
        cls.block = net.commit("a", *early, *puts)
        for _ in range(2):
            net.picture("a", net.take_snapshot("a"))
        for node in ("late", "filling"):
            program.configure(node, 'mode = "auto"', 'mode = "snapshot"')
            net.running[node] = program.start_node(node, "--no-backfill")
            program.reach(node, net.height("a"))
        recent = net.payments("alice", 3)
        height = net.commit("a", *recent)
        for node in net.running:
            program.reach(node, height)
        cls.ids = [one.id for one in reversed(early + recent)]
        cls.puts = [one.id for one in reversed(puts)]

    def at(self, *nodes: str) -> str:
        return f"--dir a --node {','.join(map(self.program.url, nodes))}"

    def test_an_export_has_all_pages_unless_it_has_a_limit(self) -> None:
        line = f"query history {PAYEE} --dir a"
        self.assertEqual(self.column(line), self.ids)
        self.assertEqual(self.column("query history of-alice --dir a"), self.ids)
        self.assertEqual(self.column("query history --space notes --dir a"), self.puts)
        self.assertEqual(len(self.rows("query space notes --prefix k --dir a")), 110)
        self.assertEqual(len(self.rows("query space notes --limit 7 --dir a")), 7)
        self.assertEqual(self.column(f"{line} --limit 110"), self.ids[:110])
        [rest] = re.findall(r"--before \S+", self.program.execute(f"{line} --limit 110 --csv").stderr.decode())
        self.assertEqual(self.column(f"{line} {rest}"), self.ids[110:])
        self.assertRegex(text_of(self.program, line), r"(?s)complete +no: this is one page.*There are more")
        self.assert_fails(f"{line} --limit 101", 2, "usage")

    def test_a_history_with_a_gap_is_refused(self) -> None:
        line = f"query history {PAYEE} {self.at('late')}"
        self.assertRegex(self.refusal(line), r"(?s)searched the blocks 1 to \d+.*--allow-incomplete")
        self.assertEqual(self.column(f"{line} --allow-incomplete"), self.ids[:3])
        self.assertEqual(self.column(f"{line} --limit 3"), self.ids[:3])
        self.refusal(f"{line} --limit 4")
        self.refusal(f"query history --space notes --key k000 {self.at('late')}")
        self.assertIn("--allow-incomplete", self.refusal(f"picture list {self.at('late')}"))
        self.assertEqual(self.column(f"picture list {self.at('late')} --allow-incomplete", "waiting")[-1], "")
        self.assertIn("switched off", self.refusal(f"query history {PAYEE} {self.at('bare')}", 5))

    def test_another_node_has_the_rest(self) -> None:
        for first in ("late", "bare"):
            self.assertEqual(self.column(f"query history {PAYEE} {self.at(first, 'a')}"), self.ids)
            self.assertEqual(self.column(f"query statement {PAYEE} {self.at(first, 'a')}"), self.ids[::-1])
        self.assertEqual(self.column(f"query history {PAYEE} --dir late"), self.ids)

    def test_the_advice_for_a_statement_gets_all_payments(self) -> None:
        line = f"query statement {PAYEE} {self.at('filling')}"
        self.assert_fails(line, 4, "incomplete")
        self.assertEqual(self.column(f"{line} --allow-incomplete"), self.ids[2::-1])
        advice = self.refusal(line)
        [since] = re.findall(r"--since \d+", advice)
        self.assertEqual(self.column(f"{line} {since}"), self.ids[2::-1])

        [mirror] = re.findall(r"`tintype (mirror [^`]*)`", advice)
        mirror += f" --node {self.program.url('filling')}"
        self.assert_fails(mirror, 4, "incomplete")
        self.assert_has(self.program(f"{mirror} --allow-incomplete"), complete=False)

        self.net.stop("filling")
        self.net.running["filling"] = self.program.start_node("filling", "--backfill")
        history = f"query history {PAYEE} {self.at('filling')}"
        self.assertEqual(eventually("the backfill is done", lambda: self.column(history)), self.ids)
        # A backfill executes nothing, so only the mirror knows that there were no other movements.
        self.refusal(line)
        self.assert_has(self.program(mirror), complete=True)
        with closing(sqlite3.connect(self.program.folder / "ledger.sqlite")) as sql:
            paid = sql.execute("SELECT count(*) FROM movements WHERE recipient = ?", (PAYEE,)).fetchone()
        self.assertEqual(paid, (len(self.ids),))

    def test_a_node_that_fails_after_the_first_page_leaves_no_rows(self) -> None:
        with proxy(self.program.url("a"), lambda path, _: (502, b"") if "before=" in path else None) as url:
            self.refusal(f"query history {PAYEE} --dir a --node {url}", 1)

    def test_an_export_waits_for_an_index_that_lags_behind(self) -> None:
        lagging = json.dumps({"transactions": [], "next": None, "from_height": 1, "to_height": 1}).encode()
        answers: list[tuple[int, bytes]] = []
        genesis = self.program.folder / self.net.genesis

        def answer(path: str, _: Any) -> tuple[int, bytes] | None:
            return answers.pop() if answers and "/transactions?" in path else None

        with proxy(self.program.url("a"), answer) as url:
            client = tintype.Client(url, trust=tintype.Genesis.load(genesis))
            body = f"return (await client.history({{ account: '{PAYEE}' }})).transactions[0].id;"
            line = f"query history {PAYEE} --limit 1 --dir a --node {url}"
            for read in (
                lambda: self.column(line)[0],
                lambda: next(client.history(account=PAYEE)).id,
                lambda: javascript([url], genesis, body),
            ):
                answers[:] = [(200, lagging)] * 2
                self.assertEqual(read(), self.ids[0])
            answers[:] = [(200, lagging)] * 1000
            self.assertIn("searched the blocks 2 to", self.refusal(line))

    def test_the_clients_fail_where_they_reach_a_gap(self) -> None:
        url, genesis = self.program.url("late"), self.program.folder / self.net.genesis
        history = tintype.Client(url, trust=tintype.Genesis.load(genesis)).history(account=PAYEE)
        self.assertEqual([next(history).id for _ in range(3)], self.ids[:3])
        self.assertRaisesRegex(tintype.NotVerifiedError, r"blocks 1 to \d+ \(incomplete\)", next, history)
        body = f"""const read = (page) => client.history({{ account: '{PAYEE}' }}, page).catch((error) => error.code);
            const full = await read({{ limit: 3 }});
            return [full.transactions.length, await read({{ before: full.next }}), await read({{}})];"""
        self.assertEqual(javascript([url], genesis, body), [3, "incomplete", "incomplete"])

    def test_a_block_that_is_too_large_for_one_answer_is_read_in_pages(self) -> None:
        url, genesis = self.program.url("a"), self.program.folder / self.net.genesis
        whole = self.net.get("a", f"blocks/{self.block}?details=true")
        too_large = 413, json.dumps({"error": {"code": "too_large", "message": "", "help": ""}}).encode()

        def answer(path: str, _: Any) -> tuple[int, bytes] | None:
            if not (first := re.search(r"from=(\d+)", path)):
                return too_large if "details=true" in path else None
            page = whole["transactions_detail"][int(first[1]) :][:7]
            return 200, json.dumps(whole | {"transactions_detail": page}).encode()

        with proxy(url, answer) as slow:
            line = f"query block {self.block} --dir a --node {slow}"
            self.assertEqual(self.column(line), whole["transactions"])
            block = tintype.Client(slow, trust=tintype.Genesis.load(genesis)).block(self.block, details=True)
            self.assertEqual([one.id for one in block.transactions_detail], whole["transactions"])
            body = f"""const block = await client.block({self.block}, {{ details: true }});
                return block.transactions_detail.map((one) => one.id);"""
            self.assertEqual(javascript([slow], genesis, body), whole["transactions"])
        with proxy(url, lambda path, _: (502, b"") if "details=true" in path else None) as broken:
            self.assertNotEqual(self.program.run(f"query block {self.block} --dir a --node {broken}")[0], 0)


class Pending(Exports):
    def test_large_transactions_are_listed_oldest_first_and_a_silent_node_is_no_empty_one(self) -> None:
        program, net = self.program, self.network({"a": 1, "b": 1})
        net.commit("a", net.sign("alice", CreateSpace("heavy", ())))
        both = f"query pending --dir a --node {program.url('a')},{program.url('b')}"
        eventually("nothing is pending", lambda: "no pending transactions" in text_of(program, both))
        net.kill("b")
        self.assertRegex(text_of(program, both), r"^transactions may be pending.*\nincomplete: what .* is unknown")
        self.assertIn("--allow-incomplete", self.refusal(both))
        self.assertEqual(self.rows(f"{both} --allow-incomplete"), [])

        # The JSON has six bytes for a control character, so four of these fill a page of 8 MiB.
        puts = [Put("heavy", bytes([1 + key]), b"\0" * 60_000) for key in range(4)]
        sent = [net.sign("alice", *puts) for _ in range(7)] + net.payments("bob", 99)
        net.send("a", sent[:7])
        net.send("a", sent[7:])
        self.assertLess(len(net.get("a", "transactions?limit=100")["transactions"]), 6)
        line, oldest_first = f"query pending --dir a --node {program.url('a')}", [one.id for one in sent]
        self.assertEqual(self.column(line), oldest_first)
        listed = program(f"{line} --limit 6")
        self.assertEqual(([one["id"] for one in listed["transactions"]], listed["complete"]), (oldest_first[:6], False))
        self.assertRegex(text_of(program, f"{line} --limit 1"), "(?s)^at least 1 pending.*holds 106.*There are more")
