"""What a new user types works, or the message names the cause and gives advice that works."""

import os
import pty
import re
import shutil
import termios
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from harness.program import eventually, text_of
from harness.scene import Scene


class FirstMinutes(Scene):
    @classmethod
    def prepare(cls):
        program = cls.program
        cls.started = program.execute(f"testnet --detach --validators 2 --base-port {program.reserve_ports()}")
        cls.height = program("snapshot take")["height"]
        cls.root = program("snapshot export latest archive")["root"]
        (program.folder / "other").mkdir()
        cls.elsewhere = replace(program, folder=program.folder / "other")

    def follow(self, program, error):
        program(re.search(r"`tintype ([^`]+)`", error["help"])[1])

    def test_a_first_start_lists_the_accounts_and_a_command_that_works(self):
        self.assertNotIn(b"tolerance: unknown", self.started.stdout)
        notes = self.started.stderr.decode()
        self.assertIn("alice, bob, carol, dave (1,000,000 each)", notes)
        self.assert_has(self.program(notes.split("tintype ")[-1]), status="committed")

    def test_a_snapshot_is_a_height_or_latest_or_a_file(self):
        for command, height_of in (
            ("snapshot show", lambda report: report["height"]),
            ("snapshot verify", lambda report: report["height"]),
            ("snapshot diff archive", lambda report: report["right"]["height"]),
            ("picture show", lambda report: report["height"]),
            ("picture check", lambda report: report["height"]),
            (f"picture diff {self.height}", lambda report: report["to"]),
            ("restore --dry-run --dir new", lambda report: report["snapshot_height"]),
        ):
            with self.subTest(command):
                for name in (self.height, "archive"):
                    self.assertEqual(height_of(self.program(f"{command} {name}")), self.height)
                self.assertGreaterEqual(height_of(self.program(f"{command} latest")), self.height)

    def test_a_node_imports_a_height(self):
        self.program("init --dir importer --genesis testnet/genesis.json")
        self.assert_has(self.program(f"snapshot import {self.height} importer"), root=self.root)

    def test_a_file_may_be_named_like_a_height(self):
        for name in ("999", "latest"):
            shutil.copy(self.program.folder / "archive", self.elsewhere.folder / name)
            self.assert_has(self.elsewhere(f"snapshot verify {name} --genesis ../testnet/genesis.json"), file=name)
        self.elsewhere("snapshot diff latest ./999 --genesis ../testnet/genesis.json")
        self.elsewhere("snapshot diff latest 999 --dir ../testnet", 3)
        self.assert_fails("snapshot show missing", 2, "usage")

    def test_a_missing_height_leads_to_the_list(self):
        self.follow(self.program, self.program("snapshot verify 999", 3)["error"])

    def test_words_of_other_tools_suggest_a_command(self):
        for typed, meant in (
            ("snapshot save", "snapshot export latest FILE"),
            ("snapshot restore", "restore FILE --dir DIR"),
            ("sync", "testnet add --sync snapshot"),
            ("verify snapshot", "snapshot verify latest"),
            ("stop", "testnet down"),
        ):
            self.assertIn(f"`tintype {meant}`", self.program(typed, 2)["error"]["help"])

    def test_deleting_a_snapshot_leads_to_the_setting(self):
        advice = self.program("snapshot delete 5", 2)["error"]["help"]
        self.assertIn("snapshots.keep", advice)
        self.assertNotIn("tx delete", advice)

    def test_a_file_has_no_new_bytes(self):
        self.assertIn("new bytes", text_of(self.program, f"snapshot show {self.height}"))
        self.assertRegex(text_of(self.program, "snapshot show archive"), r"(?m)^bytes .*\nstored bytes ")

    def test_an_intact_archive_is_not_called_unreadable(self):
        done = self.program.execute("restore archive --dry-run --dir new --validator-key testnet/node0/key")
        self.assertNotRegex(done.stdout + done.stderr, b"cannot|damaged")
        self.assertIn(b"the old chain continued", done.stderr)
        self.assertRegex(done.stdout, b"public key of .*: ttpub1")

    def test_the_wrong_folder_leads_to_the_testnet(self):
        for folder in ("other", "testnet", "testnet/node0"):
            lost = replace(self.program, folder=self.program.folder / folder)
            for line, code in (
                ("tx transfer carol bob 1 --dry-run", 3),
                ("query account bob", 1),
                (f"snapshot verify {self.height}", 2),
            ):
                error = lost(line, code)["error"]
                self.assertIn("no testnet", error["message"])
                lost(f"{line} {error['help'].split('`')[1]}")

    def test_a_folder_with_only_a_key_leads_to_the_testnet(self):
        lost = replace(self.program, folder=self.program.folder / "with-key")
        lost.folder.mkdir()
        lost("keys add erin")
        for line in ("tx transfer carol bob 1 --dry-run", "query account bob", f"snapshot verify {self.height}"):
            error = lost.run(line)[1]["error"]
            self.assertIn("no testnet", error["message"])
            lost(f"{line} {error['help'].split('`')[1]}")

    def test_a_fork_of_a_verified_height_that_is_down_starts_with_one_command(self):
        program = self.program
        options = f"--detach --validators 2 --dir fork --base-port {program.reserve_ports()}"
        forked = program.execute(f"testnet --fork {self.height} {options}")
        self.addCleanup(program, "testnet down --dir fork")
        self.assertIn(b"continues chain", forked.stderr)
        self.assertNotIn(b"not checked", forked.stderr)
        program("testnet down --dir fork")
        self.assertIn("`tintype testnet", program("status --dir fork", 5)["error"]["help"])
        self.assertNotIn("node0", program("status --dir fork", 5)["error"]["help"])
        shown = program.execute("testnet status --dir fork").stdout.decode()
        [command] = re.findall(r": tintype (.*)", shown)
        program(command)
        program("status --wait 60 --dir fork")

    def test_a_timeout_and_the_doctor_name_what_has_stalled_the_chain(self):
        program = self.program
        for fault, cause in (("partition", "partition: node1"), ("pause", "node1 is paused")):
            eventually("both nodes are ready", lambda: program("status node0 node1 --ready"))
            program(f"testnet {fault} node1")
            try:
                if fault == "partition":
                    _, sent = program.run(f"tx transfer carol bob 1 --timeout 1 --node {program.url('testnet/node0')}")
                    self.assertIn(cause, sent["error"]["message"])
                    self.assertIn(f"FAULT  {cause}", program.execute("doctor").stdout.decode())
                _, sent = self.elsewhere.run("tx transfer dave bob 1 --again --timeout 1 --node node0 --dir ../testnet")
                self.assertIn(cause, sent["error"]["message"])
                self.follow(self.elsewhere, sent["error"])
                program("tx transfer bob dave 1")
            finally:
                program("testnet resume node1")
                program("testnet heal")

    def test_slow_links_are_not_called_a_partition(self):
        self.addCleanup(self.program, "testnet heal")
        self.program("testnet link --delay 1ms")
        self.assertNotIn("partition", text_of(self.program, "testnet status"))

    def test_the_progress_bar_of_a_new_follower_fits_the_terminal(self):
        columns = 40
        ours, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (24, columns))
        program = replace(self.program, env=self.program.env | {"TERM": "xterm"})

        def add():
            try:
                return program.execute("testnet add newcomer", stderr=theirs)
            finally:
                os.write(theirs, b"<end>")

        with open(ours, "rb", buffering=0) as terminal, open(theirs, "rb"), ThreadPoolExecutor(1) as pool:
            added = pool.submit(add)
            shown = b""
            while b"<end>" not in shown:
                shown += terminal.read(4096)
        self.addCleanup(program, "testnet stop newcomer")
        bars = [line for line in re.split(r"[\r\n]|\x1b\[\d*\w", shown.decode()) if " [" in line]
        self.assertLessEqual(max(map(len, bars)), columns)
        eventually("it is called a follower", lambda: "running (follower)" in text_of(program, "testnet status"))
        eventually("and as a peer", lambda: "follower" in text_of(program, "status --peers node0"))
        self.assertEqual(added.result().returncode, 0)
