"""The `sh` blocks of the README, the tour and the page on books work as a reader pastes them."""

import os
import re
import shlex
import shutil
import unittest
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from harness.program import ROOT, binary, sandbox

PAGES = ("README.md", "docs/tour.md", "docs/books.md")
SHELLS = ("bash", "zsh")
# A block that begins with ```sh exit=N must end with this exit code.
BLOCK = re.compile(r"^```sh(?: exit=(\d+))?\n(.*?)^```", re.MULTILINE | re.DOTALL)
PAGE_SECONDS_MAX = 300
# What the text of a page says that its commands print.
RESULTS = {"docs/tour.md": ("the chain is stalled", "has diverged", "1 from node3", "balance     1,000,007")}


def script_of(page):
    """Blocks that begin with `cargo` are left to the other steps of the gate."""
    blocks = BLOCK.findall((ROOT / page).read_text())
    comments = [block for _, block in blocks if re.search(r"(^|\s)#", block)]
    assert not comments, f"{page}: an interactive zsh takes a comment for arguments: {comments}"
    script = "".join(
        f"code=0\n{{\n{block}}} || code=$?\ntest $code = {wanted}\n" if wanted else block
        for wanted, block in blocks
        if not block.startswith("cargo ")
    )
    assert script, f"{page} has no commands"
    return script


def paste(shell, page):
    with sandbox(binary()) as program:
        folder = program.folder
        (folder / "bin").mkdir()
        (folder / "bin/tintype").symlink_to(program.binary)
        # The sandbox stops only the testnets in it. TMPDIR stays, because the lock for choosing ports is there.
        mktemp = f'mktemp() {{ command mktemp "$@" {shlex.quote(str(folder))}/XXXXXX; }}\n'
        (folder / "script").write_text(mktemp + script_of(page))
        env = program.env | {"PATH": f"{folder}/bin:{os.environ['PATH']}"}
        reader = replace(program, binary=Path(shutil.which(shell)), env=env, timeout_seconds=PAGE_SECONDS_MAX)
        with (folder / "log").open("w") as log:
            done = reader.execute("-eux -o pipefail script", input=b"", stdout=log, stderr=log)
        last_lines = "\n".join((folder / "log").read_text().splitlines()[-40:])
        assert done.returncode == 0, f"a command of {page} failed in {shell}:\n{last_lines}"
        printed = (folder / "log").read_text()
        missing = [result for result in RESULTS.get(page, ()) if result not in printed]
        assert not missing, f"{page} does not print {missing} in {shell}"


class Tour(unittest.TestCase):
    def test_each_page_works_in_each_shell(self):
        # The shells run at the same time, because the commands mostly wait for blocks.
        with ThreadPoolExecutor(len(SHELLS)) as pool:
            runs = {(page, shell): pool.submit(paste, shell, page) for page in PAGES for shell in SHELLS}
        for name, run in runs.items():
            with self.subTest(name):
                run.result()
