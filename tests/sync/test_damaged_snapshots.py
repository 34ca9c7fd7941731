"""A damaged snapshot costs no state, even on a sole validator that has pruned its first blocks."""

import hashlib
import re
import shutil
from dataclasses import replace
from pathlib import Path

from harness.faults import full_disk, with_faults
from harness.program import TIMEOUT_SECONDS, eventually, request
from harness.scene import Network, Scene, damage, flip_bits

from tintype import Transfer


class DamagedSnapshots(Scene):
    @classmethod
    def prepare(cls) -> None:
        cls.program = replace(cls.program, env=with_faults(cls.program.env))

    def pruned(self, node: str) -> Network:
        """Only the snapshots have its two payments, and it takes no more by itself."""
        program, net = self.program, Network(self.program, {node: 1})
        self.addCleanup(lambda: net.kill(*net.running))
        program.configure(node, "keep = 100", "keep = 2")
        with (program.folder / node / "tintype.toml").open("a") as settings:
            settings.write("[ledger]\nkeep_blocks = 1\n")
        net.start(node)
        # With these accounts, a chunk is large enough to get patches.
        strangers = (Transfer(hashlib.sha256(bytes(length)).hexdigest(), 1) for length in range(50))
        net.commit(node, net.sign("bob", *strangers))
        for payment in net.payments("alice", 2):
            program.reach(node, net.commit(node, payment) + 10)
            net.take_snapshot(node)
        eventually("it prunes", lambda: request(f"{program.url(node)}/v1/blocks/1")[0] != 200)
        return net

    def files(self, node: str, folder: str) -> list[Path]:
        found = sorted(self.program.folder.glob(f"{node}/snapshots/{folder}/*"))
        self.assertTrue(found, folder)
        return found

    def remedies(self, node: str) -> list[str]:
        return [one["kind"] for one in self.program.status(node)["remedies"]]

    def assert_starts_with_state(self, net: Network, node: str, paid: int = 2) -> None:
        net.running[node] = self.program.start_node(node)
        self.assertIsNotNone(self.program.status(node)["snapshot"])
        self.program.reach(node, 1)
        self.assertEqual(self.paid(node), paid)

    def test_a_running_node_repairs_each_kind_of_file_and_survives_a_crash(self) -> None:
        net, log = self.pruned("a"), self.program.folder / "a/node.log"
        for folder in ("patches", "chunks", "manifests", ""):
            with self.subTest(folder):
                repairs = log.read_text().count("is whole again")
                with net.paused("a"):
                    for file in self.files("a", folder) if folder else ():
                        # In a patch file, this is the framing, which only a start reads.
                        flip_bits(file, 0, 1)
                    if not folder:
                        shutil.rmtree(self.program.folder / "a/snapshots")
                eventually("it repairs", lambda before=repairs: log.read_text().count("is whole again") > before)
                self.assertNotIn("restart", self.remedies("a"))
                net.kill("a")
                self.assert_starts_with_state(net, "a")

    def test_a_node_that_stops_finds_the_damage_that_it_has_not_noticed(self) -> None:
        net = self.pruned("b")
        process = net.running["b"]
        [payment] = net.payments("alice", 1)
        net.commit("b", payment)
        with net.paused("b"):
            for file in self.files("b", "chunks"):
                damage(file)
            for file in self.program.folder.glob("b/ledger/*.log"):
                if payment.encoded in file.read_bytes():
                    damage(file, payment.encoded)
            process.terminate()
        self.assertEqual(process.wait(TIMEOUT_SECONDS), 0)
        net.stop("b")
        self.assert_starts_with_state(net, "b", paid=3)

    def test_on_a_full_disk_a_node_keeps_its_files_and_does_not_exit_before_it_has_saved(self) -> None:
        program, net = self.program, self.pruned("c")
        process, log = net.running["c"], program.folder / "c/node.log"
        with full_disk(program.env, program.folder / "c/snapshots"):
            for file in self.files("c", "chunks"):
                damage(file)
            eventually("its repair fails", lambda: "cannot repair" in "".join(program.status("c")["problems"]))
            self.assertEqual(self.remedies("c"), ["keep_running", "fix_files", "inspect"])
            self.assertTrue(self.files("c", "incomplete") and self.files("c", "patches"))
            process.terminate()
            eventually("it waits", lambda: "do not kill the node" in log.read_text())
            self.assertIsNone(process.poll())
        self.assertEqual(process.wait(TIMEOUT_SECONDS), 0)
        net.stop("c")
        self.assert_starts_with_state(net, "c")

    def test_a_failed_snapshot_needs_no_restart(self) -> None:
        program, net = self.program, self.network({"d": 1})
        with full_disk(program.env, program.folder / "d/snapshots"):
            program.reach("d", 1)
            self.assertNotEqual(program.run("snapshot take --local --dir d")[0], 0)
            self.assertEqual(self.remedies("d"), ["fix_files"])
        eventually("it has tried again", lambda: net.get("d", "status")["snapshot"] and not self.remedies("d"))

    def test_the_scratch_file_replaces_chunks_that_were_lost_while_the_node_was_down(self) -> None:
        program = self.program
        program.start_testnet("--validators 1 --entries 10000 --state-memory 1MB")
        self.addCleanup(program, "testnet down")
        height = program("snapshot take")["height"]
        for lose in (damage, Path.unlink):
            program("testnet kill node0")
            for file in self.files("testnet/node0", "chunks"):
                lose(file)
            program("testnet start node0")
            eventually("it has repaired it", lambda: program.status("testnet/node0")["snapshot"])
        program("testnet stop node0")
        log = (program.folder / "testnet/node0/node.log").read_text()
        starts = re.findall(r"recovered the state.* from=(\d+)", log)
        self.assertEqual([int(start) >= height for start in starts], [True, True])
        self.assertTrue(program("verify ledger node0")["ok"])
