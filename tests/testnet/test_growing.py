"""A testnet grows and shrinks, and its commands name each cause once."""

import os
import pty
import re
import select
import shutil
import subprocess
import termios
from contextlib import contextmanager

from harness.program import eventually, fetch, text_of
from harness.scene import PAY, Scene

from tintype import SecretKey, Transaction

COLUMNS, ROWS = 80, 24


class Testnet(Scene):
    def failed_checks(self):
        return {one["what"]: one for one in self.program.run("doctor")[1]["checks"] if not one["ok"]}

    def follow(self, advice, command):
        self.program(re.search(f"`tintype (testnet {command}[^`]*)`", advice)[1])
        eventually("doctor passes", lambda: not self.failed_checks())

    def validators(self):
        return sorted(one["name"] for one in self.program("query validators")["validators"])


class Mesh(Testnet):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet()
        cls.paid = cls.program("tx transfer alice bob 5")
        cls.added = cls.program("testnet add newcomer --sync snapshot")

    def setUp(self):
        eventually("doctor passes", lambda: not self.failed_checks())

    def test_a_node_gets_a_snapshot_to_sync_from_and_displaces_none(self):
        self.assertEqual(self.added["origin"]["from"], "snapshot")
        names = [node["name"] for node in self.program("testnet status")["nodes"]]
        self.assertEqual(names, ["node0", "node1", "node2", "node3", "newcomer"])
        self.assert_has(self.program("snapshot list"), node="node0")
        self.assertIn("snapshots on newcomer", text_of(self.program, "snapshot list --node newcomer"))
        started = self.program.execute("testnet --detach")
        self.assertIn(f"{self.program.url('testnet/node0')}/#chain=", (started.stdout + started.stderr).decode())

    def test_a_stopped_node_is_one_failure(self):
        for name in ("newcomer", "node3"):
            self.program(f"testnet stop {name}")
            if name == "node3":
                eventually("its votes are missed", lambda: self.program.status("testnet/node0")["problems"])
            failed = self.failed_checks()
            self.assertEqual(list(failed), [f"{name}: process"])
            self.follow(failed[f"{name}: process"]["help"], "start")

    def test_doctor_passes_after_a_follower_is_removed_even_if_its_folder_was_gone(self):
        for is_deleted in (False, True):
            self.program("testnet add guest")
            self.program("testnet stop guest")
            if is_deleted:
                shutil.rmtree(self.program.folder / "testnet/guest")
            [check] = self.failed_checks().values()
            self.follow(check["help"], "remove")
            self.assertFalse((self.program.folder / "testnet/guest").exists())
        self.assert_fails("testnet remove guest", 3, "not_found")

    def test_a_validator_leaves_the_set_unless_the_chain_would_stall(self):
        program = self.program
        program("testnet add fifth --validator")
        program("tx transfer alice fifth 7")
        removed = program("testnet remove fifth")
        self.assert_has(removed, name="fifth", was_validator=True)
        self.assertEqual(self.validators(), ["node0", "node1", "node2", "node3"])
        [key] = removed["kept_keys"]
        program(f"tx transfer {os.path.basename(key)} alice 7")
        program("testnet partition node2")
        self.follow(program("testnet remove node1", 3)["error"]["help"], "heal")
        program("testnet stop node3")
        self.addCleanup(program, "testnet start node3")
        self.assert_fails("testnet remove node1", 3, "no_quorum")
        self.assertEqual(program("query changes")["changes"], [])
        program("tx transfer alice bob 1 --node node1")

    def test_a_split_is_one_fault_and_shows_who_holds_a_payment(self):
        program = self.program
        self.assertEqual(program("query pending")["transactions"], [])
        self.addCleanup(program, "testnet heal")
        program("testnet partition node0,node1 node2,node3")
        sent = program("tx transfer carol bob 1 --node node0 --no-wait")

        def are_all_stalled():
            nodes = (program.status(f"testnet/{name}") for name in ("node0", "node1", "node2", "node3", "newcomer"))
            return all(node["stands_still_seconds"] and node["problems"] for node in nodes)

        eventually("all nodes have noticed", are_all_stalled)
        shown = text_of(program, "testnet status")
        self.assertNotIn("PROBLEM", shown)
        self.assertIn("FAULT  partition: node0, node1 | node2, node3 | newcomer; no group has a quorum", shown)
        self.assertEqual(list(self.failed_checks()), ["network"])
        pending = program("query pending")
        self.assertEqual(
            [(one["id"], one["nodes"]) for one in pending["transactions"]], [(sent["id"], ["node0", "node1"])]
        )
        self.assert_has(pending, complete=True)

        dave, status = SecretKey.load(program.folder / "testnet/keys/dave"), program.status("testnet/node2")
        payments = (Transaction.sign(dave, status["chain_id"], n, status["height"] + 500, (PAY,)) for n in range(101))
        fetch(f"{program.url('testnet/node2')}/v1/transactions", [tx.encoded.hex() for tx in payments])
        self.assert_has(program("query pending"), complete=False)
        self.assertIn("node2 holds 101, and has listed 100", text_of(program, "query pending"))
        self.follow(self.failed_checks()["network"]["help"], "heal")
        eventually("nothing is pending", lambda: not program("query pending")["transactions"])

    def test_one_name_is_compared_with_a_healthy_node(self):
        program = self.program
        program("testnet diverge node0")
        self.addCleanup(program, "testnet restart node0")
        report = program("diff node0", 4)
        self.assertEqual((report["left"]["name"], report["right"]["name"]), ("node1", "node0"))
        self.assertEqual(program("diff node2")["left"]["name"], "node1")

    def test_errors_give_commands(self):
        for typed, meant in (("stop", "down"), ("start", "up")):
            self.assertIn(f"`tintype testnet {meant}`", self.program(f"testnet {typed}", 2)["error"]["help"])
        advice = self.program("tx put plans a b", 3)["error"]["help"]
        self.program(re.search("`tintype ([^`]+)`", advice)[1].replace("NAME", "plans"))
        self.program("tx put plans a b")

    def test_verify_chain_says_what_it_has_checked(self):
        shown = text_of(self.program, f"verify chain --height {self.added['height']}")
        self.assertRegex(shown, rf"headers checked +1 of {self.added['height']}: .* skips")
        self.assertNotIn("all certificates", shown)

    def test_a_node_serves_the_names_of_new_keys(self):
        address = self.program("keys add erin")["address"]
        url = f"{self.program.url('testnet/node1')}/v1/network"
        eventually("it has the name", lambda: fetch(url)["accounts"].get("erin") == address)

    @contextmanager
    def terminal(self, line):
        """Runs a command in the foreground of a terminal. Yields functions that read and type."""
        ours, theirs = pty.openpty()
        termios.tcsetwinsize(theirs, (ROWS, COLUMNS))
        words = ["setsid", "--ctty", str(self.program.binary), *line.split()]
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), theirs)
        env = os.environ | self.program.env | {"TERM": "xterm", "NO_COLOR": "1"}
        process = subprocess.Popen(words, cwd=self.program.folder, env=env, **streams)
        shown = bytearray()

        def read():
            while select.select([ours], [], [], 0.05)[0]:
                shown.extend(os.read(ours, 4096))
            return shown.decode()

        try:
            yield process, read, lambda keys: os.write(ours, keys)
        finally:
            process.kill()
            process.wait()
            os.close(ours)
            os.close(theirs)

    def test_the_help_fits_the_terminal(self):
        for line in ("-h", "--help", "testnet --help", "testnet add -h", "query -h"):
            with self.terminal(line) as (process, read, _):
                eventually("it has ended", lambda: read() and process.poll() is not None)
                lines = read().splitlines()
            self.assertLessEqual(max(map(len, lines)), COLUMNS, line)
            self.assertTrue(line != "-h" or len(lines) < ROWS, lines)

    def test_enter_leaves_no_stale_line_in_the_live_view(self):
        with self.terminal("testnet status --watch") as (_, read, type_keys):
            eventually("it has drawn again", lambda: re.search(r"\x1b\[\d+A", read()))
            type_keys(b"\n\n")
            eventually("it has drawn twice more", lambda: read().partition("\x1b[0J\r\n\r\n")[2].count("\x1b[0J") > 1)
            frames = re.split(r"\x1b\[(\d+)A", read())
        for frame, up in zip(frames[::2], frames[1::2], strict=False):
            self.assertEqual(int(up), frame.count("\n"), frame)


