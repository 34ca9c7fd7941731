"""`testnet --sentries` keeps each validator behind its sentry, whatever else happens to the testnet."""

import re
import shutil
import socket
import tomllib
import unittest

from harness.program import binary, eventually, sandbox


class TestnetWithSentries(unittest.TestCase):
    def setUp(self):
        self.program = self.enterContext(sandbox(binary()))

    def config(self, name, folder="testnet"):
        return tomllib.loads((self.program.folder / folder / name / "tintype.toml").read_text())

    def assert_layout(self, validators, followers=(), folder="testnet"):
        program, sentries = self.program, {f"{name}-sentry" for name in validators}
        expected = {name: {f"{name}-sentry"} for name in validators} | dict.fromkeys(followers, sentries)
        expected |= {f"{name}-sentry": {name, *followers, *sentries} - {f"{name}-sentry"} for name in validators}
        nodes = program(f"status --wait 60 --dir {folder}")["nodes"]
        self.assertEqual({node["name"]: node["validator"] for node in nodes}, {n: n in validators for n in expected})
        names = {program.status(f"{folder}/{name}")["public_key"]: name for name in expected}

        def peers(name):
            return {names[one["public_key"]] for one in program.get(f"{folder}/{name}", "v1/peers")["peers"]}

        eventually("all links are up", lambda: all(peers(name) >= expected[name] for name in expected))
        self.assertEqual({name: peers(name) for name in expected}, expected)
        for name in (*validators, *sentries):
            self.assertIs(self.config(name, folder)["p2p"]["discovery"], False)
            self.assertNotIn("backfill", self.config(name, folder)["sync"])

    def start_two_validators(self, options):
        """The chain continues without node1."""
        self.program.start_testnet(f"--sentries --validators 2 {options}")
        self.program("tx validator add node0 --power 9")

    def test_a_private_testnet_keeps_its_layout_and_passes_it_to_a_fork_and_a_restore(self):
        program, validators = self.program, ["node0"]
        program.start_testnet("--sentries --private --validators 1 --followers 1 --keep-blocks 5000")
        self.assert_layout(validators, ["node1"])
        program("testnet save before")
        program("testnet add api")
        self.assertNotIn(b"outside", program.execute("testnet load before").stderr)
        self.assert_layout(validators, ["node1", "api"])
        self.assertEqual(program("testnet add --validator")["name"], "node2")
        self.assertEqual(self.config("node2-sentry")["ledger"], {"keep_blocks": 5000})
        # Followers learn of a new sentry at their next start.
        program("testnet down")
        for name in ("node0", "node0-sentry", "api"):
            (program.folder / "testnet" / name / "tintype.toml").unlink()
        program.start_testnet("--sentries")
        self.assert_layout([*validators, "node2"], ["node1", "api"])
        program("doctor")
        program("snapshot take")
        program("snapshot export latest archive")
        program("testnet down")
        for folder, line in (("fork", "testnet --detach --fork archive"), ("restored", "restore archive")):
            program(f"{line} --sentries --validators 1 --dir {folder} --base-port {program.reserve_ports()}")
            self.assert_layout(validators, folder=folder)
            self.assertTrue(program(f"query members --dir {folder}")["private"])
            program(f"testnet down --dir {folder}")

    def test_faults_and_repairs_go_through_the_sentries(self):
        program, validators = self.program, ["node0", "node1"]
        self.start_two_validators("--followers 1")
        [fault] = program("testnet partition node0,node2 node1")["faults"]
        self.assertEqual(fault["groups"][1], ["node1", "node1-sentry"])
        program("tx transfer alice bob 1")
        program("testnet partition node1-sentry")
        self.assertEqual(program("testnet resync node1", 1)["error"]["code"], "partitioned")
        program("testnet heal")
        [fault] = program("testnet link node0 node1 --delay 1ms")["faults"]
        self.assertEqual(fault["nodes"], ["node0-sentry", "node1-sentry"])
        program("testnet heal")

        program("testnet stop node1-sentry")
        advice = program("testnet resync node1", 1)["error"]["help"]
        with socket.create_server(("127.0.0.1", int(self.config("node1-sentry")["http"]["address"].split(":")[1]))):
            moved = program.execute(re.search("`tintype (.*)`", advice)[1]).stderr.decode()
        program(re.search("node2 still dials .* `tintype (.*)`", moved)[1])
        program("testnet resync node1")
        self.assert_layout(validators, ["node2"])

        program("snapshot take")
        program("testnet stop node0-sentry")
        shutil.rmtree(program.folder / "testnet/node0-sentry")
        program("testnet add node0-sentry --sync snapshot")
        eventually("it has the old blocks", lambda: program.status("testnet/node0-sentry")["earliest_block"] == 1)
        self.assert_layout(validators, ["node2"])
        program("bench --seconds 1 --rate 20")

    def test_changes_are_judged_by_what_all_nodes_see(self):
        program = self.program
        self.start_two_validators("--protocol 10")
        self.assertTrue(all(one["supports"] for one in program("query upgrade")["validators"]))
        program("testnet stop node1-sentry")
        self.assertEqual(program("tx validator remove node0 --dry-run", 3)["error"]["code"], "no_quorum")
        program("testnet stop node1")
        error = program("tx upgrade --timeout 1", 3)["error"]
        self.assertNotIn("newer binary", error["help"])
        program("testnet start node1-sentry")
        program(re.search("`tintype (.*?)`", error["help"])[1])
        advice = program("tx upgrade --node node0 --timeout 1", 3)["error"]["help"]
        program(f"tx upgrade --node node0 --dry-run {re.search('add `(.*?)`', advice)[1]}")
        self.assertEqual(program("tx upgrade")["status"], "committed")

    def test_a_mesh_stays_one_whatever_its_nodes_are_called(self):
        program = self.program
        program.start_testnet("--validators 2")
        program("testnet add node0-sentry")
        program("testnet down")
        error = program("testnet --detach --sentries", 1)["error"]
        self.assertEqual(error["code"], "other_testnet")
        self.assertIn("has no sentries", error["message"])
        program("testnet --detach")
        self.assertEqual([len(self.config(name)["p2p"]["peers"]) for name in ("node0", "node0-sentry")], [2, 2])
