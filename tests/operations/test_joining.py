"""Private chains on separate hosts, with the commands of the manual. No token is ever made."""

import json
import re
import signal
import unittest
from contextlib import ExitStack
from itertools import product

from harness.hosts import network
from harness.program import binary, eventually
from harness.runbooks import NODE_FOLDER, Operator, Section, hand_over, printed
from year_access import CLOSED_PATHS, GENESIS, Vault, collect_certificates

NAMES = ("paris", "rome", "oslo", "bern")
INIT = Section("guide/nodes.md#1-create-the-nodes")
CHECK = Section("guide/nodes.md#4-check-the-network")
JOIN = Section("guide/nodes.md#a-node-that-joins-later")
ROTATE = Section("guide/validators.md#rotate-a-key")


def folder(operator):
    return operator.host.folder / NODE_FOLDER


def names(nodes):
    return sorted(node["name"] for node in nodes)


class Joining(unittest.TestCase):
    def setUp(self):
        self.addCleanup((cleanup := ExitStack()).close)
        *hosts, vault = cleanup.enter_context(network([*NAMES, "lima", "stranger", "vault"]))
        profile = Section("guide/nodes.md#nodes-on-separate-hosts").command("export")
        *self.four, self.lima, self.stranger = everybody = [Operator(host.name, host, profile) for host in hosts]
        self.paris, self.rome, self.oslo, self.bern = self.four
        self.vault = Vault(vault)
        for operator in (*everybody, self.vault.operator):
            operator.install(binary())

        for one in self.four:
            one.make_certificate()
            one.do(INIT.command("tintype init", {"paris": one.name}))
        for one in self.four[1:]:
            hand_over(one, f"{one.name}.json", self.paris, f"{one.name}.json")
        changes = {"ADDRESS": printed("address", self.paris.do(GENESIS.command("tintype keys add")))}
        self.paris.do(GENESIS.command("tintype genesis", changes) + " --snapshot-interval 10")
        collect_certificates(self.four)
        for one, file in product(self.four[1:], ("genesis.json", "ca.pem")):
            hand_over(self.paris, file, one, file)
        for one in self.four:
            one.do(GENESIS.command("cp"))
            one.do("systemctl start tintype")
        further = self.lima.make_certificate() + self.stranger.make_certificate()
        for one in self.four:
            one.trust(further)
        for one in (self.lima, self.stranger):
            one.trust(self.paris.host.ca_file.read_text())
        self.first_status = json.loads(self.rome.do(CHECK.command("tintype status") + " --json"))

    def knock(self, operator, line):
        """Returns the waiting process, and the command that it prints for the validators."""
        (log := operator.host.folder / "join.log").unlink(missing_ok=True)
        api = re.findall(r"--(?:http|tls-\w+) \S+", INIT.command("tintype init", {"paris": operator.name}))
        join = JOIN.command("tintype join", {"LINE": line, "lima": operator.name})
        process = operator.spawn(" ".join([join, *api]), "join")
        return process, eventually("it waits", lambda: re.search(r"tintype tx member add \w+", log.read_text()))[0]

    def approve(self, line):
        return [one.ask(line) for one in self.four[:3]][-1]

    def join(self, operator, line=None):
        """Returns its public key."""
        process, command = self.knock(operator, line or self.invite())
        self.approve(command)
        self.assertEqual(process.wait(120), 0, (operator.host.folder / "join.log").read_text())
        return command.split()[-1]

    def invite(self):
        return self.paris.do(JOIN.command("tintype invite")).strip()

    def await_nodes(self, operator, wanted):
        eventually(f"{wanted} are well", lambda: names(operator.ask("tintype status")["nodes"]) == sorted(wanted))

    def test_four_hosts_know_each_other_and_a_fifth_joins(self):
        paris, rome, lima, line = self.paris, self.rome, self.lima, self.invite()
        self.assertLessEqual(len(INIT.script("") + GENESIS.script("") + GENESIS.script("cp")), 7)
        self.assertEqual(names(self.first_status["nodes"]), sorted(NAMES))
        uninvited, _ = self.knock(self.stranger, line)
        killed, command = self.knock(lima, line)
        lima.host.stop(killed, signal.SIGKILL)
        self.assertIn(self.join(lima, line), command)
        lima.start()
        self.await_nodes(lima, [*NAMES, "lima"])
        eventually("lima is listed", lambda: rome.ask("tintype verify roots")["others"][0]["agrees"])
        self.assertTrue(rome.ask("tintype diff lima")["equal"])
        self.assertEqual(list(rome.ask("tintype query members")["names"].values()), ["lima"])

        lima.stop()
        self.assertEqual(names(rome.ask("tintype status")["others"]), ["lima"])
        self.assertTrue(lima.ask("tintype query account treasury")["verified"])
        removed = self.approve("tintype tx member remove lima")["height"]
        paris.ask(f"tintype query members --node paris --min-height {removed}")
        self.assertEqual(lima.ask("tintype query account treasury --node paris", 3)["error"]["code"], "unauthorized")

        self.assertIsNone(uninvited.poll())
        own = {"key", "signer", "tintype.toml", "process.lock", "wal", "joining"}
        self.assertEqual({file.name for file in folder(self.stranger).iterdir()}, own)
        urls = [f"{paris.url}/{path}" for path in (*CLOSED_PATHS, "v1/nodes", "v1/genesis")]
        self.assertEqual(set(self.stranger.host.statuses(urls).values()), {401})
        _, refusal = self.stranger.host.get(f"http://{paris.host.address}:26001/v1/status")
        self.assertIn("tls_required", refusal)

    def test_status_fails_for_a_validator_that_is_down_and_not_for_a_closed_api(self):
        paris, bern, file = self.paris, self.bern, folder(self.bern) / "tintype.toml"
        bern.stop()
        eventually("it has left", lambda: '"connected":false' in (folder(paris) / "nodes.json").read_text())
        self.assertIn("bern is unreachable", paris.ask("tintype status", 1)["error"]["message"])
        bern.ask("tintype status", 5)
        # As if it had never started.
        for one in self.four[:3]:
            one.stop()
            (folder(one) / "nodes.json").unlink()
        for one in self.four[:3]:
            one.start()
        eventually("three run", lambda: paris.do("tintype status paris rome oslo --ready"))
        self.assertIn("bern is unreachable", paris.ask("tintype status", 1)["error"]["message"])
        paris.ask("tintype verify roots --no-strict", 5)
        paris.do("tintype status --ready")
        file.write_text(file.read_text().replace("[http]", "[http]\nrequire_token = true"))
        bern.start()
        self.await_nodes(paris, NAMES[:3])
        eventually("its record arrives", lambda: "require_token" in paris.ask("tintype status")["others"][0]["why"])
        bern.stop()
        file.write_text(file.read_text().replace("[http]", "[http]\nadmit_members = true"))
        bern.start()
        self.await_nodes(paris, NAMES)

    def test_a_new_validator_is_found_again_without_any_setting(self):
        lima, file = self.lima, folder(self.lima) / "tintype.toml"
        key = self.join(lima)
        lima.start()
        self.await_nodes(lima, [*NAMES, "lima"])
        lima.do(JOIN.inline("tintype status --backfilled --wait 86400"))
        self.approve(f"tintype tx validator add {key} --name lima")
        self.await_nodes(self.paris, [*NAMES, "lima"])
        for one in (*self.four, lima):
            one.stop()
        # Now only the file of paris has an address of the other.
        file.write_text(re.sub(r"peers = .*", "", file.read_text()))
        (folder(lima) / "nodes.json").unlink()
        lima.start()
        self.paris.start()
        eventually("paris dials lima", lambda: lima.ask("tintype status lima --peers")["nodes"][0]["peers"])

    def test_remotes_need_no_tokens_and_a_spare_is_a_node_of_its_own(self):
        paris, pair, vault = self.paris, (self.lima, self.stranger), self.vault
        paris.do("\n".join(Section("reference/cli.md#remotes").script("tintype remote add")))
        vault.make_key()
        vault.serve(paris, [self.join(one) for one in pair])
        for one in pair:
            vault.configure(one)
            one.start()
            one.do("tintype status --ready --wait 60")
            paris.do(f"tintype remote add {one.name} {one.url}")
        self.lima.do(f"tintype remote add spare {self.stranger.url}")
        self.assertEqual(paris.ask(f"tintype remote add twice {self.lima.url}", 1)["error"]["code"], "exists")
        self.assertEqual(len(paris.ask("tintype verify roots")["nodes"]), 6)

    def restore(self):
        keys = [f"--validator {one.name}={printed('public key', one.do('tintype keys show'))}" for one in self.four]
        for one in self.four:
            one.stop()
            one.do('mv "$TINTYPE_DIR" old')
        self.paris.do("tar -cf old.tar --exclude key --exclude keys --exclude api-token -C old .")
        for one in self.four:
            hand_over(self.paris, "old.tar", one, "source.tar")
            one.do("mkdir source; tar -xf source.tar -C source")
            one.do(f"tintype restore source --genesis old/genesis.json --key old/key --label one {' '.join(keys)}")
            one.start()
        self.await_nodes(self.paris, NAMES)

    def test_a_node_joins_after_a_restore_and_a_change_of_validators(self):
        paris, lima = self.paris, self.lima
        erin = printed("address", paris.do(CHECK.command("tintype keys add")))
        paid = paris.ask(CHECK.command("tintype tx transfer"))
        old = self.invite()
        self.restore()
        self.assertEqual(lima.ask(f"tintype join {old}", 3)["error"]["code"], "outdated_invitation")
        early = self.invite()
        for one in self.four[1:]:
            key = printed("public key", one.do(ROTATE.command("tintype keys add")))
            self.approve(ROTATE.command("tintype tx validator replace", {"bern": one.name, "ttpub1...": key}))
            for line in ROTATE.script("systemctl stop"):
                one.do(line)
            self.await_nodes(paris, NAMES)
        height = paris.ask("tintype status")["nodes"][0]["height"]
        eventually("a snapshot", lambda: paris.ask("tintype status")["nodes"][0]["snapshot"]["height"] > height)
        for one, line in ((lima, self.invite()), (self.stranger, early)):
            self.join(one, line)
            one.start()
            self.await_nodes(one, [*NAMES, one.name])
            found = one.ask(f"tintype query tx {paid['id']} --node {one.name}")
            self.assertEqual((found["height"], found["verified"]), (paid["height"], True))
            account = one.ask(f"tintype query account {erin} --node {one.name}")
            self.assertEqual((account["balance"], account["verified"]), (5, True))
