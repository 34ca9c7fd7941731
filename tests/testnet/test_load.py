"""`testnet load` holds, whatever nodes outside the testnet still have."""

import unittest
from itertools import islice
from typing import Any

from harness.program import HTTP, TIMEOUT_SECONDS, Program, binary, eventually, request, sandbox, stop

START_BALANCE = 1_000_000


class OutsideNodes(unittest.TestCase):
    def join(self, name: str, through: str = "testnet/node0") -> Any:
        """Starts a full node in a folder of its own."""
        program, port = self.program, self.program.reserve_ports()
        peer = program.read(f"{through}/run.json")["p2p"]
        addresses = f"--peer {peer} --listen 127.0.0.1:{port} --http 127.0.0.1:{port + 1}"
        program(f"init --dir {name} --genesis testnet/genesis.json {addresses}")
        return program.start_node(name)

    def height(self, node: str) -> int:
        return int(self.program.status(node)["height"])

    def assert_refuses_reads(self, node: str) -> None:
        program = self.program
        status = program.status(node)
        self.assertEqual((status["ready"], status["alarm"], len(status["problems"])), (False, None, 1), status)
        for path in ("accounts", "blocks/latest", "light/latest", "events"):
            code, text = request(f"{program.url(node)}/v1/{path}")
            self.assertEqual(code, 503, text)
            self.assertIn("the chain went back", text)
        self.assertIn(
            "the chain went back", program(f"query account bob --node {program.url(node)}", 5)["error"]["message"]
        )

    def wait_until_it_knows(self, node: str) -> None:
        eventually(f"{node} knows", lambda: "the chain went back" in str(self.program.status(node)["problems"]))

    def test_the_load_holds_and_the_abandoned_branch_is_not_served(self) -> None:
        program: Program
        with sandbox(binary()) as program:
            self.program = program
            program.start_testnet()
            # The others wait a moment for it at their start, and hear the outside node first.
            program("testnet stop node3")
            saved = program("testnet save before")
            self.join("connected")
            address = program.read("connected/run.json")["p2p"]
            program.configure("testnet/node0", "peers = [", f'peers = ["{address}", ')
            stopped = self.join("stopped")
            paid = program("tx transfer alice bob 7")
            for node in ("connected", "stopped"):
                program.reach(node, max(paid["height"], saved["height"] + 3))
            abandoned = self.height("stopped")
            stop(stopped)
            stream = HTTP.open(f"{program.url('connected')}/v1/events?account={'11' * 32}", timeout=TIMEOUT_SECONDS)

            program("testnet load before")
            self.assertEqual(program("query account bob")["balance"], START_BALANCE)
            program("testnet start node3")
            self.wait_until_it_knows("connected")
            self.assert_refuses_reads("connected")
            # An open stream ends, so that its follower asks another node. Comments come every 15 s.
            with stream:
                comments = (line for line in stream if line.startswith(b":"))
                self.assertLess(len(list(islice(comments, 10))), 10)
            while program("tx transfer carol dave 1")["height"] < abandoned + 3:
                pass
            stopped = program.start_node("stopped")
            self.wait_until_it_knows("stopped")
            self.assert_refuses_reads("stopped")

            # A new outside node follows, and its users' payments count.
            new = self.join("new")
            program.reach("new", abandoned)
            program(f"tx transfer dave carol 1 --node {program.url('new')}")
            program("testnet add")
            self.assertEqual(program("query account bob --node node4")["balance"], START_BALANCE)
            program("status --wait 60")
            self.assertEqual(list(program.folder.glob("testnet/*/evidence/*")), [])

            program("testnet down")
            stop(new)
            stop(stopped)
            self.assertIn("the chain went back", str(program("doctor --dir stopped", 1)["checks"]))
            program.start_node("stopped")
            self.assert_refuses_reads("stopped")

            # A new node that meets only this one takes none of its blocks.
            self.join("misled", "stopped")
            eventually("it has a peer", lambda: "connected" in (program.folder / "misled/node.log").read_text())
            program("status --dir misled --wait 3", 1)
            self.assertEqual(self.height("misled"), 0)

    def test_a_node_that_was_added_later_may_vote_at_once(self) -> None:
        with sandbox(binary()) as program:
            program.start_testnet("--validators 1")
            program("testnet save before")
            program("testnet add later")
            key = program.status("testnet/later")["public_key"]
            program("testnet load before")
            program(f"tx validator add {key} --power 9 --new-address")
            program("tx transfer alice bob 7")
            self.assertNotIn("write-ahead log is missing", (program.folder / "testnet/later/node.log").read_text())

    def test_no_node_keeps_trusting_an_abandoned_block(self):
        def add_trusting_node(name):
            height = program("snapshot take")["height"]
            block_hash = program(f"query block {height} --node node0")["hash"]
            program(f"testnet add {name} --trust {height}:{block_hash}")
            return block_hash

        with sandbox(binary()) as program:
            program.start_testnet("--validators 1")
            kept = add_trusting_node("earlier")
            program("testnet save before")
            abandoned = add_trusting_node("later")
            loaded = program.execute("testnet load before", check=True)
            self.assertIn(b"removed sync.trust from later", loaded.stderr)
            self.assertIn(kept, (program.folder / "testnet/earlier/tintype.toml").read_text())
            self.assertNotIn(abandoned, (program.folder / "testnet/later/tintype.toml").read_text())
            program.reach("testnet/later", program("tx transfer alice bob 7")["height"])

    def test_a_private_testnet_admits_a_validator_that_was_added_after_the_save(self) -> None:
        with sandbox(binary()) as program:
            program.start_testnet("--private --validators 1")
            program("testnet save before")
            program("testnet add later --validator")
            program("testnet load before")
            status = program.status("testnet/later")
            self.assertEqual((status["ready"], status["validator"]), (True, False), status)
            self.assertEqual(program("query members")["members"], [status["public_key"]])

    def test_a_node_that_was_added_while_the_testnet_was_open_is_admitted_to_the_private_copy(self) -> None:
        with sandbox(binary()) as program:
            program.start_testnet("--private --validators 1")
            program("testnet save private")
            program("tx network open --force")
            program("testnet add later")
            program("testnet load private")
            status = program.status("testnet/later")
            self.assertTrue(status["ready"], status)
            self.assertEqual(program("query members")["members"], [status["public_key"]])

    def test_save_and_load_work_without_a_quorum(self) -> None:
        with sandbox(binary()) as program:
            program.start_testnet("--validators 2")
            program("testnet stop node1")
            saved = program("testnet save stalled")
            self.assertEqual(program("testnet load stalled")["root"], saved["root"])
            program("testnet start node1")
            self.assertGreater(program("tx transfer alice bob 7")["height"], saved["height"])

    def test_it_knows_although_the_validators_have_changed_on_its_branch(self) -> None:
        with sandbox(binary()) as self.program:
            program = self.program
            program.start_testnet("--validators 1")
            program("testnet save before")
            self.join("outside")
            program("testnet add --validator")
            program("testnet add --validator")
            program.reach("outside", self.height("testnet/node0") + 3)
            program("testnet load before")
            self.wait_until_it_knows("outside")
            self.assert_refuses_reads("outside")
