"""`node`, `status` and `doctor` say the same about a node, and their advice works as printed."""

import json
import os
import shutil
import subprocess
import time
from dataclasses import replace

from harness.fixtures import set_clock
from harness.program import eventually, fetch
from harness.proxy import proxy
from harness.scene import PAYEE, Network, Scene, addresses
from test_remedies import Remedies


def kinds(answer):
    return [remedy["kind"] for remedy in answer["remedies"]]


class Folders(Remedies):
    def agreed_remedy(self, folder):
        [refused] = self.program(f"node --dir {folder}", 1)["remedies"]
        for command in ("status", "doctor"):
            code, answer = self.program.run(f"{command} --dir {folder}")
            self.assertNotEqual(code, 0)
            self.assertEqual(answer.get("remedies"), [refused], command)
        return refused

    def test_an_unfinished_join(self):
        program, net = self.program, self.network({"a": 1})
        net.commit("a", *net.payments("alice", 1))
        line = program("invite --dir a")["invitation"]
        with net.paused("a"):
            joining = program.spawn(f"join {line} --dir late {addresses(program, ['late'])['late']}")
            eventually("the join has begun", (program.folder / "late/process.lock").exists)
            joining.kill()
            joining.wait()
        self.shell(f"LINE={line}; {self.agreed_remedy('late')['command']} >late.out 2>&1")
        net.start("late")
        program("status --ready --wait 60 --dir late")
        self.assertEqual(self.paid("late"), 1)

    def test_each_broken_file(self):
        net = self.network({"b": 1})
        net.commit("b", *net.payments("alice", 1))
        net.stop("b")
        self.copy("b", "intact")
        for damage, kind in (
            ("touch b/replaced", "switch_folder"),
            ("rm b/key", "fix_files"),
            ("chmod 644 b/key", "fix_files"),
            ("rm b/genesis.json", "fix_files"),
            ("echo { >b/genesis.json", "fix_files"),
            ("echo typo = 1 >>b/tintype.toml", "fix_files"),
            ("echo --repare >b/start-once", "fix_files"),
            ("truncate -s 100 b/wal/promises", "from_backup"),
        ):
            with self.subTest(damage):
                self.copy("intact", "b")
                self.shell(damage)
                self.assertEqual(self.agreed_remedy("b")["kind"], kind)

    def test_a_node_in_another_pid_namespace_is_running(self):
        net = self.network({"c": 1})
        net.commit("c", *net.payments("alice", 1))
        unshare = ["unshare", *["--map-current-user"] * bool(os.geteuid()), "--pid", "--fork", "--mount-proc"]
        inside = replace(self.program, enter=lambda words: [*unshare, *words])
        self.assert_has(inside("status --dir c")["nodes"][0], state="running", pid=None)
        inside("doctor --dir c")
        restore = f"restore c --dir c-next --key c/key --validator c={net.keys['c'].public_key} --label next"
        self.assertEqual(inside(restore, 1)["error"]["code"], "node_running")
        # Earlier releases have marked the folder of a running node.
        (self.program.folder / "c/replaced").touch()
        eventually("the node knows of the restore", lambda: kinds(self.program.status("c")) == ["switch_folder"])

    def test_a_command_for_another_host_needs_its_folder(self):
        program, net = self.program, self.network({"d": 1})
        net.commit("d", *net.payments("alice", 1))
        program.write("d/hole.json", {"first": 0, "damaged": 0})
        [remedy] = eventually("a remedy", lambda: program.run(f"status {program.url('d')}")[1]["remedies"])
        done = subprocess.run(["sh", "-c", f"echo {remedy['command']}"], env=program.env, capture_output=True)
        self.assertIn(b"TINTYPE_DIR", done.stderr)
        self.shell(f"TINTYPE_DIR=d; {remedy['command']}")
        program("status --wait 60 --dir d")

    def test_a_chain_whose_clocks_were_ahead(self):
        program = self.program
        program.start_testnet("--validators 2")
        self.addCleanup(program, "testnet down")
        program("testnet down")
        ahead = replace(program, env=dict(program.env))
        set_clock(ahead, int(time.time()) + 3600)
        ahead("testnet --detach")
        ahead(f"tx transfer alice {PAYEE} 1 --new-address")
        program("testnet down")
        program("testnet --detach")
        self.assertRegex(program("query account bob", 4)["error"]["message"], r"until about \d{4}-")
        error = program("verify chain", 4)["error"]
        self.assertRegex(f"{error['code']}: {error['message']}", "unverified: all certificates are valid, but .* clock")
        self.assert_has(program("verify chain --height 1"), verified=True)
        eventually("only waiting is advised", lambda: kinds(program("status", 1)) == ["wait_for_time"])
        self.assertIn("query --unverified", program("doctor", 1)["remedies"][0]["action"])
        program("tx transfer alice bob 2")
        self.assertEqual(program("query --unverified account bob")["balance"], 1_000_002)


