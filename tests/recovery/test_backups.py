"""`tintype backup` follows a chain into a folder or a bucket, from which any kept height is restored."""

from itertools import product
from os import remove

from harness.scene import PAY, Backup, Network, Scene, contents, damage

from tintype import Approve, ChangeValidator, CreateSpace, Put


class InFolder(Scene):
    """Two backups start before the first snapshot, are killed, and resume after further blocks."""

    # How the program names a place, and where its files are.
    PLACE = FILES = "backups"

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1}, snapshot_interval=30)
        net.start("a")
        net.commit("a", net.sign("alice", CreateSpace("large")))
        # Each payment fills a file of the backup, which ends after 128 KiB.
        cls.blocks, padding = [], [Put("large", b"key", bytes(45_000))] * 3

        def pay():
            cls.blocks.append(net.get("a", f"blocks/{net.commit('a', net.sign('alice', PAY, *padding))}"))
            return cls.blocks[-1]["height"]

        for _ in range(2):
            pay()
            backups = [Backup(cls.program, f"{cls.PLACE}/{to} --every 1 --dir a") for to in ("all", "few --keep 2")]
            for _ in range(2):
                snapshot = net.take_snapshot("a")
                for backup in backups:
                    backup.reach("snapshot", snapshot)
                height = pay()
                for backup in backups:
                    backup.reach("blocks", height)
            for backup in backups:
                backup.kill()
        cls.resumed = backups[0].lines
        net.kill("a")

    def source(self, name):
        return f"{self.PLACE}/{name} --genesis {self.net.genesis}"

    def files(self, folder):
        return sorted(file for file in (self.program.folder / self.FILES / folder).iterdir() if not file.suffix)

    def test_it_restores_to_its_end(self):
        verified = self.program(f"backup verify {self.source('all')}")
        self.assert_has(verified, ok=True, complete=True)
        self.assertGreaterEqual(verified["to"], self.blocks[-1]["height"])
        self.assert_has(self.restore(self.source("all"), "new"), known_until=verified["to"], complete=True)
        self.assertEqual(self.paid("new"), len(self.blocks))
        self.assert_has(self.query(f"block {self.blocks[1]['height']}", "new"), hash=self.blocks[1]["hash"])

    def test_it_resumes_without_a_gap_and_restores_to_each_height(self):
        resumed_at = next(line["from"] for line in self.resumed if line["kind"] == "blocks")
        self.assertTrue(self.blocks[2]["height"] < resumed_at <= self.blocks[3]["height"], self.resumed)
        for block in self.blocks[1:]:
            report = self.rehearse(f"{self.source('all')} --to-height {block['height']}")
            self.assert_has(report["continues"], height=block["height"], root=block["state_root"])
            self.assert_has(report, carried=0)
        self.assert_fails(f"restore {self.source('all')} --to-height 99999 --dry-run", 3, "not_found")

    def test_keep_deletes_only_what_no_kept_snapshot_needs(self):
        # The kill can come between a new snapshot and the deletion of the oldest.
        self.assertIn(len(self.files("few/manifests")), (2, 3))
        self.assertGreater(int(self.files("few/blocks")[0].name), int(self.files("all/blocks")[0].name))
        self.assertLess(len(self.files("few/chunks")), len(self.files("all/chunks")))
        verified = self.program(f"backup verify {self.source('few')}")
        self.assert_has(verified, ok=True, complete=True)
        oldest = int(self.files("few/manifests")[-2].name[:20])
        for height in (oldest, oldest + 1, verified["to"]):
            reports = (self.rehearse(f"{source} --to-height {height}") for source in (self.source("few"), "a"))
            self.assertEqual(*(report["continues"] for report in reports))

    def test_verify_finds_damaged_and_missing_files(self):
        def truncate(file):
            file.write_bytes(file.read_bytes()[:-1])

        second = self.files("all/manifests")[1].name
        # The state has one chunk, whose id is its root.
        chunk = self.rehearse(f"a --to-height {int(second[:20])}")["continues"]["root"]
        blocks = [file.name for file in self.files("all/blocks") if int(file.name) <= self.blocks[3]["height"]][-1]
        cases = product((f"blocks/{blocks}", f"chunks/{chunk}"), (damage, truncate, remove))
        for name, harm in (*cases, (f"manifests/{second}", damage), (f"supplements/{second}", damage)):
            with self.subTest(name, harm=harm.__name__):
                harm(self.copy(f"{self.FILES}/all", f"{self.FILES}/damaged") / name)
                self.program(f"backup verify {self.source('damaged')}", 4)

    def test_verify_finds_the_loss_of_the_oldest_blocks(self):
        self.copy(f"{self.FILES}/all", f"{self.FILES}/damaged")
        self.files("damaged/blocks")[0].unlink()
        self.program(f"backup verify {self.source('damaged')}", 4)

    def test_another_chain_is_refused(self):
        other = self.network({"other": 1})
        other.take_snapshot("other")
        before = contents(self.program.folder / self.FILES)
        self.assert_fails(f"backup {self.PLACE}/all --keep 1 --dir other", 4, "other_chain")
        self.assertEqual(contents(self.program.folder / self.FILES), before)
        self.assertIn(self.program.run(f"backup verify {self.PLACE}/all --genesis {other.genesis}")[0], (1, 4))


class StoppedAtASnapshot(Scene):
    def test_the_last_picture_with_reports_stays_and_is_the_latest(self):
        net = Network(self.program, {"a": 1, "absent": 0}, snapshot_interval=10)
        self.program.configure("a", "idle_block_interval_ms = 100", "idle_block_interval_ms = 60000")
        net.start("a")

        def advance_to(height):
            while net.height("a") < height:
                net.commit("a", net.sign("alice", PAY))

        advance_to(18)
        backup = Backup(self.program, "backup --dir a --every 1 --keep 1")
        backup.reach("snapshot", 10)
        # Block 20 is the last one that does not need the absent validator.
        net.commit("a", net.sign("a", Approve(ChangeValidator(net.keys["absent"].public_key, 5))))
        advance_to(20)
        self.assertEqual(net.snapshot_from("a", 11), 20)
        self.assert_has(self.program("snapshot export latest archive --dir a"), height=10, complete=True)
        backup.reach("blocks", 20)
        self.assert_has(self.rehearse("backup"), snapshot_height=10, known_until=20, complete=True)

    def test_an_idle_chain_does_not_pause_until_a_requested_snapshot_is_due(self):
        net = Network(self.program, {"b": 1}, snapshot_interval=15)
        self.program.configure("b", "idle_block_interval_ms = 100", "idle_block_interval_ms = 60000")
        net.start("b")
        while net.height("b") < 9:
            net.commit("b", net.sign("alice", PAY))
        self.assertEqual(net.take_snapshot("b"), 15)
