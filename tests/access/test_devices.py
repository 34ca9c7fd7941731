"""Keys work in devices that sign only short messages, refuse, and are unplugged."""

import os
import shutil
import subprocess
from contextlib import contextmanager
from dataclasses import replace

from harness.faults import Device
from harness.program import eventually, stop
from harness.scene import PAYEE, Network, Scene

from tintype import TakeSnapshot


def with_device(program, name):
    """A program that finds a new device, whose URI is the file NAME/key. Also the key's identity."""
    device, file = Device(program.folder / name), program.folder / name / "key"
    file.touch(0o600)
    file.write_text(device.uri)
    program = replace(program, env=program.env | device.env)
    return program, device, program(f"keys import {name} {name}/key")


class Accounts(Scene):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1 --protocol 10")

    def test_a_refusal_is_an_error_that_names_the_device(self):
        program, device, _ = with_device(self.program, "till")
        program("testnet fund till 1000")
        (program.folder / "list.csv").write_text("to,amount\n" + f"{PAYEE},1\n" * 200)
        pay, offline = "tx pay list.csv --label a --from till --new-address", "--sign-only --last-valid 9 --raw"
        transfers = [f"tx transfer till bob 1 {more}" for more in ("", "--sign-only", f"{offline} --nonce 0")]
        with device.refusing():
            for line in (*transfers, pay, f"tx upgrade 11 --from till {offline} --nonce 0"):
                error = program(line, 1)["error"]
                self.assertEqual((error["code"], '"tintype"' in error["message"]), ("device_failed", True), error)
        program(pay)
        self.assertEqual(self.paid("testnet"), 200)

    def test_no_attempt_is_spent_on_an_empty_pin(self):
        program, device, _ = with_device(self.program, "vault")
        shutil.copy(program.folder / "testnet/genesis.json", program.folder / "vault")
        line = f"signer --dir vault --listen 127.0.0.1:0 --allow {program('keys show bob')['public_key']}"
        for pin, attempts in (("\n", 0), ("wrong", 1)):
            (program.folder / "vault/pin").write_text(pin)
            program(line, 2)
            self.assertEqual(device.logins()[1], attempts)

    def test_the_ciphers_of_openssl_open_or_are_converted(self):
        def openssl(line):
            subprocess.run(["openssl", *line.split()], cwd=program.folder, check=True)

        program = self.program
        (program.folder / "phrase").write_text("secret\n")
        (program.folder / "wrong").write_text("other\n")
        openssl("genpkey -algorithm ed25519 -out plain.pem")
        address = program("keys import plain plain.pem")["address"]
        for at, cipher in enumerate(("-v2 aes-256-cbc -v2prf hmacWithSHA1", "-v2 des3", "-v1 PBE-SHA1-3DES")):
            openssl(f"pkcs8 -topk8 {cipher} -in plain.pem -out old.pem -passout pass:secret")
            line = f"keys import key{at} old.pem --passphrase-file"
            if "-v1" in cipher:
                advice = program(f"{line} phrase", 1)["error"]["message"].split("`")[1].removeprefix("openssl")
                openssl(f"{advice} -passin pass:secret -passout pass:secret")
                os.replace(program.folder / "NEW_FILE", program.folder / "old.pem")
            self.assertIn("passphrase is wrong", program(f"{line} wrong", 1)["error"]["message"])
            self.assertEqual(program(f"{line} phrase")["address"], address)


