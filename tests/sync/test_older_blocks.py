"""A node that was damaged, lost or is new gets back from its peers what they have."""

import json
import shutil
import tomllib

from harness.program import ROOT, eventually
from harness.scene import PAY, Network, Scene, addresses, damage


class FromPeers(Scene):
    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"keeper": 100, "lost": 1, "roomy": 0, "tight": 0}, idle_ms=1000)
        net.start("keeper", "lost", "roomy", "tight")
        cls.first = net.sign("alice", PAY)
        cls.height = net.commit("keeper", cls.first)
        net.advance("keeper", 60)
        cls.snapshot = net.take_snapshot("keeper")
        for node in ("roomy", "tight"):
            net.snapshot_from(node, cls.snapshot)
            net.stop(node)

    def join(self, options):
        return self.program(f"join {self.program('invite --dir keeper')['invitation']} {options}")

    def backfilled(self, node):
        """Waits for the end of the backfill, and returns the first block."""
        self.addCleanup(self.net.stop, node)
        [status] = self.program(f"status --backfilled --wait 100 --dir {node}")["nodes"]
        self.assert_has(status["backfill"], earliest=status["earliest_block"], target=status["earliest_block"])
        return status["earliest_block"]

    def join_from_snapshot(self, node, options=""):
        self.net.take_snapshot("keeper")
        self.program(f"init --dir {node} {addresses(self.program, [node])[node]}")
        self.program.configure(node, 'mode = "auto"', 'mode = "snapshot"')
        self.assertEqual(self.join(f"--dir {node} {options}")["origin"]["from"], "snapshot")
        self.net.start(node)

    def repair(self, node, limit):
        folder = self.program.folder / node
        damage(next(folder.glob("ledger/*.log")), self.first.encoded)
        self.program.configure(node, "[sync]", f"[ledger]\n{limit}\n[sync]")
        self.program.configure(node, 'mode = "auto"', 'mode = "blocks"')
        self.net.running[node] = self.program.start_node(node, "--repair")
        first = self.backfilled(node)
        self.program(f"status --wait 60 --dir {node} --node {node}")
        self.assertFalse((folder / "hole.json").exists())
        return first

    def test_a_damaged_block_within_the_limit_is_fetched_again(self):
        self.assertEqual(self.repair("roomy", 'keep_bytes = "50GiB"'), 1)
        self.assertEqual(self.net.block_of("roomy", self.first), self.height)

    def test_a_damaged_block_beyond_the_limit_is_no_problem(self):
        self.assertGreater(self.repair("tight", "keep_blocks = 10"), self.height)

    def test_a_node_that_joins_gets_all_blocks(self):
        self.join_from_snapshot("heir")
        self.assertEqual(self.backfilled("heir"), 1)
        self.assertEqual(self.net.block_of("heir", self.first), self.height)
        self.assertNotIn("backfill", (self.program.folder / "heir/tintype.toml").read_text())
        self.assert_has(self.program.status("heir"), problems=[], notices=[])
        self.net.kill("heir")
        self.net.start("heir")
        self.assert_has(self.program.status("heir"), earliest_block=1)
        self.assertEqual(self.net.block_of("heir", self.first), self.height)

    def test_a_stored_refusal_is_respected_until_it_is_removed(self):
        self.join_from_snapshot("lean", "--no-backfill")
        error = self.program("status --backfilled --wait 100 --dir lean", 4)["error"]
        self.assertEqual(error["code"], "not_backfilled")
        self.assertIn("remove `backfill = false`", error["help"])
        self.net.stop("lean")
        self.program.configure("lean", "backfill = false", "")
        self.net.start("lean")
        self.assertEqual(self.backfilled("lean"), 1)

    def test_a_backfill_goes_up_to_the_limit(self):
        self.join_from_snapshot("late", "--keep-blocks 50")
        first = self.backfilled("late")
        self.assertGreater(first, 1)
        self.assertGreaterEqual(self.net.height("late") - first + 1, 50)
        self.assertEqual(self.program.status("late")["problems"], [])

    def test_a_saved_key_brings_back_the_name_and_the_addresses(self):
        program = self.program

        def settings(node):
            found = tomllib.loads((program.folder / node / "tintype.toml").read_text())
            return [found["name"], found["http"]["address"], found["p2p"]["listen"]]

        eventually("its record is known", lambda: len(program.read("keeper/nodes.json")["records"]) == 2)
        self.net.kill("lost")
        shutil.copy(program.folder / "lost/key", program.folder / "saved.key")
        self.assert_has(self.join("--key saved.key --dir data"), name="lost")
        self.assertEqual(settings("data"), settings("lost"))
        http = f"127.0.0.1:{program.reserve_ports()}"
        self.join(f"--key saved.key --dir moved --name moved --http {http}")
        self.assertEqual(settings("moved")[:2], ["moved", http])

    def test_invitations_match_the_vectors(self):
        for vector in json.loads((ROOT / "docs/vectors/invitations.json").read_text())["vectors"]:
            # The valid ones are too old, so nothing is dialled.
            expected = (2, "invalid_invitation") if vector["result"] == "invalid" else (3, "outdated_invitation")
            self.assert_fails(f"join {vector['line']} --dir unused", *expected)


