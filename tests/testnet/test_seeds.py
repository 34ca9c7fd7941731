"""A testnet's accounts, keys and parameters can be chosen, and keys from a seed stay out of real networks."""

import hashlib
import shutil
import unittest
from typing import Any

from harness.program import Program, binary, sandbox

from tintype import SecretKey

SEEDED = "--validators 1 --seed shop --accounts acme,bolt"
# No loopback address, and none that a node could bind if a check failed.
ELSEWHERE = "192.0.2.1"


class Seeds(unittest.TestCase):
    def setUp(self) -> None:
        self.program: Program = self.enterContext(sandbox(binary()))

    def genesis(self, options: str) -> Any:
        return self.program(f"""testnet run --validators 1 {options} -- sh -c 'cat "$TINTYPE_DIR/genesis.json"'""")

    def refuses(self, line: str, code: str = "seeded_key", exit_code: int = 1) -> None:
        error = self.program(line, exit_code)["error"]
        self.assertEqual(error["code"], code, f"{line}: {error}")

    def test_a_key_depends_only_on_the_seed_and_the_name(self) -> None:
        def address(name: str, seed: str) -> str:
            file = self.program.folder / f"{name}-{seed}"
            file.write_text((b"tintype testnet!" + hashlib.sha256(f"{name}:{seed}".encode()).digest()[:16]).hex())
            file.chmod(0o600)
            return SecretKey.load(file).address

        for seed, accounts, names in (("shop", "acme,bolt", ["acme", "bolt"]), ("7", "1", ["alice"])):
            found = self.genesis(f"--seed {seed} --accounts {accounts}")["accounts"]
            expected = [(name, address(name, seed)) for name in (*names, "faucet")]
            self.assertEqual([(one["name"], one["address"]) for one in found], expected)
        first, second = (self.genesis("--seed shop") for _ in range(2))
        self.assertEqual(first["accounts"], second["accounts"])
        self.assertNotEqual(first["validators"], second["validators"])

    def test_parameters_are_in_the_genesis(self) -> None:
        given = "--unit EUR --decimals 2 --parameter entry_deposit=0.05EUR --parameter operations_max=1,000"
        parameters = self.genesis(given)["parameters"]
        self.assertEqual((parameters["entry_deposit"], parameters["operations_max"]), (5, 1000))

    def test_slips_create_nothing(self) -> None:
        accounts = ("0", "1001", "a,,b", "a,A", "a,3", "../a", "faucet", "node0", "node1-sentry", "deadbeef")
        parameters = ("operations_max", "typo=1", "operations_max=x", "operations_max=0", "entry_deposit=1EUR")
        for options in (
            *(f"--accounts {text}" for text in accounts),
            *(f"--parameter {text}" for text in parameters),
            "--parameter snapshot_interval=5 --snapshot-interval 6",
            "--parameter entry_deposit=5 --unit EUR --decimals 2",
            "--seed ''",
        ):
            self.refuses(f"testnet --detach {options}", "usage", 2)
            self.assertFalse((self.program.folder / "testnet").exists(), options)

    def test_an_existing_testnet_is_compared_and_keeps_its_own_keys(self) -> None:
        program = self.program
        program.start_testnet(f"{SEEDED} --parameter operations_max=9")
        program("keys add own")
        before = program("keys list")
        program("testnet down")
        for options in ("--seed other", "--accounts acme,cash", "--parameter operations_max=8"):
            self.refuses(f"testnet --detach {options}", "other_testnet")
        self.refuses("testnet --detach --fresh --seed other --accounts acme,own", "exists")
        program(f"testnet --detach {SEEDED} --parameter operations_max=9")
        self.assertEqual(program("keys list"), before)
        program("testnet down")
        program.start_testnet("--fresh --validators 1 --seed other --accounts acme,bolt")
        self.assertNotIn(program("keys show acme"), before["keys"])
        program("tx transfer acme bolt 5")

    def test_a_seeded_key_is_refused_in_other_networks(self) -> None:
        program = self.program
        program.start_testnet(SEEDED)
        program("keys export acme acme.key")
        real = program.start_testnet("--validators 1 --dir real")
        url, alice = real["nodes"][0]["http"], program("keys show alice --dir real")["address_text"]
        program(f"remote add rome {url} --dir desk --chain-id {real['chain_id']}")
        program("keys import own real/keys/alice --dir desk")
        program("init --dir paris")
        offline = f"--sign-only --nonce 0 --last-valid 9 --raw --chain-id {real['chain_id']}"
        for line in (
            "keys import acme acme.key --dir desk",
            "keys import acme acme.key --dir paris",
            "keys import acme acme.key --dir empty",
            "tx space create notes --key acme.key --dir desk",
            f"tx transfer acme {alice} 5 {offline}",
            f"tx transfer {alice} acme 5 --key real/keys/alice {offline}",
            "genesis paris --account treasury=acme=100",
            "init --dir lima --key acme.key",
            f"join {program('invite --dir real/node0')['invitation']} --dir lima --key acme.key --listen 127.0.0.1:0",
            "restore real/node0 --dir new --validator-key acme.key --dry-run",
        ):
            self.refuses(line)
        self.assertIn("chain", program.run(f"tx transfer acme bolt 5 --node {url}")[1]["error"]["message"])

        shutil.copy(program.folder / "acme.key", program.folder / "desk/keys/acme")
        for line in ("transfer own acme 5", "transfer acme own 5", "key replace acme --from own"):
            self.refuses(f"tx {line} --dir desk")
        (program.folder / "desk/keys/acme").unlink()
        program(f"tx transfer own {alice} 5 --dir desk")

        shutil.copy(program.folder / "real/genesis.json", program.folder / "paris")
        shutil.copy(program.folder / "acme.key", program.folder / "paris/key")
        program.configure("paris", "0.0.0.0", "127.0.0.1")
        self.refuses("node --dir paris")
        node = program.status("real/node0")["public_key"]
        self.refuses(f"signer --dir paris --listen 127.0.0.1:0 --allow {node}", exit_code=2)

        # Another local testnet may have the key.
        program("keys import acme acme.key --dir real")
        program("tx transfer alice acme 9 --dir real")
        program("tx transfer acme alice 1 --dir real")

    def test_a_seeded_chain_stays_on_loopback(self) -> None:
        program = self.program
        program.start_testnet(SEEDED)
        port, line = program.reserve_ports(), program("invite --dir testnet/node0")["invitation"]
        local = f"--listen 127.0.0.1:{port} --http 127.0.0.1:{port + 1}"
        self.refuses("init --dir paris --genesis testnet/genesis.json")
        self.refuses(f"join {line} --dir lima --listen {ELSEWHERE}:{port} --http 127.0.0.1:{port + 1}")
        program(f"join {line} --dir lima {local}")
        program("testnet down")
        key = program("keys show --dir lima")["public_key_text"]
        self.refuses(f"restore testnet/node0 --dir new --label first --key lima/key --validator lima={key}")
        # The keys stay, so the new chain is as public as the old one.
        program.start_testnet("--fresh --validators 1 --accounts acme")
        program("testnet down")
        for old, new in ((f"{start}127.0.0.1", f"{start}{ELSEWHERE}") for start in ('address = "', "/ip4/")):
            program.configure("testnet/node0", old, new)
            self.refuses("node --dir testnet/node0")
            program.configure("testnet/node0", new, old)
