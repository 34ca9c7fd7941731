"""The memory of a command grows neither with a wrong input file nor with the records that it prints."""

import csv
import io
import json
import re
import subprocess
import sys
import unittest
from collections.abc import Callable
from dataclasses import replace

from harness.program import Program, request
from harness.proxy import proxy
from harness.scene import Scene

# A process inherits the peak of its parent, so a small one must start it.
MEASURE = """
import resource, subprocess, sys
code = subprocess.call(sys.argv[1:])
peak = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss
print(peak if sys.platform == "darwin" else peak * 1024, file=sys.stderr)
sys.exit(code)
"""
# A text may have 8 MiB.
TEXT_BYTES = 9_000_000
# What a refusal may take besides two copies of the file, beyond the refusal of an empty one.
SLACK_BYTES = 8_000_000


def measured(program: Program, line: str) -> tuple[subprocess.CompletedProcess[bytes], int]:
    """Runs a command. Also returns the peak of its memory, in bytes."""
    done = replace(program, enter=lambda words: [sys.executable, "-c", MEASURE, *words]).execute(line)
    return done, int(done.stderr.split()[-1])


class WrongFiles(Scene):
    VERIFY = f"verify answer wrong.json --trust 1:{'11' * 32}"
    BATCH = f"tx batch wrong.json --from alice --sign-only --nonce 0 --last-valid 9 --chain-id {'11' * 32}"
    GENESIS = "verify answer wrong.json --genesis wrong.json"

    @classmethod
    def prepare(cls) -> None:
        cls.program("keys add alice")

    def assert_cheap_refusal(self, content: bytes, codes: dict[str, str], reason: str = "") -> None:
        file = self.program.folder / "wrong.json"
        for line, code in codes.items():
            with self.subTest(line, content=content[:40]):
                file.write_bytes(b"")
                _, base = measured(self.program, f"--json {line}")
                file.write_bytes(content)
                done, peak = measured(self.program, f"--json {line}")
                self.assertLess(peak - base, 2 * len(content) + SLACK_BYTES)
                self.assertLess(len(done.stdout), 2000)
                error = json.loads(done.stdout)["error"]
                self.assertEqual(error["code"], code, error)
                self.assertIn(reason, error["message"])

    def test_a_large_file_is_refused_before_it_is_parsed(self) -> None:
        codes = {self.VERIFY: "bad_answer", self.BATCH: "too_large"}
        # Each would take over 48 MiB as a tree.
        self.assert_cheap_refusal(b"[%s0]" % (b"0," * 800_000), codes, "too many values")
        operations = b'{"operations": [%s0]}' % (b'{"kind": "take_snapshot"},' * 80_000)
        self.assert_cheap_refusal(operations, codes, "too many values")
        details = b'{"transactions_detail": [%s0]}' % (b'{"":0},' * 80_000)
        self.assert_cheap_refusal(details, {self.VERIFY: "bad_answer"}, "too many values")

        text = b'"' + b"x" * TEXT_BYTES + b'"'
        self.assert_cheap_refusal(b"[{%s: 1}]" % text, codes, "more than 8 MiB")
        self.assert_cheap_refusal(b"{%s: 1}" % text, {self.GENESIS: "genesis_malformed"}, "more than 8 MiB")
        self.assert_cheap_refusal(b"{%s: 1}" % text, {self.BATCH: "usage"})
        self.assert_cheap_refusal(b"\xff" * TEXT_BYTES, {self.VERIFY: "usage"})

    def test_a_signed_transaction_needs_no_tree(self) -> None:
        self.assert_cheap_refusal(b"[%s0]" % (b'{"":0},' * 200_000), {"tx send wrong.json": "usage"})

    def test_an_error_quotes_only_the_start_and_the_end_of_a_long_text(self) -> None:
        text = b'"' + b"x y " * 250_000 + b'"'
        self.assert_cheap_refusal(b'[{"kind": "memo", %s: 1}]' % text, {self.BATCH: "usage"})
        self.assert_cheap_refusal(b"{%s: 1}" % text, {self.GENESIS: "genesis_malformed"})
        self.assert_cheap_refusal(b'{"trust_path": %s}' % text, {self.VERIFY: "bad_answer"})
        (self.program.folder / "wrong.json").write_bytes(b'[{"kind": "transfer", "amount": 1, "to": %s}]' % text)
        done = self.program.execute(self.BATCH)
        self.assertIn(b"operation 1, field `to`", done.stderr)
        self.assertLess(len(done.stderr), 6000)


