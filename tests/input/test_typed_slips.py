"""A wrong digit, a forgotten unit or an unset variable signs nothing, and the advice of each refusal works."""

import json
import re
import shutil

from harness.program import BURNER, fetch
from harness.proxy import proxy
from harness.scene import Scene

from tintype import SecretKey, format_address

OFFLINE = "--sign-only --nonce 0 --last-valid 9999"
# Its address is a point of the curve, like half of all addresses, and so passes for a public key.
AMBIGUOUS = SecretKey("04" * 32)


class Refusals(Scene):
    def refusal(self, line, code, exit_code=2):
        error = self.program(line, exit_code)["error"]
        self.assertEqual(error["code"], code, f"{line}: {error}")
        return error

    def balance(self, account):
        return self.program(f"query account {account}")["balance"]

    def key(self, file):
        return SecretKey.load(self.program.folder / "testnet" / file)

    def parameters(self, testnet="testnet"):
        return self.program.read(f"{testnet}/genesis.json")["parameters"]


class WithoutUnit(Refusals):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")
        (cls.program.folder / "burner.wasm").write_bytes(BURNER)
        cls.program("program deploy erin burner.wasm")
        cls.program("tx space create notes")

    def test_nothing_is_given_to_unknown_hex(self):
        program, key = self.program, SecretKey.create()
        program("keys add spare")
        program("init --dir solo")
        program.write("batch.json", [{"kind": "transfer", "to": key.address, "amount": 5}])
        (program.folder / "accounts.csv").write_text(f"address,balance\n{key.address},5\n")
        nonce = program("query account alice")["nonce"]
        for line in (
            "tx transfer alice {address} 5 --yes",
            "tx transfer alice {address} 5 --dry-run",
            "tx transfer alice {address} 5 --sign-only",
            f"tx transfer alice {{address}} 5 --raw --yes {OFFLINE}",
            "tx batch batch.json --yes",
            "tx space create more --writer {address}",
            "tx space writers notes --writer {address}",
            "tx space owner notes {address}",
            "program owner erin {address}",
            "tx fees --collector {address}",
            "tx fees --per-kib 1 --collector {address}",
            "tx key replace {key}",
            "tx validator add {key} --force",
            f"tx validator add {{key}} --power 1 --from node0 {OFFLINE}",
            "tx member add {key}",
            "testnet fund {address} 5 --yes",
            "keys account spare {address}",
            "genesis paris={key} --yes",
            "genesis solo --account a={address}=1",
            "genesis solo --private --member {key}",
            "genesis solo --accounts-file accounts.csv",
            "testnet --dir other --accounts-file accounts.csv --detach",
            "restore testnet/node0 --label again --validator paris={key} --dry-run",
        ):
            error = self.refusal(line.format(address=key.address, key=key.public_key), "new_address")
            # A checksum over a wrong digit would make it look right.
            self.assertNotRegex(str(error), r"tt(pub)?1\w")
        self.assertEqual(program("query account alice")["nonce"], nonce)

    def test_the_text_form_the_option_and_the_chain_confirm_an_address(self):
        program = self.program
        made, key = program("keys add far --dir elsewhere"), SecretKey.create()
        self.assertEqual(program(f"tx transfer alice {made['address_text']} 5")["new_accounts"], [made["address"]])
        program(f"tx transfer alice {made['address']} 5")
        program(f"tx transfer alice {key.address} 7 --new-address")
        self.assertEqual([self.balance(made["address"]), self.balance(key.address)], [10, 7])
        node = program("init --dir joining")
        program(f"tx member add {node['public_key_text']}")
        self.assertEqual(program("query members")["members"], [node["public_key"]])
        program(f"tx validator remove {key.public_key} --from node0 {OFFLINE}")

    def test_a_recipient_that_is_something_else_is_refused(self):
        program, bob = self.program, self.key("keys/bob")
        created = program(f"tx transfer alice {AMBIGUOUS.address_bech32} 1,000")
        nonce = program("query account alice")["nonce"]
        mistyped = bob.address_bech32[:-1] + ("p" if bob.address_bech32.endswith("q") else "q")
        keys = (bob.public_key_bech32, bob.public_key, AMBIGUOUS.public_key)
        for to in (mistyped, *keys, created["id"], created["block_hash"]):
            for line in (f"tx transfer alice {to} 5", f"testnet fund {to} 5", f"tx space create s --writer {to}"):
                self.refusal(line, "invalid_address")
        self.refusal(f"tx validator add {AMBIGUOUS.address}", "not_a_node", 3)
        self.assertEqual(program("query account alice")["nonce"], nonce)
        self.assertEqual(program(f"tx transfer alice 0x{AMBIGUOUS.address} 8")["new_accounts"], [])
        self.assertEqual(self.balance(AMBIGUOUS.address), 1008)

    def test_a_key_file_signs_only_for_its_own_name(self):
        self.program("keys export bob bob.key")
        for sender in ("alice", "alce"):
            self.refusal(f"tx transfer {sender} carol 8 --key bob.key", "usage")
        new = "09" * 32
        paid = self.program.execute(f"tx transfer bob {new} 1 --new-address --key bob.key")
        self.assertEqual(paid.returncode, 0, paid.stderr)
        self.assertIn(format_address(new), paid.stderr.decode())
        self.refusal("keys add Bob", "exists", 1)

    def test_a_secret_is_never_signed_or_shown(self):
        local, remote = self.key("keys/bob").seed, SecretKey("4d" * 32).seed
        (self.program.folder / "seed").write_text(local)
        nonce = self.program("query account alice")["nonce"]
        for line in (
            f"tx transfer alice {local} 1",
            f"tx transfer alice {remote} 1",
            f"tx transfer alice {local}x 1",
            f"tx transfer {local} bob 1",
            f"tx transfer alice bob {local}",
            f"tx transfer alice bob 1 --key {local}",
            f"tx validator add {local}",
            f"tx validator remove {local}",
            "tx put notes k --value-file seed",
            "tx batch seed",
            f"query account {local}",
            f"query tx {local}",
            f"keys import other 0x{local}",
            f"keys add {local}",
            f"genesis paris={local}",
        ):
            done = self.program.execute(line)
            self.assertIn(done.returncode, (1, 2, 3), line)
            self.assertNotRegex((done.stdout + done.stderr).decode(), f"{local[8:24]}|{remote[8:24]}", line)
        self.assertEqual(self.program("query account alice")["nonce"], nonce)

    def test_a_genesis_takes_no_address_for_a_key_and_no_key_for_an_address(self):
        program, paris, rome = self.program, SecretKey("01" * 32), SecretKey("02" * 32)
        program(f"genesis rome={AMBIGUOUS.address} --new-address --out ambiguous.json")
        line = f"genesis --out made.json paris={paris.public_key_bech32}"
        for rest in (
            f"rome={rome.address_bech32}",
            f"rome={AMBIGUOUS.address} --account a={AMBIGUOUS.address}=1 --new-address",
            f"--account a={paris.public_key}=1 --new-address",
            f"--account a={paris.seed}=1 --new-address",
            f"--account a={rome.address_bech32}=1,5",
        ):
            program(f"{line} {rest}", 2)
        program(f"{line} --account a={rome.address_bech32}=1,000")
        accounts = program.read("made.json")["accounts"]
        self.assertEqual(accounts, [{"name": "a", "address": rome.address, "balance": 1000}])

    def test_a_program_is_paid_only_by_its_prefix(self):
        self.program.write("erin.json", [{"kind": "transfer", "to": "erin", "amount": 900}])
        for line in ("testnet fund erin 900", "tx batch erin.json", "tx space owner notes erin"):
            self.refusal(line, "not_found", 3)
        advice = self.refusal("tx transfer alice erin 900", "not_found", 3)["help"].split()[-1]
        self.refusal("tx transfer alice program:nobody 900", "not_found", 3)
        self.refusal(f"tx transfer alice program:erin 900 --raw {OFFLINE}", "usage")
        self.program(f"tx transfer alice {advice} 900")
        self.assertEqual([self.balance("program:erin"), self.balance("erin")], [900, 900])

    def test_a_reference_from_an_unset_variable_is_an_error(self):
        before = self.balance("bob")
        payment = {"kind": "transfer", "to": "bob", "amount": 5}
        for options in ("--reference ''", "--reference=", "--reference", "--reference --yes", "--reference --memo m"):
            self.refusal(f"tx transfer alice bob 5 {options}", "usage")
        self.refusal("tx transfer --reference alice bob 5", "usage")
        for text in (None, ""):
            self.program.write("unset.json", [payment, {"kind": "reference", "text": text}])
            self.refusal("tx batch unset.json", "usage")
        self.assertEqual(self.balance("bob"), before)

    def test_an_open_chain_without_a_unit_has_deposits(self):
        self.assertEqual(self.parameters()["entry_deposit"], 1)