class Networks(Remedies):
    def test_validators_with_hidden_apis(self):
        program, net = self.program, Network(self.program, dict.fromkeys("abcd", 1), idle_ms=300)
        self.addCleanup(lambda: net.kill(*net.running))
        closed = program.reserve_ports()
        for node in "bcd":
            program.configure(node, "[http]", f'[http]\nadvertise = "http://127.0.0.1:{closed}"')
        net.start(*"abcd")
        eventually("a reaches no other API", lambda: len(program("status --wait 60 --dir a")["others"]) == 3)

        for options in ("", "--node a"):
            roots = program(f"verify roots --no-strict --dir a {options}")
            self.assert_has(roots["certificate"], root=roots["root"], height=roots["height"])
            self.assertGreaterEqual(len(set(roots["certificate"]["signers"]) & set("abcd")), 3, roots)

        def attested(command):
            verdicts = [other["verdict"] for other in program(f"{command} --dir a")["others"]]
            return [(one["result"], one.get("evidence")) for one in verdicts] == [("agrees", "attestation")] * 3

        program("snapshot take --dir a")
        eventually("their attestations agree", lambda: attested("verify roots") and attested("status"))

        # A paused validator stays connected, like one whose host has lost power.
        with net.paused("d"):
            self.assert_fails("status --wait 2 --dir a", 1, "unhealthy")
        program("status --wait 60 --dir a")
        net.kill("d")
        eventually("a has lost the connection", lambda: program.status("a")["peers"] == 2)
        self.assert_fails("verify roots --no-strict --dir a", 5, "unreachable")

    def test_a_rotation_on_a_private_chain_does_not_readmit_the_old_key(self):
        program, net = self.program, self.network({"paris": 10, "bern": 1})
        net.commit("paris", *net.payments("alice", 1))
        program("status --wait 60 --dir paris")
        program("tx network private --dir paris")
        # The second key is not in the genesis, and not where the manual creates it.
        for name in ("next", "third"):
            new = program(f"keys add {name} --dir bern")["public_key"]
            program(f"tx validator replace bern {new} --new-address --dir paris")
            eventually("bern is refused", lambda: "is private" in str(program.status("bern")["problems"]))
            for command in ("status", "doctor"):
                answer, done = program(f"{command} --dir bern", 1), program.execute(f"{command} --dir bern")
                text = (done.stdout + done.stderr).decode()
                self.assertNotIn("member add", f"{answer} {text}")
                remedy = answer["remedies"][0]
                self.assertEqual(remedy["kind"], "switch_key")
                for part in ("action", "condition", "how", "command"):
                    self.assertIn(remedy[part], text)
            self.follow(net, "bern", f"KEY_FILE=bern/keys/third; {remedy['command']}")
            program("status --wait 60 --dir bern")
            self.assert_has(program.status("bern"), public_key=new, voting=True)
            (program.folder / "bern/keys/retired").unlink()
        self.assertEqual(program("query members --dir paris")["members"], [])

    def test_doctor_accepts_a_peer_that_has_moved(self):
        program, net = self.program, self.network({"stays": 10, "moves": 1})
        [with_id] = program.status("moves")["p2p"]
        old = with_id.partition("/p2p/")[0]

        def peer_checks():
            return [one["ok"] for one in program.run("doctor --dir stays")[1]["checks"] if old in one["what"]]

        net.stop("moves")
        program.configure("stays", f'"{old}"', f'"{old}", "{with_id}"')
        eventually("the peer is missed", lambda: peer_checks() == [False, False])
        program.configure("moves", old, f"/ip4/127.0.0.1/tcp/{program.reserve_ports()}")
        net.start("moves")
        program("status --wait 60 --dir stays")
        self.assertEqual(peer_checks(), [True, True])

    def test_a_copied_folder_names_the_shared_key(self):
        program, net = self.program, self.network({"e": 1, "member": 0}, idle_ms=1000)
        program.reach("member", 2)
        net.stop("member")
        self.copy("member", "twin")
        program(f"init --dir settings --listen 127.0.0.1:0 --http 127.0.0.1:0 --peer {program.status('e')['p2p'][0]}")
        shutil.copy(program.folder / "settings/tintype.toml", program.folder / "twin")
        net.start("member", "twin")
        key = net.keys["member"].public_key
        for node in ("member", "twin"):
            self.assertEqual(self.remedy("stop_copy", node)["key"], key)
            self.assertIn("this node's key ttpub1", str(program(f"doctor --dir {node}", 1)))
        net.stop("twin")
        program("status --wait 60 --dir member")
        net.commit("member", *net.payments("alice", 1))

    def test_a_member_of_a_restored_private_chain_joins_again(self):
        program, net = self.program, self.network({"f": 1, "reader": 0}, idle_ms=500)
        net.commit("f", *net.payments("alice", 1))
        program(f"tx member add {net.keys['reader'].public_key_bech32} --dir f")
        program.reach("reader", program("tx network private --dir f")["height"])
        net.stop("f")
        program(f"restore f --dir f-next --key f/key --validator f={net.keys['f'].public_key} --label next")
        program.configure("f-next", "[http]", "[http]\nrequire_token = true")
        net.running["f-next"] = program.spawn("node --dir f-next")
        eventually("the member is stalled", lambda: program.status("reader")["stands_still_seconds"])
        answer = program("status --dir reader", 1)
        self.assertEqual(kinds(answer)[0], "join_new_chain")
        self.assertNotIn("restore", kinds(answer))
        self.assertNotIn("does not know the token", str(answer))

        net.stop("reader")
        line = program("invite --dir f-next")["invitation"]
        self.shell(f"LINE={line}; {answer['remedies'][0]['command']} >reader.out 2>&1")
        net.start("reader-restored")
        self.assertEqual(self.paid("reader-restored"), 1)


