"""`testnet partition`, `link`, `heal`, `diverge` and `restart`, as a user runs them.

Delays and rates are only checked as lower bounds, which no slow machine can break.
"""

import re
import shutil
import time
from functools import partial

from harness.program import eventually, fetch, request, text_of
from harness.scene import Scene

VALIDATORS = ("node0", "node1", "node2", "node3")


class BreakableTestnet(Scene):
    @classmethod
    def prepare(cls):
        cls.started = cls.program.start_testnet()

    def setUp(self):
        self.addCleanup(self.program, "testnet heal")
        eventually("all validators are ready", lambda: all(self.status(name)["ready"] for name in VALIDATORS))

    def status(self, name):
        return self.program.status(f"testnet/{name}")

    def knows(self, name, sent):
        return request(f"{self.program.url(f'testnet/{name}')}/v1/transactions/{sent['id']}")[0] == 200

    def wait_until_committed(self, sent):
        for name in VALIDATORS:
            url = f"{self.program.url(f'testnet/{name}')}/v1/transactions/{sent['id']}?wait=5"
            eventually(f"{name} has committed it", lambda url=url: fetch(url)["status"] == "committed")
        self.assertTrue(self.program("verify roots")["agree"])

    def test_a_healthy_start_has_no_faults_and_no_remedies(self):
        self.assert_has(self.started, faults=[], remedies=[])
        self.assertEqual([node["ready"] for node in self.started["nodes"]], [True] * 4)

    def test_the_next_command_sees_the_effect_at_any_node(self):
        program = self.program

        def run_to_the_end(before, line):
            """On a very slow machine, the command may give up waiting, and says so."""
            program(f"testnet {before}")
            height = program("tx transfer alice carol 1 --node node0")["height"]
            done = program.execute(f"testnet {line}")
            return done.returncode == 0 and b"has not caught up" not in done.stderr and height

        for before, line in (
            ("link node3 --delay 300ms", "fund dave 5"),
            ("pause node3", "resume node3"),
            ("heal", "restart node3"),
        ):
            with self.subTest(line):
                height = eventually(f"`{line}` has waited for all nodes", partial(run_to_the_end, before, line))
                late = program("query account dave --node node3")
                self.assertGreaterEqual(late["height"], height)
                self.assertEqual(late["balance"], program("query account dave --node node0")["balance"])
                self.assert_has(self.status("node3"), ready=True)

    def test_an_even_split_stalls_the_chain_through_restarts_until_it_heals(self):
        program = self.program
        groups = [["node0", "node1"], ["node2", "node3"]]
        faults = program("testnet partition node0,node1 node2,node3")["faults"]
        self.assertEqual(faults, [{"kind": "partition", "groups": groups, "one_way": False}])
        sent = program("tx transfer alice bob 1 --node node0 --no-wait")
        self.assert_has(program("testnet restart node2"), name="node2", state="running")
        program("testnet down")
        program("testnet --detach")
        self.assert_fails("testnet add late", 1, "partitioned")

        eventually("node1 has the payment", lambda: self.knows("node1", sent))
        eventually("the nodes report the stall", lambda: all(self.status(name)["problems"] for name in VALIDATORS))
        self.assertFalse(self.knows("node2", sent) or self.knows("node3", sent))
        status = program("testnet status")
        self.assertEqual([node["peers"] for node in status["nodes"]], [1, 1, 1, 1, 0])
        self.assertEqual(status["faults"], faults)
        self.assertIn("FAULT  partition: node0, node1 | node2, node3", text_of(program, "testnet status"))
        self.assertEqual([remedy["kind"] for remedy in self.status("node0")["remedies"]], ["heal"])
        [remedy] = status["remedies"]
        self.assertEqual(program(remedy["command"].removeprefix("tintype ")), {"faults": []})
        self.wait_until_committed(sent)
        eventually("the added node syncs", lambda: self.status("late")["ready"])
        program("testnet stop late")
        shutil.rmtree(program.folder / "testnet/late")
        program.assert_no_damage()

    def test_commands_use_the_group_that_continues(self):
        self.program("testnet partition node0")
        paid = self.program("tx transfer alice bob 2")
        self.assertLess(self.status("node0")["height"], paid["height"])
        self.assertGreaterEqual(self.program("query account bob")["height"], paid["height"])

    def test_a_one_way_partition_loses_only_the_first_groups_messages(self):
        self.program("testnet partition node3 --one-way")
        lost = self.program("tx transfer carol bob 3 --node node3 --no-wait")
        paid = self.program("tx transfer alice bob 3 --node node0")
        eventually("node3 hears of the other payment", lambda: self.knows("node3", paid))
        self.program.reach("testnet/node0", paid["height"] + 2)
        self.assertFalse(any(self.knows(name, lost) for name in VALIDATORS[:3]))
        self.program("testnet heal")
        self.wait_until_committed(lost)

    def test_slow_links_hold_back_what_a_node_sends(self):
        def seconds_for(line):
            begun = time.monotonic()
            self.program(f"{line} --node node3")
            return time.monotonic() - begun

        self.program("testnet link node3 --delay 400ms")
        self.assertGreater(seconds_for("tx space create slow"), 2 * 0.4)
        self.program("testnet link node3 --rate 400kbit")
        [fault] = self.program("testnet link node3 --delay 0")["faults"]
        self.assertEqual(fault, {"kind": "link", "nodes": ["node3"], "delay_ms": 0, "rate_bits_per_second": 400_000})
        self.assertGreater(seconds_for(f"tx put slow key {'x' * 50_000}"), 50_000 * 8 / 400_000)

    def test_a_diverged_node_is_found_and_the_printed_remedy_repairs_it(self):
        program = self.program
        changed = program("testnet diverge node2")
        self.assertNotIn(b"1 more validator may fail", program.execute("doctor").stdout)
        self.assertEqual(changed["account"], program("keys show alice")["address"])
        roots = program("verify roots", 4)
        self.assert_has(roots, agree=False, height=changed["height"])
        self.assertEqual([node["name"] for node in roots["nodes"] if node["diverged"]], ["node2"])
        differences = program("diff node0 node2", 4)
        self.assertEqual([entry["kind"] for entry in differences["entries"]], ["account"])
        for answer in (roots, differences):
            self.assertIn("`tintype testnet restart node2`", answer["error"]["help"])
        self.assert_fails("testnet diverge node2", 1, "cannot_diverge")
        self.assert_fails("testnet diverge node1", 1, "cannot_diverge")

        paid = program("tx transfer alice bob 4")
        status = program("testnet status")
        self.assertFalse(status["agreement"]["agree"])
        self.assertEqual(status["faults"], [{"kind": "diverged", "node": "node2", "account": changed["account"]}])
        self.assertNotIn("inspect", [remedy["kind"] for remedy in status["remedies"]])
        self.assertIn("has diverged", status["nodes"][2]["problems"][0])
        doctor = program("doctor", 1)
        self.assertEqual([check["what"] for check in doctor["checks"] if not check["ok"]], ["node2: state root"])
        for judged in (roots["nodes"], status["nodes"], doctor["checks"]):
            results = [one["verdict"]["result"] for one in judged if "verdict" in one]
            self.assertEqual(results, ["agrees", "agrees", "differs", "agrees"])
        for command in ("status", "doctor"):
            text = program.execute(command).stdout.decode()
            self.assertEqual(re.findall(r"node\d", text)[0], "node2", text)
            self.assertEqual(re.findall(r"REMEDY  (\w+)", text), ["node2"], text)
        self.assertEqual([one["node"] for one in program("doctor --dir testnet/node0", 1)["remedies"]], ["node2"])
        advice = program("status node0", 4)["remedies"][0]
        self.assertIn("node2", program(advice["command"].removeprefix("tintype "), 4)["error"]["message"])
        self.assertNotIn("1 more validator may fail", text_of(program, "testnet status"))
        program("testnet stop node2")
        for options in ("", f"--height {paid['height']}"):
            [stopped] = program(f"verify roots {options}", 4)["left_out"]
            self.assert_has(stopped["verdict"], result="differs", evidence="attestation", height=changed["height"])
        doctor = program("doctor", 1)
        self.assertEqual([one["node"] for one in doctor["remedies"]], ["node2"])
        self.assertIn("node2", doctor["error"]["help"])
        program(status["remedies"][0]["command"].removeprefix("tintype "))
        self.wait_until_committed(paid)
        self.assertEqual(program("status --wait 60")["faults"], [])
        self.assertTrue(program("diff node0 node2")["equal"])
        program.assert_no_damage()

    def test_a_stalled_private_testnet_refuses_a_new_node(self):
        self.program.start_testnet("--private --validators 2 --dir private")
        self.addCleanup(self.program, "testnet down --dir private")
        self.program("testnet partition node0 --dir private")
        self.assert_fails("testnet add --dir private", 1, "partitioned")
        self.assertFalse((self.program.folder / "private/node2").exists())

    def test_slips_are_refused_and_change_nothing(self):
        for line in ("partition node0 node9", "link node9 --delay 1s", "diverge node9", "restart node9"):
            self.assert_fails(f"testnet {line}", 3, "not_found")
        for line in (
            "partition node0,node1 node1",
            "partition node0, node1",
            "partition node0,node1,node2,node3",
            "partition node0 node1 node2 --one-way",
            "link node3",
            "link node3 --delay 50",
            "link node3 --rate 5MB",
            "link --node node3 --delay 1s",
            "link node0 node1 node2 --delay 1s",
        ):
            self.assert_fails(f"testnet {line}", 2, "usage")
        self.assert_fails("testnet partition node0 --dir testnet/node0", 1, "not_a_testnet")
        self.assertEqual(self.program("testnet status")["faults"], [])

    def test_heal_removes_a_damaged_file_of_faults(self):
        (self.program.folder / "testnet/faults.json").write_text("[{")
        self.assertIn("tintype testnet heal", self.program("testnet status", 1)["error"]["help"])
        self.assertEqual(self.program("testnet heal"), {"faults": []})


