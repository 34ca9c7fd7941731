"""`tx pay` and `tx import` apply each row once, and statements say why each balance changed."""

import csv
import io
import json
import shutil
import sqlite3
from contextlib import closing

from harness.books import Books, address, payments, sums
from harness.program import TIMEOUT_SECONDS, eventually, fetch, text_of

HOLDERS = [(address(("holder", n)), 10**9 + n) for n in range(984)]


class FourValidators(Books):
    @classmethod
    def prepare(cls):
        rows = "".join(f"{balance};{holder}\r\n" for holder, balance in HOLDERS)
        (cls.program.folder / "accounts.csv").write_text(f"\ufeffBalance;Address\r\n{rows}")
        cls.program.start_testnet("--accounts-file accounts.csv --new-address")
        cls.program("tx fees --per-kib 3 --collector dave")

    def test_a_list_is_paid_once_while_the_command_and_a_node_are_killed(self):
        program, rows = self.program, payments("killed", 2000)
        mirror = program.spawn("mirror ledger.sqlite")
        # Small transactions take several rounds, so that there is a moment for the kill.
        program("tx parameter operations_max 9")
        line = f"tx pay {self.save('killed.csv', rows)} --label killed --from alice --new-address"
        running = program.spawn(line)
        eventually("a row is paid", lambda: program(f"query account {rows[0][0]}"))
        running.kill()
        program("testnet kill node0")
        program("tx parameter operations_max 64")
        elsewhere = shutil.copy(program.folder / "testnet/keys/alice", program.folder / "alice.key")
        (program.folder / "killed.json").write_text(json.dumps([{"amount": n, "to": to} for to, n in rows]))
        nodes = ",".join(program.url(f"testnet/node{n}") for n in (2, 3))
        second = program.spawn(f"tx pay killed.json --label KILLED --key {elsewhere} --dir none --node {nodes}")
        reports = [program(line), json.loads(second.communicate(timeout=TIMEOUT_SECONDS)[0])]
        program("testnet start node0")
        self.assert_paid(rows)
        for report in reports:
            self.assertEqual((report["done"] + report["already_done"], report["failed"]), (2000, 0))
            self.assertEqual([one["row"] for one in report["results"]], list(range(1, 2001)))
        self.assertLess(sum(report["done"] for report in reports), 2000)

        height = program("query account alice")["height"]
        next(line for line in mirror.stdout if json.loads(line)["height"] >= height)
        with closing(sqlite3.connect(program.folder / "ledger.sqlite")) as sql:
            largest = sql.execute("SELECT address, balance FROM accounts ORDER BY balance DESC LIMIT 10").fetchall()
            self.assertEqual(largest[1:], HOLDERS[::-1][:9])
            paid = sql.execute("SELECT recipient, sum(amount) FROM movements WHERE time > '2020-03-01' GROUP BY 1")
            self.assertLessEqual(sums(rows).items(), dict(paid).items())
        self.assert_has(program("mirror verify ledger.sqlite"), ok=True, complete=True, differences=[])


