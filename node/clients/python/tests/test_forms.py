"""Typed forms and key files get the verdicts that all readers share."""

import json
import re
import tempfile
import unittest
from pathlib import Path

from tests.test_vectors import load
from tintype import Genesis, InputError, SecretKey, parse_address, parse_public_key

TABLE = load("forms.json")
CAUSES = {
    "public": "is a public key|is an address",
    "encrypted": "is encrypted",
    "algorithm": "not an Ed25519 key",
    "damaged": "is damaged",
    "several": "several secret keys",
    "unknown": "is not a key|is empty|`seed`|without a secret key",
}


def balance_in_a_genesis(text):
    genesis = load("light-blocks.json")["genesis"]
    genesis["accounts"] = [{"name": "a", "address": TABLE["addresses"][0]["result"], "balance": text}]
    return str(Genesis(json.dumps(genesis)).accounts[0].balance)


class FormsTest(unittest.TestCase):
    def test_typed_forms(self):
        readers = {"addresses": parse_address, "public_keys": parse_public_key, "numbers": balance_in_a_genesis}
        for kind, read in readers.items():
            for vector in TABLE[kind]:
                with self.subTest(kind, **vector):
                    if vector["result"] == "invalid":
                        self.assertRaises(InputError, read, vector["text"])
                    else:
                        self.assertEqual(read(vector["text"]), vector["result"])

    def test_the_deposit_of_a_genesis_may_be_a_string(self):
        document = load("light-blocks.json")
        chain_id = Genesis(json.dumps(genesis := document["genesis"])).chain_id
        genesis["parameters"]["entry_deposit"] = str(genesis["parameters"]["entry_deposit"])
        self.assertEqual(Genesis(json.dumps(genesis)).chain_id, chain_id)

    def test_key_files(self):
        with tempfile.TemporaryDirectory() as folder:
            file = Path(folder, "key")
            for vector in TABLE["key_files"]:
                file.write_bytes(bytes.fromhex(vector["content"]))
                with self.subTest(vector["about"]):
                    if vector["result"] not in CAUSES:
                        self.assertEqual(SecretKey.load(file).public_key, vector["result"])
                        continue
                    with self.assertRaisesRegex(InputError, CAUSES[vector["result"]]) as raised:
                        SecretKey.load(file)
                    self.assertIsNone(raised.exception.__context__)
                    self.assertIsNone(re.search("[A-Za-z0-9+]{20}", str(raised.exception).replace(folder, "")))

    def test_the_public_parts_of_a_held_key_are_no_seeds(self):
        key = SecretKey.create()
        self.assertRaisesRegex(InputError, "is a public key", SecretKey, key.public_key)
        self.assertRaisesRegex(InputError, "is an address", SecretKey, key.address)
