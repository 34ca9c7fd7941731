"""The command line reads files as people save them, and gives forms the verdicts that all readers share.

The unit tests of `key_formats` check all vectors. Here, a sample of the key files shows that commands use that parser.
"""

import json
import re
import shlex
import unittest

from harness.program import ROOT, binary, sandbox
from harness.proxy import FakeNode
from harness.scene import Scene

TABLE = json.loads((ROOT / "docs/vectors/forms.json").read_text())
CAUSES = {
    "public": "a public key or an address",
    "encrypted": "has a passphrase",
    "algorithm": "not an Ed25519 key",
    "damaged": "is damaged",
    "several": "several secret keys",
    "unknown": "expected 64 hex digits",
}


def utf16(document):
    """As Windows PowerShell saves the output of a command."""
    return f"\ufeff{json.dumps(document, ensure_ascii=False)}\r\n".encode("utf-16-le")


class Forms(unittest.TestCase):
    def setUp(self):
        self.program = self.enterContext(sandbox(binary()))

    def test_key_files(self):
        # One for each result, all with a passphrase, and those in UTF-16, UTF-32 or DER.
        sample = {vector["result"]: vector for vector in TABLE["key_files"]}.values()
        for number, vector in enumerate(TABLE["key_files"]):
            if vector not in sample and not re.search("passphrase|UTF|DER", vector["about"]):
                continue
            (self.program.folder / "file").write_bytes(bytes.fromhex(vector["content"]))
            with self.subTest(vector["about"]):
                line = f"keys import key file --dir keys{number}"
                if cause := CAUSES.get(vector["result"]):
                    error = self.program(line, 1)["error"]
                    is_locked = vector["about"] == "PKCS #8 with a passphrase"
                    self.assertEqual(error["code"], "key_locked" if is_locked else "key_malformed")
                    self.assertIn(cause, error["message"])
                else:
                    self.assertEqual(self.program(line)["public_key"], vector["result"])

    def test_typed_forms(self):
        address, key = (TABLE[kind][0]["result"] for kind in ("addresses", "public_keys"))
        places = {
            "addresses": ("v={key} --account a={text}=1", "accounts", "address"),
            "public_keys": ("v={text}", "validators", "public_key"),
            "numbers": ("v={key} --account a={address}={text}", "accounts", "balance"),
        }
        file = self.program.folder / "genesis.json"
        for kind, (arguments, part, field) in places.items():
            for vector in TABLE[kind]:
                with self.subTest(kind, **vector):
                    file.unlink(missing_ok=True)
                    typed = arguments.format(key=key, address=address, text=shlex.quote(vector["text"]))
                    code, answer = self.program.run(f"genesis {typed} --new-address")
                    self.assertNotEqual(code, 101, answer)
                    found = "invalid" if code else str(self.program.read(file.name)[part][0][field])
                    self.assertEqual(found, vector["result"], answer)


class Files(Scene):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")

    def piped(self, content, line):
        done = self.program.execute(f"{line} --json", input=content)
        self.assertEqual(done.returncode, 0, done.stdout)
        return json.loads(done.stdout)

    def test_an_exported_key_is_imported_but_not_its_public_key(self):
        imported = self.piped(utf16(self.program("keys export carol")), "keys import copy -")
        self.assertEqual(imported["address"], self.program("keys show carol")["address"])
        (self.program.folder / "public").write_text(imported["public_key"])
        self.assert_fails("keys import wrong public", 1, "key_malformed")

    def test_a_batch_is_read_but_not_the_output_of_a_query(self):
        program = self.program
        put = {"kind": "put", "space": "notes", "key": "grün", "value": "1"}
        sent = self.piped(utf16([{"kind": "create_space", "space": "notes"}, put]), "tx batch -")
        whole = program(f"query tx {sent['id']}")
        for document in (whole, [whole["operations"][1] | {"key": "other"}]):
            program.write("edited.json", document)
            self.assert_fails("tx batch edited.json", 2, "usage")
        program("tx put notes cold -3.5")
        address = program.url("testnet/node0").removeprefix("http://")
        self.assert_has(program(f"query record notes grün --node {address}"), value="1")

    def test_a_huge_value_is_refused(self):
        with (self.program.folder / "large").open("wb") as sparse:
            sparse.truncate(1 << 36)
        self.assert_fails("tx put notes k --value-file large", 3, "too_large")

    def test_a_transaction_that_was_signed_offline_is_sent(self):
        with FakeNode(lambda *_: b"") as mute:
            options = f"--sign-only --nonce 0 --last-valid 100,000 --raw --node {mute.address}"
            (self.program.folder / "signed").write_bytes(utf16(self.program(f"tx transfer dave bob 3 {options}")))
        self.assert_has(self.program("tx send signed"), status="committed")

    def test_an_archive_comes_through_a_pipe(self):
        height = self.program("snapshot take")["height"]
        self.program(f"snapshot export {height} archive")
        self.assert_has(self.piped((self.program.folder / "archive").read_bytes(), "snapshot verify -"), height=height)

    def test_a_file_with_the_senders_key_among_several_is_not_published(self):
        several = next(vector for vector in TABLE["key_files"] if vector["result"] == "several")
        content = bytes.fromhex(several["content"])
        (self.program.folder / "both").write_bytes(content)
        (self.program.folder / "second").write_bytes(content[content.rindex(b"-----BEGIN") :])
        self.program("keys import second second")
        refused = self.program("tx put notes key --value-file both --from second --sign-only", 2)
        self.assertEqual(refused["error"]["code"], "secret_key")
