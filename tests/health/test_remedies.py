"""A node that stands says how to go on, and that works."""

import os
import resource
import socket
import sqlite3
import subprocess
from contextlib import ExitStack, closing
from dataclasses import replace
from urllib.parse import urlsplit

from harness.faults import full_disk, with_faults
from harness.program import eventually, request
from harness.scene import PAYEE, Network, Scene, addresses, damage, flip_bits


class Remedies(Scene):
    def remedy(self, kind, folder):
        def find():
            printed = self.program.run(f"status --ready --dir {folder}")[1]["remedies"]
            return next((one for one in printed if one["kind"] == kind), None)

        # A request costs much less than a command.
        eventually(f"{folder} knows of {kind}", lambda: f"'{kind}'" in str(self.program.status(folder)["remedies"]))
        return eventually(f"{folder} prints {kind}", find)

    def follow(self, net, node, command):
        """Types a command. The harness stands in for whoever stops and starts the node."""
        before, _, last = command.rpartition(" && ")
        self.assertEqual(last, f"tintype node --dir {node}")
        net.stop(*{node} & net.running.keys())
        self.shell(before)
        net.start(node)

    def shell(self, line):
        script = f'tintype() {{ "{self.program.binary}" "$@"; }}\n{line}'
        subprocess.run(["sh", "-ec", script], cwd=self.program.folder, env=self.program.env, check=True)

    def lose_disk(self, net, node):
        """The key is saved as NODE.key, and the settings as NODE.toml."""
        net.kill(node)
        self.shell(f"cp {node}/key {node}.key; cp {node}/tintype.toml {node}.toml; rm -r {node}")

    def make_again(self, net, node, is_copied=False):
        key = "" if is_copied else f"--key {node}.key"
        self.program(f"init --dir {node} --genesis {net.genesis} {key}")
        self.shell(f"cp {node}.key {node}/key; cp {node}.toml {node}/tintype.toml")

    def assert_no_evidence(self):
        self.assertFalse(list(self.program.folder.glob("*/evidence/*")))


