"""`status` and `doctor` fail while an operator is needed, in the same words, and no longer."""

import os
import shutil
import time
import unittest
from contextlib import ExitStack
from dataclasses import replace

from harness.fixtures import set_clock
from harness.program import Program, binary, eventually, fetch, request, sandbox

NODES = ["node0", "node1", "node2", "node3"]


class Health(unittest.TestCase):
    program: Program

    @classmethod
    def setUpClass(cls) -> None:
        cleanup = ExitStack()
        cls.addClassCleanup(cleanup.close)
        cls.program = cleanup.enter_context(sandbox(binary()))
        cls.program.start_testnet()

    def setUp(self) -> None:
        self.assert_healthy()

    def assert_healthy(self) -> None:
        eventually("both pass", lambda: self.program.run("status")[0] == self.program.run("doctor")[0] == 0)

    def assert_reported(self, node: str, words: str, metric: str) -> None:
        def problems() -> list[str]:
            return [problem for problem in self.program.status(f"testnet/{node}")["problems"] if words in problem]

        [problem] = eventually(f"{node} reports: {words}", problems)
        for line, exit_code in (("status", 1), ("testnet status", 0)):
            self.assertIn(problem, self.program(line, exit_code)["nodes"][NODES.index(node)]["problems"])
        self.assertIn(problem, [check["found"] for check in self.program("doctor", 1)["checks"] if not check["ok"]])
        self.assertIn(f"\ntintype_{metric} 1\n", request(f"{self.program.url(f'testnet/{node}')}/metrics")[1])

    def assert_doctor_finds(self, words: str, folder: str) -> None:
        checks = self.program(f"doctor --dir {folder}", 1)["checks"]
        self.assertIn(words, str([check["found"] for check in checks if not check["ok"]]))

    def shifted(self, seconds: int) -> Program:
        program = replace(self.program, env=dict(self.program.env))
        set_clock(program, int(time.time()) + seconds)
        return program

    def test_a_wrong_clock_of_a_validator(self) -> None:
        for seconds, side in ((300, "ahead of"), (-300, "behind")):
            self.program("testnet stop node3")
            self.shifted(seconds)("testnet start node3")
            self.assert_reported("node3", f"this node's clock is about 5 min {side} the validators'", "clocks_wrong")
            self.assert_reported("node0", f"the clock of validator node3 is about 5 min {side}", "clocks_wrong")
        self.program("testnet stop node3")
        self.program("testnet start node3")
        self.assert_healthy()

    def test_a_wrong_clock_of_the_machine_that_asks(self) -> None:
        for line in ("status", "doctor"):
            self.assertIn("its clock is about 5 min behind", str(self.shifted(300)(line, 1)))

    def test_a_clock_that_was_set_back_under_the_only_validator(self) -> None:
        self.program.start_testnet("--dir alone --validators 1")
        self.program("testnet down --dir alone")
        late, words = self.shifted(-300), "this node's clock is about 5 min behind the time of its last block"
        self.assertIn(words, str(late("doctor --dir alone", 1)))
        late("testnet --dir alone --detach")
        self.assertIn(words, str(late("status --dir alone", 1)))
        self.program("testnet down --dir alone")
        self.program("doctor --dir alone")

    def test_evidence_against_another_validator(self) -> None:
        validators = fetch(f"{self.program.url('testnet/node0')}/v1/validators")["validators"]
        key = self.program.status("testnet/node3")["public_key"]
        [address] = [validator["address"] for validator in validators if validator["public_key"] == key]
        folder = self.program.folder / "testnet/node1/evidence"
        words = "the key of validator node3 signed two conflicting messages at height 16"
        self.program("testnet stop node1")
        folder.mkdir()
        for height in range(1, 17):
            (folder / f"{height:020}-{address}.json").write_text("{}")
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        try:
            self.assert_doctor_finds(words, "testnet/node1")
        finally:
            self.program("testnet start node1")
        self.assert_reported("node1", words, "double_signers")
        folder.rename(self.program.folder / "handled")
        self.assert_healthy()

    def test_the_genesis_of_another_chain(self) -> None:
        program, file = self.program, self.program.folder / "testnet/node2/genesis.json"
        right = file.read_text()
        program.write("other.json", program.read("testnet/genesis.json") | {"chain_name": "other"})
        os.replace(program.folder / "other.json", file)
        try:
            self.assert_reported("node2", "its genesis.json defines chain", "jobs_failing")
            program("testnet stop node2")
            self.assert_doctor_finds("but the node's blocks belong to chain", "testnet/node2")
        finally:
            file.write_text(right)
            program.run("testnet start node2")
        self.assert_healthy()

    def test_a_damaged_write_ahead_log(self) -> None:
        program = self.program
        program.start_testnet("--dir damaged --validators 1")
        program("testnet down --dir damaged")
        log = max((program.folder / "damaged/node0/wal").iterdir(), key=lambda file: file.stat().st_size)
        log.write_bytes(log.read_bytes()[:100])
        self.assert_doctor_finds("damaged/node0/wal", "damaged")
