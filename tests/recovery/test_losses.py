"""A restore loses no committed payment unasked, and starts no second chain beside a running one."""

import shutil
import tomllib

from harness.program import eventually
from harness.scene import PAY, Backup, Network, Scene, addresses, contents

SIGNS = ("movements", "index", "history", "newest-block.json")


def empty(folder, parts=("ledger", "wal")):
    for part in parts:
        shutil.rmtree(folder / part)
        (folder / part).mkdir()


def overwrite(folder):
    for file in (*folder.glob("ledger/*"), *folder.glob("wal/*")):
        file.write_bytes(b"\xff" * file.stat().st_size)


def remove(folder, names):
    for path in (folder / name for name in names):
        (shutil.rmtree if path.is_dir() else type(path).unlink)(path)


class LostLogs(Scene):
    """One payment precedes the snapshot and the end of the backup, and one follows both."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1})
        net.start("a")
        net.commit("a", net.sign("alice", PAY))
        cls.snapshot = net.take_snapshot("a")
        net.picture("a", cls.snapshot)
        backup = Backup(cls.program, "backups --dir a")
        backup.reach("blocks", net.height("a"))
        eventually("the backup is whole", lambda: cls.program("backup verify backups --dir a")["blocks_from"] == 1)
        backup.kill()
        cls.program.reach("a", net.commit("a", net.sign("alice", PAY)) + 1)
        # The index is written in batches, and catches up at a start.
        net.stop("a")
        net.start("a")
        cls.program("query validators --dir a")
        net.stop("a")
        cls.members = f"--label again --validator a={net.keys['a'].public_key}"

    def test_damaged_or_empty_logs_fail_before_anything_changes(self):
        for spoil in (empty, overwrite):
            with self.subTest(spoil.__name__):
                spoil(folder := self.copy("a", "spoilt"))
                before = contents(folder)
                self.assert_refuses_loss("restore spoilt --dry-run")
                for options in ("--validators 1 --validator-key spoilt/key", f"{self.members} --key spoilt/key"):
                    self.assert_fails(f"restore spoilt --dir new {options}", 4, "incomplete")
                self.assertEqual(contents(folder), before)
                self.assertFalse((self.program.folder / "new").exists())
                self.assert_has(self.rehearse("spoilt a"), complete=True)
        self.assert_has(self.restore("spoilt --allow-incomplete", "accepted"), complete=False)
        self.assertEqual(self.paid("accepted"), 1)

    def test_each_sign_of_a_later_block_is_enough(self):
        for sign in SIGNS:
            with self.subTest(sign):
                empty(folder := self.copy("a", "signed"))
                remove(folder, set(SIGNS) - {sign})
                self.assertIn(f"signed/{sign} shows", self.program("restore signed --dry-run", 4)["error"]["message"])

    def test_a_folder_without_logs_or_signs_is_not_complete(self):
        remove(self.copy("a", "bare"), ("ledger", "wal", *SIGNS))
        self.assert_refuses_loss("restore bare --dry-run")

    def test_a_log_that_has_lost_its_end_is_not_verified(self):
        log = max((self.copy("a", "short") / "ledger").glob("*.log"))
        log.write_bytes(log.read_bytes()[: log.stat().st_size // 2])
        self.assert_fails("verify ledger short", 4, "unchecked")

    def test_a_fork_follows_the_same_rule(self):
        remove(self.copy("a", "forked"), ("ledger", "wal", *SIGNS))
        self.addCleanup(self.program.run, "testnet down --dir fork")
        line = f"testnet --detach --fork forked --dir fork --validators 1 --base-port {self.program.reserve_ports()}"
        self.assert_fails(line, 4, "incomplete")
        self.program(f"{line} --allow-incomplete")

    def test_removed_votes_beside_intact_blocks_are_a_gap_but_no_loss(self):
        empty(self.copy("a", "wiped"), ["wal"])
        self.assert_warns_incomplete("restore wiped --dry-run")

    def test_a_chosen_height_is_no_loss(self):
        empty(self.copy("a", "chosen"))
        self.assert_has(self.rehearse(f"chosen backups --to-height {self.snapshot}"), complete=True)

    def test_a_backup_without_its_blocks_is_incomplete(self):
        empty(self.copy("backups", "emptied"), ["blocks"])
        for line in ("restore emptied --dry-run", "backup verify emptied --dir a"):
            self.assert_refuses_loss(line)

    def test_the_folder_of_the_key_shows_what_a_backup_lacks(self):
        self.assert_refuses_loss(f"restore backups {self.members} --key a/key --dry-run")
        self.assert_has(self.rehearse(f"backups a {self.members} --key a/key"), complete=True)

    def test_a_stopped_node_beside_the_genesis_shows_it_too(self):
        self.assert_refuses_loss("restore backups --genesis a/genesis.json --dry-run")
        self.assert_has(self.rehearse("backups a --genesis a/genesis.json"), complete=True)

    def test_a_new_folder_keeps_the_tokens_and_tls_of_the_old_node(self):
        program, old = self.program, self.copy("a", "guarded")
        settings = '[http]\nrequire_token = true\ntls_certificate = "tls/chain.pem"\ntls_key = "tls/key.pem"'
        program.configure("guarded", "[http]", settings)
        (old / "tls").mkdir()
        for name in ("chain.pem", "key.pem"):
            (old / "tls" / name).write_text(name)
        shutil.copy(old / "key", program.folder / "saved.key")
        line = f"restore guarded {self.members} --dir heir"
        error = program(f"{line} --key saved.key --http 0.0.0.0:26001", 2)["error"]
        self.assertIn("--tls-certificate", error["help"])
        program("init --dir heir --key saved.key")
        program(f"{line} --key guarded/key")
        http = tomllib.loads((program.folder / "heir/tintype.toml").read_text())["http"]
        self.assertTrue(http["require_token"])
        self.assertEqual((program.folder / "heir" / http["tls_key"]).read_text(), "key.pem")
        program(f"restore backups {self.members} --dir public --key saved.key --http 0.0.0.0:26001")
        self.assertIn("require_token = true", (program.folder / "public/tintype.toml").read_text())


class RunningChain(Scene):
    def assert_refused(self, arguments):
        error = self.program(f"restore {arguments} --dir new", 1)["error"]
        self.assertEqual(error["code"], "node_running", error)
        self.assertFalse((self.program.folder / "new").exists())
        return error

    def test_a_testnet_must_be_down(self):
        program = self.program
        program.start_testnet("--validators 1 --dir old")
        program("testnet add idle --dir old")
        program(f"snapshot export {program('snapshot take --dir old')['height']} archive --dir old")
        program("testnet stop idle --dir old")
        self.copy("old/idle", "copied")
        for arguments in (
            "old",
            "old/idle",
            "copied",
            "archive --genesis old/genesis.json",
            "archive --validator-key old/node0/key",
        ):
            with self.subTest(arguments):
                advice = self.assert_refused(arguments)["help"]
                self.rehearse(arguments)
        program(advice.split("`")[1].removeprefix("tintype "))
        # The other folder has all that the emptied one had.
        empty(program.folder / "old/idle")
        self.assert_has(self.restore("old", "next"), complete=True)

    def test_other_hosts_count_while_they_can_commit(self):
        program, net = self.program, self.network({"paris": 1, "rome": 2, "oslo": 2})
        program.reach("paris", net.commit("rome", net.sign("alice", PAY)))
        program(f"remote add rome {program.url('rome')} --dir paris")
        net.stop("paris")
        key, options = net.keys["paris"].public_key, addresses(program, ["new"])["new"]
        arguments = f"paris --key paris/key --label again --validator paris={key} {options}"
        self.assertIn("rome", self.assert_refused(arguments)["message"])
        self.assertFalse((program.folder / "paris/replaced").exists())
        net.stop("oslo")
        eventually("the chain has stalled", lambda: program.status("rome")["stands_still_seconds"])
        program(f"restore {arguments} --dir heir")
