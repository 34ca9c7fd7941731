"""The command line and the Python client verify the same saved proofs, with the same results."""

import json
import re
from dataclasses import asdict

from harness.program import ROOT, text_of
from harness.scene import PAYEE, Scene

from tintype import Checkpoint, Client, Error, Genesis, verify_answer

VECTORS = json.loads((ROOT / "docs/vectors/saved-proofs.json").read_text())


def text_in(vector):
    return VECTORS["answers"][vector["answer"]].replace(*vector.get("replace", ("", "")), 1)


class SavedProofs(Scene):
    def line_for(self, text, trust):
        genesis = VECTORS["genesis"].get(trust)
        (self.program.folder / "answer.json").write_text(text)
        (self.program.folder / "trusted.json").write_text(genesis or "")
        return f"verify answer answer.json --dir nowhere {'--genesis trusted.json' if genesis else f'--trust {trust}'}"

    def assert_result(self, vector, report):
        expected = vector["result"]
        self.assertEqual(report if isinstance(expected, str) else {name: report[name] for name in expected}, expected)

    def test_the_vectors_in_rust(self):
        for vector in VECTORS["vectors"]:
            with self.subTest(vector["name"]):
                code, report = self.program.run(f"{self.line_for(text_in(vector), vector['trust'])} --no-strict")
                self.assert_result(vector, report["error"]["code"] if code else report)

    def test_the_vectors_in_python(self):
        for vector in VECTORS["vectors"]:
            with self.subTest(vector["name"]):
                genesis = VECTORS["genesis"].get(vector["trust"])
                trust = Genesis(genesis) if genesis else Checkpoint.parse(vector["trust"])
                try:
                    report = json.loads(json.dumps(asdict(verify_answer(text_in(vector), trust))))
                except Error as error:
                    report = error.code
                self.assert_result(vector, report)

    def test_a_block_lists_its_transactions_and_a_reference_has_the_time_of_its_payment(self):
        kinds = ("block", "payment", "reference")
        block, payment, reference = (
            text_of(self.program, self.line_for(VECTORS["answers"][one], "first")) for one in kinds
        )
        self.assertIn(f"{json.loads(VECTORS['answers']['payment'])['id']} applied", block)
        [time] = re.findall(r"(?m)^time +(.*)", payment)
        self.assertEqual(re.findall(r"(?m)^time +(.*)", reference), [time])

    def test_what_python_saves_verifies_after_a_change_of_validators(self):
        program = self.program
        program.start_testnet("--validators 1")
        paid = program("tx transfer alice bob 5 --reference INV-7")
        program("tx space create notes --from alice")
        program("tx put notes hello world --from alice")
        program("testnet add second --validator --sync blocks")
        program("testnet remove node0")
        later = program("tx transfer alice bob 6")
        genesis, alice = Genesis.load(program.folder / "testnet/genesis.json"), program("keys show alice")["address"]
        client = Client(program.url("testnet/second"), trust=genesis)
        time = client.block(paid["height"]).time
        for subject, shown in (
            ({"transaction": paid["id"]}, {"reference": "INV-7", "time": time}),
            ({"transaction": later["id"][:16]}, {"id": later["id"], "status": "committed"}),
            ({"block": later["height"]}, {"transactions": list(client.block(later["height"]).transactions)}),
            ({"account": alice}, {"balance": client.account(alice).balance}),
            ({"account": PAYEE}, {"absent": {"kind": "account", "address": PAYEE}}),
            ({"account": alice, "reference": "INV-7"}, {"id": paid["id"], "time": time}),
            (
                {"account": alice, "reference": "X"},
                {"absent": {"kind": "reference", "account": alice, "reference": "X"}},
            ),
            ({"space": "notes"}, {"owner": alice}),
            ({"space": "notes", "key": b"hello"}, {"value": "world"}),
            ({"validators": True}, {"total_power": 1}),
            ({"parameters": True}, {"parameters": program.read("testnet/genesis.json")["parameters"]}),
        ):
            with self.subTest(subject):
                text = client.save_proof(**subject)
                proven = verify_answer(text, genesis).proven
                self.assert_has(proven, **shown)
                (program.folder / "saved.json").write_text(text)
                self.assertEqual(program("verify answer saved.json")["proven"], proven)
        with self.assertRaisesRegex(Error, "about one"):
            client.save_proof(account=alice, space="notes")
