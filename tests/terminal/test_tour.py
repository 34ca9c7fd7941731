"""The `sh` blocks of the README, the tour and the page on books work when pasted, and print what is shown."""

import unittest

from harness.pages import paste, pasted_blocks, rehearse
from harness.program import ROOT, binary, sandbox, text_of
from harness.samples import outdated

PAGES = ("README.md", "docs/guide/testnet.md", "docs/guide/books.md")
# What the text of a page says that its commands print.
RESULTS = {
    "docs/guide/testnet.md": (
        "the chain is stalled",
        "differs from the certified state",
        "1 from node3",
        "balance     1,000,007",
    )
}


class Tour(unittest.TestCase):
    def test_each_page_works_in_zsh(self):
        for page in PAGES:
            with self.subTest(page):
                printed = paste(binary(), "zsh", page)
                missing = [result for result in RESULTS.get(page, ()) if result not in printed]
                self.assertEqual(missing, [])
                if faults := outdated(page, printed):
                    self.fail("\n\n".join([*faults, "If the change is intended, run `just tour-output`."]))

    def test_bash_runs_the_same_commands_as_zsh(self):
        for page in PAGES:
            with self.subTest(page):
                commands = rehearse("zsh", page).splitlines()
                self.assertIn("<testnet><--detach>", commands)
                self.assertEqual(rehearse("bash", page).splitlines(), commands)

    def test_the_readme_works_with_sentries(self):
        printed = paste(binary(), "bash", "README.md", "--sentries")
        self.assertIn("1 more validator may fail", printed.split("+ tintype tx")[0])
        _, verified = printed.split("+ tintype verify roots")
        self.assertRegex(verified, r"(?m)^node4 .*agrees")
        self.assertRegex(verified, r"(?m)^node3-sentry .*agrees")

    def test_the_help_begins_with_steps_that_are_pasted_from_the_readme(self):
        with sandbox(binary()) as program:
            _, *steps = text_of(program, "--help").split("\n\n")[1].splitlines()
        blocks = [block[2].splitlines() for block in pasted_blocks((ROOT / "README.md").read_text())]
        self.assertIn([step.strip() for step in steps], blocks)
