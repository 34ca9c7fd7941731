"""A reference is applied once, whatever happens between two attempts."""

import os
import re
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from harness.books import Books, address
from harness.program import ROOT, fetch, request, text_of


def at_once(program, lines):
    with ThreadPoolExecutor(len(lines)) as pool:
        return list(pool.map(program, lines))


def place(answer):
    return answer["id"], answer["height"]


def elsewhere(program, folder):
    """The options of another host, which shares no turns with the testnet's folder."""
    shutil.copytree(program.folder / "testnet/keys", program.folder / folder / "keys")
    shutil.copy(program.folder / "testnet/genesis.json", program.folder / folder)
    return f"--dir {folder} --node {program.url('testnet/node0')}"


class References(Books):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")
        cls.program("tx fees --per-kib 100 --collector faucet")
        cls.hosts = [elsewhere(cls.program, f"host{number}") for number in range(4)]

    def test_a_repeat_is_free_and_other_operations_are_refused(self):
        program, to = self.program, address("repeat")
        pay = f"tx transfer alice {to} --new-address --reference 'INV/7 ü' "
        self.assertEqual(program(pay + "99999999", 3)["error"]["code"], "insufficient_balance")
        self.assert_has(program("query reference alice 'INV/7 ü'", 3), verified=True)
        first, before = program(pay + "5"), self.balances()
        for more in ("", "--dry-run", "--no-wait"):
            again = program(f"{pay} 5 {more}")
            self.assertEqual((place(again), first["repeated"], again["repeated"]), (place(first), False, True))
        for other in ("6", "5 --memo more"):
            refused = program(pay + other, 3)
            self.assertEqual((refused["error"]["code"], place(refused["first"])), ("reference_used", place(first)))
        self.assertEqual((self.balances(), before[to]), (before, 5))
        self.assert_has(
            program("query reference alice 'INV/7 ü'"), id=first["id"], height=first["height"], verified=True
        )
        program(f"query reference alice 'INV/7 ü' --height {first['height'] - 1}", 3)
        route = f"{program.url('testnet/node0')}/v1/accounts/{self.address_of('alice')}/references/"
        self.assertEqual((place(fetch(route + "INV%2F7%20%C3%BC")), request(route + "x")[0]), (place(first), 404))

    def test_racing_senders_all_get_the_one_result(self):
        for amount in ("7", "all"):
            to = address(amount)
            answers = at_once(
                self.program,
                [f"tx transfer dave {to} {amount} --reference {amount} --new-address {host}" for host in self.hosts],
            )
            self.assertEqual(len(set(map(place, answers))), 1)
            self.assertEqual(sorted(one["repeated"] for one in answers), [False, True, True, True])
        self.assertEqual([self.balances()[one] for one in (address("7"), self.address_of("dave"))], [7, 0])

    def test_the_chain_refuses_a_sender_that_does_not_look(self):
        program = self.program
        program("tx space create once --reference space")
        signed = program("tx space create once --reference space --sign-only")
        url = f"{program.url('testnet/node0')}/v1/transactions"
        fetch(url, {"transaction": signed["transaction"]})
        self.assert_has(fetch(f"{url}/{signed['id']}?wait=30"), failure="reference_used", code="already_approved")
        self.assertEqual(program(f"query tx {signed['id']}")["failure"], "reference_used")

    def test_both_sides_see_reference_and_memo(self):
        sent = self.program("tx transfer alice bob 1 --reference SEEN --memo 'März;=1+1;'")
        for name in ("alice", "bob"):
            lines = self.program(f"query statement {name} --since {sent['height']}")["lines"]
            self.assert_has(lines[0], reference="SEEN", memo="März;=1+1;")
            for query in ("statement", "history"):
                self.assertRegex(text_of(self.program, f"query {query} {name}"), "SEEN.*März|März.*SEEN")
                sheet = text_of(self.program, f"query {query} {name} --csv --bom")
                self.assertRegex(sheet, "(?s)^\ufefftime.*,SEEN,März;'=1")
                self.assertNotIn(";=", sheet)

    def test_no_command_ignores_a_reference(self):
        for line in ("pay list.csv --label a", "send signed.json", "fees --per-kib 1", "upgrade"):
            self.assertIn("--reference", self.program(f"tx {line} --reference A", 2)["error"]["help"])