class DenseFiles(Scene):
    def test_a_batch_and_a_proof_with_very_many_values_are_accepted(self) -> None:
        program = self.program
        program.start_testnet("--validators 1")
        call = {"kind": "call", "program": "missing", "method": "m", "arguments": [{}] * 21_000}
        (program.folder / "dense.json").write_text(json.dumps([call] * 4, separators=(",", ":")))
        sign = "tx batch dense.json --from alice --sign-only --last-valid 9999 --nonce"
        signed = [program(f"{sign} {nonce}")["transaction"] for nonce in range(2)]
        url = program.url("testnet/node0")
        answers = json.loads(request(f"{url}/v1/transactions?wait=30", signed)[1])
        for height in {answer["height"] for answer in answers}:
            program.write("block.json", program(f"query block {height} --proof"))
            self.assert_has(program("verify answer block.json"), verified=True)


class WholeSpaces(Scene):
    RECORDS = 8000
    ALL = "query space generated --all --dir net"

    @classmethod
    def prepare(cls) -> None:
        cls.program.start_testnet(f"--validators 1 --entries {cls.RECORDS} --dir net")

    def test_all_records_take_little_more_memory_than_one(self) -> None:
        _, base = measured(self.program, f"{self.ALL} --limit 1")
        parsers: dict[str, Callable[[str], list[str]]] = {
            "": lambda text: [line.split()[0] for line in text.split("WRITTEN-AT\n")[1].splitlines()],
            "--json": lambda text: [record["key_hex"] for record in json.loads(text)["records"]],
            "--csv": lambda text: [row["key_hex"] for row in csv.DictReader(io.StringIO(text))],
        }
        for form, parse in parsers.items():
            with self.subTest(form):
                done, peak = measured(self.program, f"{self.ALL} {form}")
                keys = parse(done.stdout.decode())
                self.assertEqual((done.returncode, len(set(keys))), (0, self.RECORDS))
                self.assertTrue(keys == sorted(set(keys)))
                self.assertLess(peak - base, 5_000_000)

    def test_a_false_page_leaves_no_records_behind(self) -> None:
        node = self.program.url("net/node0")

        def change_later_pages(path: str, _: bytes | None) -> tuple[int, bytes] | None:
            if not re.search("after=|from_key=", path):
                return None
            page = json.loads(request(node + path)[1])
            page["records"][-1]["version"] += 1
            return 200, json.dumps(page).encode()

        with proxy(node, change_later_pages) as url:
            for line in (self.ALL, self.ALL.replace("--all", "--limit 1500")):
                for form in ("", "--csv"):
                    done = self.program.execute(f"{line} --node {url} {form}")
                    self.assertEqual((done.returncode, len(done.stdout)), (4, 0), done.stderr)
                self.assertEqual(list(self.program(f"{line} --node {url}", 4)), ["error"])

    def test_a_temporary_file_that_cannot_grow_leaves_no_records_behind(self) -> None:
        limited = ["sh", "-c", 'trap "" XFSZ; ulimit -f 100; exec "$@"', "sh"]
        done = replace(self.program, enter=lambda words: [*limited, *words]).execute(f"{self.ALL} --csv")
        self.assertEqual((done.returncode, len(done.stdout)), (1, 0), done.stderr)
        self.assertIn(b"TMPDIR", done.stderr)


if __name__ == "__main__":
    unittest.main()
