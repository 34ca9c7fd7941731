"""Only the owner and its group can read a chain's data. What is meant to be handed on stays readable."""

import os
import stat

from harness.program import eventually, stop
from harness.scene import Backup, Scene

# What a node's folder may show to others: it says nothing about accounts or payments.
SETTINGS = {"tintype.toml", "signer", "testnet.json", "accounts.json", "newest-block.json", "volumes.json"}
SETTINGS |= {"process.lock", "launcher.lock"}


def readable_by_others(folder):
    """The files below `folder` that a user outside the group can reach and read, unless they are empty."""
    for path in folder.iterdir():
        try:
            found = path.stat()
        except FileNotFoundError:
            continue
        if path.is_dir() and found.st_mode & stat.S_IXOTH:
            yield from readable_by_others(path)
        elif path.is_file() and found.st_mode & stat.S_IROTH and found.st_size:
            yield path


def open_to_others(folder):
    """Gives everything the modes that release 0.1.7 gave it."""
    for path in (folder, *folder.rglob("*")):
        mode = path.stat().st_mode
        if mode & stat.S_IRGRP:
            path.chmod(mode | (mode & stat.S_IRWXG) >> 3)


class Permissions(Scene):
    @classmethod
    def prepare(cls):
        cls.addClassCleanup(os.umask, os.umask(0o022))

    def mode(self, path):
        return stat.S_IMODE((self.program.folder / path).stat().st_mode)

    def copy_chain(self):
        """Runs each command that keeps copies. Returns the mirror, which still runs."""
        program = self.program
        height = program("tx transfer alice bob 5")["height"]
        snapshot = program("snapshot take")["height"]
        backup = Backup(program, "data/backup")
        backup.reach("blocks", height)
        backup.reach("snapshot", snapshot)
        backup.kill()
        export = program.spawn("snapshot export latest data/exports --every 1")
        eventually("it has exported", (program.folder / f"data/exports/{snapshot}.tintype").exists)
        stop(export)
        mirror = program.spawn("mirror data/ledger.sqlite")
        mirror.stdout.readline()
        return mirror

    def test_new_and_existing_data_is_closed(self):
        program, data = self.program, self.program.folder / "data"
        data.mkdir()
        (data / "notes.txt").write_text("not ours")

        def exposed():
            files = [*readable_by_others(data), *readable_by_others(program.folder / "testnet")]
            return {file.name for file in files}

        program.start_testnet("--validators 1 --followers 1 --private")
        mirror = self.copy_chain()
        program("snapshot export latest data/state.tintype")
        program("testnet save first")
        self.assertEqual(exposed(), {"notes.txt", "genesis.json"})
        self.assertEqual(self.mode("testnet/genesis.json"), 0o644)
        self.assertEqual([self.mode(f"data/{name}") for name in ("ledger.sqlite-wal", "backup")], [0o640, 0o750])

        # The side files of a killed mirror stay.
        mirror.kill()
        stop(mirror)
        program("testnet down")
        (data / "state.tintype").unlink()
        for folder in (data, program.folder / "testnet"):
            open_to_others(folder)
        self.assertLessEqual({"ledger.sqlite-wal", "node.log"}, exposed())
        program("testnet --detach")
        stop(self.copy_chain())
        self.assertEqual(exposed() - SETTINGS, {"notes.txt", "genesis.json"})
        for folder in ("data", "data/backup", "data/exports", "testnet"):
            self.assertEqual(self.mode(folder), 0o755, folder)

    def test_a_node_closes_its_data_and_leaves_its_folder_and_the_genesis_open(self):
        net = self.network({"paris": 1})
        net.take_snapshot("paris")
        net.stop("paris")
        folder = self.program.folder / "paris"
        (folder / "ledger").rename(self.program.folder / "volume")
        (folder / "ledger").symlink_to("../volume")
        (folder / "index.html").write_text("not ours")
        for opened in (folder, self.program.folder / "volume"):
            open_to_others(opened)
        net.start("paris")
        self.assertEqual({file.name for file in readable_by_others(folder)} - SETTINGS, {"index.html", "genesis.json"})
        self.assertEqual([self.mode(name) for name in ("paris", "volume")], [0o755, 0o750])

        self.program(f"init --dir rome --genesis {net.genesis}")
        self.program("program new counter")
        self.program("man pages")
        for file in (net.genesis, "rome/genesis.json", "counter/Cargo.toml", "pages/tintype.1"):
            self.assertEqual(self.mode(file), 0o644, file)
