"""What `verify answer` says about a saved proof that a person or a tool has changed.

tests/operations/test_saved_proofs.py changes every field of every kind, which takes longer.
"""

import json

from harness.program import fetch
from harness.scene import Scene

# The smallest integer that a floating-point number cannot store.
LARGE = 2**53 + 1


class Edited(Scene):
    @classmethod
    def prepare(cls):
        address = cls.program("keys add rich --dir owner")["address_text"]
        cls.program.write("accounts.json", [{"name": "rich", "address": address, "balance": 2 * LARGE}])
        cls.program.start_testnet("--validators 1 --accounts-file accounts.json")
        paid = cls.program(f"tx transfer rich bob {LARGE} --reference large --key owner/keys/rich")
        lines = (f"tx {paid['id']}", f"block {paid['height']}", "reference rich large", "account bob", "validators")
        cls.saved = {line.split()[0]: cls.program(f"query {line} --proof") for line in lines}

    def verify(self, answer, exit_code=0):
        self.program.write("answer.json", answer)
        return self.program("verify answer answer.json", exit_code)

    def test_the_name_of_a_validator_is_not_shown_as_proven(self):
        saved = self.saved["validators"]
        (validator,) = saved["validators"]
        report = self.verify(saved | {"validators": [validator | {"name": "central-bank"}]})
        self.assertEqual(report["proven"]["validators"], [validator | {"name": None}])
        self.assertIn("name", report["not_proven"])

    def test_a_new_file_holds_only_what_is_proven(self) -> None:
        self.program("tx space create notes --from alice")
        self.program("tx put notes hello world --from alice")
        found = [self.program(f"query {line} --proof") for line in ("space notes", "record notes hello")]
        absent = [self.program(f"query {line} --proof", 3) for line in ("space none", "reference rich none")]
        for saved in (*self.saved.values(), *found, *absent):
            self.assertEqual(self.verify(saved)["not_proven"], [], saved)

    def test_false_movements_are_named(self) -> None:
        answer = fetch(f"{self.program.url('testnet/node0')}/v1/transactions/{self.saved['tx']['id']}?proof=true")
        self.assertIn("movements", self.verify(answer)["not_proven"])
        answer["movements"][0]["amount"] *= 1000
        self.assertIn("`movements`", self.verify(answer, 4)["error"]["message"])

    def test_a_rounded_number_is_named(self):
        fields = {"tx": "operations.amount", "block": "transactions_detail.operations.amount"}
        for kind, field in (fields | {"reference": "paid", "account": "balance"}).items():
            # Some tools write the rounded number as an integer, and others with an exponent.
            for rewrite in (int, float):
                with self.subTest(kind, rewrite=rewrite):

                    def parse(digits, rewrite=rewrite):
                        return int(digits) if int(digits) < LARGE else rewrite(float(digits))

                    is_unreadable = rewrite is float and kind != "reference"
                    rounded = json.loads(json.dumps(self.saved[kind]), parse_int=parse)
                    error = self.verify(rounded, 1 if is_unreadable else 4)["error"]
                    self.assertIn(f"`{field}`", error["message"])
                    self.assertRegex(error["help"], "jq.*as tintype wrote it")
            self.verify(self.saved[kind])

    def test_another_change_is_named_and_not_excused(self):
        error = self.verify(self.saved["account"] | {"nonce": 7}, 4)["error"]
        self.assertIn("`nonce`", error["message"])
        self.assertEqual(error["help"], "do not rely on this file")
        self.assertIn("`nonce`", self.verify(self.saved["account"] | {"nonce": 0.5}, 1)["error"]["message"])
