"""The last release's documented commands and examples work with today's binary and libraries."""

import json
import os
import re
import select
import shutil
import subprocess
import sys
import tarfile
import unittest
from pathlib import Path

from harness.pages import paste, script_of
from harness.program import RELEASES, ROOT, TARGET, TIMEOUT_SECONDS, binary, eventually, fetch, sandbox, stop
from record import DOCUMENTS, PASTED_PAGES, REFERENCE_PAGES

# The breaks that the changelog lists: its upgrade steps for the pages' commands, and the names that are gone.
UPGRADE_STEPS: dict[str, str] = {}
REMOVED: set[str] = set()

GENESIS = "testnet/genesis.json"
# A package outside the workspace gets only the features that a user's program gets.
PACKAGE = TARGET / "releases/examples"
MANIFEST = """
[workspace]
[package]
name = "release-examples"
edition = "2024"
[profile.dev]
debug = false
incremental = false
[dependencies]
hex = "0.4"
serde = { version = "1", features = ["derive"] }
serde_json = "1"
"""
# With this feature and the lock of the example programs, Cargo reuses the ledger of their engine.
LEDGER = f'ledger = {{ path = "{ROOT}/ledger", package = "tintype-ledger", features = ["execute"] }}\n'
CLIENT = f'client = {{ path = "{ROOT}/cli/client", package = "tintype-client" }}\n'


def names_in(page: Path) -> set[str]:
    """The commands with their long options, and the names in each row's first cell of code."""
    names, command = set(), ""
    for line in page.read_text().splitlines():
        if heading := re.fullmatch(r"#+ (tintype.*)", line):
            names.add(command := heading[1])
        elif command and line.startswith("- `"):
            options = re.findall(r"--[\w-]+", line[2:].partition("`:")[0])
            names.update(f"{command} {option}" for option in options)
        elif line.startswith("|") and (cell := re.search(r"\| (`.*?) \|", line)):
            names.update(re.findall(r"`([^`]+)`", cell[1]))
    return names


class LastRelease(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.program = program = cls.enterClassContext(sandbox(binary()))
        cls.old = program.folder / "old"
        with tarfile.open(DOCUMENTS) as archive:
            archive.extractall(cls.old, filter="data")
        # The examples for JavaScript import `../src/index.js`.
        shutil.copytree(ROOT / "node/clients/javascript/src", cls.old / "src")
        shutil.copy(ROOT / "node/clients/javascript/package.json", cls.old)
        program.start_testnet("--validators 1")
        program("tx space create notes")
        program("tx put notes hello world")
        cls.url, cls.bob = program.url("testnet/node0"), program("keys show bob")["address"]
        program.write("account.json", fetch(f"{cls.url}/v1/accounts/{cls.bob}?proof=true"))
        program.write("record.json", fetch(f"{cls.url}/v1/spaces/notes/records/hello?proof=true"))

    def example(self, name: str) -> Path:
        return self.old / "examples" / name

    def compiled(self, name: str, dependencies: str, lock: str) -> Path:
        (PACKAGE / "examples").mkdir(parents=True, exist_ok=True)
        (PACKAGE / "Cargo.toml").write_text(MANIFEST + dependencies)
        shutil.copy(ROOT / lock, PACKAGE)
        shutil.copy(self.example(f"{name}.rs"), PACKAGE / "examples")
        # The tests of the example programs have built wasmi and other dependencies there.
        target = TARGET / "programs"
        words: list[str | Path] = ["cargo", "build", "--quiet", "--offline", "--example", name, "--target-dir", target]
        subprocess.run(words, cwd=PACKAGE, check=True)
        return target / "debug/examples" / name

    def output(self, *words: str | Path) -> str:
        program = self.program
        return subprocess.check_output(words, cwd=program.folder, env=program.env, text=True, timeout=TIMEOUT_SECONDS)

    def balance(self) -> int:
        return int(self.program("query account bob")["balance"])

    def test_the_reference_still_has_every_name(self) -> None:
        """Other tests keep today's pages equal to the binary."""
        gone = set()
        for page in REFERENCE_PAGES:
            old = names_in(self.old / page)
            self.assertGreater(len(old), 30, page)
            gone |= old - names_in(ROOT / page)
        self.assertEqual(gone, REMOVED)

    def test_the_commands_of_the_pages_work(self) -> None:
        """tests/terminal runs today's pages, so only the pages that have changed run here."""
        for page in PASTED_PAGES:
            old = self.old / page
            for before, after in UPGRADE_STEPS.items():
                old.write_text(old.read_text().replace(before, after))
            if script_of(str(old)) != script_of(page):
                with self.subTest(page):
                    paste(binary(), "bash", str(old))

    def test_every_example_has_a_test(self) -> None:
        for example in (self.old / "examples").iterdir():
            self.assertIn("test_" + re.sub("[.-]", "_", example.name), dir(self))

    def test_verify_query_rs(self) -> None:
        verify = self.compiled("verify_query", LEDGER, "ledger/programs/Cargo.lock")
        self.assertIn("1000000", self.output(verify, GENESIS, "account.json"))
        self.assertIn(str(list(b"world")), self.output(verify, GENESIS, "record.json"))

    def test_payment_rs(self) -> None:
        # The workspace builds today's example, and .ci/lint-rust checks it with only a user's features.
        built = os.environ.get("TINTYPE_EXAMPLES")
        if built and self.example("payment.rs").read_text() == (ROOT / "cli/client/examples/payment.rs").read_text():
            pay = Path(built, "payment")
        else:
            pay = self.compiled("payment", LEDGER + CLIENT, "Cargo.lock")
        before = self.balance()
        self.assertIn(f"has {before + 5} now", self.output(pay, self.url, GENESIS, "testnet/keys/carol", self.bob, "5"))

    def test_verify_balance_py(self) -> None:
        printed = self.output(sys.executable, self.example("verify_balance.py"), GENESIS, "account.json", self.bob)
        self.assertRegex(printed, "1000000.*proven")

    def test_watch_space_py(self) -> None:
        words = [sys.executable, "-u", str(self.example("watch_space.py")), "notes", self.url]
        watcher = subprocess.Popen(words, env=self.program.env, stdout=subprocess.PIPE, text=True)
        self.addCleanup(stop, watcher)
        assert watcher.stdout

        def reacts() -> bool:
            self.program("tx put notes hello world")
            return bool(select.select([watcher.stdout], [], [], 0.2)[0])

        eventually("the example reacts", reacts)
        self.assertIn("b'hello' is now b'world'", watcher.stdout.readline())

    def test_export_space_js(self) -> None:
        record = json.loads(self.output("node", self.example("export-space.js"), "notes", GENESIS, self.url))
        self.assertEqual((record["key_hex"], record["value_hex"]), (b"hello".hex(), b"world".hex()))

    def test_payment_html(self) -> None:
        before, page = self.balance(), self.example("payment.html")
        self.output("node", RELEASES / "page.mjs", page, self.url, GENESIS, "testnet/keys/dave", self.bob)
        self.assertEqual(self.balance(), before + 5)
