"""A node that jumps to a snapshot checks the trusted block, keeps its history, and knows when it is behind."""

import re
import shutil
import unittest

from harness.program import TIMEOUT_SECONDS, binary, eventually, request, sandbox
from harness.scene import PAY, PAYEE, Network

WRONG = "07" * 32


class Line(unittest.TestCase):
    """The validator `a`, behind it `relay`, and behind that `end`."""

    def setUp(self):
        self.program = self.enterContext(sandbox(binary()))
        self.net = Network(self.program, {"a": 1, "relay": 0, "end": 0}, snapshot_interval=10)
        for node, peer in (("a", "relay"), ("relay", "a"), ("end", "relay")):
            listen = re.search(r"(?m)^listen = (.*)", self.settings(peer).read_text())[1]
            peers = re.search(r"(?ms)^peers = \[.*?\]", self.settings(node).read_text())[0]
            self.program.configure(node, peers, f"peers = {listen}\ndiscovery = false")
            self.program.configure(node, "idle_block_interval_ms = 100", "idle_block_interval_ms = 30")

    def settings(self, node):
        return self.program.folder / node / "tintype.toml"

    def limit(self, node, setting, snapshots=2):
        self.program.configure(node, "keep = 100", f"keep = {snapshots}")
        self.program.configure(node, "[snapshots]", f"[ledger]\n{setting}\n\n[snapshots]")

    def start(self, node, options=""):
        self.net.running[node] = self.program.start_node(node, options)

    def await_text(self, node, field, words):
        def found():
            return [text for text in self.program.status(node)[field] if words in text]

        return eventually(f"{node} has {words!r} under {field}", found)[0]

    def earliest(self, node):
        return self.program.status(node)["earliest_block"] or float("inf")

    def await_ready(self, node):
        self.program.reach(node, self.net.height("a"))
        eventually(f"{node} is ready", lambda: self.program.status(node)["ready"])


class TrustedBlock(Line):
    def setUp(self):
        super().setUp()
        self.limit("a", "keep_blocks = 60")
        self.program.configure("relay", 'mode = "auto"', 'mode = "blocks"')
        self.net.start("a", "relay")
        self.program.reach("relay", 15)
        self.net.stop("relay")
        left = self.net.height("a") + 2
        eventually("blocks are pruned", lambda: self.earliest("a") > left)
        # From now on, the validator prunes nothing.
        self.net.stop("a")
        self.program.configure("a", "keep_blocks = 60", "keep_blocks = 100000")
        self.net.start("a")
        self.height = self.net.height("a") - 5
        self.right = f"--trust {self.height}:{self.net.get('a', f'blocks/{self.height}')['hash']}"
        self.wrong = f"--trust {self.height}:{WRONG}"

    def assert_waits_for_trusted_block(self):
        def has_decided():
            status = self.program.status("relay")
            return status["height"] > self.height or "trusted block" in str(status["problems"])

        eventually("the relay has jumped or refused", has_decided)
        self.assertLess(self.net.height("relay"), self.height)

    def assert_end_learns_of_lag(self):
        # The relay knows that it is behind, and the node that depends on it must learn that, even
        # if its blocks would be recent enough for an idle chain.
        self.program.configure("end", "idle_block_interval_ms = 30", "idle_block_interval_ms = 600000")
        self.start("end")
        answers = set()

        def knows_of_lag():
            answers.add(request(f"{self.program.url('end')}/ready")[0])
            status = self.program.status("end")
            has_blocks = status["height"] == self.net.height("relay")
            return 200 in answers or has_blocks and status["sync"] and status["sync"]["height"] > self.height

        eventually("the end knows of the lag", knows_of_lag)
        self.assertEqual(answers, {503})

    def test_a_returning_node_jumps_only_over_the_right_block_and_records_the_check(self):
        self.start("relay", self.wrong)
        self.assert_waits_for_trusted_block()
        self.assertEqual(self.program.status("relay")["remedies"][0]["kind"], "fix_files")

        self.assert_end_learns_of_lag()

        self.net.stop("relay")
        self.start("relay", self.right)
        self.await_ready("end")
        self.assertTrue((self.program.folder / f"relay/validators/headers/{self.height}").exists())

    def test_a_node_is_not_ready_behind_a_quorum_that_is_catching_up(self):
        self.net.stop("a")
        # The two swap their keys, so the relay is the only validator.
        files = [self.program.folder / name / "key" for name in ("a", "relay")]
        for file, key in zip(files, [file.read_bytes() for file in reversed(files)], strict=True):
            file.write_bytes(key)
        self.start("a")
        self.start("relay", self.wrong)
        self.assert_waits_for_trusted_block()
        self.assert_end_learns_of_lag()

    def test_a_new_node_that_starts_before_its_peer_does_not_jump_over_a_wrong_block(self):
        self.net.stop("a")
        for name in ("ledger", "snapshots"):
            shutil.rmtree(self.program.folder / "relay" / name)
        self.start("relay", self.wrong)
        eventually("it has given up on snapshots", lambda: self.program.status("relay")["origin"])
        self.net.start("a")
        self.assert_waits_for_trusted_block()

    def test_a_node_that_is_past_the_block_asks_its_peers_or_says_that_it_is_unchecked(self):
        for name in ("ledger", "snapshots"):
            shutil.rmtree(self.program.folder / "relay" / name)
        self.program.configure("relay", 'mode = "blocks"', 'mode = "snapshot"')
        self.net.snapshot_from("a", self.height + 10)
        self.net.start("relay")
        self.await_ready("relay")
        self.net.stop("relay")

        self.start("relay", f"--trust 3:{WRONG}")
        self.await_text("relay", "notices", f"the trusted block 3:{WRONG} is not checked")
        self.await_ready("relay")
        self.net.stop("relay")

        output = self.program.spawn(f"node --dir relay {self.wrong}").communicate(timeout=TIMEOUT_SECONDS)[0]
        self.assertIn("follows a false chain", output)

        self.start("relay", self.right)
        record = self.program.folder / f"relay/validators/headers/{self.height}"
        eventually("the check is recorded", record.exists)
        eventually("the notice is gone", lambda: not self.program.status("relay")["notices"])


