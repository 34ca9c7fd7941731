"""The command line gives typed forms and key files the verdicts that all readers share."""

import json
import shlex
import unittest

from harness.program import ROOT, binary, sandbox

TABLE = json.loads((ROOT / "docs/vectors/forms.json").read_text())
CAUSES = {
    "public": "a public key or an address",
    "encrypted": "has a passphrase",
    "algorithm": "not an Ed25519 key",
    "damaged": "is damaged",
    "several": "several secret keys",
    "unknown": "expected 64 hex digits",
}


class Forms(unittest.TestCase):
    def setUp(self):
        self.program = self.enterContext(sandbox(binary()))

    def test_key_files(self):
        for number, vector in enumerate(TABLE["key_files"]):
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

    def test_a_file_with_the_senders_key_among_several_is_not_published(self):
        several = next(vector for vector in TABLE["key_files"] if vector["result"] == "several")
        content = bytes.fromhex(several["content"])
        (self.program.folder / "both").write_bytes(content)
        (self.program.folder / "second").write_bytes(content[content.rindex(b"-----BEGIN") :])
        self.program.start_testnet("--validators 1")
        self.program("keys import second second")
        refused = self.program("tx put notes key --value-file both --from second --sign-only", 2)
        self.assertEqual(refused["error"]["code"], "secret_key")
