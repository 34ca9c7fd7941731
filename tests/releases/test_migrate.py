"""Today's program migrates the folders of release a1a4e2f, and reads its archives.

protocol2.py describes the data. The expected answers are those of the old program.
"""

import fcntl
import json
import shutil
import subprocess
import time
import tomllib
import unittest
from dataclasses import asdict, replace
from itertools import islice
from unittest import mock

from harness import fixtures
from harness.program import RELEASES, TIMEOUT_SECONDS, binary, eventually, fetch, sandbox, stop
from protocol2 import FULL_NODES, RELEASE

from tintype import Approve, ChangeParameters, Client, Genesis, NotVerifiedError

YEAR_SECONDS = 366 * 86_400
TRUST = "--genesis testnet/genesis.json"


def without(answer, *fields):
    return {field: value for field, value in answer.items() if field not in fields}


def powers(answer):
    return {validator["public_key"]: validator["power"] for validator in answer["validators"]}


def damage(file):
    content = bytearray(file.read_bytes())
    content[len(content) // 2] ^= 1
    file.write_bytes(content)


class Migration(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.program = self.enterContext(sandbox(binary()))
        self.expected = fixtures.unpack(self.program, RELEASE)
        self.old = self.expected["testnet"]
        # Long after every trusting period, and the same however old the recording is.
        fixtures.set_clock(self.program, self.expected["time"] + YEAR_SECONDS)

    def tearDown(self):
        self.program.stop_testnets()
        self.program.assert_no_damage()

    def files(self, folder):
        root = self.program.folder / folder
        found = (path for path in root.rglob("*") if path.is_file() and not path.name.endswith("lock"))
        return {str(path.relative_to(root)): path.read_bytes() for path in found}

    def copy(self, source, target):
        shutil.copytree(self.program.folder / source, self.program.folder / target)

    def client(self, node):
        return Client(self.program.url(node), trust=Genesis.load(self.program.folder / node / "genesis.json"))

    def assert_files(self, folder, expected):
        self.assertEqual({name for name, _ in self.files(folder).items() ^ expected.items()}, set(), folder)

    def assert_same(self, old, new, what=""):
        self.assertEqual(list(fixtures.differences(old, new, what)), [])

    def assert_continues(self, report, old):
        root = old["answers"]["validators"]["state_root"]
        self.assert_same({"chain_id": old["chain_id"], "height": old["height"], "root": root}, report["continues"])
        self.assertNotEqual(report["chain_id"], old["chain_id"])

    def assert_state(self, node, old):
        """The successor has the old entries and parameters, and nobody has paid a deposit."""
        program = self.program
        program.reach(node, old["height"] + 1)
        for query, answer in without(old["answers"], "validators").items():
            found = program(f"query {query} --dir {node}")
            self.assert_same(without(answer, "height", "state_root", "node_says", "name"), found, query)
            self.assertFalse(any(entry.get("deposit") for entry in (found, *found.get("records", ()))), query)
        parameters = fetch(f"{program.url(node)}/v1/parameters")["parameters"]
        self.assertEqual(parameters, old["parameters"] | {"entry_deposit": 0})

    def assert_past(self, node, old, first=1):
        """The node has each block and transaction from `first` on. The program verifies some."""
        program, blocks = self.program, old["blocks"][first - 1 :]
        transactions = [without(one, "help") for one in old["transactions"] if one["height"] >= first]
        url = program.url(node)
        for block in blocks:
            # Each node has a certificate of its own.
            self.assert_same(without(block, "certificate", "verified"), fetch(f"{url}/v1/blocks/{block['height']}"))
        eventually("the past is indexed", lambda: all(fetch(f"{url}/v1/transactions/{t['id']}") for t in transactions))
        for one in transactions:
            self.assert_same(one, fetch(f"{url}/v1/transactions/{one['id']}"))
        for block in (blocks[0], blocks[-1]):
            self.assert_same(without(block, "certificate"), program(f"query block {block['height']} --dir {node}"))
        for one in (transactions[0], transactions[-1]):
            _, found = program.run(f"query tx {one['id']} --dir {node}")
            self.assert_same(without(one, "elapsed_ms") | {"verified": True}, found)

    def assert_an_invited_node_gets_the_old_blocks(self):
        program = self.program
        program(f"join {program('invite')['invitation']} --dir lima --listen 127.0.0.1:0 --http 127.0.0.1:0")
        lima = program.start_node("lima")
        self.assert_state("lima", self.old)
        self.assert_past("lima", self.old)
        stop(lima)

    def test_a_testnet_keeps_everything_and_goes_on(self):
        program, old, before = self.program, self.old, self.files("testnet")
        rehearsal = program("migrate --dry-run")
        self.assert_files("testnet", before)
        report = program("migrate")
        self.assert_continues(report, old)
        self.assertEqual(report["recovered_root"], rehearsal["recovered_root"])
        snapshot = self.expected["nodes"]["testnet/node0"]["snapshot"]["height"]
        counts = {"snapshot_height": snapshot, "blocks": old["height"] - snapshot, "past_blocks": old["height"]}
        self.assert_same(counts | {"complete": True, "gaps": [], "lapsed_approvals": []}, report)
        self.assertFalse(list(program.folder.rglob("run.json")), "it starts nothing")
        after = self.files("testnet")
        for name, content in before.items():
            if name.endswith(".toml"):
                self.assert_same(tomllib.loads(content.decode()), tomllib.loads(after[name].decode()), name)
            elif "key" in name:
                self.assertEqual((after[name], (program.folder / "testnet" / name).stat().st_mode & 0o77), (content, 0))

        self.assertEqual(program("testnet --detach")["chain_id"], report["chain_id"])
        self.assert_state("testnet/node0", old)
        self.assert_past("testnet/node0", old)
        self.assert_an_invited_node_gets_the_old_blocks()
        self.assert_same(old["keys"], program("keys list"))
        self.assertEqual(powers(program("query validators")), powers(old["answers"]["validators"]))
        self.assertEqual(program("query account alice")["name"], "alice")
        self.assertEqual(len(program("query changes")["changes"]), 2)
        # These two make a quorum only with the approval that node1 gave on the old chain.
        for name in ("node0", "node4"):
            program(f"tx parameter operations_max 32 --key testnet/{name}/key --node node0")
        self.assertEqual(fetch(f"{program.url('testnet/node0')}/v1/parameters")["parameters"]["operations_max"], 32)
        program("tx put notes further block --from notes-user")
        height = program("snapshot take")["height"]
        for node in (*FULL_NODES, "testnet/node5"):
            program.reach(node, height)
        full, partial = (program(f"query space notes --all --node {name}") for name in ("node4", "node5"))
        self.assertEqual(partial["records"], full["records"])
        self.assertTrue(program("verify roots")["agree"])
        program("verify chain")
        program("testnet down")
        self.assertEqual(program("migrate")["chain_id"], report["chain_id"])
        self.assertGreaterEqual(program("verify ledger node4")["to"], height, "a second run keeps the new blocks")
        self.assert_files("testnet/protocol-2", before)

    def test_separate_hosts_get_one_chain(self):
        program, old = self.program, self.old
        # Each of them is needed for a quorum.
        hosts = [f"host{index}/node" for index in (0, 1, 4)]
        for index, host in zip((0, 1, 4), hosts, strict=True):
            self.copy(f"testnet/node{index}", host)
        (program.folder / "testnet/keys/bob").rename(program.folder / "bob.key")
        shutil.rmtree(program.folder / "testnet")
        chains = set()
        for host in hosts:
            before = self.files(host)
            report = program(f"migrate --dir {host}")
            self.assert_continues(report, old)
            self.assert_files(f"{host}/protocol-2", before)
            chains.add(report["chain_id"])
        self.assertEqual(len(chains), 1)
        for host in hosts:
            program.spawn(f"node --dir {host}", f"{host}/node.log")
        self.assert_state(hosts[2], old)
        self.assert_past(hosts[2], old, self.expected["nodes"]["testnet/node4"]["earliest_block"])
        self.assertEqual(powers(program(f"query validators --dir {hosts[2]}")), powers(old["answers"]["validators"]))
        height = program(f"tx put late further block --key bob.key --dir {hosts[2]}")["height"]
        program.reach(hosts[0], height)

    def test_a_node_that_lacks_blocks_takes_them_from_another_folder(self):
        program = self.program
        self.copy("testnet/node5", "follower")
        self.copy("testnet/node4", "ahead")
        chain = program("migrate --dir ahead --dry-run")["chain_id"]
        alone = program("migrate --dir behind/node1 --dry-run")
        self.assertEqual(alone["continues"]["height"], self.expected["nodes"]["behind/node1"]["height"])
        self.assertNotEqual(alone["chain_id"], chain)
        self.assertNotEqual(program.run("migrate --dir follower")[0], 0, "one space is not the state")
        self.assert_files("follower", self.files("testnet/node5"))
        (program.folder / "ahead/key").unlink()
        before = self.files("ahead")
        self.assert_same(
            {"chain_id": chain, "past_blocks": self.old["height"]}, program("migrate --dir behind/node1 ahead")
        )
        self.assertEqual(program("migrate --dir follower ahead")["chain_id"], chain)
        self.assert_files("ahead", before)

    def test_a_chain_without_a_snapshot_stays_readable_for_all_clients(self):
        program, old = self.program, self.expected["young"]
        # The client refuses blocks that are old or from its future, so it gets the clock of the nodes.
        clock = self.enterContext(mock.patch("tintype.age.time"))
        clock.time.side_effect = lambda: time.time() + int(program.env["FAKETIME"])
        report = program("migrate --dir young")
        self.assert_continues(report, old)
        self.assertEqual(report["blocks"], old["height"])
        program("testnet --detach --dir young")
        self.assert_state("young/node0", old)
        self.assertEqual(list(powers(program("query validators --dir young")).values()), [7], "the last block counts")
        later = program("tx put notes hello later --dir young")["id"]
        program("testnet down --dir young")

        # A restore puts a second chain between the clients and the old blocks.
        program(f"restore young --dir new --validators 1 --base-port {program.reserve_ports()}")
        self.assert_past("new/node0", old)
        with program.spawn("backup of-new --dir new") as backup:
            backup.stdout.readline()
            eventually("the backup is whole", lambda: program("backup verify of-new --dir new")["complete"])
            backup.kill()
        self.assert_same({"blocks_from": 1, "complete": True}, program("backup verify of-new --dir new"))
        line = "query history --space notes --key hello --dir new"
        eventually("the history is indexed", lambda: len(program(line)["transactions"]) == 3)
        ids = [later, old["transactions"][6]["id"], old["transactions"][5]["id"]]
        self.assert_same({"verified": True, "transactions": [{"id": id} for id in ids]}, program(line))
        self.assert_python_reads(self.client("new/node0"), old, ids)
        for options, count in (("", old["height"] + 1), ("--space notes --key hello", len(ids))):
            events = map(json.loads, program.spawn(f"events --from 1 {options} --dir new").stdout)
            blocks = (one for one in events if one.get("kind", "block") == "block")
            self.assertEqual([one.get("verified", one) for one in islice(blocks, count)], [True] * count)
        genesis = (program.folder / "new/genesis.json").read_text()
        given = json.dumps({"url": program.url("new/node0"), "genesis": genesis, "old": old, "ids": ids})
        subprocess.run(["node", RELEASES / "past.mjs"], input=given, text=True, check=True, timeout=3 * TIMEOUT_SECONDS)

    def assert_python_reads(self, client, old, ids):
        self.assertEqual(list(client.history(space="notes", key=b"hello", past=False, allow_incomplete=True)), [])
        self.assertEqual([one.verified and one.id for one in client.history(space="notes", key=b"hello")], ids)
        changes = (one for event in client.events(start=1, space="notes", key_prefix=b"hello") for one in event.details)
        self.assertEqual([one.verified and one.id for one in islice(changes, len(ids))], ids[::-1])
        for block in reversed(old["blocks"]):
            found = client.block(block["height"], details=True)
            self.assertEqual((found.hash, found.verified), (block["hash"], True))
            self.assertTrue(all(one.transaction.has_valid_signature() for one in found.transactions_detail))
        approval = client.transaction(old["transactions"][-2]["id"])
        self.assertTrue(approval.verified)
        self.assertEqual(approval.transaction.operations, (Approve(ChangeParameters(client.parameters())),))
        url = client.nodes[0].url
        self.assertFalse(Client(url, unverified=True).block(1).verified)
        true, header = fetch(f"{url}/v1/blocks/1"), replace(found.header, time=1)
        for answer, name in ((true, "latest"), (true | {"header": asdict(header), "hash": header.hash, "time": 1}, 1)):
            self.assertRaises(NotVerifiedError, client.checker.block, answer, name)

    def kill_migration(self, folder, changes):
        """Kills a migration after this many changes to the top two levels, unless it ends before."""
        root = self.program.folder / folder

        def listing():
            try:
                return {*root.glob("*"), *root.glob("*/*")}
            except OSError:
                return None  # A folder has just moved.

        seen, process = listing(), self.program.spawn(f"migrate --dir {folder}")
        while changes and process.poll() is None:
            before, seen = seen, listing()
            changes -= seen != before
        process.kill()
        self.assertIn(process.wait(), (0, -9), process.stdout.read())

    def test_an_interrupted_run_can_be_repeated(self):
        program = self.program
        for source in ("testnet/node4", "young"):
            before, rehearsal = self.files(source), program(f"migrate --dir {source} --dry-run")
            # The id of a whole testnet depends on the time of the run.
            fixed = ["continues", "recovered_root", "past_blocks", *([] if source == "young" else ["chain_id"])]
            for changes in (1, 2, 3, 5, 8):
                folder = f"{source.replace('/', '-')}-{changes}"
                self.copy(source, folder)
                self.kill_migration(folder, changes)
                self.kill_migration(folder, 1)
                self.assert_same({field: rehearsal[field] for field in fixed}, program(f"migrate --dir {folder}"))
                self.assert_files(f"{folder}/protocol-2", before)
        program("testnet --detach --dir young-3")
        self.assert_state("young-3/node0", self.expected["young"])
        self.assert_past("young-3/node0", self.expected["young"])

    def test_other_commands_name_the_migration(self):
        lines = ("testnet --detach", "testnet start node0", "testnet add", "node --dir testnet/node0", "doctor")
        for line in (*lines, "query account alice", "tx transfer alice bob 1", "verify ledger node0"):
            with self.subTest(line):
                code, answer = self.program.run(line)
                self.assertNotEqual(code, 0)
                self.assertIn("tintype migrate", json.dumps(answer))
        self.assert_continues(self.program("migrate --dry-run"), self.old)

    def test_a_refused_migration_changes_nothing(self):
        program, before = self.program, self.files("young")
        self.assertEqual(program.run("migrate --dir young testnet/node0")[1]["error"]["code"], "other_chain")
        with (program.folder / "young/node0/lock").open("r+") as lock:
            # As the old program does while it runs.
            fcntl.flock(lock, fcntl.LOCK_EX)
            program("migrate --dir young", 1)
        self.assert_files("young", before)
        damage(next(program.folder.glob("young/node0/ledger/*.log")))
        before = self.files("young")
        program("migrate --dir young", 4)
        self.assert_files("young", before)

    def test_other_nodes_make_up_for_damaged_files(self):
        for pattern in ("ledger/*.log", "snapshots/patches/*"):
            for file in self.program.folder.glob(f"testnet/node0/{pattern}"):
                damage(file)
        report = self.program("migrate --dry-run")
        self.assert_continues(report, self.old)
        self.assertEqual(report["past_blocks"], self.old["height"])

    def test_archives_verify_and_restore(self):
        program = self.program
        for file in ("first.tintype", "state.tintype"):
            old = self.expected[file]
            for trust in ("", TRUST, "--dir nowhere --trust {height}:{block_hash}".format(**old["verify"])):
                self.assert_same(old["verify"], program(f"snapshot verify {file} {trust}"), trust)
            self.assert_continues(program(f"restore {file} --dir new --dry-run {TRUST}"), old)
        program(f"restore state.tintype --dir new --validators 1 --base-port {program.reserve_ports()} {TRUST}")
        self.assert_state("new/node0", self.expected["state.tintype"])
        program("tx put notes further block --dir new --key testnet/keys/bob")
        program("snapshot verify first.tintype --genesis young/genesis.json", 4)
        damage(program.folder / "first.tintype")
        program("snapshot verify first.tintype", 4)
        program(f"restore first.tintype --dir other --dry-run {TRUST}", 4)
