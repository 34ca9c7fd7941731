"""Today's binary opens the killed nodes of every release, and finds everything in them."""

import functools
import json
import unittest
from contextlib import contextmanager

import protocol2
from harness import fixtures
from harness.program import binary, eventually, fetch, releases, request, sandbox, stop

DAY_SECONDS = 86_400
ALICE = "--key testnet/keys/alice"
# Age acts alike on all data, so one release is opened after a year: the oldest that has every part.
AGED = "d95cb58"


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


def aged(found):
    return next(release for release in found if release.name == AGED)


def traits_of(block):
    """What decides which code verifies and shows a block."""
    traits = {block["header"]["validators"], ("later round", block["round"] > 0), ("empty", not block["transactions"])}
    for one in block["transactions_detail"]:
        traits |= {(one["role"], part["kind"], one["outcome"]) for part in one["operations"] + one["actions"]}
    return traits


class Recorded(unittest.TestCase):
    """The clock counts from the recording, so that these tests do not change as the data ages."""

    DAYS = 1
    maxDiff = None

    def choose(self, found):
        return found

    @contextmanager
    def alone(self, node):
        """Runs a node without peers, so that it can answer only from its own files."""
        process = self.program.start_node(node)
        yield
        stop(process)

    def assert_same(self, old, new, what=""):
        self.assertEqual(list(fixtures.differences(old, new, what)), [])

    def assert_contents(self, contents, node=None, only=("",), sample_commands=False):
        """Compares every answer. Blocks and histories come from the API, because a command for each is slow.

        Commands verify the state, and the first and last block. With `sample_commands`, they also
        verify each history, and each block that is the first with one of its traits.
        """
        program, node, height = self.program, node or contents["node"], contents["height"]
        program.reach(node, height)
        answers = {query: answer for query, answer in contents["answers"].items() if query.startswith(only)}
        heights = [answer["height"] for query, answer in answers.items() if query.startswith("block")]
        seen = set()
        for query, answer in answers.items():
            what = f"{node}: {query}"
            if query.startswith("block"):
                block = program.get(node, f"v1/blocks/{answer['height']}?details=true")
                # Only the command adds these two fields.
                self.assert_same(answer, block | {"verified": True, "complete": True}, what)
                is_sample = sample_commands and not traits_of(block) <= seen
                seen |= traits_of(block)
                if not is_sample and answer["height"] not in (heights[0], heights[-1]):
                    continue
            ask = fixtures.fetch_history if query.startswith("history") and not sample_commands else fixtures.ask
            self.assert_same(answer, ask(program, node, query, height), what)

    def assert_commits(self, id):
        """Returns the verified outcome."""
        path = f"v1/transactions/{id}?wait=10"
        eventually(f"{id} commits", lambda: self.program.get("testnet/node0", path)["status"] == "committed")
        outcome = eventually("it is indexed", lambda: (one := self.program(f"query tx {id}"))["height"] and one)
        self.assertEqual(outcome["status"], "committed")
        return outcome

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
        # `NextYear` makes the same checks.
        return [release for release in found if release.name != AGED]

    @for_each_release
    def test_each_killed_node_answers_from_its_own_files(self, program, expected):
        # 1807688 had no programs, fees, pruning or backups.
        has_all_parts = "backup" in expected
        first, joined = expected["killed"]
        with self.alone(first["node"]):
            self.assert_contents(first, sample_commands=True)
            if has_all_parts:
                self.assert_failed_call_is_listed()
        with self.alone(joined["node"]):
            self.assert_contents(joined)
        with self.alone("testnet/node5"):
            followed = eventually("it answers", lambda: program("query space notes --all --node node5"))
            self.assert_same(expected["followed"], followed)
        if has_all_parts:
            with self.alone(expected["pruned"]["node"]):
                self.assert_is_pruned(expected["pruned"])

    def assert_failed_call_is_listed(self):
        """The stored index of d95cb58 is missing it."""
        (failed,) = (one["id"] for one in self.expected["program"].values() if one.get("status") == "failed")
        line = "query history --space counter --limit 100 --node node0 --max-age 2y"
        eventually("it is listed", lambda: failed in [one["id"] for one in self.program(line)["transactions"]])

    def assert_is_pruned(self, pruned):
        self.assert_contents(pruned)
        self.assertGreaterEqual(self.program.status(pruned["node"])["earliest_block"], pruned["earliest_block"])
        status, text = request(f"{self.program.url(pruned['node'])}/v1/blocks/1")
        self.assertEqual(json.loads(text)["error"]["code"], "pruned", status)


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