class WithUnit(Refusals):
    @classmethod
    def prepare(cls):
        options = f"--validators 1 --unit EUR --decimals 2 --base-port {cls.program.reserve_ports()}"
        cls.welcome = cls.program.execute(f"testnet --detach {options}").stderr.decode()
        (cls.program.folder / "burner.wasm").write_bytes(BURNER)
        cls.program("program deploy burner burner.wasm")

    def test_a_bare_amount_is_refused_by_every_command(self):
        self.program.write("grouped.json", [{"kind": "transfer", "to": "bob", "amount": "1,500"}])
        for line in (
            "tx transfer alice bob 50 --yes",
            "tx transfer alice bob 50 --sign-only",
            f"tx transfer alice bob 50 {OFFLINE}",
            f"tx transfer alice bob 50EUR {OFFLINE}",
            f"program call burner burn --amount 50 {OFFLINE}",
            "tx batch grouped.json",
            "testnet fund bob 50",
            "program call burner burn --amount 50",
            "tx fees --per-kib 50 --collector dave",
            "tx parameter entry_deposit 50",
            "tx parameter operations_max 32 entry_deposit 50",
        ):
            self.assertIn("--raw", self.refusal(line, "usage")["help"], line)

    def test_each_way_to_say_what_is_meant_pays_that(self):
        program = self.program
        euros, cents = re.findall(r"[\d.]+EUR", self.refusal("tx transfer alice carol 50", "usage")["help"])
        program.write("cents.json", [{"kind": "transfer", "to": "carol", "amount": one} for one in (50, "7", "1EUR")])
        program.write("signed.json", program(f"tx transfer dave carol 50 --raw {OFFLINE}"))
        carol = f"{program.url('testnet/node0')}/v1/accounts/{self.key('keys/carol').address}"
        for line, paid in (
            (f"tx transfer alice carol {euros}", 5000),
            (f"tx transfer alice carol {cents}", 50),
            ("tx transfer alice carol 50 --raw", 50),
            ("tx transfer alice carol 0", 0),
            ("testnet fund carol 50 --raw", 50),
            ("tx batch cents.json", 157),
            ("tx send signed.json", 50),
        ):
            before = fetch(carol)["balance"]
            program(line)
            self.assertEqual(fetch(carol)["balance"] - before, paid, line)
        deposit = program("tx parameter entry_deposit 0.02EUR --dry-run")["approval"]
        self.assertTrue(deposit["quorum"])

    def test_the_first_advice_of_a_testnet_works(self):
        [line] = re.findall(r"make a payment: tintype (.+)", self.welcome)
        self.assertEqual(self.program(line)["status"], "committed")

    def test_a_whole_balance_is_paid_under_a_reference(self):
        self.program("keys add customer")
        self.program("testnet fund customer 12.50EUR")
        self.program("tx transfer customer bob 12.50EUR --reference OUT-1")
        self.assertEqual(self.balance("customer"), 0)

    def test_the_balances_of_a_genesis_name_its_unit(self):
        program, address = self.program, SecretKey.create().address_bech32
        line = f"genesis v={SecretKey.create().public_key_bech32} --unit EUR --decimals 2 --out made.json"
        (program.folder / "bare.csv").write_text(f"address,balance\n{address},50\n")
        for options, balance in (
            (f"--account a={address}=50EUR", 5000),
            (f"--account a={address}=50 --raw", 50),
            ("--accounts-file bare.csv --raw", 50),
        ):
            program(f"{line} {options}")
            self.assertEqual(program.read("made.json")["accounts"][0]["balance"], balance)
            (program.folder / "made.json").unlink()
        self.refusal(f"{line} --account a={address}=50", "usage")
        self.assertIn("--raw", program.run(f"{line} --accounts-file bare.csv")[1]["error"]["help"])


