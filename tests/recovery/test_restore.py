"""A restore keeps what waited, says what it undoes, and leaves the old chain stopped."""

import re
import shlex
import shutil
import subprocess

from harness.program import BURNER, ROOT, eventually, text_of
from harness.runbooks import Section
from harness.scene import ACCOUNTS, PAY, PAYEE, Backup, Network, Scene, addresses, contents, damage, outcomes

from tintype import CreateSpace, Put, Transfer
from tintype.programs import call, deploy

LOG = "ledger/00000000000000000001.log"
# Its method `burn` returns at once.
IDLER = BURNER.replace(bytes.fromhex("03400c000b"), bytes.fromhex("0101010101"))


class Waiting(Scene):
    def test_what_waited_fares_as_on_the_old_chain(self):
        net = self.network({"a": 1, "b": 1})
        for node in "ab":
            fees = f"--per-kib 100 --per-million-fuel 1 --collector {net.keys['a'].address}"
            approved = self.program(f"tx fees {fees} --dir {node} --yes")
        self.program.reach("a", approved["height"] + 1)
        # Whoever depends on another account has the lower address, which breaks ties.
        poor, writer, overdrawn, rich = sorted(ACCOUNTS, key=lambda name: net.keys[name].address)
        to = {name: net.keys[name].address for name in ACCOUNTS}
        applied = [
            net.sign(rich, Transfer(to[poor], 5000)),
            net.sign(poor, Transfer(PAYEE, 999_975)),
            net.sign(poor, Transfer(PAYEE, 300)),
            net.sign(poor, CreateSpace("deposit")),
            net.sign(rich, CreateSpace("shared", (to[writer],))),
            net.sign(writer, Put("shared", b"note", b"1")),
            net.sign(rich, deploy("idler", IDLER)),
            net.sign(writer, call("idler", "burn")),
            net.sign(rich, Put("shared", b"claim", b"first", if_version=0)),
        ]
        failed = [
            net.sign(writer, Put("shared", b"claim", b"second", if_version=0)),
            net.sign(overdrawn, Transfer(PAYEE, 1_500_000)),
        ]
        too_late = net.sign(rich, Transfer(to[overdrawn], 900_000))
        sent = [*applied, *failed, too_late]
        members = " ".join(f"--validator {node}={net.keys[node].public_key}" for node in "ab")
        with net.paused("b"):
            net.send("a", sent)
            with net.paused("a"):
                for node in "ab":
                    self.copy(node, f"lost-{node}")
        reports = [self.rehearse(f"{both} --label again {members}") for both in ("lost-a lost-b", "lost-b lost-a")]
        net.commit("a", *sent)
        old = {tx.id: "failed" if net.get("a", f"transactions/{tx.id}")["code"] else "applied" for tx in sent}
        self.assertEqual(old, {tx.id: "failed" if tx in failed else "applied" for tx in sent})
        self.assertEqual(outcomes(reports[0]), old)
        self.assertEqual(*(report["chain_id"] for report in reports))

        # What is carried again with the same outcome is not undone.
        line = f"a --to-height {reports[0]['known_until']}"
        dropped, kept = (self.rehearse(f"{line} --in-flight {way}") for way in ("drop", "keep"))
        self.assertCountEqual(dropped["undone"]["ids"], old)
        self.assertEqual((outcomes(kept), kept["undone"]["ids"]), (old, []))

        # What was certified as failed is not applied, although the order of acceptance is lost.
        with net.paused("a"):
            (self.copy("a", "unordered") / "run.json").unlink()
        kept = self.rehearse(f"unordered --to-height {reports[0]['known_until']} --in-flight keep")
        self.assertEqual({outcomes(kept)[tx.id] for tx in failed}, {"dropped"})

        # Without a known order, whatever can succeed does.
        (self.program.folder / "lost-a/run.json").unlink()
        shutil.rmtree(self.program.folder / "lost-a/wal")
        unordered = outcomes(self.rehearse("lost-a"))
        self.assertEqual({unordered[tx.id] for tx in [*applied[:-1], failed[-1], too_late]}, {"applied"})


