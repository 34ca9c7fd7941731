"""A node that is short of memory gives no wrong result, and requests that cost nothing cannot fill its memory.

`ledger/tests/memory.rs` lets each allocation fail in turn, which a limit on a process cannot.
"""

import json
import re
import resource
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from http.client import HTTPException
from pathlib import Path

from harness.program import binary, eventually, request, sandbox

MIB = 1 << 20
# A module with one page of memory, whose method `grow` has the body that follows.
HEAD = bytes.fromhex("0061736d01000000 010401600000 03020100 0503010001 071102 066d656d6f72790200 0467726f770000")


def sized(content):
    length = len(content)
    return bytes([length & 127 | 128, length >> 7 & 127 | 128, length >> 14]) + content


def module(instructions):
    return HEAD + b"\x0a" + sized(b"\x01" + sized(b"\x00" + instructions + b"\x0b"))


def nested_loops(depth):
    return module(b"\x03\x40" * depth + b"\x0b" * depth)


# Grows the memory by 31 pages, to its limit.
GROWER = module(bytes.fromhex("411f 4000 1a"))


class HostMemory(unittest.TestCase):
    def setUp(self):
        cleanup = ExitStack()
        self.addCleanup(cleanup.close)
        self.tintype = cleanup.enter_context(sandbox(binary()))
        self.tintype.start_testnet("--validators 1")
        self.pid = self.tintype.read("testnet/node0/run.json")["pid"]
        self.url = self.tintype.url("testnet/node0")

    def memory(self, name):
        return int(re.search(rf"{name}:\s*(\d+) kB", Path(f"/proc/{self.pid}/status").read_text())[1]) << 10

    @contextmanager
    def free_memory(self, amount):
        _, hard = before = resource.prlimit(self.pid, resource.RLIMIT_DATA)
        resource.prlimit(self.pid, resource.RLIMIT_DATA, (self.memory("VmData") + amount, hard))
        yield
        resource.prlimit(self.pid, resource.RLIMIT_DATA, before)

    def deployment(self, name, code):
        (self.tintype.folder / f"{name}.wasm").write_bytes(code)
        return f"program deploy {name} {name}.wasm --from alice"

    def dry_run(self, signed):
        status, text = request(f"{self.url}/v1/transactions?dry_run=true", signed["transaction"])
        return status, json.loads(text)

    def test_a_node_that_is_short_of_memory_answers_busy_and_lives_on(self):
        self.tintype(self.deployment("grower", GROWER))
        loops = self.tintype(self.deployment("loops", nested_loops(81_000)) + " --sign-only")
        query = f"{self.url}/v1/programs/grower/query/grow"
        with self.free_memory(12 * MIB):
            status, answer = self.dry_run(loops)
            self.assertEqual((status, answer["error"]["code"]), (503, "busy"))
            status, text = request(query)
            self.assertEqual((status, json.loads(text)["error"]["code"]), (503, "busy"))
        self.assertEqual(self.dry_run(loops)[1]["status"], "would_commit")
        self.assertEqual(request(query)[0], 200)
        self.assertEqual(self.tintype("program call grower grow --from bob")["status"], "committed")

    def test_a_call_in_a_block_succeeds_or_ends_the_node(self):
        self.tintype(self.deployment("grower", GROWER))
        call = self.tintype("program call grower grow --from bob --sign-only")
        lookup = f"{self.url}/v1/transactions/{call['id']}"

        def is_decided_or_ended():
            try:
                request(f"{self.url}/v1/transactions", call["transaction"])
                return json.loads(request(lookup)[1]).get("status") in ("committed", "failed")
            except (OSError, HTTPException):
                return True

        with suppress(ProcessLookupError), self.free_memory(MIB):
            eventually("the call is in a block, or the node has ended", is_decided_or_ended)
        self.tintype("testnet down")
        self.tintype("testnet up --detach")
        self.tintype.write("call.json", call)
        self.assertEqual(self.tintype.run("tx send call.json")[1].get("status"), "committed")

    def test_dry_runs_of_many_modules_leave_little_memory_behind(self):
        def sign(number):
            return self.tintype(self.deployment(f"loops{number}", nested_loops(81_000 + number)) + " --sign-only")

        signed = [sign(number) for number in range(24)]
        before = self.memory("VmRSS")
        # At once, so that many threads of the node take part.
        with ThreadPoolExecutor(12) as pool:
            verdicts = {answer["status"] for _, answer in pool.map(self.dry_run, signed)}
        self.assertEqual(verdicts, {"would_commit"})
        self.assertLess(self.memory("VmRSS") - before, 150 * MIB)


if __name__ == "__main__":
    unittest.main()
