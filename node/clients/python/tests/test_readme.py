"""The README's examples run as they are written."""

import os
import re
import sqlite3
import subprocess
import sys
import unittest
from contextlib import closing

from harness.program import TIMEOUT_SECONDS, binary, eventually, sandbox

from tintype import Sender

from .testnet import PACKAGE, Testnet

README = (PACKAGE / "README.md").read_text()


class Examples(unittest.TestCase):
    def setUp(self):
        self.program = self.enterContext(sandbox(binary()))
        self.folder = self.program.folder
        for text, name in re.findall(r"```python\n(# (\w+\.py)\n.*?)```", README, re.DOTALL):
            (self.folder / name).write_text(text)
        (self.folder / "tintype").symlink_to(self.program.binary)
        path = os.pathsep.join((str(self.folder), os.path.dirname(sys.executable), os.environ["PATH"]))
        self.program.env |= {"PATH": path, "PYTHONPATH": str(PACKAGE), "TMPDIR": str(self.folder)}

    def test_paying_awaiting_and_testing(self):
        commands = [*re.findall(r"tintype testnet run -- (python [-\w. ]*\w)", README), "python service.py"]
        options = f"--base-port {self.program.reserve_ports()}"
        done = self.program.execute(f"testnet run {options} -- sh -c '{' && '.join(commands)}'")
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        self.assertIn(b"Ran 1 test", done.stderr)
        self.assertRegex(done.stdout.decode(), r"(?s)^1000005\n.*\n7\n$")

    def test_receiving_across_a_crash(self):
        net = Testnet("--validators", "1")
        self.addCleanup(net.stop)
        alice, bob = net.key("alice"), net.key("bob").address
        sender = Sender(self.enterContext(net.client()), alice)
        db = self.enterContext(closing(sqlite3.connect(self.folder / "shop.db", timeout=TIMEOUT_SECONDS)))
        env = self.program.env | {"TINTYPE_DIR": str(net.folder), "TINTYPE_NODES": ",".join(net.urls)}

        def rows(table):
            exists = db.execute("SELECT 1 FROM sqlite_master WHERE name = ?", [table]).fetchall()
            return exists and db.execute(f"SELECT * FROM {table}").fetchall()

        def run_until(what, probe):
            with subprocess.Popen([sys.executable, "receive.py"], cwd=self.folder, env=env) as app:
                try:
                    eventually(what, lambda: probe() or app.poll() is not None)
                finally:
                    app.kill()

        sender.transfer(bob, 9, reference="before")
        run_until("it has a position", lambda: rows("cursor"))
        for amount in (1, 2):
            sender.transfer(bob, amount, reference=f"INV-{amount}")
            run_until("it has the payment", lambda count=amount: len(rows("paid")) >= count)
        self.assertEqual(rows("paid"), [(alice.address, 1, "INV-1", True), (alice.address, 2, "INV-2", True)])
