"""Amounts in a unit, lists that are read as a whole, and periods that have not ended."""

from datetime import UTC, datetime

from harness.books import Books, address
from harness.program import eventually, fetch, text_of


class Lists(Books):
    def assert_refused(self, cases, options=""):
        for text, why in cases:
            with self.subTest(text):
                self.assertIn(why, self.pay(text, f"--label refused {options}", 1)["error"]["message"])


class WithoutUnit(Lists):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")

    def test_rows_that_contradict_each_other_are_refused(self):
        self.assert_refused(
            [
                ('to,amount\nbob,"25,000"\ncarol,"1.500,000"', "does not fit line 3"),
                ("to;amount\nbob;5,00\ncarol;6.00", "does not fit line 2"),
                ("to,amount,unit\nbob,15,EUR\nbob,2,USD", "looks like a currency"),
                ("from,to,amount\nalice,bob,1\ndave,carol,5000", "another payer"),
                ("to,amount,currency\nbob,1500,EUR\ncarol,200,USD", "its currency is USD"),
            ]
        )

    def test_a_comma_that_may_group_digits_is_refused(self):
        text = "to,amount,memo\nbob,12,50\nbob,1,500"
        self.assert_refused([(text, "line 3: 1,500 is ambiguous")])
        self.assertEqual(self.pay(text, "--label tried --dry-run --trust-columns")["summary"]["total"], 13)

    def test_the_summary_names_each_ignored_column(self):
        rows = (
            '{"from": "alice", "to": "bob", "amount": 1, "dept": 1}\n{"to": "bob", "amount": 1, "Note": 2, "memo": "m"}'
        )
        self.assert_has(self.pay(rows)["summary"], ignored_columns=["dept", "Note"], memo_columns=["memo"])

    def test_another_month_is_not_already_done(self):
        march = "to,amount,memo\nbob,1500,RENT-MARCH"
        (first,), again = self.pay(march, "--label rent")["results"], self.pay(march, "--label rent")
        self.assert_has(again["results"][0], status="already_done", id=first["id"], height=first["height"])
        self.assertIn("finished on 2", again["summary"]["warnings"][0])
        self.assertEqual(self.pay(march.replace("MARCH", "APRIL"), "--label rent", 3)["error"]["code"], "label_used")
        self.assertNotIn("new label", self.pay("to,amount\nbob,1500", "--label rent", 3)["error"]["help"])

    def test_each_row_of_a_long_list_keeps_its_id(self):
        rows = "to,amount" + "\nbob,1" * 200
        runs = [self.pay(rows, f"--label {label} --again")["results"] for label in ("one", "two", "one", "two")]
        ids = [[(row["id"], row["height"]) for row in run] for run in runs]
        self.assertEqual(ids[2:], ids[:2])

    def test_a_column_can_be_added_between_two_runs(self):
        to = address("added")
        self.pay(f"to,amount\n{to},5\n{to},2000000\n{to},7", "--label added --from carol --force --new-address", 3)
        self.program("testnet fund carol 2000000")
        done = self.pay(f"to,amount,memo\n{to},5,a\n{to},2000000,b\n{to},7,c", "--label added --from carol")
        self.assert_has(done, done=1, already_done=2)
        lines = self.program(f"query statement {to}")["lines"]
        self.assertEqual([(one["amount"], one.get("memo")) for one in lines], [(5, None), (7, None), (2000000, "b")])
        self.assertEqual(
            {one["amount"]: one["id"] for one in done["results"]}, {one["amount"]: one["id"] for one in lines}
        )