class Undone(Scene):
    """Sixteen payments in four blocks follow a snapshot."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1})
        net.start("a")
        cls.snapshot = net.take_snapshot("a")
        net.picture("a", cls.snapshot)
        cls.program(f"snapshot export {cls.snapshot} archive --dir a")
        cls.kept = net.commit("a", net.sign("alice", PAY))
        cls.payments = net.payments("alice", 16)
        cls.ids = [tx.id for tx in cls.payments]
        for first in range(0, 16, 4):
            cls.last = net.commit("a", *cls.payments[first : first + 4])
        cls.program.reach("a", cls.last + 2)
        net.stop("a")

    def test_a_restore_to_a_height_names_the_payments_that_it_takes_back(self):
        line = f"a --to-height {self.kept}"
        for report in (self.rehearse(line), self.restore(line, "new"), self.program.read("new/restore.json")):
            self.assert_has(report["undone"], count=16, ids=self.ids, unread_blocks=0, complete=True)
        text = text_of(self.program, f"restore {line} --dry-run")
        self.assertRegex(text, r"undone +16 committed transactions\n")
        self.assertEqual(re.findall(r"^undone +(\w{64})$", text, re.MULTILINE), self.ids)
        self.assert_has(self.rehearse("a")["undone"], count=0, ids=[], blocks=0, complete=True)

    def test_a_backup_that_begins_later_does_not_hide_an_older_source(self):
        self.net.start("a")
        backup = Backup(self.program, "late --dir a")
        backup.reach("snapshot", self.snapshot)
        backup.kill()
        self.net.stop("a")
        early = f"--to-height {self.snapshot - 1}"
        self.assertIn("late begins at height", self.program(f"restore late {early} --dry-run", 3)["error"]["message"])
        self.assert_has(self.rehearse(f"late a {early}")["undone"], complete=True)

    def test_blocks_that_the_sources_cannot_show_are_counted(self):
        damage(self.copy("a", "damaged") / LOG, self.payments[5].encoded)
        line = f"damaged --to-height {self.kept}"
        undone = self.rehearse(line)["undone"]
        self.assert_has(undone, complete=False, unread_blocks=1)
        self.assertEqual((undone["ids"][0], undone["ids"][-1]), (self.ids[0], self.ids[-1]))
        self.assertNotIn(self.ids[5], undone["ids"])
        self.assertIn("or more: the sources cannot show 1 of", text_of(self.program, f"restore {line} --dry-run"))
        self.assert_has(self.rehearse("archive")["undone"], count=0, complete=False)

    def test_a_fork_names_what_its_node_has_committed_since_the_snapshot(self):
        self.copy("a", "running")
        self.addCleanup(self.program.start_node("running").kill)
        self.program.reach("running", self.last)
        self.addCleanup(self.program.run, "testnet down --dir fork")
        options = f"--validators 1 --base-port {self.program.reserve_ports()} --dir fork --detach"
        status = self.program(f"testnet --fork {self.program.url('running')} {options}")
        self.assertEqual(status["undone"], self.program.read("fork/restore.json")["undone"])
        self.assert_has(status["undone"], count=17, complete=True)
        self.assertEqual(status["undone"]["ids"][1:], self.ids)


class Replaced(Scene):
    def old_node(self, name):
        net = self.network({name: 1})
        net.commit(name, net.sign("alice", PAY))
        net.stop(name)
        return net, f"--label again --validator {name}={net.keys[name].public_key}"

    def assert_refused(self, line, exit_code=1):
        process = self.program.spawn(line)
        self.addCleanup(process.kill)
        run_file = re.search(r"--dir (\S+)", line)[1] + "/run.json"
        eventually("it ends or runs", lambda: process.poll() or self.program.read(run_file)["pid"] == process.pid)
        self.assertEqual(process.poll(), exit_code)
        self.assertRegex(process.communicate()[0], r'(?s)"replaced".*--resume-replaced')

    def test_a_folder_whose_key_was_taken_over_stays_stopped_and_stays_a_source(self):
        _, options = self.old_node("old")
        folder = self.program.folder / "old"
        before = contents(folder)
        self.rehearse(f"old {options} --key old/key")
        self.addCleanup(self.program.run, "testnet down --dir fork")
        self.program.start_testnet("--fork old --dir fork --validators 1")
        self.assertEqual(contents(folder), before)

        self.copy("old", "copy")
        report = self.program(f"restore copy {options} --key old/key --dir heir")
        for name in ("old", "copy"):
            self.assert_refused(f"node --dir {name}")
        self.assertEqual(report["replaced"], [str((self.program.folder / name).resolve()) for name in ("copy", "old")])
        self.assertEqual(self.program.read("heir/restore.json"), report)
        self.assert_has(self.rehearse(f"old {options}"), chain_id=report["chain_id"])
        for overrides in ("--resume-replaced", ""):
            node = self.program.start_node("old", overrides)
            node.kill()
            node.wait()

    def test_a_testnet_stays_stopped(self):
        run = self.program
        run.start_testnet("--validators 1 --dir first")
        run("testnet down --dir first")
        self.addCleanup(run.run, "testnet down --dir first")
        self.restore("first --validator-key first/node0/key", "second")
        for command in ("--detach", "start node0"):
            self.assert_fails(f"testnet {command} --dir first", 1, "replaced")
        run("testnet --detach --dir first --resume-replaced")

    def test_after_the_runbook_the_debian_unit_starts_the_new_chain_and_never_the_old(self):
        net, options = self.old_node("paris")
        program, home = self.program, self.program.folder
        (home / "lib").mkdir()
        self.copy("paris", "lib/tintype")
        unit = dict(
            re.findall(r"^(\w+)=(.*)$", (ROOT / "node/deploy/debian/tintype.service").read_text(), re.MULTILINE)
        )
        start = unit["ExecStart"].replace("/var/lib", "lib").removeprefix("/usr/bin/tintype ")
        start = start.removesuffix(" $TINTYPE_OPTIONS")
        for line in Section("guide/recovery.md#on-separate-hosts").script("sudo mv"):
            line = re.sub(r"^sudo (-u tintype )?|-o tintype -g tintype ", "", line).replace("/var/lib", "lib")
            if line.startswith("tintype "):
                line = line.replace(" OTHER_SOURCES", "")
                listen = addresses(program, ["paris"])["paris"]
                report = program(f"{line.removeprefix('tintype ').split(' --label')[0]} {options} {listen}")
            elif not line.startswith("systemctl"):
                subprocess.run(shlex.split(line), cwd=home, check=True)
        node = program.spawn(start)
        self.addCleanup(node.kill)
        program.reach("lib/tintype", report["known_until"] + 2)
        self.assertEqual(program.status("lib/tintype")["chain_id"], report["chain_id"])
        self.assertNotEqual(report["chain_id"], net.chain)
        self.assertIn("78", unit["RestartPreventExitStatus"].split())
        self.assert_refused(start.replace("lib/tintype", "lib/tintype-old"), 78)