class LostDisks(Remedies):
    def test_a_copied_key_does_not_sign_again_and_a_restore_goes_on(self):
        program, net = self.program, self.network({"a": 1, "b": 1, "reader": 0})
        program.reach("reader", net.commit("a", *net.payments("alice", 3)))
        self.lose_disk(net, "b")
        self.assertEqual([one["kind"] for one in program("node --dir b", 1)["remedies"]], ["rejoin"])
        # This folder has a write-ahead log, but only with the votes of others.
        net.stop("reader")
        self.shell("cp b.key reader/key")
        net.start("reader")
        self.assertFalse(program.status("reader")["voting"])
        net.stop("reader")
        self.make_again(net, "b", is_copied=True)
        net.start("b")
        self.assertIn("has signed nothing from height", self.remedy("vote_from", "b")["condition"])
        self.assertFalse(program.status("b")["voting"])

        commands = {node: self.remedy("restore", node)["command"] for node in "ab"}
        net.stop("a", "b")
        made = program("keys add erin --dir a")
        for node, other in ("ab", "ba"):
            self.shell(f"SOURCES={other}; {commands[node]} >{node}.out 2>&1")
        net.running |= {node: program.start_node(node) for node in ("a-restored", "b-restored")}
        program("status --ready --wait 100 --dir a-restored")
        self.assertEqual(self.paid("a-restored"), 3)
        self.assertEqual(program("keys list --dir a-restored")["keys"], [made])
        self.assertEqual(self.query("account of-alice", "a-restored")["address"], net.keys["alice"].address)
        self.assertIn("copy their keys", (program.folder / "b.out").read_text())
        self.assert_no_evidence()

    def test_a_validator_that_has_learnt_a_height_that_cannot_come_is_told_another(self):
        program, net = self.program, self.network({"c": 1, "d": 1, "e": 1, "f": 1})
        net.commit("f", *net.payments("alice", 1))
        self.lose_disk(net, "f")
        program.reach("c", net.height("c") + 3)
        self.lose_disk(net, "e")
        self.make_again(net, "f")
        line = program("invite --dir c")["invitation"]
        program(f"join {line} --key e.key --dir e {addresses(program, ['e'])['e']}")
        # As if it had learnt this height just before the other one was lost.
        self.shell(f"echo --vote-from {net.height('c') + 3} >f/start-once")
        net.start("e", "f")
        self.follow(net, "f", self.remedy("vote_from", "f")["command"])
        net.commit("c", *net.payments("alice", 1))
        eventually("e votes again", lambda: program.status("e")["voting"])
        net.stop("c")
        net.commit("d", *net.payments("alice", 1))
        self.assert_no_evidence()
        self.assert_fails("node --dir c --vote-from 1", 1, "not_wiped")

    def test_a_new_chain_starts_with_saved_and_copied_keys(self):
        for powers in ({"g": 1, "h": 1}, {"sole": 1}):
            net = Network(self.program, powers)
            for node in powers:
                self.shell(f"cp {node}/key {node}.key; cp {node}/tintype.toml {node}.toml; rm -r {node}")
                self.make_again(net, node, is_copied=node != "g")
            net.start(*powers)
            net.commit(node, *net.payments("alice", 1))
            self.assertEqual(self.paid(node), 1)
            net.stop(*powers)

    def test_a_saved_key_does_not_begin_an_old_chain_alone(self):
        program, net = self.program, Network(self.program, {"old": 1})
        genesis = program.read(net.genesis)
        program(f"init --dir again --key old/key {addresses(program, ['again'])['again']}")
        program.write("again/genesis.json", genesis | {"time": genesis["time"] - 7_200_000})
        net.start("again")
        self.assertIn("${SOURCES:?}", self.remedy("restore", "again")["command"])
        self.assertEqual(net.height("again"), 0)
        net.stop("again")

    def test_init_completes_a_folder_only_with_its_own_key(self):
        program = self.program
        made, _ = program("init --dir part"), program("init --dir other")
        self.shell("rm -r part/tintype.toml part/wal")
        self.assertIn("--key", program("init --dir part", 1)["error"]["help"])
        self.assert_fails("init --dir part --key other/key", 1, "exists")
        self.assertEqual(program("init --dir part --key part/key"), made)

        self.shell("mv part/key part.key; cp part/tintype.toml part.toml; echo 'typo = 1' >>part/tintype.toml")
        self.assert_fails("init --dir part --key part.key", 1, "config_malformed")
        self.shell("cp part.toml part/tintype.toml")
        advice = program("node --dir part", 1)["error"]["help"].split("`")[1]
        self.assertEqual(program(advice.removeprefix("tintype ").replace("FILE", "part.key")), made)

    def test_join_takes_the_secret_key_after_it_has_refused_the_public_one(self):
        program, net = self.program, self.network({"i": 3, "j": 1})
        net.commit("i", *net.payments("alice", 1))
        self.lose_disk(net, "j")
        (program.folder / "public").touch(0o600)
        (program.folder / "public").write_text(net.keys["j"].public_key)
        join = f"join {program('invite --dir i')['invitation']} --dir j {addresses(program, ['j'])['j']} --key"
        self.assert_fails(f"{join} public", 2, "usage")
        program(f"{join} j.key")
        self.assertEqual(program("keys show --dir j")["address"], net.keys["j"].address)


