"""Runs the `sh` blocks of a page of the manual, as a reader pastes them into a shell."""

import os
import re
import shlex
import subprocess
import tempfile
from dataclasses import replace
from pathlib import Path

from harness.program import ROOT, sandbox

# A block that begins with ```sh exit=N must end with this exit code.
BLOCK = re.compile(r"^```sh(?: exit=(\d+))?\n(.*?)^```", re.MULTILINE | re.DOTALL)
PAGE_SECONDS_MAX = 300
# The script prints this line after each block.
BLOCK_END = "--- end of block ---"
# These replace the slow commands. `tintype` prints its arguments, and the files that they name.
STUBS = """
tintype() { for word in "$@"; do printf '<%s>' "$word"; if [ -f "$word" ]; then cat "$word"; fi; done; echo; }
sleep() { :; }
mktemp() { command mktemp "$@" XXXXXX; }
"""


def pasted_blocks(text: str) -> list[re.Match[str]]:
    """Blocks that begin with `cargo` are left to the other steps of the gate."""
    return [match for match in BLOCK.finditer(text) if not match[2].startswith("cargo ")]


def script_of(page: str) -> str:
    text = (ROOT / page).read_text()
    blocks = [match.groups() for match in pasted_blocks(text)]
    comments = [block for _, block in BLOCK.findall(text) if re.search(r"(^|\s)#", block)]
    assert not comments, f"{page}: an interactive zsh takes a comment for arguments: {comments}"
    script = "".join(
        (f"code=0\n{{\n{block}}} || code=$?\ntest $code = {wanted}\n" if wanted else block) + f"echo '{BLOCK_END}'\n"
        for wanted, block in blocks
    )
    assert script, f"{page} has no commands"
    return script


def paste(binary: Path, shell: str, page: str, testnet_options: str = "") -> str:
    """Returns the output. Fails if a command fails. The options are added to `testnet --detach`."""
    script = script_of(page).replace("tintype testnet --detach", f"tintype testnet --detach {testnet_options}".strip())
    with sandbox(binary) as program:
        folder = program.folder
        (folder / "bin").mkdir()
        (folder / "bin/tintype").symlink_to(program.binary)
        # The sandbox stops only the testnets in it. TMPDIR stays, because the lock for choosing ports is there.
        mktemp = f'mktemp() {{ command mktemp "$@" {shlex.quote(str(folder))}/XXXXXX; }}\n'
        (folder / "script").write_text(mktemp + script)
        env = program.env | {"PATH": f"{folder}/bin:{os.environ['PATH']}"}
        reader = replace(program, binary=Path(shell), env=env, timeout_seconds=PAGE_SECONDS_MAX)
        with (folder / "log").open("w") as log:
            done = reader.execute("-eux -o pipefail script", input=b"", stdout=log, stderr=log)
        last_lines = "\n".join((folder / "log").read_text().splitlines()[-40:])
        assert done.returncode == 0, f"a command of {page} failed in {shell}:\n{last_lines}"
        return (folder / "log").read_text()


def rehearse(shell: str, page: str) -> str:
    """Returns what the shell passes to `tintype`, without running it. Fails if another command fails."""
    script = STUBS + "".join(block[2] for block in pasted_blocks((ROOT / page).read_text()))
    with tempfile.TemporaryDirectory() as folder:
        words = [shell, "-eu", "-o", "pipefail", "-c", script]
        return subprocess.check_output(words, cwd=folder, stdin=subprocess.DEVNULL, text=True, timeout=PAGE_SECONDS_MAX)