class PrivateWithSentries(Testnet):
    def test_a_validator_leaves_with_its_sentry_and_its_membership(self):
        program = self.program
        program.start_testnet("--validators 2 --sentries --private")
        members = program("query members")["members"]
        program("testnet add third --validator")
        program("testnet add reader")
        program("testnet stop third-sentry")
        self.follow(self.failed_checks()["third-sentry: process"]["help"], "start")
        self.assertIn("testnet remove third`", program("testnet remove third-sentry", 2)["error"]["help"])
        self.assert_has(program("testnet remove third"), sentry="third-sentry")
        self.assert_has(program("testnet remove reader"), was_validator=False)
        self.assertEqual((self.validators(), program("query members")["members"]), (["node0", "node1"], members))
        self.assertEqual(list(program.read("testnet/sentries.json")), ["node0", "node1"])
        eventually("doctor passes", lambda: not self.failed_checks())
        program("testnet remove node0")
        self.assert_fails("testnet remove node1", 3, "no_quorum")
        program("verify roots")


class Replacing(Testnet):
    def test_nothing_is_lost_with_a_node_and_its_successor_inherits_nothing(self):
        program = self.program
        program.start_testnet("--validators 1 --sentries")
        paid = program("tx transfer alice bob 5")
        program("testnet save before")
        program("testnet add second --validator")
        self.assertIn("saved/before", program("testnet remove node0", 3)["error"]["message"])
        shutil.rmtree(program.folder / "testnet/saved/before")
        program("testnet remove node0 --force")
        program("testnet add node0 --validator")
        nodes = program("testnet status")["nodes"]
        self.assertEqual([node["peers"] for node in nodes[:2]], [1, 1])
        self.assertEqual(program(f"query tx {paid['id']} --node second-sentry")["status"], "committed")


class OldBlocks(Testnet):
    def test_the_last_copy_of_old_blocks_stays(self):
        program = self.program
        program.start_testnet("--validators 1")
        paid = program("tx transfer alice bob 5")
        program("testnet add late --validator --sync snapshot --no-backfill")
        advice = program("testnet remove node0", 3)["error"]["help"]
        self.follow(advice, "add")
        eventually("the blocks are copied", lambda: program.run("testnet remove node0")[0] == 0)
        program("testnet add node0 --sync snapshot")
        self.assertEqual(program("testnet status")["nodes"][0]["name"], "late")
        self.assertEqual(program(f"query tx {paid['id']}")["status"], "committed")