class Lifetime(Books):
    def test_a_reference_outlasts_its_key_its_block_and_its_chain(self):
        program, to = self.program, address("lifetime")
        program.start_testnet("--validators 1 --protocol 10")
        pay = f"{to} 5 --reference A --new-address"
        self.assertIn("tintype tx upgrade", program(f"tx transfer alice {pay}", 3)["error"]["help"])
        program("tx upgrade")
        first = program(f"tx transfer alice {pay}")
        program("keys add new")
        program("tx key replace new --reference KEY")
        self.assert_has(program("tx key replace new --reference KEY"), repeated=True)
        program(f"snapshot export {program('snapshot take')['height']} state.tintype")
        ports = f"--base-port {program.reserve_ports()}"
        program("testnet down")
        program(f"restore state.tintype --dir next --validators 1 --genesis testnet/genesis.json {ports}")
        again = program(f"tx transfer {self.address_of('alice')} {pay} --key testnet/keys/new --dir next")
        self.assertEqual((place(again), self.balances("--dir next")[to]), (place(first), 5))


class Manual(Books):
    def test_the_recipes_pay_once(self):
        program = self.program
        for page, heading, paid in (("apps.md", "## Pay once", 5), ("transactions.md", "## Paying once", 1250)):
            program.env["TINTYPE_DIR"] = str(program.folder / page.removesuffix(".md"))
            self.addCleanup(program.run, f"testnet down --dir {program.env['TINTYPE_DIR']}")
            if page == "apps.md":
                program.start_testnet("--validators 1")
            script = re.search(f"(?s){heading}\n.*?```sh\n(.*?)```", (ROOT / "docs/guide" / page).read_text())[1]
            script = script.replace("--detach", f"--detach --base-port {program.reserve_ports()}")
            script = f'tintype() {{ "{program.binary}" "$@"; }}\n{script * 2}'
            subprocess.run(
                ["bash", "-ec", script], cwd=program.folder, env=program.env, check=True, capture_output=True
            )
            program.run("testnet --detach")
            self.assertEqual(program("query account bob")["balance"], 1_000_000 + paid)


class Device(Books):
    def test_equal_transfers_are_two_and_a_list_is_paid(self):
        program, folder = self.program, self.program.folder
        program.start_testnet("--validators 1 --protocol 10")
        manual = re.search(
            r"(?s)```sh\nexport [^\n]*SOFTHSM2_CONF[^\n]*\n(.*?)```", (ROOT / "docs/guide/securing.md").read_text()
        )[1]
        program.env |= {"SOFTHSM2_CONF": str(folder / "hsm.conf"), "TINTYPE_PASSPHRASE_FILE": str(folder / "pin")}
        subprocess.run(
            ["bash", "-ec", manual],
            cwd=folder,
            env=program.env | {"TINTYPE_DIR": str(folder)},
            check=True,
            capture_output=True,
        )
        (folder / "pin").write_text("USER_PIN")
        (folder / "uri").write_text("pkcs11:token=tintype;object=validator?module-path=/usr/lib/softhsm/libsofthsm2.so")
        os.chmod(folder / "pin", 0o600)
        program("keys import device uri")
        program("testnet fund device 10000")
        signed = [program("tx transfer device bob 1 --sign-only")["id"] for _ in range(6)]
        self.assertGreater(len(set(signed)), 4)

        program("tx upgrade")
        program("tx fees --per-kib 100 --collector faucet")
        to = address("device")

        def pay_from(name):
            # SoftHSM rewrites its token at each login, so two processes cannot share one.
            host, token = elsewhere(program, name), shutil.copytree(folder / "softhsm", folder / name / "softhsm")
            (folder / f"{name}.conf").write_text(f"directories.tokendir = {token}\n")
            own = replace(program, env=program.env | {"SOFTHSM2_CONF": str(folder / f"{name}.conf")})
            return lambda: own(f"tx transfer device {to} 1 --new-address {host}")

        payers = [pay_from(name) for name in "ab"]
        for _ in range(8):
            at_once(lambda pay: pay(), payers)
        program(f"tx pay {self.save('list.csv', [(to, 100)])} --label a --from device")
        program("tx transfer device bob all --reference rest")
        self.assertEqual([self.balances()[one] for one in (to, self.address_of("device"))], [116, 0])
