"""What `verify answer` says about a saved proof that a person or a tool has changed.

tests/operations/test_saved_proofs.py changes every field of every kind, which takes longer.
"""

import json

from harness.scene import PAY, PAYEE, Scene

from tintype import CreateSpace, Delete, Put, Transfer, call, deploy

# The smallest integer that a floating-point number cannot store.
LARGE = 2**53 + 1


def payer() -> bytes:
    """A module whose method `pay` pays 3 to `PAYEE`."""
    sections = {
        1: bytes.fromhex("02 60027f7e00 600000"),
        2: b"\x01\x07tintype\x03pay\x00\x00",
        3: b"\x01\x01",
        5: b"\x01\x00\x02",
        7: b"\x02\x06memory\x02\x00\x03pay\x00\x01",
        10: bytes.fromhex("01 08 00 4100 4203 1000 0b"),
        11: b"\x01\x00\x41\x00\x0b\x20" + bytes.fromhex(PAYEE),
    }
    return b"\0asm\1\0\0\0" + b"".join(bytes([kind, len(body)]) + body for kind, body in sections.items())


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


class Movements(Scene):
    def test_true_movements_of_each_kind_pass_and_false_ones_are_named(self) -> None:
        net = self.network({"a": 1})
        self.program("tx fees --per-kib 10 --per-million-fuel 100 --collector of-dave --key a/key --dir a")
        net.commit("a", net.sign("alice", deploy("payer", payer())))
        contents = [
            (PAY, CreateSpace("notes"), Put("notes", b"key", b"value")),
            (Delete("notes", b"key"),),
            (call("payer", "pay", amount=5),),
            (call("payer", "pay"),),
            (Transfer(PAYEE, LARGE),),
        ]
        sent = [net.sign("alice", *one) for one in contents]
        net.commit("a", *sent)
        answers = [net.get("a", f"transactions/{one.id}?proof=true") for one in sent]
        self.assertEqual([one["status"] for one in answers], ["committed"] * 3 + ["failed"] * 2)
        blocks = [net.get("a", f"blocks/{height}?details=true") for height in {one["height"] for one in answers}]
        for answer in answers + blocks:
            self.program.write("answer.json", answer)
            self.assertIn("movements", self.program("verify answer answer.json --dir a")["not_proven"])
        bob = net.keys["bob"].address
        changes = {"transfer": {"amount": 5000}, "fee": {"from": bob}, "refund": {"from": bob}}
        changes |= {"deposit": {"to": bob}, "payout": {"to": bob}}
        for kind, change in changes.items():
            answer = next(one for one in answers if kind in (moved["kind"] for moved in one["movements"]))
            movements = [one | change if one["kind"] == kind else one for one in answer["movements"]]
            self.program.write("answer.json", answer | {"movements": movements})
            self.assertIn("`movements`", self.program("verify answer answer.json --dir a", 4)["error"]["message"])