class Governance(Refusals):
    def test_a_private_chain_has_no_deposits_and_opens_once_it_has(self):
        program = self.program
        line = f"genesis v={SecretKey.create().public_key_bech32}"
        for name, option, wanted in (("plain", "", ([], 0)), ("a", "--private", ([], 0)), ("b", "--open", (None, 1))):
            self.assertEqual(program(f"{line} {option} --out {name}.json")["private"], option != "--open")
            genesis = program.read(f"{name}.json")
            self.assertEqual((genesis.get("members"), genesis["parameters"]["entry_deposit"]), wanted)
        for options in ("--open --private", f"--open --member {SecretKey.create().public_key_bech32}", "--protocol 9"):
            self.assertIn("--open", str(program(f"{line} {options}", 2)["error"]))
        program.start_testnet("--validators 1 --private --unit EUR --decimals 2")
        self.addCleanup(program, "testnet down")
        self.assertEqual(self.parameters()["entry_deposit"], 0)
        program.write("open.json", program("tx network open --force --sign-only --from node0"))
        self.refusal("tx send open.json", "free_storage", 3)
        [advice] = re.findall("`tintype (.+)`", self.refusal("tx network open", "free_storage", 3)["help"])
        program(advice)
        program("tx network open")
        self.assertFalse(program("query members")["private"])

    def test_a_change_that_would_stall_the_chain_needs_force(self):
        program, here = self.program, "--dir four"
        program.start_testnet(here)
        self.addCleanup(program, f"testnet down {here}")
        # A follower of spaces starts from a snapshot.
        program(f"snapshot take {here}")
        program(f"testnet add follower --space notes {here}")
        program(f"testnet stop node3 {here}")
        follower, node2 = (SecretKey.load(program.folder / f"four/{node}/key") for node in ("follower", "node2"))
        program.write("change.json", [{"kind": "approve_validator", "public_key": "node2", "power": 0}])
        # As on a host that has only its own key.
        key = shutil.copy(program.folder / "four/node0/key", program.folder / "node0.key")
        remote = f"--timeout 1 --key {key} --node {program.url('four/node0')} --dir ."
        for line in (
            f"tx validator remove node2 {here}",
            f"tx validator remove {node2.address} {remote}",
            f"tx batch change.json --from node0 {here}",
            f"tx validator add {SecretKey.create().public_key_bech32} --timeout 1 {here}",
            f"tx validator add {follower.public_key} --new-address {remote}",
        ):
            self.assertIn("not running", str(self.refusal(line, "no_quorum", 3)))
        program(f"tx validator remove node2 --force --from node0 {here}")
        program(f"tx validator remove node3 {here}")

    def test_an_upgrade_is_committed_only_if_a_header_shows_it(self):
        program = self.program
        program.start_testnet("--validators 1 --protocol 10 --dir old")
        self.addCleanup(program, "testnet down --dir old")
        node, claims = program.url("old/node0"), []

        def claim_the_switch(path, body):
            if path == "/v1/upgrade" and body:
                claims.append(json.dumps(fetch(node + path) | {"protocol": 11}).encode())
            return (200, claims[0]) if path == "/v1/upgrade" and claims else None

        with proxy(node, claim_the_switch) as url:
            answer = program(f"tx upgrade 11 --timeout 2 --dir old --node {url}", 1)
        self.assertEqual((answer["status"], answer["error"]["code"]), ("unknown", "timeout"))
        height = program("tx upgrade 11 --dir old")["height"]
        headers = [fetch(f"{node}/v1/light/{one}")["header"] for one in (height - 1, height)]
        self.assertEqual([header["protocol_version"] for header in headers], [10, 11])

    def test_a_node_cannot_make_a_change_look_complete_by_claiming_an_approval(self):
        program = self.program
        program.start_testnet("--validators 2 --dir pair")
        self.addCleanup(program, "testnet down --dir pair")
        error, posted = {"code": "already_approved", "message": "it has approved", "help": ""}, []

        def refuse_the_first(path, body):
            posted.extend([body] if body and path.startswith("/v1/transactions") else [])
            return (400, json.dumps({"error": error}).encode()) if body and body == posted[0] else None

        with proxy(program.url("pair/node0"), refuse_the_first) as url:
            answer = program(f"tx parameter operations_max 32 --dir pair --node {url}", 3)
        self.assertEqual((answer["error"]["code"], answer["approval"]["quorum"]), ("already_approved", False))
