"""At a terminal, a yes confirms what cannot be undone, but no digit of an address."""

import os
import pty
import unittest

from harness.program import BURNER, binary, sandbox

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
    def test_giving_up_a_program_is_asked_about_and_unknown_hex_is_not(self):
        with sandbox(binary()) as program:
            program.start_testnet("--validators 1")
            self.assertEqual(at_terminal(program, f"tx transfer alice {UNKNOWN} 5", "y"), (2, False))
            self.assertEqual(at_terminal(program, f"tx transfer alice {UNKNOWN} 5 --new-address", "n"), (0, False))
            self.assertEqual(program(f"query account {UNKNOWN}")["balance"], 5)
            (program.folder / "burner.wasm").write_bytes(BURNER)
            program("program deploy burner burner.wasm")
            self.assertEqual(at_terminal(program, "program renounce burner", ""), (1, True))
            self.assertEqual(at_terminal(program, "program renounce burner", "y"), (0, True))
