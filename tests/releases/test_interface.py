"""Nothing that a release offered to scripts and apps has disappeared, unless on purpose."""

import re
import shutil
import tempfile
import unittest
from pathlib import Path

import interface
from harness.program import LAST_RELEASE, RELEASES, ROOT, binary, releases
from tour import ACCESS, BOOKS, PROGRAMS, REFERENCES, fields

REMOVED = (
    # The stopped testnet beside the backup has later payments.
    "exit 0: restore backups --dir restored --dry-run",
    # A saved proof contains only what is proven. The changelog has the upgrade step.
    "exit 0: query account alice --proof: .name",
    "exit 0: query account alice --proof: .node_says",
    "exit 0: verify answer proof.json: .not_proven[]",
    # No README or example has shown it.
    "python Client: confirm",
)


class Interface(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.today = interface.observe(binary(), ROOT)

    def test_nothing_has_disappeared(self):
        for release in releases(interface.FILE):
            with self.subTest(release.name):
                lost = interface.lost(interface.load(release), self.today)
                self.assertEqual([name for name in lost if not name.startswith(REMOVED)], [])

    def test_the_next_recording_has_the_later_steps(self):
        seen = {re.sub(r"exit (0: )?|:", "", subject) for subject in self.today}
        later = (PROGRAMS + BOOKS + REFERENCES + ACCESS).splitlines()
        steps = {step.partition(" > ")[0].replace(":", "") for step in later if step}
        self.assertEqual(steps - seen, set())

    def test_each_kind_of_loss_is_noticed_in_each_release(self):
        samples = {
            "command tintype testnet add": "--sync=snapshot",
            "command tintype tx put": "--if-version=",
            "exit 0: query account alice": ".balance:number",
            "exit 3: tx transfer alice bob 99999999": ".error.code=insufficient_balance",
            "route GET /v1/accounts/{}": "?proof",
            "GET /v1/status": ".height",
            "error codes": "disk_full",
            "metrics": "tintype_height:gauge",
            "configuration": "sync.trust",
        }
        for old in map(interface.load, releases(interface.FILE)):
            for subject, name in samples.items():
                others = {other: names for other, names in self.today.items() if other != subject}
                self.assertIn(subject, interface.lost(old, others))
                self.assertIn(
                    f"{subject}: {name}", interface.lost(old, others | {subject: self.today[subject] - {name}})
                )

    def test_the_loss_of_a_remedys_field_or_of_the_reporter_is_noticed(self):
        for release in ("672a7a2", LAST_RELEASE):
            old = interface.load(RELEASES / release)
            for name in (".remedies:array", ".nodes[].remedies[].where:string", ".reported_by:string", "wait"):
                without = {subject: names - {name} for subject, names in self.today.items()}
                self.assertTrue(any(loss.endswith(name) for loss in interface.lost(old, without)), (release, name))

    def test_a_changed_field_is_noticed(self):
        old = {"answer": set(fields({"nodes": [{"height": 1}]}))}
        for nodes in (None, [], [{"block": 1}], [{"height": "1"}], [{"height": None}]):
            self.assertTrue(interface.lost(old, {"answer": set(fields({"nodes": nodes}))}), nodes)

    def test_a_renamed_method_of_a_client_is_noticed(self):
        with tempfile.TemporaryDirectory() as source:
            clients = shutil.copytree(ROOT / "node/clients", Path(source, "node/clients"))
            for file in (clients / "python/tintype/client.py", clients / "javascript/src/client.js"):
                file.write_text(file.read_text().replace(" history(", " renamed("))
            renamed = self.today | interface.clients(Path(source))
        lost = {name for old in map(interface.load, releases(interface.FILE)) for name in interface.lost(old, renamed)}
        self.assertLessEqual({"python Client: history", "javascript Client: history"}, lost)
