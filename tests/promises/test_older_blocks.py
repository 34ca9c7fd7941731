"""A node that was damaged, lost or is new gets back from its peers what they have."""

import json
import shutil
import tomllib

from harness.program import ROOT, eventually
from harness.scene import PAY, Network, Scene, addresses, damage


class FromPeers(Scene):
    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"keeper": 100, "lost": 1, "roomy": 0, "tight": 0})
        net.start("keeper", "lost", "roomy", "tight")
        cls.first = net.sign("alice", PAY)
        cls.height = net.commit("keeper", cls.first)
        cls.program.reach("keeper", cls.height + 60)
        cls.snapshot = net.take_snapshot("keeper")
        for node in ("roomy", "tight"):
            net.snapshot_from(node, cls.snapshot)
            net.stop(node)

    def join(self, options):
        return self.program(f"join {self.program('invite --dir keeper')['invitation']} {options}")

    def backfilled(self, node):
        """Waits for the end of the backfill, and returns the first block."""
        self.addCleanup(self.net.stop, node)
        self.assertIsNotNone(self.program.status(node)["backfill"])

        def first():
            progress = self.program.status(node)["backfill"]
            return progress["earliest"] == progress["target"] and progress["earliest"]

        return eventually(f"{node} has backfilled", first)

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

    def test_a_backfill_goes_up_to_the_limit(self):
        self.net.take_snapshot("keeper")
        options = addresses(self.program, ["late"])["late"]
        self.program(f"init --dir late {options}")
        self.program.configure("late", 'mode = "auto"', 'mode = "snapshot"')
        self.join("--dir late --backfill --keep-blocks 50")
        self.net.start("late")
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