class Diverged(Scene):
    """node2 diverges while the follower node4 is down. The testnet is not in the default folder."""

    @classmethod
    def prepare(cls):
        program = cls.program
        program.start_testnet("--followers 1 --snapshot-interval 5 --dir chosen")
        (program.folder / "desk").mkdir()
        program.write("desk/genesis.json", program.read("chosen/genesis.json"))
        program(f"remote add api {program.url('chosen/node4')} --dir desk")
        program("testnet stop node4 --dir chosen")
        cls.printed = text_of(program, "testnet diverge node2 --dir chosen")
        cls.height = int(re.search(r"halted at block (\d+)", cls.printed)[1])
        program("testnet start node4 --dir chosen")

    def test_commands_with_chosen_nodes_name_a_divergence_and_their_advice_works(self):
        program = self.program

        def advised(text, exit_code):
            return program(re.search(r"`tintype ([^`]+)`", text)[1], exit_code)

        roots = advised(self.printed, 4)
        self.assertEqual(advised(roots["error"]["help"], 4)["error"]["code"], "states_differ")

        self.assert_fails("verify roots --node node0 --dir chosen", 4, "roots_differ")
        eventually("node0 reports it", lambda: "another state root" in str(program.status("chosen/node0")["problems"]))
        healthy = program.execute("verify roots --no-strict --node node0,node1 --dir chosen")
        self.assertEqual(healthy.returncode, 0)
        self.assertIn(b"reports that validator node2", healthy.stderr)

        error = program("tx transfer alice bob 1 --timeout 2 --node node2 --dir chosen", 1)["error"]
        self.assertIn("node2 has diverged", error["message"])
        self.assertEqual({one["node"] for one in advised(error["help"], 4)["remedies"]}, {"node2"})

    def test_the_follower_that_has_missed_the_divergence_learns_of_it(self):
        def differing():
            others = self.program.run("verify roots --dir desk")[1].get("others", ())
            return [one for one in others if one["verdict"]["result"] == "differs"]

        [found] = eventually("the follower serves the attestation of node2", differing)
        self.assertEqual(found["name"], "node2")
        self.assert_has(found["verdict"], evidence="attestation", height=self.height)