class ChangedValidators(Scene):
    def test_a_node_that_joins_proves_blocks_of_earlier_validators(self):
        program = self.program
        program.start_testnet("--validators 1 --snapshot-interval 10")
        for power in (5, 6):
            program(f"tx validator add node0 --power {power}")
            program.reach("testnet/node0", program.status("testnet/node0")["height"] + 4)
            if power == 5:
                paid = program("tx transfer alice bob 1")
        program("snapshot take")
        program(f"init --dir heir {addresses(program, ['heir'])['heir']}")
        program.configure("heir", 'mode = "auto"', 'mode = "snapshot"')
        invitation = program("invite --dir testnet/node0")["invitation"]
        self.assertEqual(program(f"join {invitation} --dir heir")["origin"]["from"], "snapshot")
        program.start_node("heir")
        program("status --backfilled --wait 100 --dir heir")
        program("testnet down")
        self.assert_has(program(f"query tx {paid['id']} --dir heir"), height=paid["height"], verified=True)


class SnapshotBeforeChange(Scene):
    def test_a_node_that_begins_at_the_last_block_of_a_set_keeps_both_headers(self):
        program = self.program
        program.start_testnet("--validators 1 --snapshot-interval 1")
        last = program("tx validator add node0 --power 5")["height"] + 1
        program.reach("testnet/node0", last + 3)
        eventually("it is exported", lambda: program(f"snapshot export {last} last.tintype --force"))
        peer, own = program.status("testnet/node0")["p2p"][0], addresses(program, ["heir"])["heir"]
        program(f"init --dir heir {own} --genesis testnet/genesis.json --peer {peer} --no-backfill")
        program.configure("heir", 'mode = "auto"', 'mode = "blocks"')
        program("snapshot import last.tintype --dir heir")
        program.start_node("heir")
        program.reach("heir", last + 3)
        kept = {int(file.name) for file in (program.folder / "heir/validators/headers").glob("*")}
        self.assertLessEqual({last, last + 1}, kept)


class AllPruned(Scene):
    def test_blocks_that_no_peer_has_are_no_problem(self):
        program = self.program
        program.start_testnet("--validators 1 --snapshot-interval 5 --keep-blocks 8")

        def has_pruned():
            program("tx transfer alice bob 1")
            return program.status("testnet/node0")["earliest_block"] > 1

        eventually("the first blocks are pruned", has_pruned)
        program("testnet add roomy --keep-blocks 100000")
        eventually("it has asked", lambda: program.status("testnet/roomy")["backfill"]["no_source"])
        program("status --wait 60")
        self.assert_has(program.status("testnet/roomy"), problems=[], notices=[])
        error = program("status --backfilled roomy", 4)["error"]
        self.assertIn("has no peer with older ones", error["message"])
