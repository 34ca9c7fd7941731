"""Today's binary finishes the long transaction in the large chain that further_chains.py has recorded."""

import re

from further_chains import LARGE, has_step, shelf
from harness.program import TIMEOUT_SECONDS, request
from test_further_chains import FurtherChain, for_each


class Large(FurtherChain):
    @for_each(LARGE)
    def test_the_long_transaction_finishes(self, program, expected):
        self.start_without_a_quorum()
        program.start_node("testnet/node1")
        height = self.assert_finishes()
        self.assertTrue(height - 1 > expected["height"] and has_step(program, height - 1))
        self.upgrade()
        self.assert_verifies()

    # The test above reads each release's files. The switch acts alike on all of them.
    @for_each(LARGE, only="c937a96")
    def test_the_chain_upgrades_in_the_middle_of_the_long_transaction(self, program, expected):
        self.start_without_a_quorum()
        newest = program.newest_protocol()
        if self.protocol_at(expected["height"]) < newest:
            for name in ("node0", "node1"):
                program(f"tx upgrade --force --no-wait --node node0 --key testnet/{name}/key")
        program.start_node("testnet/node1")
        self.assertEqual(self.protocol_at(self.assert_finishes()), newest)
        self.assert_verifies()

    def start_without_a_quorum(self):
        program, node = self.program, "testnet/node0"
        program.start_node(node)
        program.reach(node, self.expected["height"])
        program("query record shelf new0 --node node0 --max-age 2y", 3)
        self.assertNotIn("filling the scratch file", (program.folder / node / "node.log").read_text())
        metrics = request(f"{program.url(node)}/metrics")[1]
        self.assertGreater(float(re.search(r"(?m)^tintype_state_scratch_bytes (\S+)", metrics)[1]), 16 << 20)

    def assert_finishes(self):
        """Returns the height of the outcome."""
        outcome = self.assert_commits(self.expected["id"])
        self.assert_same(self.expected["movements"], outcome["movements"])
        return outcome["height"]

    def assert_verifies(self):
        program = self.program
        # A debug build is slow to prove the whole shelf, and shares the cores with other tests.
        program.timeout_seconds = 3 * TIMEOUT_SECONDS
        height = program("tx put shelf further block")["height"]
        self.assertEqual(program(f"query account bob --min-height {height}")["balance"], self.expected["balance"])
        written = {put["key"]: put["value"] for put in program.read("long.json")[1:]}
        records = program(f"query space shelf --all --prefix new --min-height {height}")["records"]
        self.assertTrue({one["key"]: one["value"] for one in records} == written, "the records differ")
        self.assertEqual(program("query record shelf old7")["value"], shelf()["old7"])
        self.assertTrue(program("verify roots")["agree"])
        program.reach("testnet/node0", height)
        self.assert_same({"ok": True, "executed_from": 1}, program("verify ledger node0"))