class Validators(Scene):
    def begin(self, plain, node, protocol):
        """A chain of one validator, and a node with a signer that is not started yet."""
        net = Network(self.program, {plain: 1, node: 0}, block_bytes_max=1 << 16, transaction_bytes_max=1 << 14)
        program, self.device, self.key = with_device(self.program, f"{node}-signer")
        genesis = program.read(net.genesis) | {"protocol_version": protocol}
        for folder in (plain, node, f"{node}-signer"):
            program.write(f"{folder}/genesis.json", genesis)
        address = f"127.0.0.1:{program.reserve_ports()}"
        with (program.folder / node / "tintype.toml").open("a") as file:
            file.write(f'[signer]\naddress = "{address}"\npublic_key = "{self.key["public_key"]}"\n')
        self.addCleanup(lambda: net.kill(*net.running))
        net.start(plain, node)
        program.reach(node, 3)
        line = f"signer --dir {node}-signer --listen {address} --allow {net.keys[node].public_key}"
        self.add = f"tx validator add {self.key['public_key_text']} --dir {plain}"
        return net, lambda: program.spawn(line, f"{node}-signer/node.log")

    @contextmanager
    def key_hidden(self, signer):
        """A device that is still starting can show its token without the key."""
        objects = [file for file in self.program.folder.glob(f"{signer}/tokens/*/*.object") if file.stem != "token"]
        with self.device.away():
            hidden = {file.rename(self.program.folder / file.name): file for file in objects}
        yield
        with self.device.away():
            for file, place in hidden.items():
                file.rename(place)

    def test_a_needed_validator_is_added_and_outlasts_its_device(self):
        program, (net, start_signer) = self.program, self.begin("a", "b", 10)
        with self.key_hidden("b-signer"):
            with self.device.away():
                signer = start_signer()
                self.assert_fails(self.add, 3, "no_quorum")
            eventually("it misses the key", lambda: "key pair" in (program.folder / "b-signer/node.log").read_text())
        eventually("the signer answers", lambda: program.status("b")["signer"]["state"] == "active")
        program(self.add)
        net.commit("a", *net.payments("alice", 1))
        with self.device.away():
            eventually("b names the device", lambda: 'device "tintype"' in "".join(program.status("b")["problems"]))
        net.commit("a", *net.payments("alice", 1))
        with self.key_hidden("b-signer"):
            eventually("b misses the key", lambda: "key pair" in "".join(program.status("b")["problems"]))
        net.commit("a", *net.payments("alice", 1))
        self.assertEqual((signer.poll(), self.device.logins()[1]), (None, 0))
        stop(signer)

    def test_a_validator_does_not_count_as_voting_while_its_signer_skips_heights(self):
        program, (net, start_signer) = self.program, self.begin("g", "h", 11)
        signer = start_signer()
        program(self.add)
        eventually("h votes", lambda: program.status("h")["voting"])
        net.commit("g", *net.payments("alice", 1))
        stop(signer)
        for guard in program.folder.glob("h-signer/guard-*"):
            guard.unlink()
        eventually("h misses its signer", lambda: program.status("h")["signer"]["state"] != "active")
        start_signer()
        seen = []

        def names_the_cause():
            seen.append(program.status("h"))
            return "has signed below height" in "".join(seen[-1]["problems"])

        # The chain needs both validators, so the skipped heights never pass.
        eventually("h names the cause", names_the_cause)
        self.assertEqual({status["voting"] for status in seen if status["signer"]["state"] == "active"}, {False})

    def test_a_long_report_is_in_the_picture(self):
        # Sixteen short pages hold 816 ids, so the second report must be signed by its hash.
        for plain, node, protocol, count in (("c", "d", 10, 200), ("e", "f", 11, 400)):
            net, start_signer = self.begin(plain, node, protocol)
            start_signer()
            self.program(self.add)
            payments = [tx for sender in ("alice", "bob", "carol", "dave") for tx in net.payments(sender, count)]
            with net.paused(plain):
                net.send(node, [request := net.sign(node, TakeSnapshot()), *payments])
            height = net.snapshot_from(plain, net.block_of(plain, request))
            waiting = net.waiting_at(plain, height, payments)
            self.assertGreater(len(waiting), 100 if protocol == 10 else 816)
            self.assert_has(net.picture(plain, height), complete=True, waiting=sorted(waiting))
            net.stop(plain, node)
            self.assertTrue(self.program(f"verify ledger {plain}")["ok"])
