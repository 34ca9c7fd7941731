"""Keys can be protected, kept with a signer, and replaced."""

import signal
import subprocess

from harness.program import eventually, fetch, stop, suspend
from harness.scene import Scene, addresses, hurry


class AccountKeys(Scene):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")
        (cls.program.folder / "phrase").write_text("two words\n")
        (cls.program.folder / "wrong").write_text("other\n")

    def test_a_passphrase_protects_a_key_that_openssl_opens(self):
        program = self.program
        made = program("keys add safe --protect --passphrase-file phrase")
        self.assertIn(made, program("keys list")["keys"])
        program("tx transfer alice safe 10 --yes")
        for option in ("", "--passphrase-file wrong"):
            self.assertEqual(
                program(f"tx transfer safe bob 1 {option}", 1)["error"]["code"],
                "key_locked",
            )
        program("tx transfer safe bob 1 --passphrase-file phrase")
        line = "openssl pkey -in testnet/keys/safe -passin file:phrase -out plain.pem"
        subprocess.run(line.split(), cwd=program.folder, check=True)
        self.assertEqual(
            program("keys import copy plain.pem --dir other")["address"],
            made["address"],
        )
        program("keys protect safe --remove --passphrase-file phrase")
        program("tx transfer safe bob 1")

    def test_a_replaced_key_signs_nothing_also_after_a_restore(self):
        program = self.program
        address = program("keys add leaked")["address"]
        program("tx transfer alice leaked 100 --yes")
        before = program("tx space create notes --from leaked")["height"]
        program("keys add fresh")
        self.assertEqual(program("tx key replace bob --from leaked", 2)["error"]["code"], "usage")
        program("tx key replace fresh --from leaked")
        self.assertEqual(program("tx transfer leaked bob 1", 3)["error"]["code"], "wrong_key")
        written = program("tx put notes a b --from fresh")
        self.assertEqual(program(f"query tx {written['id']}")["sender"], address)
        self.assertEqual(program("query record notes a")["writer"], address)
        program("tx space owner notes bob --from fresh")
        self.assertEqual(program("tx put notes a c --from fresh", 3)["error"]["code"], "not_a_writer")
        program("testnet stop node0")
        self.addCleanup(program, "testnet start node0")
        self.restore(f"testnet/node0 --to-height {before}", "again")
        refused = program("tx put notes a b --key testnet/keys/leaked --dir again", 3)
        self.assertEqual(refused["error"]["code"], "wrong_key")
        program("tx put notes a b --key testnet/keys/fresh --dir again")


class Signers(Scene):
    """The chain needs both of its validators: `plain`, and `vault`, whose nodes are `main` and `spare`."""

    def setUp(self):
        program, self.running = self.program, {}
        options = addresses(program, ["plain", "main", "spare", "vault"])
        keys = {node: program(f"init --dir {node} {line}")["public_key"] for node, line in options.items()}
        payer = program("keys add payer --dir plain")["address"]
        members = f"--private --member {keys['main']} --member {keys['spare']}"
        program(f"genesis plain vault {members} --account payer={payer}=1000 --snapshot-interval 10 --new-address")
        self.address = f"127.0.0.1:{program.reserve_ports()}"
        self.signer = f"signer --dir vault --listen {self.address} --allow {keys['main']},{keys['spare']}"
        for node in ("plain", "main", "spare"):
            hurry(program, node)
        for node in ("main", "spare"):
            program.write(f"{node}/genesis.json", program.read("genesis.json"))
            section = f'[signer]\naddress = "{self.address}"\npublic_key = "{keys["vault"]}"\n\n[http]'
            program.configure(node, "[http]", section)

    def state(self, node):
        return self.program.status(node)["signer"]["state"]

    def await_problem(self, node, words):
        eventually(
            f"{node} says {words}",
            lambda: words in " ".join(self.program.status(node)["problems"]),
        )

    def goes_on(self, node):
        self.program.reach(node, self.program("tx transfer payer vault 1 --dir plain")["height"] + 3)

    def test_a_spare_goes_on_and_the_validator_never_signs_twice(self):
        program = self.program
        signer = program.spawn(self.signer, "signer.log")
        nodes = {node: program.start_node(node) for node in ("plain", "main")}
        program.reach("plain", 1)
        self.goes_on("main")
        nodes["spare"] = program.start_node("spare")
        self.goes_on("spare")
        self.assertEqual([self.state(node) for node in ("main", "spare")], ["active", "spare"])
        self.assertEqual(program.status("spare")["problems"], [])

        signer.kill()
        self.await_problem("main", "does not answer")
        signer = program.spawn(self.signer, "signer.log")
        self.goes_on("spare")

        # Without `plain` no height ends, so `main` is lost in the middle of one.
        suspend(nodes["plain"])
        self.await_problem("main", "the chain is stalled")
        nodes["main"].kill()
        nodes["plain"].send_signal(signal.SIGCONT)
        self.await_problem("spare", "--hand-over")
        self.assertEqual(self.state("spare"), "spare")
        stop(signer)
        program.spawn(f"{self.signer} --hand-over", "signer.log")
        self.goes_on("spare")
        nodes["main"].wait()
        program.start_node("main")
        self.goes_on("main")
        self.assertEqual([self.state(node) for node in ("main", "spare")], ["spare", "active"])

        program.reach("plain", program.status("plain")["height"] + 25)
        height = program.status("plain")["height"] // 10 * 10 - 10
        self.assertTrue(program(f"picture show {height} --dir plain")["complete"])
        approval = program("tx fees --per-kib 1 --collector payer --key vault/key --dir plain")
        self.assertEqual(approval["status"], "committed")
        program.assert_no_damage()


class NewSigners(Scene):
    def test_a_validator_that_is_added_as_soon_as_its_node_is_ready_votes_at_once(self):
        program = self.program
        options = addresses(program, ["plain", "main", "vault"])
        keys = {node: program(f"init --dir {node} {line}")["public_key"] for node, line in options.items()}
        payer = program("keys add payer --dir plain")["address"]
        program(f"genesis plain --open --account payer={payer}=1000 --new-address")
        address = f"127.0.0.1:{program.reserve_ports()}"
        for node in ("main", "vault"):
            program.write(f"{node}/genesis.json", program.read("genesis.json"))
        program.configure("main", "[http]", f'[signer]\naddress = "{address}"\npublic_key = "{keys["vault"]}"\n[http]')
        program.spawn(f"signer --dir vault --listen {address} --allow {keys['main']}", "signer.log")
        program.start_node("plain")
        program.reach("plain", 3)

        node = program.start_node("main")
        eventually("the signer answers", lambda: program.status("main")["signer"]["state"] == "active")
        eventually("main is ready", lambda: program.status("main")["ready"])
        suspend(node)
        sent = program(f"tx validator add {keys['vault']} --new-address --force --no-wait --key plain/key --dir plain")
        url = f"{program.url('plain')}/v1/transactions/{sent['id']}"
        added_at = eventually("the key is added", lambda: fetch(url)["height"])
        program.reach("plain", added_at + 1)
        node.send_signal(signal.SIGCONT)
        # From here on, the chain needs both validators.
        program.reach("main", added_at + 4)