class Gap(Line):
    def jump(self, options=""):
        """`end` returns after its relay was set up anew."""
        for node in ("relay", "end"):
            self.program.configure(node, 'mode = "auto"', 'mode = "blocks"')
        self.net.start("a", "relay", "end")
        self.payment = self.net.sign("alice", PAY)
        self.paid_at = self.net.commit("a", self.payment)
        self.program.reach("end", self.paid_at + 25)
        self.net.stop("end", "relay")
        for name in ("ledger", "snapshots"):
            shutil.rmtree(self.program.folder / "relay" / name)
        self.program.configure("relay", 'mode = "blocks"', 'mode = "snapshot"')
        self.net.snapshot_from("a", self.net.height("a") + 15)
        self.start("relay", "--no-backfill")
        self.await_ready("relay")
        self.start("end", options)
        self.await_ready("end")
        self.assertGreater(self.earliest("end"), 25)

    def set_aside(self):
        return [*self.program.folder.glob("end/ledger.set-aside-*")]

    def test_a_node_keeps_its_blocks_and_serves_them_once_a_peer_has_the_gap(self):
        self.limit("end", 'keep_bytes = "50GiB"')
        # The validator's log gets files of 25 blocks, and its snapshots keep them all.
        self.limit("a", "keep_blocks = 200", snapshots=1000)
        self.jump()
        notice = self.await_text("end", "notices", "no peer has blocks")
        self.program("status --wait 60 --dir end")
        self.assertIn("backfill turned off with --backfill", notice)

        # Only `end` itself keeps the first blocks, and it remembers the gap across a restart.
        self.net.stop("a", "relay", "end")
        min((self.program.folder / "a/ledger").glob("*.log")).unlink()
        self.net.start("a", "end")
        self.assertGreater(self.earliest("a"), 1)
        self.start("relay", "--backfill")
        eventually("the gap is filled", lambda: self.earliest("end") == 1 and not self.set_aside())
        self.assertEqual(self.program.status("end")["notices"], [])
        self.assertEqual(self.net.get("end", f"transactions/{self.payment.id}")["status"], "committed")
        statement = f"query statement {PAYEE} --allow-incomplete --dir end --node {self.program.url('end')}"
        [line] = eventually("the statement has the payment", lambda: self.program.run(statement)[1].get("lines"))
        self.assertIn(self.payment.id, str(line))
        self.assertEqual(self.program("verify ledger --dir end")["from"], 1)

    def test_the_notice_ends_when_the_operator_gives_up_the_older_blocks(self):
        self.jump()
        notice = self.await_text("end", "notices", "no peer has blocks")
        shutil.rmtree(self.program.folder / "end" / notice.rpartition("delete ")[2])
        eventually("the notice is gone", lambda: not self.program.status("end")["notices"])

    def test_a_resync_takes_the_blocks_that_no_peer_has_from_its_old_log(self):
        self.limit("a", "keep_blocks = 200", snapshots=1000)
        self.program.configure("relay", 'mode = "auto"', 'mode = "blocks"')
        self.net.start("a", "relay")
        self.net.snapshot_from("relay", 40)
        self.net.stop("a", "relay")
        min((self.program.folder / "a/ledger").glob("*.log")).unlink()
        self.net.start("a")
        self.assertGreater(self.earliest("a"), 1)
        self.start("relay", "--resync")
        self.program("status --backfilled --wait 100 --dir relay")
        self.assertEqual(self.program("verify ledger --dir relay")["from"], 1)
        self.assertTrue([*self.program.folder.glob("relay/ledger.set-aside-*/*.log")])

    def test_a_resync_without_backfill_does_not_bring_the_old_blocks_back(self):
        self.jump("--resync --no-backfill")
        # If the node stopped one block after its snapshot, its write-ahead log decides that block
        # again before the jump. The node then fills the gap after that block, but nothing earlier.
        status = self.program.status("end")
        if status["backfill"]:
            self.assertGreater(status["backfill"]["target"], self.paid_at)
        else:
            self.assertEqual(status["notices"], [])
        self.assertTrue(self.set_aside())
