"""The TypeScript declarations and the OpenAPI document still fit programs of the last release."""

import copy
import json
import re
import shutil
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

from harness.openapi import breaks
from harness.program import LAST_RELEASE, RELEASES, ROOT, binary, fetch, sandbox
from interface import DECLARATIONS_FILE, TYPES

TSC = ROOT / "target/node/node_modules/.bin/tsc"
# Later versions add kinds to this union.
ACTION = re.compile(r"^export type Action = .*?^\};", re.MULTILINE | re.DOTALL)


class Declarations(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        with tarfile.open(RELEASES / LAST_RELEASE / DECLARATIONS_FILE) as archive:
            archive.extractall(self.folder / "old", filter="data")

    def type_errors(self, before="", after=""):
        old, new = self.folder / "old", shutil.copytree(ROOT / TYPES, self.folder / "new", dirs_exist_ok=True)
        for file in (*old.glob("*.d.ts"), *new.glob("*.d.ts")):
            # With private members, no class is assignable to its copy.
            text = file.read_text().replace("#private;", "")
            file.write_text(text.replace(before, after) if file.parent == new else text)
        today = "import('../new/meaning.js').Action"
        meaning = (old / "meaning.d.ts").read_text()
        if today not in meaning:
            opened = f"type Released = {ACTION.search(meaning)[0].partition('=')[2]}\n"
            opened += f"export type Action = Released | Exclude<{today}, Pick<Released, 'kind'>>;"
            (old / "meaning.d.ts").write_text(ACTION.sub(opened, meaning))
        types = re.findall(r"^export type (\w+) =", (old / "client.d.ts").read_text(), re.MULTILINE)
        classes = ["Client", "Key", "Sender", "TintypeError"]
        pairs = [f"Old.{name}, New.{name}" for name in types + classes]
        pairs += [f"typeof Old.{name}, typeof New.{name}" for name in classes]
        lines = [f"export type Check{at} = None<Changed<{pair}>>;\n" for at, pair in enumerate(pairs)]
        (self.folder / "check.ts").write_text((RELEASES / "declarations.ts").read_text() + "".join(lines))
        words = [TSC, "--strict", "--noEmit", "--pretty", "--target", "es2022", "check.ts"]
        done = subprocess.run(words, cwd=self.folder, capture_output=True, text=True)
        self.assertEqual(bool(done.returncode), bool(done.stdout), done.stderr)
        return done.stdout

    def test_the_types_for_javascript_fit(self):
        errors = self.type_errors()
        self.assertFalse(errors, f"\n{errors}")

    def test_options_without_a_type_and_other_changes_are_noticed(self):
        for before, after, member in [
            ("string, page?: PageOptions", "string, page?: {}", "records"),
            ("?: PageOptions", ": PageOptions", "accounts"),
            ("?: PageOptions", "?: any", "accounts"),
            ("balance: bigint", "balance: any", "balance"),
            ("balance: bigint", "balance: number", "account"),
        ]:
            self.assertIn(f'"{member}"', self.type_errors(before, after))

    def test_the_http_api_fits_and_changes_are_noticed(self):
        old = json.loads((self.folder / "old/openapi.json").read_text())
        with sandbox(binary()) as program:
            program.start_testnet("--validators 1")
            today = fetch(f"{program.url('testnet/node0')}/openapi.json")
        self.assertEqual(breaks(old, today), [])

        broken = copy.deepcopy(today)
        account = broken["components"]["schemas"]["ListedAccount"]
        account["properties"]["balance"]["type"] = "string"
        account["required"].remove("nonce")
        broken["paths"]["/v1/accounts/{address}"]["get"]["parameters"] = [
            {"in": "query", "name": "x", "required": True}
        ]
        for change in (
            "200.balance differs in the type string",
            "200 differs in requiring nonce",
            "? differs in requiring x",
            "?height is gone",
        ):
            self.assertIn(f"route GET /v1/accounts/{{}}: {change}", breaks(old, broken))
