"""Ordinary slips pay no wrong sum, and the advice that they get leads to the right one."""

import json
import os

from harness.books import Books
from harness.program import EMPTY_PROGRAM, text_of


class Slips(Books):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1 --unit USD --decimals 2")
        cls.program("tx fees --per-kib 0.10USD --collector faucet")

    def total(self, text, options=""):
        return self.pay(text, f"--label tried --dry-run --again {options}")["summary"]["total"]

    def refusal(self, text, options=""):
        return "{message}: {help}".format(**self.pay(text, f"--label tried --dry-run {options}", 1)["error"])

    def test_a_foreign_currency_is_found_under_other_names(self):
        for column, currency in (("unit", "HUF"), ("unit", "euros"), ("payment_currency", "JPY"), ("Waehrung", "EUR")):
            self.assertIn(currency, self.refusal(f"to;amount;{column}\nbob;120;{currency}", "--unit USD"))
        for column in ("Payment Currency", "payout_currency"):
            self.assertIn("EUR", self.refusal(f"to;amount;{column}\nbob;120;EUR", "--unit USD"))

    def test_a_comma_that_may_be_inside_an_amount(self):
        head = "to,amount,memo\nbob,"
        for cells in ("12,50", "12,5", "$12,50", "12,50 USD", "1,500", "1,234.50", "1 234,50"):
            self.assertRegex(self.refusal(head + cells, "--unit USD"), "ambiguous.*--trust-columns", cells)
        self.assertEqual(self.total(head + "12,50", "--unit USD --trust-columns"), 1200)
        self.assertEqual(self.total(head + '"12,50"', "--unit USD"), 1250)
        for cells in ('"12",50', '12,"50"', "12.00,50", "12,2026", "12,3 chairs"):
            self.assertEqual(self.total(head + cells, "--unit USD"), 1200, cells)

    def test_rows_with_one_reading_are_paid(self):
        for text, options, total in (
            ("to,amount,id,currency\nbob,12,3,USD", "", 1200),
            ("to,amount,id\nbob,1250,1", "--raw", 1250),
            ("to,amount,memo\nbob,12,50", "--raw", 12),
            ("to,amount,fee,memo\nbob,1250,0,steel", "--unit USD", 125000),
            ("to,amount,memo\nbob,100.00,101\nbob,2000,102\nbob,45.50,103", "--unit USD", 214550),
            ("to;amount;reference\nbob;120;101", "--unit USD", 12000),
            ("to,amount,currency,invoice_currency\nbob,12.50,USD,EUR", "", 1250),
            ("to,amount,invoice_currency\nbob,12.50 USD,EUR", "", 1250),
            ('{"to": "bob", "amount": 1250, "asset": "USD"}', "--raw", 1250),
        ):
            with self.subTest(text):
                self.assertEqual(self.total(text, options), total)

    def test_a_refusal_has_the_total_under_each_reading(self):
        for text, options, totals in (
            ("to,amount,memo\nbob,12,50\nbob,7,rent\nbob,1,500", "--unit USD", "20.00 USD .* 1,519.50 USD"),
            ('to,amount,memo\nbob,"12,50"\nbob,7,25', "--unit USD", "19.50 USD .* 19.75 USD"),
            ("to,amount,memo\nbob,12,50", "", "0.12 USD .* 12.00 USD .*--raw.* --unit USD"),
            ("to,amount,memo\nbob,99.95,x\nbob,12,50", "--unit USD", "111.95 USD .* 112.45 USD"),
            ("to,amount,reference\nbob,1,500.00", "--unit USD", "1.00 USD .* 1,500.00 USD"),
            ("to,amount,memo\nbob,1,500", "--raw", "0.01 USD .* 15.00 USD"),
            ("to;amount;unit\nbob;120;USD\nbob;5;USD", "", "1.25 USD .* 125.00 USD"),
            ("to;amount;unit\nbob;120;cents", "--unit USD", "1.20 USD .* 120.00 USD"),
            ('{"to": "bob", "amount": 990, "currency": "USD"}', "", "9.90 USD .* 990.00 USD"),
            ("to,amount,reference\nbob,120,101", "--unit USD", "120.00 USD .* 120,101.00 USD"),
            ("to,amount,id\nbob,12,50", "--unit USD", "12.00 USD .* 12.50 USD"),
            ('{"to": "bob", "amount": 1250, "asset": "USD"}', "", "12.50 USD .* 1,250.00 USD"),
        ):
            self.assertRegex(self.refusal(text, options), f"the total is {totals}")

    def test_a_currency_in_another_column(self):
        for column, cell in (("unit", "USD"), ("Währung", "usd"), ("unit", "$"), ("cur", "Dollars")):
            text = f"to;amount;{column}\nbob;120;{cell}"
            self.assertIn("--unit USD", self.refusal(text))
            self.assertEqual((self.total(text, "--unit USD"), self.total(text, "--raw")), (12000, 120))
        for cell, options in (("EUR", "--raw"), ("EUR", "--unit USD"), ("cents", "--unit USD")):
            self.assertIn("the chain's unit is USD", self.refusal(f"to;amount;unit\nbob;120;{cell}", options))
        self.assertIn("EUR", self.refusal("to,amount,invoice_currency\nbob,12.50,EUR", "--unit USD"))

    def test_a_dollar_sign(self):
        for cell in ("$1,234.50 ", " $ 1,234.50", "US$1234.5", "1 234,50 $"):
            text = f'to,amount\nbob,"{cell}"'
            self.assertEqual(self.total(text, "--unit USD"), 123450)
            self.assertIn("--unit USD", self.refusal(text))
        self.assertIn("its currency is CA$", self.refusal("to,amount\nbob,CA$5", "--unit USD"))
        self.assertIn("like 1234.50 USD", self.refusal("to,amount\nbob,$5 USD"))
        self.assertEqual(self.total("to,amount\nbob,1234.50 USD"), 123450)

    def test_a_list_that_a_release_has_begun_is_finished_as_it_was_read(self):
        program = self.program
        text = "to,amount,memo,unit,reference\nbob,12,50,USD,OLD"
        self.pay(text.replace(",reference", ",other"), "--label model --raw")
        self.edit_marker("model", "old", "checks_references", "scale")
        program("tx transfer alice bob 1USD --reference OLD")
        self.pay(text, "--label old --unit USD", 3)
        done = self.pay(text, "--label old --again")
        self.assert_has(done["results"][0], status="done", amount=12, memo="50")
        self.assertIn("paid all the same", done["summary"]["warnings"][-1])

    def test_a_text_may_begin_with_a_hyphen_but_swallows_no_option(self):
        sent = self.program('tx transfer alice bob 1USD --memo "-5% discount" --reference -7')
        self.assert_has(sent, memo="-5% discount", reference="-7")
        self.program("tx transfer alice bob 1USD --memo --dry-run", 2)

    def test_the_reader_of_csv_may_go_away(self):
        file = self.save("long.csv", [("bob", 1)] * 200)
        reader, writer = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, writer)
        for line in (f"tx pay {file} --label long --raw", "query statement bob"):
            self.assertEqual(self.program.execute(f"{line} --csv", stdout=writer).returncode, 0)

    def test_an_exported_key_keeps_its_account(self):
        program = self.program
        program("keys add spare")
        program("tx key replace spare --from dave")
        (program.folder / "words").touch(0o600)
        (program.folder / "words").write_text("open sesame")
        texts = [text_of(program, "keys export spare")]
        program("keys export spare plain")
        program("keys protect spare --passphrase-file words")
        program("keys export spare locked --passphrase-file words")
        texts += [(program.folder / name).read_text() for name in ("plain", "locked")]
        seed = json.loads(texts[0])["seed"]
        for options in ("", "-", "--json", "--plain", "--plain --json"):
            texts.append(text_of(program, f"keys export spare {options} --passphrase-file words"))
            self.assertEqual(seed in texts[-1], "--plain" in options, options)
        program("keys export spare bare --plain --passphrase-file words")
        texts.append((program.folder / "bare").read_text())
        self.assertIn(seed, texts[-1])
        for number, text in enumerate(dict.fromkeys(texts)):
            (program.folder / "copy").write_text(text)
            imported = program(f"keys import key{number} copy --dir elsewhere --passphrase-file words")
            self.assertEqual(imported["address"], self.address_of("dave"))
            self.assertEqual(seed in (program.folder / f"elsewhere/keys/key{number}").read_text(), seed in text)

    def test_a_program_is_an_account(self):
        program = self.program
        (program.folder / "empty.wasm").write_bytes(EMPTY_PROGRAM)
        for name in ("shop", "bob", "Carol"):
            program(f"program deploy {name} empty.wasm")
        program("tx transfer alice program:shop 5 --raw")
        refused = program.run(f"tx pay {self.save('shop.csv', [('shop', 2)])} --label shop")[1]
        self.assertIn("`program:shop`", refused["error"]["help"])
        self.pay("to,amount\nprogram:shop,2\nprogram:Carol,1", "--label shop --raw")
        self.assertEqual((self.balance("shop"), program("query statement shop")["closing"]), (7, 7))
        self.assertEqual(program("query account bob")["address"], self.address_of("bob"))

    def test_a_low_balance_is_shown_in_the_unit(self):
        pay = f"tx pay {self.save('much.csv', [('bob', '90000 USD')])} --label much"
        transfer = "tx transfer alice bob 90000USD"
        failed = self.program(transfer, 3)
        self.assertIn("9000000 to transfer", failed["error"]["message"])
        for line in (transfer, f"{transfer} --dry-run", pay, f"{pay} --force", f"query tx {failed['id']}"):
            done = self.program.execute(line)
            wanted = rb"balance is [\d,.]+ USD, needs [\d,.]+ USD: 90,000.00 USD to transfer"
            self.assertRegex(done.stdout + done.stderr, wanted, line)
