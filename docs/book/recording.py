"""Records the README's terminal animation from a real testnet. `just recording` runs this.

The commands run in a pseudo-terminal, and their output and duration are kept. Only the typing and the pauses for
reading are simulated. termtosvg turns the result, an asciicast, into an SVG that needs no scripts.
"""

import errno
import json
import os
import pty
import subprocess
import sys
import termios
import time
from concurrent.futures import ThreadPoolExecutor

from harness.program import ROOT, Program, binary, sandbox

OUTPUT = ROOT / "docs/plots/terminal.svg"
COLUMNS = 120
ROWS = 16
WORD_SECONDS = 0.15
COMMAND_PAUSE_SECONDS = 1.0
SCENE_PAUSE_SECONDS = 2.5
CLEAR = "\x1b[2J\x1b[H"
PROMPT = "\x1b[32m$\x1b[0m"

# Each scene fills one screen.
SCENES = {
    "Start four validators": ["testnet --detach"],
    "Make a payment": ["tx transfer alice bob 5"],
    "Cut off one validator. The other three still commit": ["testnet partition node3", "tx transfer bob alice 2"],
    "Reconnect it, and take a snapshot": ["testnet heal", "snapshot take"],
    "Sync a new node from the snapshot": ["testnet add --sync snapshot"],
    "Check that all five nodes have the same state": ["verify roots"],
}


def read_until_closed(terminal: int) -> str:
    output = b""
    with open(terminal, "rb", buffering=0) as stream:
        try:
            while data := stream.read(4096):
                output += data
        except OSError as error:
            # Linux reports the end of a pseudo-terminal as an error.
            if error.errno != errno.EIO:
                raise
    return output.decode()


def run_in_terminal(tintype: Program, command: str) -> str:
    reader, writer = pty.openpty()
    termios.tcsetwinsize(writer, (ROWS, COLUMNS))
    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(read_until_closed, reader)
        try:
            done = tintype.execute(command, stdin=subprocess.DEVNULL, stdout=writer, stderr=writer)
        finally:
            os.close(writer)
    output = reading.result()
    assert done.returncode == 0, f"`tintype {command}` failed:\n{output}"
    for path in (tintype.folder, tintype.binary):
        assert str(path) not in output, f"`tintype {command}` printed a local path:\n{output}"
    return output


def record(tintype: Program) -> list[tuple[str, float]]:
    """Returns each piece of text, with the seconds until the next one."""
    pieces = []
    for number, (caption, commands) in enumerate(SCENES.items(), start=1):
        pieces.append((f"{CLEAR}\x1b[34m# {number}/{len(SCENES)}  {caption}\x1b[0m\r\n", 0.0))
        for command in commands:
            pieces.append((f"\r\n{PROMPT}", WORD_SECONDS))
            for word in f"tintype {command}".split():
                pieces.append((f" \x1b[1m{word}\x1b[0m", WORD_SECONDS))
            started = time.monotonic()
            output = run_in_terminal(tintype, command)
            pieces.append(("\r\n", time.monotonic() - started))
            pieces.append((output, COMMAND_PAUSE_SECONDS))
        pieces.append(("", SCENE_PAUSE_SECONDS))
    return pieces


def asciicast(pieces: list[tuple[str, float]]) -> str:
    lines = [json.dumps({"version": 2, "width": COLUMNS, "height": ROWS})]
    elapsed_seconds = 0.0
    for text, seconds in pieces:
        lines.append(json.dumps([elapsed_seconds, "o", text]))
        elapsed_seconds += seconds
    return "\n".join(lines)


def main() -> None:
    with sandbox(binary()) as tintype:
        tintype.env["TERM"] = "xterm-256color"
        tintype.env.pop("NO_COLOR", None)
        cast = tintype.folder / "terminal.cast"
        cast.write_text(asciicast(record(tintype)))
        options = ["--template", "window_frame", "--loop-delay", str(round(SCENE_PAUSE_SECONDS * 1000))]
        subprocess.run([sys.executable, "-m", "termtosvg", "render", cast, OUTPUT, *options], check=True)


if __name__ == "__main__":
    main()
