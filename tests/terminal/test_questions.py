"""At a terminal, bare hex that nothing confirms is signed only after a yes."""

import os
import pty
import unittest

from harness.program import binary, sandbox

UNKNOWN = "12" * 32


def at_terminal(program, line, answer):
    """Returns the exit code, and whether the command asked."""
    ours, theirs = pty.openpty()
    with open(ours, "r+b", buffering=0) as terminal, open(theirs, "r+b", buffering=0) as device:
        terminal.write(answer.encode() + b"\n")
        done = program.execute(line, stdin=device, stderr=device)
        device.write(b"<end>")
        shown = b""
        while b"<end>" not in shown:
            shown += os.read(ours, 4096)
    return done.returncode, b"[y/N]" in shown


class Questions(unittest.TestCase):
    def test_only_unconfirmed_hex_is_asked_about(self):
        with sandbox(binary()) as program:
            program.start_testnet("--validators 1")
            key = program("keys add stranger --dir elsewhere")["public_key"]
            for line in (
                f"tx transfer alice {UNKNOWN} 5",
                f"tx transfer alice {UNKNOWN} 5 --sign-only --nonce 0 --last-valid 9",
                f"tx space create notes --writer {UNKNOWN}",
                f"tx validator add {key} --force",
                f"testnet fund {UNKNOWN} 5",
                f"genesis paris={key}",
            ):
                self.assertEqual(at_terminal(program, line, ""), (1, True), line)
            self.assertEqual(program("query account alice")["nonce"], 0)
            self.assertEqual(at_terminal(program, f"tx transfer alice {UNKNOWN} 5", "y"), (0, True))
            for line in (f"{UNKNOWN} 5", f"{'34' * 32} 5 --yes", f"{'56' * 32} 5 --json"):
                self.assertEqual(at_terminal(program, f"tx transfer alice {line}", "n"), (0, False), line)
            self.assertEqual(program(f"query account {UNKNOWN}")["balance"], 10)
