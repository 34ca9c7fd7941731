"""No slip makes a list pay twice or pay nobody: its references, its label, and addresses in hex."""

import re
import time
from concurrent.futures import ThreadPoolExecutor

from harness.books import Books, address
from harness.fixtures import set_clock
from harness.proxy import without_paths

NAMED, MEMO = "--reference-column reference", "--memo-column reference"


class Payer(Books):
    @classmethod
    def prepare(cls) -> None:
        cls.program.start_testnet("--validators 1")
        cls.program("tx fees --per-kib 10 --collector faucet")

    def account(self, name: str) -> str:
        self.program(f"keys add {name}")
        return self.address_of(name)

    def refusal(self, text: str, options: str, code: str, exit_code: int = 3) -> str:
        error = self.pay(text, options, exit_code)["error"]
        self.assertEqual(error["code"], code, error)
        return f"{error['message']}: {error['help']}"


class References(Payer):
    def test_a_column_records_its_references(self) -> None:
        to, before = self.account("supplier"), self.balance("alice")
        text = f"to,amount,Reference,memo\n{to},8, INV-8\n{to},100,,none\n{to},20,INV-9,rent\n{to},300"
        paid = self.pay(text, "--label invoices")
        self.assertEqual([row.get("reference") for row in paid["results"]], ["INV-8", None, "INV-9", None])
        self.assertEqual(paid["summary"]["warnings"], [])
        costs = sum(paid["summary"][part] for part in ("total", "fees", "deposits"))
        self.assertEqual(before - self.balance("alice"), costs)
        first = paid["results"][0]["id"]
        self.assert_has(self.program("query reference alice INV-8"), id=first, verified=True)
        self.assert_has(self.program(f"tx transfer alice {to} 8 --reference INV-8"), repeated=True, id=first)
        again = self.pay(text, "--label invoices")
        self.assertEqual([row["id"] for row in again["results"]], [row["id"] for row in paid["results"]])
        self.assert_has(again, already_done=4)
        self.assertEqual(self.balance(to), 428)

    def test_a_reference_from_elsewhere_stops_the_list_until_the_user_says_what_it_is(self) -> None:
        to = self.account("employee")
        first = self.program(f"tx transfer alice {to} 5 --reference E1")
        text = f"to,amount,reference\n{to},20,E2\n{to},5,E1"
        for options in ("", "--dry-run", "--force --again"):
            advice = self.refusal(text, f"--label outside {options}", "reference_used")
            self.assertRegex(advice, f'row 2: .*"E1" .*{NAMED} .*{MEMO}')
        self.assertEqual(self.balance(to), 5)
        self.assert_has(self.pay(text, f"--label outside {NAMED}")["results"][1], status="already_done", id=first["id"])
        self.assert_has(self.pay(text, f"--label other {NAMED}"), already_done=2)
        self.assert_has(self.pay(text.replace(",20,", ",21,"), f"--label more {NAMED}", 3), failed=1)
        self.assertEqual(self.balance(to), 25)

        april = text.replace(",20,", ",22,")
        self.assert_has(self.pay(april, f"--label april {MEMO}")["results"][1], status="done", memo="E1")
        self.assertEqual(self.balance(to), 52)

    def test_a_begun_list_keeps_its_mode(self) -> None:
        text = "to,amount,reference\nbob,1,M1\nbob,2000000,M2"
        self.assert_has(self.pay(text, f"--label memos --from dave --force {MEMO}", 3), done=1)
        advice = self.refusal(text, f"--label memos --from dave {NAMED}", "label_used")
        self.assertIn("without --reference-column", advice)
        self.program("testnet fund dave 2000000")
        self.assert_has(self.pay(text, "--label memos --from dave"), done=1, already_done=1)
        self.program("query reference dave M2", 3)

        text = "to,amount,reference\nbob,1,F1\nbob,2000000,F2\nbob,1,F3"
        self.assert_has(self.pay(text, "--label short --from carol --force", 3), done=2, failed=1)
        self.program("testnet fund carol 2000000")
        self.refusal(text, f"--label short --from carol {MEMO}", "label_used")
        self.assert_has(self.pay(text, "--label short --from carol"), done=1, already_done=2)
        self.program("query reference carol F2")

    def test_a_repeated_value_stops_the_list(self) -> None:
        text = "to,amount,reference\nbob,1,SALARY\ncarol,2,SALARY"
        advice = self.refusal(text, "--label repeated", "invalid_file", 1)
        self.assertRegex(advice, f"line 3: .*line 2 has the same: .*{MEMO}.*--reference-column")
        self.assert_has(self.pay(text, f"--label repeated {MEMO}"), done=2)
        self.assertIn("empty", self.refusal("to,amount,reference\nbob,1,", f"--label empty {NAMED}", "invalid_file", 1))

    def test_a_number_that_a_spreadsheet_has_reformatted_is_no_reference(self) -> None:
        for value in ("1001.0", "1.23457E+11"):
            text = f"to,amount,reference\nbob,1000,{value}"
            self.assertIn(NAMED, self.refusal(text, "--label mangled", "invalid_file", 1))
        self.assert_has(self.pay(text, f"--label mangled {NAMED}"), done=1)
        self.assert_has(self.pay(text, "--label mangled"), already_done=1)

    def test_lists_with_the_same_references_race(self) -> None:
        to = self.account("race")
        file = self.save("race.csv", [(to, 1, f"R{row}") for row in range(150)], "to,amount,reference")
        with ThreadPoolExecutor() as pool:
            runs = list(pool.map(lambda label: self.program(f"tx pay {file} --label {label} {NAMED}"), "xxy"))
        self.assertEqual((sum(run["done"] for run in runs), self.balance(to)), (150, 150))

    def test_a_list_of_an_earlier_release_compares_its_references(self) -> None:
        first, second = self.account("first"), self.account("second")
        text = f"to,amount,reference\n{second},7,1001\n{first},6,1001"
        self.pay(text, f"--label model {MEMO}")
        sent = self.program(f"tx transfer alice {first} 5 --reference 1001")
        self.edit_marker("model", "suppliers", "ignores_references")
        with without_paths(self.program.url("testnet/node0"), sent["id"]) as pruned:
            unknown = self.pay(text, f"--label suppliers --again --node {pruned}", 3)
        self.assertIn("cannot be determined", unknown["results"][0]["message"])
        self.assertRegex(unknown["error"]["help"], "^do not send a failed row alone .* again with a --node")
        paid = self.pay(text, "--label suppliers --again", 3)
        self.assertEqual([row["code"] or row["status"] for row in paid["results"]], ["done", "reference_used"])
        self.assertRegex(paid["summary"]["warnings"][-1], "row 1: .* the recipient differs")
        self.assertEqual((self.balance(first), self.balance(second)), (11, 14))

        # Release 0.1.5 failed such a row, and advised paying it by itself.
        self.edit_marker("model", "begun", "ignores_references", "compares_recipients")
        self.assert_has(self.pay(text, "--label begun --again", 3), failed=2)


