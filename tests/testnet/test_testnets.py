"""Commands that change a testnet take turns, and lose no block, key or saved copy."""

import fcntl
import json
import os
import re
import shutil
import subprocess
import unittest
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from harness.program import TIMEOUT_SECONDS, Program, binary, eventually, sandbox

WAITING = "waiting for another command"


class Changes(unittest.TestCase):
    def setUp(self) -> None:
        self.program: Program = self.enterContext(sandbox(binary()))
        self.home = self.program.folder / "testnet"

    def refusal(self, line: str, exit_code: int, code: str) -> Any:
        """The error of a command that must leave all processes alone."""
        before = self.pids()
        error = self.program(line, exit_code)["error"]
        self.assertEqual((error["code"], self.pids()), (code, before), error)
        return error

    def pids(self) -> list[int | None]:
        return [node["pid"] for node in self.program.run("testnet status")[1]["nodes"]]

    def balance(self) -> int:
        return int(self.program("query account bob")["balance"]) - 1_000_000

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Stands for a command that is under way. Fails if a node or a launcher has kept the lock."""
        folder = os.open(self.home, os.O_RDONLY)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX | fcntl.LOCK_NB)
            yield
        finally:
            os.close(folder)

    def waiting(self, *lines: str) -> list[subprocess.Popen[str]]:
        """Starts commands, and returns once each waits for the lock."""
        log = self.program.folder / "waiting.log"
        log.write_text("")
        commands = [self.program.spawn(line, log.name) for line in lines]

        def ended() -> list[Any]:
            return [command.args for command in commands if command.poll() is not None]

        eventually("all wait", lambda: ended() or log.read_text().count(WAITING) == len(lines))
        self.assertEqual(ended(), [])
        return commands

    def test_commands_take_turns(self) -> None:
        program = self.program
        program.start_testnet("--validators 1")
        program("tx transfer alice bob 5")
        before = self.pids()
        controls = (f"{verb} node0" for verb in ("kill", "stop", "start", "restart", "pause", "resume", "resync"))
        others = ("load typo", "save other", "add", "remove node0", "diverge node0", "heal", "down", "--fresh")
        with self.locked():
            lines = [f"testnet {line}" for line in (*controls, *others)]
            for command in self.waiting(*lines, "migrate", "restore testnet/node0"):
                command.kill()
                command.wait()
            self.assertEqual((self.pids(), program("testnet saved")["saved"]), (before, []))
        for line in ("save good", "load good"):
            with self.locked():
                commands = self.waiting(f"testnet {line}", *["testnet load typo"] * 3)
            self.assertEqual([command.wait(TIMEOUT_SECONDS) for command in commands], [0, 3, 3, 3])
            self.assertEqual(self.balance(), 5)
            program("tx transfer alice bob 1")

        program("testnet down")
        launcher = program.spawn("testnet")
        eventually("the launcher runs", lambda: self.balance() == 6)
        program("testnet load good")
        self.assertEqual(self.balance(), 5)
        with self.locked():
            launcher.terminate()
            eventually("it waits", lambda: WAITING in (program.folder / "command.log").read_text())
        self.assertEqual((launcher.wait(TIMEOUT_SECONDS), self.pids()), (0, [None]))

    def test_a_copy_that_is_not_whole_replaces_nothing(self) -> None:
        program = self.program
        program.start_testnet("--validators 1")
        program("snapshot take")
        program("testnet save good")
        program("tx transfer alice bob 5")
        good, bad = self.home / "saved/good", self.home / "saved/bad"

        def copy() -> None:
            shutil.rmtree(bad, ignore_errors=True)
            shutil.copytree(good, bad)
            (bad / "saved.json").write_text(json.dumps(program.read("testnet/saved/good/saved.json") | {"name": "bad"}))

        # Copies of release 0.1.7 have no checksums.
        for has_checksums in (True, False):
            for missing in ("node0", "node0/ledger", "node0/wal"):
                copy()
                shutil.rmtree(bad / missing)
                if not has_checksums:
                    (bad / "contents.json").unlink(missing_ok=True)
                is_wiped = missing == "node0/wal" and not has_checksums
                self.refusal("testnet load bad", *((3, "no_quorum") if is_wiped else (1, "copy_damaged")))
        copy()
        chunk = next((bad / "node0/snapshots/chunks").iterdir())
        chunk.write_bytes(chunk.read_bytes()[::-1])
        self.assertEqual(self.balance(), 5)
        program("testnet down")
        error = self.refusal("testnet load bad", 1, "copy_damaged")
        self.assertIn(chunk.name, error["message"])
        (program.folder / error["help"].split("delete ")[1]).unlink()
        program("testnet load bad")
        self.assertEqual(self.balance(), 0)

        # What a load leaves if it is killed halfway.
        program("testnet down")
        shutil.rmtree(self.home / "node0/wal")
        (self.home / "unfinished-load").write_text("good")
        advice = self.refusal("testnet --detach", 1, "unfinished_load")["help"]
        program(*re.findall("`tintype (.*)`", advice))
        program("tx transfer alice bob 1")

    def test_an_old_copy_without_the_first_block_needs_its_snapshot(self) -> None:
        program = self.program
        program.start_testnet("--validators 1 --dir source")
        program("snapshot take --dir source")
        program.start_testnet(f"--validators 1 --fork {program.url('source/node0')}")
        program("testnet save old")
        (self.home / "saved/old/contents.json").unlink()
        program("testnet load old")
        shutil.rmtree(self.home / "saved/old/node0/snapshots/chunks")
        self.refusal("testnet load old", 1, "copy_damaged")

    def test_a_private_copy_needs_the_sentries_that_it_admits(self) -> None:
        program = self.program
        program.start_testnet("--validators 2 --sentries --private")
        program("testnet save base")
        program("testnet down")
        sentry, away = self.home / "node1-sentry", program.folder / "away"
        sentry.rename(away)
        self.refusal("testnet load base", 3, "no_quorum")
        away.rename(sentry)
        program("testnet load base")
        program("tx transfer alice bob 1")

    def test_a_saved_copy_keeps_its_quorum(self) -> None:
        program = self.program
        program.start_testnet("--validators 1")
        program("testnet save first")
        program("testnet add extra --validator")
        program("testnet save base")
        program("tx validator remove extra")
        height = program("tx transfer alice bob 5")["height"]
        program.reach("testnet/node0", height + 3)
        message = self.refusal("testnet remove extra", 3, "still_needed")["message"]
        self.assertEqual(re.findall(r"saved/(\w+)", message), ["base"])
        (self.home / "saved/base/contents.json").unlink()
        self.refusal("testnet remove extra", 3, "still_needed")
        program("testnet remove extra --force")
        # A new node of that name has another key.
        program("testnet add extra")
        self.refusal("testnet load base", 3, "no_quorum")
        self.assertEqual(self.balance(), 5)
        program("testnet remove extra")

    def test_the_only_copy_of_a_block_stays(self) -> None:
        program = self.program
        program.start_testnet("--validators 1")
        program("testnet add behind --sync blocks")
        program("testnet stop behind")
        paid = program("tx transfer alice bob 5")
        program("snapshot take")
        program("testnet add late --validator --sync snapshot --no-backfill")
        # A limit that is far away gives up no block.
        with (self.home / "node0/tintype.toml").open("a") as settings:
            settings.write("\n[ledger]\nkeep_blocks = 1000000\n")
        for verb in ("remove", "resync"):
            message = self.refusal(f"testnet {verb} node0", 3, "still_needed")["message"]
            [(first, last)] = re.findall(r"(\d+) to (\d+)", message)
            self.assertTrue(1 < int(first) <= paid["height"] <= int(last), message)
        program("testnet start behind")
        program.reach("testnet/behind", int(last))
        program("testnet remove node0")
        self.assertEqual(program(f"query tx {paid['id']} --node behind")["status"], "committed")


class Durability(unittest.TestCase):
    def test_each_new_name_is_synced(self) -> None:
        program: Program = self.enterContext(sandbox(binary()))
        (program.folder / "token").write_text("secret")
        lines = (
            "keys add erin --dir new/client",
            "keys export erin erin.key --dir new/client",
            "init --dir deep/er/node",
            "token add app --scope read --dir deep/er/node",
            f"remote add rome http://127.0.0.1:{program.reserve_ports()} --token-file token --dir other/remotes",
            f"testnet --detach --validators 1 --base-port {program.reserve_ports()} --dir a/testnet",
        )
        for line in lines:
            self.assertEqual(unsynced_names(program, line), [], line)


def unsynced_names(program: Program, line: str) -> list[Path]:
    """The files and folders that a command creates, without a later sync of the folder that contains them."""
    top, trace = program.folder.resolve(), program.folder / "trace"
    # The trace of a node ends when its program begins.
    strace = ["strace", "-f", "--detach-on=execve", "-y", "-qq", "-o", trace, "-e", "trace=%file,fsync"]
    subprocess.run([*strace, program.binary, *line.split()], cwd=top, env=program.env, check=True, capture_output=True)
    unsynced: set[Path] = set()
    created = 0
    for call in trace.read_text().splitlines():
        if synced := re.search(r"fsync\(\d+<(.*?)>", call):
            unsynced = {path for path in unsynced if path.parent != Path(synced[1])}
        elif re.search(r" (mkdir|rename)\w*\(|O_CREAT", call) and " = -1 " not in call:
            unsynced.add(top / re.findall(r'"(.*?)"', call)[-1])
            created += 1
    assert created, f"`{line}` creates nothing"
    lasting = (path for path in unsynced if path.is_relative_to(top) and path.exists())
    return sorted(path for path in lasting if path.suffix not in (".lock", ".log"))
