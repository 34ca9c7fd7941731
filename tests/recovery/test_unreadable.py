"""What other software adds to a folder changes nothing, and unreadable data is never lost silently."""

import os
import shutil

from harness.scene import PAY, Backup, Network, Scene, damage

LOG = "ledger/00000000000000000001.log"


def obey_permissions(program):
    if os.geteuid() == 0:
        program.enter = lambda words: ["setpriv", "--bounding-set=-dac_override,-dac_read_search", *words]


def litter(top):
    """Adds foreign entries to a folder, and to all folders in it."""
    for folder in [top, *(path for path in top.rglob("*") if path.is_dir())]:
        for name in (".DS_Store", "Thumbs.db", *(f"._{file.name}" for file in folder.iterdir())):
            (folder / name).write_bytes(b"\0\5\x16\7" * 40)
        (folder / "@eaDir").mkdir()
        if folder == top or folder.name in ("ledger", "wal", "snapshots", "index", "history", "movements"):
            (folder / "lost+found").mkdir(0)


class LastVotes(Scene):
    """In `cut`, only the votes certify the last blocks of `voter`."""

    @classmethod
    def prepare(cls):
        obey_permissions(cls.program)
        net = cls.net = Network(cls.program, {"voter": 1})
        net.start("voter")
        cls.early = net.sign("alice", PAY)
        net.commit("voter", cls.early)
        net.take_snapshot("voter")
        late = net.sign("alice", PAY)
        net.commit("voter", late)
        net.stop("voter")
        (cls.program.folder / "voter/validators").mkdir(exist_ok=True)
        log = cls.copy("voter", "cut") / LOG
        log.write_bytes(log.read_bytes().split(late.encoded)[0])

    def assert_whole(self, sources):
        report = self.rehearse(f"{sources} --require-complete")
        self.assertEqual(report["continues"], self.rehearse("voter")["continues"])
        return report["warnings"]

    def test_foreign_entries_hide_no_block(self):
        folder = self.copy("cut", "littered")
        litter(folder)
        for part in ("wal", "ledger", "validators", "snapshots/manifests"):
            (folder / part / "notes").mkdir()
            (folder / part / "notes.txt").touch(0)
        self.assertEqual(self.assert_whole("littered"), [])

    def test_damage_to_old_votes_hides_no_later_ones(self):
        damage(self.copy("cut", "old") / "wal/promises", self.early.encoded)
        self.assertIn("old/wal/promises", self.assert_whole("old")[0])

    def test_unreadable_data_needs_another_copy(self):
        for number, part in enumerate(("wal", "wal/promises", "ledger")):
            with self.subTest(part):
                (self.copy("cut", f"denied{number}") / part).chmod(0)
                self.assert_refuses_loss(f"restore denied{number} --dry-run")
                self.assertTrue(self.assert_whole(f"denied{number} voter"))
        (self.copy("cut", "waiting") / "accepted").chmod(0)
        self.assert_warns_incomplete("restore waiting --dry-run")

    def test_blocks_stand_in_for_unreadable_snapshots_and_validators(self):
        folder = self.copy("cut", "derived")
        for part in ("snapshots/manifests", "validators"):
            (folder / part).chmod(0)
        self.assertTrue(self.assert_whole("derived"))

    def test_votes_that_are_cut_off_or_on_a_missing_volume_are_reported(self):
        wal = self.copy("cut", "short") / "wal"
        (wal / "promises").write_bytes((wal / "promises").read_bytes().split(self.early.encoded)[0])
        self.assert_refuses_loss("restore short --dry-run")
        (wal / "promises").unlink()
        self.assert_refuses_loss("restore short --dry-run")
        shutil.rmtree(wal)
        wal.symlink_to("unmounted")
        self.assert_refuses_loss("restore short --dry-run")

    def test_the_votes_of_a_quorum_stand_in_for_those_of_another_node(self):
        net = self.network({"decider": 1, "follower": 0})
        self.program.reach("follower", net.commit("decider", net.sign("alice", PAY)))
        net.stop("decider", "follower")
        (self.program.folder / "follower/wal").chmod(0)
        self.assert_refuses_loss("restore follower --dry-run")
        self.assertTrue(self.rehearse("follower decider --require-complete")["warnings"])

    def test_a_copy_of_a_volume_keeps_what_was_set_aside_in_it(self):
        folder = self.copy("voter", "volume")
        (aside := folder / "ledger/ledger.damaged-1").mkdir()
        shutil.move(folder / LOG, aside)
        self.assert_has(self.rehearse("volume"), past_blocks=self.rehearse("voter")["past_blocks"])

    def test_a_rebuilt_host_is_told_that_it_has_no_peers(self):
        folder, keys = self.program.folder, self.net.keys
        shutil.copy(folder / "voter/key", folder / "saved.key")
        members = f"--validator voter={keys['voter'].public_key} --validator bob={keys['bob'].public_key}"
        line = f"restore voter --key saved.key --label rebuilt {members}"
        self.assertIn("no peer", " ".join(self.program(f"{line} --dir lonely")["warnings"]))
        for part in ("wal", "ledger", "snapshots"):
            (folder / "rebuilt" / part).mkdir(parents=True)
        litter(folder / "rebuilt")
        self.assert_has(self.program(f"{line} --dir rebuilt --peer 127.0.0.1:1"), warnings=[])


class Everywhere(Scene):
    def test_no_command_minds_foreign_entries(self):
        program = self.program
        obey_permissions(program)
        program.start_testnet("--validators 1")
        height = program("snapshot take")["height"]
        backup = Backup(program, "backups")
        backup.reach("blocks", height + 1)
        backup.kill()
        program("testnet save clean")
        paid = program("tx transfer alice bob 5")
        program("testnet down")
        before = [program.run(line) for line in ("verify ledger node0", "backup verify backups")]
        doctor = program.run("doctor")[0]
        for folder in ("testnet", "backups"):
            litter(program.folder / folder)
        for line, (code, report) in zip(("verify ledger node0", "backup verify backups"), before, strict=True):
            self.assert_has(program(line, code), **{k: v for k, v in report.items() if isinstance(v, list | bool)})
        self.assertNotIn("denied", str(program("doctor", doctor)))
        self.assert_has(self.rehearse("testnet backups"), complete=True, warnings=[])
        program("testnet --detach")
        backup = Backup(program, "backups")
        backup.reach("blocks", paid["height"] + 1)
        backup.kill()
        for line in ("save littered", "load clean", "load littered"):
            program(f"testnet {line}")
        self.assert_has(self.query(f"tx {paid['id']}", "testnet"), height=paid["height"])
        self.assertEqual(program.status("testnet/node0")["problems"], [])
        self.assertEqual(list(program.folder.rglob("*.damaged*")), [])