class Labels(Payer):
    def test_an_unfinished_list_is_not_paid_under_another_label(self) -> None:
        to = self.account("staff")
        text = f"to,amount,memo\n{to},1,March\n{to},2000000,March"
        self.assert_has(self.pay(text, "--label payroll-03 --from carol --force", 3), done=1)
        self.program("testnet fund carol 2000000")
        elsewhere = f"--key testnet/keys/carol --dir none --node {self.program.url('testnet/node0')}"
        for other in (text, f"Amount;To\n2000000;{to}\n1;{to}", text.replace("March", "Mar")):
            advice = self.refusal(other, f"--label payroll-3 {elsewhere}", "already_sent")
            self.assertRegex(advice, "unfinished: 1 of 2 .*--again")
        (label,) = re.findall(r"--label \S+", advice)
        self.assert_has(self.pay(text, f"{label} {elsewhere}"), done=1, already_done=1)
        self.assertEqual(self.balance(to), 2_000_001)

    def test_a_finished_list_needs_again_unless_its_texts_differ(self) -> None:
        to = self.account("landlord")
        text = f"to,amount,memo\n{to},5,March"
        self.pay(text, "--label march")
        self.assert_has(self.pay(text.replace("March", "April"), "--label april"), done=1)
        self.assertEqual(self.pay(text, "--label rent", 3)["first"]["label"], "march")
        self.assert_has(self.pay(text, "--label rent --again"), done=1)
        self.assert_has(self.pay(text, "--label rent"), already_done=1)
        self.assertEqual(self.balance(to), 15)

    def test_the_mode_and_the_release_of_the_first_list_do_not_matter(self) -> None:
        to = self.account("modes")
        for amount, first, second in ((1, "", ""), (2, MEMO, ""), (3, "", MEMO), (4, MEMO, NAMED)):
            text = f"to,amount,reference\n{to},{amount},MODE-{amount}"
            self.pay(text, f"--label first-{amount} {first}")
            self.assertIn("last day", self.refusal(text, f"--label second {second}", "already_sent"))
        self.edit_marker("first-4", "first-4", "ignores_references")
        self.refusal(text, "--label second", "already_sent")
        self.assertEqual(self.balance(to), 10)

    def test_of_two_labels_at_once_only_one_pays(self) -> None:
        to = self.account("twice")
        file = self.save("twice.csv", [(to, 1)] * 70)
        with ThreadPoolExecutor() as pool:
            runs = list(pool.map(lambda label: self.program.run(f"tx pay {file} --label {label}"), ("one", "two")))
        self.assertEqual([answer["error"]["code"] for code, answer in runs if code], ["already_sent"])
        self.assertEqual(self.balance(to), 70)

    def test_a_wrong_digit_in_hex_is_refused(self) -> None:
        known, unused, new = address("known"), self.account("unused"), address("new")
        self.program(f"tx transfer alice {known} 1 --new-address")
        stranger = self.program("keys add stranger --dir elsewhere")["address_text"]
        text = f"to,amount\n{known},1\n{unused},2\n{stranger},3\n{new},4"
        for options in ("", "--yes", "--force", "--dry-run"):
            advice = self.refusal(text, f"--label hex --timeout 3600 {options}", "new_address", 2)
            self.assertRegex(advice, r"line 5: .*\(1 such .*--new-address")
        self.assertEqual(self.balance(known), 1)
        self.assert_has(self.pay(text, "--label hex --new-address"), done=4)


class NextDay(Books):
    def test_only_an_unfinished_list_is_refused_for_longer_than_a_day(self) -> None:
        program = self.program
        program.start_testnet("--validators 1")
        finished, unfinished = "to,amount\nbob,5", "to,amount\nbob,6\nbob,2000000"
        self.pay(finished, "--label a")
        self.pay(unfinished, "--label b --force", 3)
        program("testnet down")
        set_clock(program, int(time.time()) + 25 * 3600)
        program("testnet --detach")
        program("tx transfer carol bob 1")
        self.assert_has(self.pay(finished, "--label c"), done=1)
        self.assertEqual(self.pay(finished, "--label d", 3)["first"]["label"], "c")
        self.assertEqual(self.pay(unfinished, "--label e --force", 3)["error"]["code"], "already_sent")