class CatchingUp(Scene):
    def test_doctor_fails_while_the_chain_misses_a_validator_that_has_no_fault(self):
        """A real validator catches up too soon. This one never votes, and a proxy says that it is starting."""
        program, folder = self.program, self.program.folder / "testnet/node3"
        program.start_testnet()
        program("testnet stop node3")
        for name in ("ledger", "snapshots", "wal"):
            shutil.rmtree(folder / name, ignore_errors=True)
        (folder / "start-once").write_text("--vote-from 1000000")
        program("testnet start node3")
        run = program.read("testnet/node3/run.json")

        def not_ready(path, _):
            if path != "/v1/status":
                return None
            status = fetch(run["http"] + path, token=program.token("testnet/node3"))
            status |= {"ready": False, "problems": [], "problem_details": [], "remedies": []}
            return 200, json.dumps(status).encode()

        def is_missed():
            return "validator_absent" in str(program.status("testnet/node0")["problem_details"])

        eventually("node0 misses its votes", is_missed)
        with proxy(run["http"], not_ready) as url:
            program.write("testnet/node3/run.json", run | {"http": url})
            doctor = program("doctor", 1)
        [failed] = [check for check in doctor["checks"] if not check["ok"]]
        self.assertEqual((failed["what"], kinds(doctor)), ("votes", ["wait"]))
        self.assertIn("node3", failed["found"])