class WithUnit(Lists):
    @classmethod
    def prepare(cls):
        (cls.program.folder / "accounts.csv").write_text(f"name,address,balance\nerin,{address('erin')},15.00 EUR")
        cls.program.start_testnet("--validators 1 --unit eur --decimals 2 --accounts-file accounts.csv --new-address")

    def test_commands_take_and_show_the_unit(self):
        program = self.program
        program.write("batch.json", [{"kind": "transfer", "to": "erin", "amount": "0.1 eur"}])
        for line in (
            "tx transfer alice erin 1,200.50EUR",
            "tx transfer alice erin 3 --raw",
            "testnet fund erin 2EUR",
            "tx batch batch.json",
        ):
            program(line)
        for wrong in ("12.50", "12.505EUR", "1.500EUR", "12,50EUR", "5USD", "184467440737095516.16EUR"):
            program(f"tx transfer alice erin {wrong}", 2)
        self.assertEqual(program("query account erin")["balance"], 121_763)
        for query in ("account erin", "accounts", "statement erin"):
            self.assertIn("1,217.63 EUR", text_of(program, f"query {query}"))
        self.assertIn(",EUR,0.10,1217.63", text_of(program, "query statement erin --csv"))
        self.assertIn("set once", program.run("tx unit USD --decimals 2")[1]["error"]["help"])
        self.assert_has(fetch(f"{program.url('testnet/node0')}/v1/unit"), symbol="EUR", decimals=2)

    def test_json_numbers_are_the_stored_integers(self):
        rows = [{"to": "bob", "amount": 51}, {"to": "carol", "amount": 7}]
        self.program.write("numbers.json", rows)
        self.assertEqual(self.program("tx pay numbers.json --label numbers --dry-run")["summary"]["total"], 58)
        self.program.write("texts.json", [*rows, {"to": "dave", "amount": "50"}])
        self.assert_fails("tx pay texts.json --label texts --dry-run", 1, "invalid_file")

    def test_a_genesis_reads_balances_like_a_testnet(self):
        self.program("init --dir host")
        self.program("genesis host --accounts-file accounts.csv --unit EUR --decimals 2 --new-address")
        self.assertEqual([one["balance"] for one in self.program.read("host/genesis.json")["accounts"]], [1500])

    def test_a_list_names_its_unit(self):
        for text, options in [
            ('to,amount\nbob,"1,500"\nbob,0.29', "--unit EUR"),
            ("to;amount;Currency\nbob;1.500;eur\nbob;0,29;EUR", ""),
            ("to,amount\nbob,€1500.000\nbob,0.29 EUR", ""),
            ('[{"to": "bob", "amount": 1500.29}]', "--unit EUR"),
            ("to,amount\nbob,150029", "--raw"),
            ('[{"to": "bob", "amount": 150029, "currency": "eur"}]', "--raw"),
        ]:
            self.assertEqual(self.pay(text, f"--label a --dry-run {options}")["summary"]["total"], 150_029, text)
        self.assert_refused(
            [
                ('[{"to": "bob", "amount": 1250, "currency": "eur"}]', "can mean"),
                ("to,amount\ncarol,1500", "15.00 EUR if 1 means 0.01 EUR, and 1,500.00 EUR"),
                ("to,currency,amount,ref\ndave,EUR,1,500", "1,500 is ambiguous"),
                ("to,amount\nbob,1500.00", "decimals but no unit"),
                ("to,amount,currency\nbob,5,USD", "the chain's unit is EUR"),
                ("to,amount,currency\nbob,5,EUR\nbob,5,", "its currency is none"),
                ("to,amount,currency\nbob,0.005,EUR", "nothing is rounded"),
            ]
        )
        self.assert_refused([("to,amount\nbob,12 EUR", "--raw says"), ("to,amount\nbob,12.50", "decimals")], "--raw")
        self.pay("to,amount\nbob,12", "--label a --raw --unit EUR", 2)

    def test_a_begun_list_needs_its_option_no_more(self):
        for label, text, option, amount in (
            ("unit", "to,amount\ncarol,15", "--unit EUR", 1500),
            ("raw", "to,amount,currency\ncarol,16,EUR", "--raw", 16),
        ):
            self.pay(text, f"--label {label} {option}")
            self.assert_has(self.pay(text, f"--label {label}")["results"][0], status="already_done", amount=amount)


class LaterUnit(Lists):
    def test_a_begun_list_keeps_its_meaning(self):
        self.program.start_testnet("--validators 1 --protocol 10")
        text = "to,amount,currency,memo\nbob,15.00,EUR,a\nbob,2000000,EUR," + "b" * 300
        self.assertIn("not sent", self.pay(text, "--label a --force", 3)["summary"]["warnings"][-1])
        for line in ("tx upgrade", "tx unit EUR --decimals 2", "testnet fund alice 20000EUR"):
            self.program(line)
        self.assert_has(self.pay(text, "--label a"), done=1, already_done=1)
        self.assertEqual(self.program("query account bob")["balance"], 3_000_015)


class Periods(Books):
    def test_a_time_is_reached_only_by_a_later_block(self):
        program = self.program
        program.start_testnet("--validators 1")
        program("testnet add late")
        program("testnet stop late")
        block = program(f"query block {program('tx transfer alice bob 5')['height']}")
        program("tx transfer alice bob 7")
        until = (
            datetime.fromtimestamp(block["time"] // 1000, UTC).strftime("%FT%T")
            + f".{block['time'] % 1000:03}"
        )
        self.assert_has(program(f"query statement bob --until {until}"), closed=True, complete=True, closing=1_000_005)
        self.assert_has(program("query statement bob --until 2999-01"), closed=False, complete=False)
        self.assertFalse(program("query statement bob --since 2999-01")["proven"]["opening"])
        self.assertIn(b"not closed", program.execute("query statement bob --until 2999-01 --csv").stderr)
        program("testnet stop node0")
        program.start_node("testnet/late")
        line = f"query statement bob --until {until} --node late --allow-incomplete"
        behind = eventually("it answers", lambda: program(line))
        self.assert_has(behind, closed=False, complete=False, lines=[])
        self.assert_fails(line.removesuffix(" --allow-incomplete"), 4, "incomplete")
        self.assertRegex(text_of(program, line), r"complete +no")
