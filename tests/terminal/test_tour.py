"""The `sh` blocks of the README, the tour and the page on books work as a reader pastes them."""

import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.pages import paste
from harness.program import binary

PAGES = ("README.md", "docs/tour.md", "docs/books.md")
SHELLS = ("bash", "zsh")
# What the text of a page says that its commands print.
RESULTS = {"docs/tour.md": ("the chain is stalled", "has diverged", "1 from node3", "balance     1,000,007")}


class Tour(unittest.TestCase):
    def test_each_page_works_in_each_shell(self):
        # The shells run at the same time, because the commands mostly wait for blocks.
        with ThreadPoolExecutor(len(SHELLS)) as pool:
            runs = {(page, shell): pool.submit(paste, binary(), shell, page) for page in PAGES for shell in SHELLS}
        for (page, shell), run in runs.items():
            with self.subTest(page=page, shell=shell):
                printed = run.result()
                missing = [result for result in RESULTS.get(page, ()) if result not in printed]
                self.assertEqual(missing, [])
