"""Commands that read blocks say what a node has pruned, and a backup that fell behind has a gap."""

import json
import signal

from harness.program import EMPTY_PROGRAM, eventually, request, suspend
from harness.proxy import proxy
from harness.scene import PAY, Backup, Network, Scene

from tintype import Approve, ChangeValidator


def prune(program, node):
    program.configure(node, "keep = 100", "keep = 2")
    program.configure(node, "[snapshots]", "[ledger]\nkeep_blocks = 20\n\n[snapshots]")
    program.configure(node, "idle_block_interval_ms = 100", "idle_block_interval_ms = 30")


class Pruned(Scene):
    """A backup misses blocks while it is down, and again while it hangs. Another one keeps one snapshot."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1}, snapshot_interval=10)
        prune(cls.program, "a")
        net.start("a")
        cls.first = net.sign("alice", PAY)
        cls.payments = [net.commit("a", cls.first)]

        def pay_and_store(backups):
            cls.payments.append(net.commit("a", net.sign("alice", PAY)))
            for backup in backups:
                backup.reach("blocks", cls.payments[-1])

        def prune_all_so_far():
            height = net.height("a") + 2
            eventually("blocks are pruned", lambda: net.get("a", "status")["earliest_block"] > height)

        def start():
            return [Backup(cls.program, f"{place} --dir a") for place in ("all", "few --keep 1")]

        backups = start()
        for backup in backups:
            backup.reach("blocks", 1)
        pay_and_store(backups)
        for backup in backups:
            backup.kill()
        prune_all_so_far()
        backups = start()
        pay_and_store(backups)
        for backup in backups:
            suspend(backup.process)
        prune_all_so_far()
        for backup in backups:
            backup.process.send_signal(signal.SIGCONT)
        pay_and_store(backups)
        # The deletion after one snapshot is complete when the next one is stored.
        for _ in range(2):
            backups[1].reach("snapshot", net.height("a") + 1)
        for backup in backups:
            backup.kill()
        cls.gaps = [{"from": line["from"], "to": line["to"]} for line in backups[0].lines if line["kind"] == "gap"]

    def test_verify_and_restore_name_the_gaps(self):
        self.assertGreaterEqual(len(self.gaps), 2)
        self.assertIn("the backup fell behind", (self.program.folder / "command.log").read_text())
        source = f"all --genesis {self.net.genesis}"
        verified = self.program(f"backup verify {source}", 4)
        self.assertEqual(verified["error"]["code"], "incomplete", verified)
        self.assert_has(verified, ok=False, complete=False)
        self.assertTrue(all(gap in verified["gaps"] for gap in self.gaps), verified)
        self.assertEqual(verified["from"], verified["gaps"][-1]["to"])
        lacking = "lacks blocks {from} to {to}".format_map(self.gaps[0])
        for options in ("", f"--to-height {self.gaps[0]['from']}"):
            error = self.program(f"restore {source} {options} --dry-run", 4)["error"]
            self.assertIn(lacking, error["message"])
        report = self.restore(f"{source} --allow-incomplete", "new")
        self.assert_has(report, known_until=verified["to"], complete=False)
        self.assertEqual(self.paid("new"), len(self.payments))

    def test_a_gap_ends_when_all_before_it_is_deleted(self):
        code, verified = self.program.run(f"backup verify few --genesis {self.net.genesis}")
        # On a busy machine the backup may have fallen behind once more.
        self.assertTrue(code == 0 or verified["gaps"][0]["from"] > self.payments[-1], verified)

    def test_a_pruned_transaction_is_unknown_and_never_failed(self):
        status, text = request(f"{self.program.url('a')}/v1/transactions/{self.first.id}")
        error = json.loads(text)["error"]
        self.assertEqual((status, error["code"]), (404, "not_found"))
        self.assertGreater(error["first_height_searched"], self.payments[0])
        self.assertIn(f"height {error['first_height_searched']}", error["message"])
        self.assertGreater(self.program(f"query tx {self.first.id} --dir a", 3)["first_height_searched"], 1)
        self.assert_has(self.net.offer("a", [self.first])[0], status="unknown", code="not_found")

    def test_the_running_node_is_audited_and_exported(self):
        audit = self.program("verify ledger a")
        self.assertGreater(audit["from"], self.payments[0])
        self.assert_fails("events --from 1 --dir a", 3, "pruned")
        # The snapshot can be deleted during its export.
        eventually("an export is complete", lambda: self.program("snapshot export latest one --force --dir a"))
        self.assertTrue(self.program(f"snapshot verify one --genesis {self.net.genesis}")["verified"])


class PrunedReceipt(Scene):
    def test_a_remote_that_is_down_does_not_fail_the_repeat_of_a_call(self):
        program, net = self.program, Network(self.program, {"a": 1}, snapshot_interval=10)
        prune(program, "a")
        net.start("a")
        (program.folder / "empty.wasm").write_bytes(EMPTY_PROGRAM)
        program("program deploy empty empty.wasm --from a --dir a")
        call = "program call empty run --reference once --from a --dir a"
        first = program(call)
        eventually("its block is pruned", lambda: net.get("a", "status")["earliest_block"] > first["height"])

        def hang_up(*_):
            raise ConnectionResetError

        def just_pruned(path, _):
            """A node says `pruned` in place of `not_found` if the block goes during the request."""
            error = {"code": "pruned", "message": "the block is pruned", "help": ""}
            return (410, json.dumps({"error": error}).encode()) if path.startswith("/v1/transactions/") else None

        with proxy(program.url("a"), hang_up) as down, proxy(program.url("a"), just_pruned) as pruning:
            for node in (program.url("a"), pruning):
                repeat = program.execute(f"{call} --json --node {node},{down}")
                self.assertEqual(repeat.returncode, 0, repeat)
                self.assert_has(json.loads(repeat.stdout), id=first["id"], height=first["height"], repeated=True)
                self.assertIn(b"the program's result is not known", repeat.stderr)


class AfterAChangeOfValidators(Scene):
    def test_a_pruned_folder_is_verified_from_the_genesis(self):
        net = Network(self.program, {"old": 1, "new": 0}, snapshot_interval=10)
        for node in ("old", "new"):
            prune(self.program, node)
        net.start("old", "new")
        net.commit("old", net.sign("alice", PAY))
        net.set_power("new", 100, ["old"], "old")
        net.commit("new", net.sign("new", Approve(ChangeValidator(net.keys["old"].public_key, 0))))
        # A transaction gets into the file `accepted` only if it has to wait.
        payment = net.sign("alice", PAY)
        with net.paused("new"):
            net.send("old", [payment])
        changed = net.block_of("new", payment) + 3
        for node in ("old", "new"):
            eventually("the change is pruned", lambda node=node: net.get(node, "status")["earliest_block"] > changed)
        net.kill("old", "new")
        self.assertGreater(self.program("verify ledger new")["executed_from"], changed)
        self.restore(f"new --genesis {net.genesis}", "restored")
        self.assertEqual(self.paid("restored"), 2)
        report = self.rehearse(f"old new --genesis {net.genesis}")
        self.assertEqual(report["transactions"], [])
        self.assertIn("were decided in blocks that no source has", " ".join(report["warnings"]))
        error = self.program(f"restore new --genesis {net.genesis} --to-height {changed} --dry-run", 4)["error"]
        self.assertIn("choose a later --to-height", error["help"])


class WithAnArchiveNode(Scene):
    """The validator prunes at once. The node `archive` has a limit that it never reaches."""

    def test_it_fills_the_start_and_the_gap_of_a_backup(self):
        net = Network(self.program, {"short": 1, "long": 1}, snapshot_interval=10)
        self.addCleanup(lambda: net.kill(*net.running))
        prune(self.program, "short")
        self.program.configure("long", "idle_block_interval_ms = 100", "idle_block_interval_ms = 30")
        # With `long` in every quorum, it misses no block.
        net.start("long", "short")
        for _ in range(2):
            height = net.height("short") + 2
            eventually("it prunes", lambda at=height: (net.get("short", "status")["earliest_block"] or 0) > at)
            backup = Backup(self.program, f"filled --node {self.program.url('short')} --genesis {net.genesis}")
            backup.reach("blocks", net.height("short"))
            backup.kill()
        self.assert_fails("backup verify filled --dir long", 4, "incomplete")
        backup = Backup(self.program, "filled --dir long")
        backup.reach("blocks", net.height("long") + 1)
        backup.kill()
        self.assertEqual(self.program("backup verify filled --dir long")["blocks_from"], 1)

    def test_no_gap_is_recorded_while_it_restarts_and_it_keeps_headers_when_it_jumps(self):
        net = Network(self.program, {"old": 1, "new": 0, "archive": 0}, snapshot_interval=10)
        self.addCleanup(lambda: net.kill(*net.running))
        for node in ("old", "new"):
            prune(self.program, node)
        self.program.configure("archive", "[snapshots]", "[ledger]\nkeep_blocks = 100000\n\n[snapshots]")
        self.program.configure("archive", 'mode = "auto"', 'mode = "blocks"')
        net.start("archive", "new", "old")
        self.program(f"remote add new {self.program.url('new')} --dir archive")

        def prune_all_so_far():
            height = net.height("new") + 3
            eventually("blocks are pruned", lambda: net.get("new", "status")["earliest_block"] > height)
            return height

        backup = Backup(self.program, "place --dir archive")
        backup.reach("blocks", 1)
        backup.kill()
        net.set_power("new", 100, ["old"], "old")
        net.commit("new", net.sign("new", Approve(ChangeValidator(net.keys["old"].public_key, 0))))
        self.program.reach("archive", prune_all_so_far())
        with net.paused("new"):
            net.stop("archive")
        backup = Backup(self.program, "place --dir archive")
        eventually("the backup waits", lambda: "waiting up to" in (self.program.folder / "command.log").read_text())
        # Without peers it cannot jump to a snapshot yet.
        net.stop("old")
        with net.paused("new"):
            net.start("archive")
            backup.reach("blocks", net.height("archive"))
            backup.kill()
            net.stop("archive")
        self.assertEqual([line for line in backup.lines if line["kind"] == "gap"], [])

        pruned = prune_all_so_far()
        # Until a restart, its feed repeats the last seconds, and with them the empty blocks that it has pruned.
        net.stop("new")
        net.start("new", "archive")
        eventually("it has jumped", lambda: (net.get("archive", "status")["earliest_block"] or 0) > pruned)
        net.stop("new")
        self.program("verify chain --dir archive --node archive")


class LeftBehind(Scene):
    def test_two_nodes_that_lack_one_pruned_block_do_not_wait_for_each_other(self):
        net = Network(self.program, {"a": 1, "b": 0, "c": 0}, snapshot_interval=10)
        prune(self.program, "a")
        net.start("a", "b", "c")
        for node in "bc":
            self.program.reach(node, net.commit("a", net.sign("alice", PAY)) + 3)
        net.stop("b", "c")
        left = net.height("a") + 2
        eventually("blocks are pruned", lambda: net.get("a", "status")["earliest_block"] > left)
        net.stop("a")
        self.program.configure("a", "idle_block_interval_ms = 30", "idle_block_interval_ms = 1000")
        prune(self.program, "b")
        net.start("b", "c")
        eventually("they have met", lambda: net.get("b", "status")["peers"])
        net.start("a")
        for node in "bc":
            self.program.reach(node, left)
            self.assertEqual(net.get(node, "status")["origin"]["from"], "snapshot")
        eventually("b has pruned its old log", lambda: not [*self.program.folder.glob("b/ledger.set-aside-*")])
        self.assertTrue([*self.program.folder.glob("c/ledger.set-aside-*/*.log")])
