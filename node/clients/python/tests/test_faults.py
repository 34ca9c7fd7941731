"""The README's test of a partition passes, and a status lists the faults of a testnet."""

import os
import re
import subprocess
import sys
import unittest

from harness.program import TIMEOUT_SECONDS, binary, sandbox

from tintype import Fault, Status
from tintype.codec import from_json

from .testnet import PACKAGE

# On its default ports, the testnet could take those of another test's stopped node.
WRAPPER = """#!/bin/sh
[ "$2" != --detach ] || set -- "$@" --base-port "$BASE_PORT"
exec "$BINARY" "$@"
"""


class Faults(unittest.TestCase):
    def test_the_readme_pays_once_across_a_partition(self):
        blocks = re.findall(r"```python\n(.*?)```", (PACKAGE / "README.md").read_text(), re.DOTALL)
        (block,) = (block for block in blocks if "import unittest" in block)
        with sandbox(binary()) as program:
            folder = program.folder
            (folder / "test_partition.py").write_text(block)
            (folder / "tintype").write_text(WRAPPER)
            (folder / "tintype").chmod(0o755)
            env = program.env | {
                "PATH": f"{folder}{os.pathsep}{os.environ['PATH']}",
                "PYTHONPATH": str(PACKAGE),
                "TMPDIR": str(folder),
                "BINARY": str(program.binary),
                "BASE_PORT": str(program.reserve_ports()),
            }
            words = [sys.executable, "-m", "unittest"]
            done = subprocess.run(words, cwd=folder, env=env, capture_output=True, text=True, timeout=TIMEOUT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("Ran 1 test", done.stderr)

    def test_a_status_has_faults_of_any_kind_or_none(self):
        status = {"name": "a", "version": "1", "chain_id": "ab" * 32, "chain_name": "c", "height": 1, "ready": True}
        self.assertIsNone(from_json(Status, status).faults)
        status["faults"] = [
            {"kind": "partition", "groups": [["a", "b"]], "one_way": True},
            {"kind": "link", "nodes": ["a"], "delay_ms": 50, "rate_bits_per_second": None},
            {"kind": "diverged", "node": "a", "account": "cd" * 32},
            {"kind": "loss", "percent": 5},
        ]
        expected = (
            Fault("partition", groups=(("a", "b"),), one_way=True),
            Fault("link", nodes=("a",), delay_ms=50),
            Fault("diverged", node="a", account="cd" * 32),
            Fault("loss"),
        )
        self.assertEqual(from_json(Status, status).faults, expected)
