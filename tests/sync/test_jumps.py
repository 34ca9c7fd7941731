"""A node that jumps to a snapshot checks the trusted block, keeps its history, and knows when it is behind."""

import re
import shutil

from harness.program import TIMEOUT_SECONDS, eventually, request
from harness.scene import PAY, PAYEE, Network, Scene, set_timing

WRONG = "07" * 32
NODES = ("a", "relay", "end")


class Line(Scene):
    """The validator `a`, behind it `relay`, and behind that `end`.

    Each test begins with the stopped nodes that `make_history` has left.
    """

    @classmethod
    def prepare(cls):
        cls.net = Network(cls.program, {"a": 1, "relay": 0, "end": 0}, idle_ms=30, snapshot_interval=10)
        for node, peer in (("a", "relay"), ("relay", "a"), ("end", "relay")):
            listen = re.search(r"(?m)^listen = (.*)", cls.settings(peer).read_text())[1]
            peers = re.search(r"(?ms)^peers = \[.*?\]", cls.settings(node).read_text())[0]
            cls.program.configure(node, peers, f"peers = {listen}\ndiscovery = false")
        cls.program.configure("relay", 'mode = "auto"', 'mode = "blocks"')
        cls.make_history()
        cls.net.stop(*cls.net.running)
        for node in NODES:
            set_timing(cls.program, node, idle_block_interval_ms=1000)
            cls.copy(node, f"prepared/{node}")

    @classmethod
    def make_history(cls):
        raise NotImplementedError

    def setUp(self):
        for node in NODES:
            self.copy(f"prepared/{node}", node)
        self.addCleanup(lambda: self.net.kill(*self.net.running))

    @classmethod
    def settings(cls, node):
        return cls.program.folder / node / "tintype.toml"

    @classmethod
    def limit(cls, node, setting, snapshots=2):
        cls.program.configure(node, "keep = 100", f"keep = {snapshots}")
        cls.program.configure(node, "[snapshots]", f"[ledger]\n{setting}\n\n[snapshots]")

    def wipe_relay(self):
        for name in ("ledger", "snapshots"):
            shutil.rmtree(self.program.folder / "relay" / name)

    def start(self, node, options=""):
        self.net.running[node] = self.program.start_node(node, options)

    def await_text(self, node, field, words):
        def found():
            return [text for text in self.program.status(node)[field] if words in text]

        return eventually(f"{node} has {words!r} under {field}", found)[0]

    @classmethod
    def earliest(cls, node):
        return cls.program.status(node)["earliest_block"] or float("inf")

    def await_ready(self, node):
        self.program.reach(node, self.net.height("a"))
        eventually(f"{node} is ready", lambda: self.program.status(node)["ready"])


class TrustedBlock(Line):
    @classmethod
    def make_history(cls):
        cls.limit("a", "keep_blocks = 30")
        cls.net.start("a", "relay")
        cls.program.reach("relay", 15)
        cls.net.stop("relay")
        left = cls.net.height("a") + 2
        eventually("blocks are pruned", lambda: cls.earliest("a") > left)
        # From now on, the validator prunes nothing.
        cls.net.stop("a")
        cls.program.configure("a", "keep_blocks = 30", "keep_blocks = 100000")
        cls.net.start("a")
        cls.height = cls.net.height("a") - 5
        cls.right = f"--trust {cls.height}:{cls.net.get('a', f'blocks/{cls.height}')['hash']}"
        cls.wrong = f"--trust {cls.height}:{WRONG}"
        cls.net.snapshot_from("a", cls.height + 10)

    def assert_waits_for_trusted_block(self):
        def has_decided():
            status = self.program.status("relay")
            return status["height"] > self.height or "trusted block" in str(status["problems"])

        eventually("the relay has jumped or refused", has_decided)
        self.assertLess(self.net.height("relay"), self.height)

    def assert_end_learns_of_lag(self):
        # The relay knows that it is behind, and the node that depends on it must learn that, even
        # if its blocks would be recent enough for an idle chain.
        set_timing(self.program, "end", idle_block_interval_ms=600_000)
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
        self.net.start("a")
        self.start("relay", self.wrong)
        self.assert_waits_for_trusted_block()
        self.assertEqual(self.program.status("relay")["remedies"][0]["kind"], "fix_files")

        self.assert_end_learns_of_lag()

        self.net.stop("relay")
        self.start("relay", self.right)
        self.await_ready("end")
        self.assertTrue((self.program.folder / f"relay/validators/headers/{self.height}").exists())

    def test_a_node_is_not_ready_behind_a_quorum_that_is_catching_up(self):
        # The two swap their keys, so the relay is the only validator.
        files = [self.program.folder / name / "key" for name in ("a", "relay")]
        for file, key in zip(files, [file.read_bytes() for file in reversed(files)], strict=True):
            file.write_bytes(key)
        self.start("a")
        self.start("relay", self.wrong)
        self.assert_waits_for_trusted_block()
        self.assert_end_learns_of_lag()

    def test_a_new_node_that_starts_before_its_peer_does_not_jump_over_a_wrong_block(self):
        self.wipe_relay()
        self.start("relay", self.wrong)
        eventually("it has given up on snapshots", lambda: self.program.status("relay")["origin"])
        self.net.start("a")
        self.assert_waits_for_trusted_block()

    def test_a_node_that_is_past_the_block_asks_its_peers_or_says_that_it_is_unchecked(self):
        self.wipe_relay()
        self.program.configure("relay", 'mode = "blocks"', 'mode = "snapshot"')
        self.net.start("a", "relay")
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
    @classmethod
    def make_history(cls):
        # The validator's log gets files of 25 blocks, and its snapshots keep them all.
        cls.limit("a", "keep_blocks = 200", snapshots=1000)
        cls.program.configure("end", 'mode = "auto"', 'mode = "blocks"')
        cls.net.start(*NODES)
        cls.payment = cls.net.sign("alice", PAY)
        cls.paid_at = cls.net.commit("a", cls.payment)
        cls.program.reach("end", cls.paid_at + 25)
        cls.net.snapshot_from("relay", 40)
        cls.net.stop("end", "relay")
        cls.net.snapshot_from("a", cls.net.height("a") + 15)

    def jump(self, options=""):
        """`end` returns after its relay was set up anew."""
        self.wipe_relay()
        self.program.configure("relay", 'mode = "blocks"', 'mode = "snapshot"')
        self.net.start("a")
        self.start("relay", "--no-backfill")
        self.await_ready("relay")
        self.start("end", options)
        self.await_ready("end")
        self.assertGreater(self.earliest("end"), 25)

    def set_aside(self):
        return [*self.program.folder.glob("end/ledger.set-aside-*")]

    def test_a_node_keeps_its_blocks_and_serves_them_once_a_peer_has_the_gap(self):
        self.limit("end", 'keep_bytes = "50GiB"')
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
