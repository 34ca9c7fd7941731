"""The recipe for real money in docs/guide/books.md gives the balances that the page states."""

from harness.books import Books
from harness.program import text_of
from harness.runbooks import Section

RECIPE = Section("guide/books.md#balances-that-stand-for-real-money")
PAY_IN = RECIPE.command("tintype tx transfer treasury customer")
WITHDRAW = RECIPE.command("tintype tx transfer customer treasury")
SUPPLY = 100_000


class RealMoney(Books):
    def do(self, line, exit_code=0):
        return self.program(line.removeprefix("tintype "), exit_code)

    def open_bank(self):
        start, *steps = RECIPE.script("tintype testnet --detach")
        self.program.start_testnet(start.removeprefix("tintype testnet --detach "))
        for line in steps:
            self.do(line)

    def assert_balances(self, after, **expected):
        found = self.balances(f"--min-height {after['height']}")
        self.assertEqual({name: found[self.address_of(name)] for name in expected}, expected)


class RealMoneyWithoutDeposits(RealMoney):
    def test_a_customer_withdraws_everything_and_retries_pay_nothing(self):
        self.open_bank()
        for line, issued in ((PAY_IN, 4000), (WITHDRAW, 0)):
            self.assert_balances(self.do(line), treasury=SUPPLY - issued, customer=issued)
            self.assertTrue(self.do(line)["repeated"])
        lines = self.do(RECIPE.command("tintype query statement"))["lines"]
        self.assertEqual([(one["reference"], one["change"]) for one in lines[1:]], [("BANK-1", -4000), ("OUT-1", 4000)])

        self.program.write("paid.json", self.program("query reference customer OUT-1 --proof"))
        shown = text_of(self.program, "verify answer paid.json")
        self.assertRegex(shown, r"(?m)^account +tt1.*")
        self.assertRegex(shown, r"(?ms)^paid +4,000$.*^amounts +integers as the ledger stores them")


class RealMoneyWithDeposits(RealMoney):
    def test_with_a_deposit_a_withdrawal_needs_one_more_cent(self):
        self.open_bank()
        self.do("tintype tx parameter entry_deposit 0.01EUR")
        self.assert_balances(self.do(PAY_IN), treasury=SUPPLY - 4002, customer=4000)
        self.assertEqual(self.do(WITHDRAW, 3)["error"]["code"], "insufficient_for_deposit")
        self.do("tintype tx transfer treasury customer 0.01EUR")
        self.assert_balances(self.do(WITHDRAW), treasury=SUPPLY - 3, customer=0)
