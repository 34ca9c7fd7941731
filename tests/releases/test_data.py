"""Today's program opens the data of every release, finds everything in it, and goes on."""

import functools
import json
import unittest

import protocol2
from harness import fixtures
from harness.program import LAST_RELEASE, binary, eventually, fetch, releases, request, sandbox, stop

DAY_SECONDS = 86_400
ALICE = "--key testnet/keys/alice"


def for_each_release(test, without=(), only=None, file=fixtures.FILE):
    @functools.wraps(test)
    def run(self):
        # The data of protocol 2 needs a migration: see test_migrate.py.
        found = [r for r in releases(file) if r != protocol2.RELEASE and r.name not in without]
        found = [r for r in found if only in (None, r.name)]
        self.assertTrue(found)
        for release in self.choose(found):
            with self.subTest(release.name), sandbox(binary()) as self.program:
                self.expected = fixtures.unpack(self.program, release, file)
                fixtures.set_clock(self.program, self.expected["time"] + self.DAYS * DAY_SECONDS)
                test(self, self.program, self.expected)
                self.program.stop_testnets()
                self.program.assert_no_damage()

    return run


# 1807688 had no programs, fees, pruning or backups.
since_d95cb58 = functools.partial(for_each_release, without=("1807688",))


def aged(found):
    """The release whose data a test opens after a year. Age acts alike on all, so one is enough."""
    return next(release for release in found if release.name != LAST_RELEASE)