class Damage(Remedies):
    def damaged(self, powers, is_below_snapshot):
        net, node = self.network(powers), next(iter(powers))
        first, second, third = net.payments("alice", 3)
        heights = {first: net.commit(node, first)}
        net.take_snapshot(node)
        heights[second], last = net.commit(node, second), net.commit(node, third)
        for one in powers:
            self.program.reach(one, last)
        net.stop(node)
        hit = first if is_below_snapshot else second
        damage(next((self.program.folder / node).glob("ledger/*.log")), hit.encoded)
        net.running[node] = self.program.start_node(node)
        return net, heights[hit]

    def test_a_sole_validator_goes_on_and_reports_the_hole(self):
        net, height = self.damaged({"a": 1}, is_below_snapshot=True)
        self.program.reach("a", 0)
        self.assertEqual(self.paid("a"), 3)
        net.commit("a", *net.payments("alice", 1))
        command = self.remedy("accept_hole", "a")["command"]
        self.assertIn(f"blocks 1 to {height} were moved", self.program.status("a")["problems"][0])
        self.shell(command)
        self.program("status --wait 60 --dir a")
        net.stop("a")
        self.assertTrue(self.program("verify ledger a")["ok"])

    def test_a_peer_fills_the_hole(self):
        self.damaged({"b": 1, "keeper": 0}, is_below_snapshot=True)
        eventually("b has all blocks", lambda: not (self.program.folder / "b/hole.json").exists())
        self.program("status --wait 60 --dir b")
        self.assertEqual(self.query("block 1", "b")["height"], 1)

    def test_a_running_node_saves_its_state_and_denies_no_payment_of_a_damaged_block(self):
        program = self.program
        for node, route in (("d", "blocks/{height}"), ("e", "transactions/{id}")):
            net = self.network({node: 1}, snapshot_interval=100_000)
            hit, later = net.payments("alice", 2)
            height = net.commit(node, hit)
            net.commit(node, later)
            # The transaction index keeps its last blocks in memory.
            net.stop(node)
            net.start(node)
            damage(next((program.folder / node).glob("ledger/*.log")), hit.encoded)
            request(f"{program.url(node)}/v1/{route.format(height=height, id=hit.id)}")
            command = self.remedy("repair", node)["command"]
            self.assertGreater(program.status(node)["snapshot"]["height"], height)
            self.assertIn("do not sign it again", program(f"query tx {hit.id} --dir {node}", 3)["error"]["help"])
            self.assertEqual(net.offer(node, [hit])[0]["status"], "unknown")
            self.follow(net, node, command)
            net.commit(node, *net.payments("alice", 1))
            self.assertEqual(self.paid(node), 3)
            net.stop(node)
            self.assertEqual([one["kind"] for one in program(f"doctor --dir {node}", 1)["remedies"]], ["start"])

    def test_a_node_that_cannot_save_its_state_is_kept_running(self):
        program = replace(self.program, env=with_faults(self.program.env))
        net = Network(program, {"g": 1}, idle_ms=1000)
        net.start("g")
        self.addCleanup(net.stop, "g")
        hit, later = net.payments("alice", 2)
        height = net.commit("g", hit)
        net.commit("g", later)
        with full_disk(program.env, program.folder / "g/snapshots"):
            damage(next(program.folder.glob("g/ledger/*.log")), hit.encoded)
            request(f"{program.url('g')}/v1/blocks/{height}")
            eventually("its snapshot fails", lambda: "write snapshots" in "".join(program.status("g")["problems"]))
            status = program.status("g")
            self.assertEqual([one["kind"] for one in status["remedies"]], ["keep_running", "fix_files"])
            self.assertIn("do not stop the node", status["problems"][0])
        self.follow(net, "g", self.remedy("repair", "g")["command"])
        self.assertEqual(self.paid("g"), 2)

    def test_a_repair_survives_later_damage_that_nobody_has_read(self):
        program, net = self.program, self.network({"j": 1})
        read, unread, last = net.payments("alice", 3)
        height = net.commit("j", read)
        net.take_snapshot("j")
        net.commit("j", unread)
        net.commit("j", last)
        for hit in (read, unread):
            damage(next(program.folder.glob("j/ledger/*.log")), hit.encoded)
        request(f"{program.url('j')}/v1/blocks/{height}")
        self.follow(net, "j", self.remedy("repair", "j")["command"])
        net.commit("j", *net.payments("alice", 1))
        self.assertEqual(self.paid("j"), 4)

    def logged(self, folders):
        return b"".join(log.read_bytes() for log in self.program.folder.glob(f"{folders}/*.log"))

    def test_damage_in_the_last_block_is_a_hole_and_prunes_nothing_even_if_its_snapshot_is_damaged(self):
        program, net = self.program, self.network({"k": 1, "needed": 1})
        [payment] = net.payments("alice", 1)
        program.reach("k", net.commit("k", payment) + 1)
        net.stop("needed", "k")
        self.shell("printf '[ledger]\\nkeep_blocks = 1000000\\n' >>k/tintype.toml")
        net.start("k")
        # The chain has stalled, so this block stays the last.
        self.remedy("restore", "k")
        head, file = net.height("k"), max(program.folder.glob("k/ledger/*.log"))
        flip_bits(file, file.stat().st_size - 1, 1)
        request(f"{program.url('k')}/v1/blocks/{head}")
        repair = self.remedy("repair", "k")["command"]
        net.stop("k")

        # If the snapshot of that block is damaged too, the log stays.
        for chunk in (self.copy("k", "worse") / "snapshots/chunks").iterdir():
            flip_bits(chunk, chunk.stat().st_size // 2, 1)
        net.running["worse"] = program.start_node("worse")
        status = eventually("it answers", lambda: program.status("worse"))
        self.assertGreaterEqual(status["height"], head - 1)
        self.assertIn(payment.encoded, self.logged("worse/ledger"))
        net.kill("worse")

        self.follow(net, "k", repair)
        self.assertIn(payment.encoded, self.logged("k/*.damaged-1"))
        self.assertEqual(program.read("k/hole.json"), {"first": 1, "damaged": head})
        net.start("needed")
        net.commit("k", *net.payments("alice", 1))
        self.assertEqual(self.paid("k"), 2)

    def test_a_log_that_has_lost_its_end_without_a_trace_is_not_pruned(self):
        net = self.network({"n": 1})
        [payment] = net.payments("alice", 1)
        net.commit("n", payment)
        net.stop("n")
        self.shell("cp -r n/ledger n-earlier && printf '[ledger]\\nkeep_blocks = 1000000\\n' >>n/tintype.toml")
        net.start("n")
        net.commit("n", *net.payments("alice", 1))
        net.take_snapshot("n")
        net.stop("n")
        self.shell("rm -r n/ledger && mv n-earlier n/ledger")
        # If a block has followed the snapshot, the node has lost it, and answers no queries.
        net.running["n"] = self.program.start_node("n")
        self.assertIn(payment.encoded, self.logged("n/ledger.set-aside-*"))

    def test_a_mirror_reads_a_repaired_folder_around_its_hole(self):
        net, height = self.damaged({"m": 1}, is_below_snapshot=True)
        net.stop("m")
        self.shell("tintype mirror m.db --once --allow-incomplete --from m --dir m >m.out 2>&1")
        with closing(sqlite3.connect(self.program.folder / "m.db")) as mirror:
            heights = {row[0] for row in mirror.execute("SELECT height FROM blocks")}
            self.assertEqual(set(range(1, max(heights))) - heights, {height})
            self.assertEqual(mirror.execute("SELECT balance FROM accounts WHERE address = ?", [PAYEE]).fetchone(), (3,))

    def test_the_advice_of_verify_ledger_loses_nothing(self):
        program, net = self.program, self.network({"h": 1})
        hit, later = net.payments("alice", 2)
        net.commit("h", hit)
        net.commit("h", later)
        damage(next(program.folder.glob("h/ledger/*.log")), hit.encoded)
        save, repair, _ = program("verify ledger h", 4)["error"]["help"].split("`")[1::2]
        self.shell(f"{save} >h.out")
        self.follow(net, "h", repair)
        net.commit("h", *net.payments("alice", 1))
        self.assertEqual(self.paid("h"), 3)
        self.assertTrue(program("verify ledger h")["ok"])

    def test_a_restore_finds_the_blocks_that_a_resync_could_not_fetch_again(self):
        program, net = self.program, self.network({"i": 1})
        net.take_snapshot("i")
        for payment in net.payments("alice", 3):
            last = net.commit("i", payment)
        net.stop("i")
        # A write-ahead log of a busy chain has only the last heights.
        net.running["i"] = program.start_node("i", "--resync --from-backup")
        net.stop("i")
        report = self.restore("i", "after-resync")
        self.assertGreaterEqual(report["continues"]["height"], last)
        self.assert_has(report, complete=True, carried=0)
        self.assertEqual(self.paid("after-resync"), 3)

    def test_a_restore_brings_back_nothing_that_was_set_aside_before_a_load(self):
        program = self.program
        program.start_testnet("--validators 1")
        program("testnet save early")
        for _ in range(10):
            program("tx transfer alice bob 1")
        program("testnet down")
        for word in ("damaged", "set-aside"):
            self.copy("testnet/node0/ledger", f"testnet/node0/ledger.{word}-1")
        program("testnet load early")
        program("testnet down")
        self.restore("testnet", "after-load")
        self.assertEqual(self.query("account bob", "after-load")["balance"], 1_000_000)

    def test_the_restore_of_a_service_keeps_its_path(self):
        (self.program.folder / "volume").mkdir()
        (self.program.folder / "f").symlink_to("volume")
        net, _ = self.damaged({"f": 1}, is_below_snapshot=False)
        remedy = self.remedy("restore", "f")
        self.assertIn("set OLD", remedy["action"])
        net.stop("f")
        self.shell(f"mkdir moved; mv f/* moved; OLD=moved; {remedy['command']} >f.out 2>&1")
        net.start("f")
        self.program.reach("f", 1)
        self.assertEqual(self.paid("f"), 3)

    def test_a_node_that_cannot_replay_its_blocks_shows_no_old_balance(self):
        net, _ = self.damaged({"c": 1}, is_below_snapshot=False)
        self.assertEqual(request(f"{self.program.url('c')}/v1/accounts/{PAYEE}")[0], 503)
        command = self.remedy("restore", "c")["command"]
        net.stop("c")
        self.shell(f"{command} >c.out 2>&1")
        # The write-ahead log still has the damaged block.
        net.start("c-restored")
        self.program.reach("c-restored", 1)
        self.assertEqual(self.paid("c-restored"), 3)


class Hosts(Remedies):
    def test_idle_clients_do_not_use_up_the_files(self):
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 4096), hard))
        limited = replace(self.program, enter=lambda words: ["prlimit", "--nofile=1024:1024", *words])
        net = Network(limited, {"a": 1}, snapshot_interval=5)
        net.start("a")
        self.addCleanup(net.stop, "a")
        url = urlsplit(limited.url("a"))
        with ExitStack() as clients:
            for _ in range(1100):
                clients.enter_context(socket.create_connection((url.hostname, url.port)))
            net.snapshot_from("a", net.commit("a", *net.payments("alice", 1)))
            self.assertLess(len(os.listdir(f"/proc/{net.running['a'].pid}/fd")), 512)
            self.assertEqual(limited.status("a")["problems"], [])

    def test_doctor_fails_for_an_address_that_the_host_lacks(self):
        Network(self.program, {"b": 1})
        self.program("doctor --dir b")
        for setting, own in (("http.address", '"127.0.0.1:'), ("p2p.listen", "/ip4/127.0.0.1/")):
            foreign = own.replace("127.0.0.1", "192.0.2.99")
            self.program.configure("b", own, foreign)
            self.assertIn(setting, self.program("doctor --dir b", 1)["error"]["help"])
            self.program.configure("b", foreign, own)