class OneValidator(Books):
    @classmethod
    def prepare(cls):
        file = cls.program.folder / "accounts.csv"
        file.write_text("address,balance\n{},{}\n".format(*HOLDERS[0]))
        cls.program.start_testnet("--validators 1 --accounts-file accounts.csv --new-address")
        cls.program("tx fees --per-kib 3 --collector dave")

    def test_the_summary_is_what_the_list_costs_and_a_used_label_refuses_other_rows(self):
        rows, bob = [*payments("summary", 130), (HOLDERS[0][0], 0)], self.address_of("bob")
        line = f"tx pay {self.save('summary.csv', rows)} --label summary --from bob --new-address"
        before, summary = self.balance(bob), self.program(f"{line} --dry-run")["summary"]
        self.assert_has(summary, total=sum(sums(rows).values()), new_accounts=104, balance=before)
        self.assert_has(self.program(line), rows=131, done=131, already_done=0, failed=0)
        spent = summary["total"] + summary["fees"] + summary["deposits"]
        self.assertEqual(self.balance(bob), before - spent)
        self.assert_has(self.program(line), done=0, already_done=131)
        for others in (rows[::-1], rows[1:], [*rows[:-1], (HOLDERS[0][0], 1)]):
            self.assert_fails(f"tx pay {self.save('other.csv', others)} --label summary --from bob", 3, "label_used")
        of_carol = self.program("tx pay other.csv --label summary --from carol --dry-run --new-address")
        self.assert_has(of_carol, not_sent=131)

    def test_a_failed_row_holds_up_no_other_and_is_paid_later(self):
        self.program("keys add erin")
        self.program("testnet fund erin 2000")
        rows = payments("short", 70)
        rows[3] = (address("large"), 5000)
        line = f"tx pay {self.save('short.csv', rows)} --label short --from erin --new-address"
        refused = self.program(line, 3)["error"]
        self.assertRegex(refused["message"], r"balance is 2000, needs \d+: 5276 to transfer, \d+ as deposits, \d+ for")
        report = self.program(f"{line} --force", 3)
        self.assert_has(report, done=69, failed=1)
        self.assert_has(report["results"][3], status="failed", code="insufficient_balance")
        self.program("testnet fund erin 5000")
        self.assert_has(self.program(line), done=1, already_done=69)
        self.assert_paid(rows)
        self.program(f"tx transfer erin {address('rest')} all --new-address")
        self.assertEqual(self.program("query statement erin")["closing"], 0)

    def test_another_account_cannot_take_the_place_of_the_markers(self):
        self.program("keys add frank")
        self.program("testnet fund frank 2000")
        space, rows = f"labels-{self.address_of('frank')[:32]}", payments("squatted", 3)
        self.program(f"tx space create {space} --from carol --writer frank")
        self.program(f"tx put {space} rows/0/squatted ffffffffffffffff --from carol")
        line = f"tx pay {self.save('squatted.csv', rows)} --label squatted --from frank --new-address"
        self.assertEqual([self.program(line)["done"] for _ in range(2)], [3, 0])
        self.assert_paid(rows)

    def test_an_import_keeps_text_and_knows_its_file_in_another_form(self):
        program, people = self.program, [("007", "=1+1", "30"), ("b", 'a,"b"\nc', "")]
        program("tx space create people --from carol")
        line = "--key-column ID --label people --from carol"
        self.assert_has(program(f"tx import people {self.save('p.csv', people, 'id,note,age')} {line}"), done=2)
        (program.folder / "p.jsonl").write_text(
            '{"age": 30, "id": "007", "note": "=1+1"}\n{"id": "b", "note": "a,\\"b\\"\\nc", "age": null}\n'
        )
        self.assert_has(program(f"tx import people p.jsonl {line}"), already_done=2)
        stored = json.loads(program("query record people 007")["value"])
        self.assertEqual(stored, {"id": "007", "note": "=1+1", "age": "30"})
        program("tx import people p.csv --key-column id --value-column note --label notes --from carol")
        listed = csv.DictReader(io.StringIO(text_of(program, "query space people --all --csv")))
        self.assertEqual([(row["key"], row["value"]) for row in listed], [("007", "'=1+1"), people[1][:2]])
        twice = self.save("twice.csv", [*people, people[0]], "id,note,age")
        refused = program(f"tx import people {twice} --key-column id --label twice --from carol", 1)
        self.assertIn("line 5 has the same key as line 2", refused["error"]["message"])
        self.assert_fails("tx import people p.csv --key-column id --label p --from bob", 3, "not_a_writer")

    def test_an_import_refuses_a_row_of_totals_as_a_payment_does(self):
        self.program("tx space create stock")
        for header, total in (("id,count", "Total"), ("id,count", "SUMME:"), ("name,id", "Grand Total")):
            file = self.save("stock.csv", [("totally", 1), ("total:eu", 2), (total, 3)], header)
            line = f"tx import stock {file} --key-column id --label '{total}'"
            error = self.program(line, 1)["error"]
            self.assertRegex(f"{error['code']} {error['message']}", "^invalid_file stock.csv: line 4: .* totals")
        self.assertEqual(self.program("query space stock --all")["records"], [])
        self.assertIn("--keep-totals", error["help"])
        self.assert_has(self.program(f"{line} --keep-totals"), done=3)
        self.assert_has(self.program(line), already_done=3)

    def test_a_bad_row_is_named_and_nothing_is_sent(self):
        secret = (self.program.folder / "testnet/keys/bob").read_text().strip()
        public_key = self.program("keys show bob")["public_key"]
        for cell, cause in ((secret, "secret key"), (public_key, "public key"), ("Bob", "neither an address")):
            file = self.save("bad.csv", [(address("never"), 1), (cell, 1)])
            error = self.program(f"tx pay {file} --label bad", 1)["error"]
            self.assertRegex(error["message"], f"bad.csv: line 3: .*{cause}")
            self.assertNotIn(secret, error["message"])
        self.assertNotIn(address("never"), self.balances())
        file = self.save("holders.csv", [HOLDERS[0], HOLDERS[0]], "address,balance")
        error = self.program(f"genesis testnet/node0 --accounts-file {file} --out g.json", 1)["error"]
        self.assertIn("line 3: it has the same address as line 2", error["message"])

    def test_a_statement_has_a_line_for_each_change_and_adds_up(self):
        program, gina = self.program, self.program("keys add gina")["address"]
        dave, since = self.address_of("dave"), program("testnet fund gina 100")["height"]
        program("tx space create shared --from gina --writer carol")
        written = program("tx put shared k v --from gina")
        replaced = program("tx put shared k w --from carol")
        self.assertIn({"kind": "refund", "from": None, "to": gina, "amount": 1}, replaced["movements"])
        failed = program(f"tx transfer gina {address('new')} 97 --new-address", 3)
        self.assertIn("97 to transfer, 1 as the deposit for a new entry, 1 for the fee", failed["error"]["message"])
        statement = program(f"query statement gina --min-height {failed['height']}")
        lines = [(line["kind"], line["change"]) for line in statement["lines"]]
        self.assertEqual(lines, [("transfer", 100), *[("deposit", -1), ("fee", -1)] * 2, ("refund", 1), ("fee", -1)])
        proven = {"opening": True, "closing": True, "sum": True}
        self.assert_has(statement, opening=0, closing=96, complete=True, proven=proven)
        part = program(f"query statement gina --since {since + 1} --until {written['height']}")
        self.assert_has(part, opening=100, closing=96, complete=True)
        self.assert_has(program("query statement gina --since 2020-01 --until 2020-03"), lines=[], closing=0)
        self.assert_has(program("query statement gina --since 2020-01-31T10:00+02:00"), lines=statement["lines"])
        self.assert_fails("query statement gina --since 01/03/2026", 2, "usage")
        collected = program("query statement dave")
        self.assert_has(collected, opening=1_000_000, proven=proven)
        self.assertEqual([line["from"] for line in collected["lines"]].count(gina), 3)
        url, fee = program.url("testnet/node0"), {"kind": "fee", "from": gina, "to": dave, "amount": 1}
        movements = [{"kind": "deposit", "from": gina, "to": None, "amount": 1}, fee]
        events = program.spawn(f"events --account gina --from {written['height']}")
        for shown in (
            program(f"query tx {written['id']}"),
            program("tx put shared other v --from gina --dry-run"),
            program(f"query block {written['height']}")["transactions_detail"][written["index"]],
            program("query history gina")["transactions"][1],
            fetch(f"{url}/v1/transactions/{written['id']}"),
        ):
            self.assert_has(shown, fee=1, movements=movements)
        streamed = json.loads(events.stdout.readline())["details"][0]
        self.assert_has(streamed, fee=1, movements=[one | {"verified": False} for one in movements])

    def test_each_list_has_its_columns_in_csv(self):
        self.program("tx space create listed --from dave")
        self.program("tx transfer dave bob 1 --reference listed --memo listed")
        self.program("snapshot take")
        for line in (
            "query accounts",
            "query spaces",
            "query validators",
            "query history dave",
            "query statement dave",
            "keys list",
            "snapshot list",
            "picture list",
        ):
            rows = list(csv.DictReader(io.StringIO(text_of(self.program, f"{line} --csv"))))
            # This chain has no unit.
            empty = [name for name in rows[0] if "unit" not in name and not any(row[name] for row in rows)]
            self.assertLessEqual(set(empty), {"failure", "waiting", "missing"}, line)
        self.assertEqual(self.program.execute("query account dave --csv").returncode, 2)