class Recorded(unittest.TestCase):
    """The clock counts from the recording, so that these tests do not change as the data ages."""

    DAYS = 1
    maxDiff = None

    def choose(self, found):
        return found

    def assert_same(self, old, new, what=""):
        self.assertEqual(list(fixtures.differences(old, new, what)), [])

    def assert_contents(self, contents, node=None, only=("",)):
        node, height = node or contents["node"], contents["height"]
        self.program.reach(node, height)
        for query, answer in contents["answers"].items():
            if query.startswith(only):
                self.assert_same(answer, fixtures.ask(self.program, node, query, height), f"{node}: {query}")

    def assert_commits(self, id, testnet="testnet"):
        eventually(f"{id} commits", lambda: self.program(f"query tx {id} --dir {testnet}")["status"] == "committed")

    def assert_goes_on(self, testnet="testnet"):
        """Commits a block, switches to the newest protocol, and gets an old deposit back."""

        def run(line):
            return self.program(f"{line} --dir {testnet} --node node0")

        height = run(f"tx put notes further block {ALICE}")["height"]
        day = (run(f"query block {height}")["time"] // 1000 - self.expected["time"]) // DAY_SECONDS
        self.assertEqual(day, self.DAYS, "the nodes use the shifted clock")
        url = self.program.url(f"{testnet}/node0")
        newest = fetch(f"{url}/v1/upgrade")["supports"]
        if run("query upgrade")["protocol"] < newest:
            eventually("all validators connect", lambda: all(v["supports"] for v in run("query upgrade")["validators"]))
            self.assertEqual(run("tx upgrade")["status"], "committed")
        record = run("query record notes large")
        # Where there are fees, the writer pays them to dave.
        owners = (record["writer"], self.program("keys show dave")["address"])
        balance = sum(run(f"query account {owner}")["balance"] for owner in owners)
        height = run(f"tx delete notes large {ALICE}")["height"]
        self.assertEqual(fetch(f"{url}/v1/light/{height}")["header"]["protocol_version"], newest)
        paid = self.program.read("proof-record.json")["deposit"]
        self.assertEqual(sum(run(f"query account {owner}")["balance"] for owner in owners), balance + paid)
        if "program" in self.expected:
            self.assert_program_goes_on(run)
        self.assertTrue(self.program(f"verify roots --dir {testnet}")["agree"])
        self.assertGreaterEqual(run("verify ledger node0")["to"], height)

    def assert_program_goes_on(self, run):
        """The stored code runs, and the stored fees are charged."""
        for line in ("program show counter", "query fees"):
            self.assert_same(self.expected["program"][line], run(line), line)
        collector = f"query account {run('query fees')['collector']}"
        count, collected = run("program query counter count")["result"], run(collector)["balance"]
        call = run("""program call counter add '{"by": 2}' --key testnet/keys/bob""")
        self.assertEqual(call["result"], count + 2)
        self.assertEqual(run("query record counter count")["value"], str(count + 2))
        self.assertGreater(run(collector)["balance"], collected)

    def assert_restores(self, place):
        program, snapshot = self.program, self.expected["snapshot"]
        program("init --dir testnet/imported --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0")
        program.write("testnet/imported/genesis.json", program.read("testnet/genesis.json"))
        program(f"snapshot import {place} testnet/imported")
        imported = program.start_node("testnet/imported")
        self.assert_contents(snapshot, "testnet/imported", only=("accounts", "space", "validators", "changes"))
        stop(imported)
        nodes = f"--validators 1 --base-port {program.reserve_ports()}"
        restored = program(f"restore {place} --dir new {nodes} --genesis testnet/genesis.json")
        # From d95cb58 on, an archive has the blocks that decided its waiting transactions.
        last = self.expected["killed"][0]["answers"][f"block {restored['continues']['height']}"]
        self.assertEqual(restored["snapshot_height"], snapshot["height"])
        self.assertEqual(restored["continues"]["root"], last["state_root"])
        self.assertEqual(last["height"] > snapshot["height"], "backup" in self.expected)
        self.assert_same(self.expected["carried"], restored["carried"])
        records = program("query space notes --all --dir new")["records"]
        self.assert_same(snapshot["answers"]["space notes --all"]["records"], records)
        self.assert_goes_on("new")


class NextDay(Recorded):
    def choose(self, found):
        # A year later, each test makes the same checks, except that of the follower.
        if self._testMethodName == "test_node_that_follows_one_space":
            return found
        return [release for release in found if release != aged(found)]

    @for_each_release
    def test_killed_testnet(self, program, expected):
        # A node without peers can answer only from its own files.
        for contents in expected["killed"]:
            node = program.start_node(contents["node"])
            self.assert_contents(contents)
            stop(node)
        program("testnet --detach")
        for id in expected["waiting"]:
            self.assert_commits(id)
        self.assert_goes_on()
        self.assert_contents(expected["snapshot"])
        for line, answer in expected.get("program", {}).items():
            self.assert_same(answer, program(line), line)
        # It was signed before the switch.
        self.assertEqual(program("tx send signed.json")["status"], "committed")
        for index in range(1, 5):
            self.assertTrue(program(f"verify ledger node{index}")["ok"])

    @for_each_release
    def test_node_that_follows_one_space(self, program, expected):
        follower = program.start_node("testnet/node5")
        followed = eventually("it answers", lambda: program("query space notes --all --node node5"))
        self.assert_same(expected["followed"], followed)
        for index in range(5):
            program.start_node(f"testnet/node{index}")
        for id in expected["waiting"]:
            self.assert_commits(id)
        self.assert_goes_on()
        # A node distrusts the validators that it knew more than 14 days ago.
        if self.DAYS > 14:
            stop(follower)
            program.start_node("testnet/node5", "--trust {height}:{hash}".format(**program("query block latest")))
        program.reach("testnet/node5", program("snapshot take")["height"])
        full, partial = (program(f"query space notes --all --node {name}") for name in ("node0", "node5"))
        self.assertEqual(partial["records"], full["records"])

    @for_each_release
    def test_saved_copy(self, program, expected):
        saved = expected["saved"]
        self.assertEqual(program("testnet load before")["root"], saved["root"])
        program("testnet down")
        program("testnet --detach")
        self.assert_contents(expected["snapshot"])
        program.reach("testnet/node0", saved["height"])
        self.assertEqual(program(f"query block {saved['height']} --node node0")["state_root"], saved["root"])
        program("query record notes later", 3)
        self.assert_goes_on()

    @for_each_release
    def test_restored_chain(self, program, expected):
        program("testnet --detach --dir restored")
        self.assert_contents(expected["restored"])
        self.assert_goes_on("restored")

    @since_d95cb58
    def test_a_failed_call_is_found_although_the_stored_index_lacks_it(self, program, expected):
        (failed,) = (answer["id"] for answer in expected["program"].values() if answer.get("status") == "failed")
        program.start_node("testnet/node0")
        line = "query history --space counter --limit 100 --node node0 --max-age 2y"
        eventually("it is listed", lambda: failed in [one["id"] for one in program(line)["transactions"]])

    @since_d95cb58
    def test_pruned_node_and_backup_go_on(self, program, expected):
        pruned = expected["pruned"]
        node = program.start_node(pruned["node"])
        self.assert_contents(pruned)
        self.assertGreaterEqual(program.status(pruned["node"])["earliest_block"], pruned["earliest_block"])
        status, text = request(f"{program.url(pruned['node'])}/v1/blocks/1")
        self.assertEqual(json.loads(text)["error"]["code"], "pruned", status)
        stop(node)
        program("testnet --detach")
        backup = program.spawn("backup backups --every 10")
        for id in expected["waiting"]:
            self.assert_commits(id)
        self.assertEqual(program("program query counter count")["result"], 32)
        height = program("snapshot take")["height"]
        eventually("it prunes on", lambda: program.status(pruned["node"])["earliest_block"] > pruned["earliest_block"])
        line = f"backup verify backups {fixtures.GENESIS}"
        eventually("the backup goes on", lambda: program(line)["to"] >= height)
        stop(backup)
        self.assertLessEqual(program(line)["from"], expected["backup"]["from"])
        restored = program(f"restore backups --dir new --to-height {height} {fixtures.GENESIS} --dry-run")
        self.assertEqual(restored["continues"]["root"], program(f"query block {height}")["state_root"])

    @since_d95cb58
    def test_backup(self, program, expected):
        self.assert_same(expected["backup"], program(f"backup verify backups {fixtures.GENESIS}"))
        answers = expected["killed"][0]["answers"]
        nodes = f"--validators 1 --base-port {program.reserve_ports()}"
        restored = program(f"restore backups --dir new {nodes} --require-complete {fixtures.GENESIS}")
        self.assertEqual(restored["continues"]["root"], answers["accounts"]["state_root"])
        for query in ("space notes --all", "space counter --all"):
            self.assert_same(answers[query]["records"], program(f"query {query} --dir new")["records"])
        self.assert_goes_on("new")

    @for_each_release
    def test_archive(self, program, expected):
        self.assert_restores("state.tintype")

    @for_each_release
    def test_keys_and_saved_proofs(self, program, expected):
        self.assert_same(expected["keys"], program("keys list"))
        self.assertEqual(program("keys import copy erin.key")["address"], program("keys show erin")["address"])
        for line, result in (expected["proofs"] | expected["checks"]).items():
            if line.startswith("verify answer"):
                # Up to 0.1.5, these fields were neither checked nor listed.
                unchecked = {"sent_transactions", *(["certificate"] if "--trust" in line else [])}
                unlisted = (unchecked & program.read(line.split()[2]).keys()) - set(result["not_proven"])
                result["not_proven"] += sorted(unlisted)
                # Up to 0.1.6, the names were copied from the file.
                for validator in result.get("proven", {}).get("validators", ()):
                    validator["name"] = None
            self.assert_same(result, program(line), line)
        program.write("false.json", program.read("proof-account.json") | {"balance": 1})
        program("verify answer false.json", 4)


class NextYear(NextDay):
    DAYS = 366

    def choose(self, found):
        return [aged(found)]


class Comparison(unittest.TestCase):
    def test_only_new_fields_are_allowed(self):
        old = {"accounts": [{"balance": 1, "name": None}]}
        self.assertFalse(list(fixtures.differences(old, old | {"new": 1})))
        for accounts in ([], old["accounts"] * 2, [{"balance": 1}], [{"balance": 0, "name": None}]):
            self.assertTrue(list(fixtures.differences(old, {"accounts": accounts})), accounts)
