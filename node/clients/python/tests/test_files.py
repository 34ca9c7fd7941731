"""Key files and genesis files as people save them."""

import base64
import json
import tempfile
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
)

from tests.secrecy import SecrecyTest
from tests.test_vectors import load
from tintype import Genesis, SecretKey, format_address, format_public_key

KEY = SecretKey.create()
ED25519 = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(KEY.seed))
ENCODINGS = ("utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-16-le")


def pem(key, form=PrivateFormat.PKCS8, encryption=None):
    return key.private_bytes(Encoding.PEM, form, encryption or NoEncryption()).decode()


def with_ssh_cipher(text):
    """Names a cipher in the key's head. To really encrypt it takes the package `bcrypt`."""
    first, *body, last = text.splitlines()
    data = base64.b64decode("".join(body)).replace(b"\x04none", b"\x0aaes256-ctr", 1)
    return f"{first}\n{base64.encodebytes(data).decode()}{last}\n"


class FilesTest(SecrecyTest):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.file = Path(folder.name, "file")

    def saved(self, content):
        self.file.write_bytes(content.encode() if isinstance(content, str) else content)
        return self.file

    def test_keys_in_each_format_and_encoding(self):
        exported = json.dumps({"name": "a", "public_key": KEY.public_key, "seed": KEY.seed}, indent=2)
        for text in (KEY.seed, f"0x{KEY.seed.upper()}", exported, pem(ED25519), pem(ED25519, PrivateFormat.OpenSSH)):
            self.assertEqual(SecretKey(text).seed, KEY.seed)
            for encoding in ENCODINGS:
                content = f"{text}\n".replace("\n", "\r\n").encode(encoding)
                self.assertEqual(SecretKey.load(self.saved(content)).seed, KEY.seed, encoding)
        self.assertNotIn(KEY.seed[:16], f"{KEY!r} {vars(KEY)}")

    def test_the_error_names_the_cause_and_has_no_secret(self):
        public, other = ED25519.public_key(), ec.generate_private_key(ec.SECP256R1())
        ssh = pem(ED25519, PrivateFormat.OpenSSH)
        wrong = {
            "is a public key": [
                public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo),
                public.public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH),
                KEY.public_key_bech32,
                json.dumps({"public_key": KEY.public_key}),
            ],
            "is an address": [KEY.address_bech32],
            "is encrypted": [pem(ED25519, encryption=BestAvailableEncryption(b"word")), with_ssh_cipher(ssh)],
            "not an Ed25519 key": [
                pem(X25519PrivateKey.generate()),
                *(pem(other, form) for form in (PrivateFormat.TraditionalOpenSSL, PrivateFormat.OpenSSH)),
            ],
            "damaged": [pem(ED25519)[:-40], ssh[:120] + ssh[160:]],
            "several": [pem(ED25519) + ssh],
            "not a key": [KEY.seed[:-1], KEY.seed + "g", KEY.seed.encode() + b"\xff"],
            "not valid JSON": [f'{{"seed": "{KEY.seed}"'],
            "not 64 hex digits": [json.dumps({"seed": KEY.seed[:-1]})],
            "empty": [""],
        }
        for cause, contents in wrong.items():
            for at, content in enumerate(contents):
                with self.subTest(cause, at=at):
                    self.assert_refused(cause, KEY.seed, SecretKey.load, self.saved(content))
        self.assert_refused("must be str", KEY.seed, SecretKey, KEY.seed.encode())

    def test_a_secret_in_the_wrong_place_is_not_repeated(self):
        for read in (SecretKey.load, Genesis.load):
            with self.assertRaises(FileNotFoundError) as raised:
                read(self.file.with_name(KEY.seed))
            self.assert_hides(raised.exception, KEY.seed)
            self.assertRaisesRegex(FileNotFoundError, "missing", read, self.file.with_name("missing"))
        for content in (KEY.seed, f'"{KEY.seed}"', KEY.seed.encode() + b"\xff", json.dumps({"seed": KEY.seed})):
            self.assert_refused("not a valid genesis", KEY.seed, Genesis.load, self.saved(content))

    def test_a_large_file_is_refused(self):
        with self.file.open("wb") as file:
            file.truncate(500 << 20)
        for read in (SecretKey.load, Genesis.load):
            self.assert_refused("has more than", KEY.seed, read, self.file)

    def test_a_genesis_in_each_encoding_and_form(self):
        vectors = load("light-blocks.json")
        genesis = vectors["genesis"]
        for validator in genesis["validators"]:
            validator["public_key"] = format_public_key(validator["public_key"])
        for account in genesis["accounts"]:
            account["address"] = format_address(account["address"])
        text = json.dumps(genesis)
        self.assertEqual(Genesis(f"\ufeff{text}").chain_id, vectors["chain_id"])
        for encoding in ENCODINGS:
            self.assertEqual(Genesis.load(self.saved(text.encode(encoding))).chain_id, vectors["chain_id"])
        genesis["validators"][0]["public_key"] = KEY.address_bech32
        self.assert_refused("an address, not a public key", KEY.seed, Genesis, json.dumps(genesis))
