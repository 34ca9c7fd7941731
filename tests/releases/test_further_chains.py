"""Today's program goes on with the chains that further_chains.py has recorded."""

import functools
import json
import re
import sqlite3
import urllib.error
import urllib.request
from contextlib import closing

from further_chains import BOOKS, LARGE, MAIN, PASSPHRASE, PAY, PLAIN, PRIVATE, VAULT, has_step, shelf, start_private
from harness.program import HTTP, TIMEOUT_SECONDS, eventually, fetch, request
from test_data import Recorded, for_each_release


def for_each(file):
    return functools.partial(for_each_release, file=file)


def status_code(url, token=None, body=None):
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
    try:
        response = HTTP.open(urllib.request.Request(url, body, headers), timeout=TIMEOUT_SECONDS)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status


class FurtherChain(Recorded):
    def protocol_at(self, height, node="testnet/node0"):
        self.program.reach(node, height)
        return fetch(f"{self.program.url(node)}/v1/light/{height}")["header"]["protocol_version"]

    def upgrade(self, node="testnet/node0", approvals=("",)):
        """Switches to the newest protocol, with one `tx upgrade` for each of these options."""
        program, newest = self.program, self.program.newest_protocol()
        url = f"{program.url(node)}/v1/upgrade"
        if fetch(url)["protocol"] < newest:
            eventually("all validators connect", lambda: all(v["supports"] for v in fetch(url)["validators"]))
            for options in approvals:
                program(f"tx upgrade {options}")
        eventually("it has switched", lambda: self.protocol_at(program.status(node)["height"], node) == newest)


class Private(FurtherChain):
    @for_each(PRIVATE)
    def test_the_signer_votes_and_tokens_members_and_keys_stay(self, program, expected):
        # A signer that cannot read its guard sits out three heights, which would stop this chain.
        start_private(program)
        self.assertEqual(program.status(MAIN)["signer"]["state"], "active")
        self.assert_same(expected["token list"], program(f"token list --dir {PLAIN}"))
        self.assert_access()
        self.upgrade(MAIN, [f"--dir {MAIN} --key {validator}/key" for validator in (PLAIN, VAULT)])
        self.assert_access()
        for node in (PLAIN, MAIN):
            self.assertTrue(program(f"verify ledger {node}")["ok"])

    def assert_access(self):
        def run(line, exit_code=0):
            # This folder has only the token that the release has stored for its remote.
            return self.program(f"{line} --dir laptop", exit_code)

        url, tokens = self.program.url(PLAIN), self.expected["tokens"] | {"none": None}
        codes = {name: status_code(f"{url}/v1/status", token) for name, token in tokens.items()}
        self.assertEqual(codes, {"reader": 200, "laptop": 200, "removed": 401, "none": 401})
        self.assertEqual(status_code(f"{url}/v1/transactions", tokens["reader"], b"[]"), 403)
        self.assert_same({"private": True, "members": self.expected["members"]}, run("query members"))
        balance = run("query account erin")["balance"]
        self.assertEqual(run("tx transfer leaked member 1", 3)["error"]["code"], "wrong_key")
        run(f"tx transfer fresh member 5 {PASSPHRASE}")
        self.assertEqual(run("query account erin")["balance"], balance - 5)


class Large(FurtherChain):
    @for_each(LARGE)
    def test_the_long_transaction_finishes(self, program, expected):
        self.start_without_a_quorum()
        program.start_node("testnet/node1")
        height = self.assert_finishes()
        self.assertTrue(height - 1 > expected["height"] and has_step(program, height - 1))
        self.upgrade()
        self.assert_verifies()

    @for_each(LARGE)
    def test_the_chain_upgrades_in_the_middle_of_the_long_transaction(self, program, expected):
        self.start_without_a_quorum()
        newest = program.newest_protocol()
        if self.protocol_at(expected["height"]) < newest:
            for name in ("node0", "node1"):
                program(f"tx upgrade --force --no-wait --node node0 --key testnet/{name}/key")
        program.start_node("testnet/node1")
        self.assertEqual(self.protocol_at(self.assert_finishes()), newest)
        self.assert_verifies()

    def start_without_a_quorum(self):
        program, node = self.program, "testnet/node0"
        program.start_node(node)
        program.reach(node, self.expected["height"])
        program("query record shelf new0 --node node0", 3)
        self.assertNotIn("filling the scratch file", (program.folder / node / "node.log").read_text())
        metrics = request(f"{program.url(node)}/metrics")[1]
        self.assertGreater(float(re.search(r"(?m)^tintype_state_scratch_bytes (\S+)", metrics)[1]), 16 << 20)

    def assert_finishes(self):
        """Returns the height of the outcome."""
        program, expected = self.program, self.expected
        self.assert_commits(expected["id"])
        outcome = eventually("it is known", lambda: (one := program(f"query tx {expected['id']}"))["height"] and one)
        self.assert_same(expected["movements"], outcome["movements"])
        return outcome["height"]

    def assert_verifies(self):
        program = self.program
        height = program("tx put shelf further block")["height"]
        self.assertEqual(program(f"query account bob --min-height {height}")["balance"], self.expected["balance"])
        written = {put["key"]: put["value"] for put in program.read("long.json")[1:]}
        records = program(f"query space shelf --all --prefix new --min-height {height}")["records"]
        self.assertTrue({one["key"]: one["value"] for one in records} == written, "the records differ")
        self.assertEqual(program("query record shelf old7")["value"], shelf()["old7"])
        self.assertTrue(program("verify roots")["agree"])
        program.reach("testnet/node0", height)
        self.assert_same({"ok": True, "executed_from": 1}, program("verify ledger node0"))


class Books(FurtherChain):
    @for_each(BOOKS)
    def test_the_list_is_paid_once_and_the_mirror_goes_on(self, program, expected):
        rows, paid = expected["rows"], expected["paid"]
        program("testnet --detach")
        self.assert_mirror_verifies()
        self.assertEqual(program(f"{PAY} --dry-run")["already_done"], paid)
        self.upgrade()
        program("tx unit EUR --decimals 2")
        self.assertIn("as it was then", program(f"{PAY} --dry-run --unit EUR")["summary"]["warnings"][0])
        self.assert_same({"already_done": paid, "done": len(rows) - paid, "failed": 0}, program(PAY))
        self.assert_same({"already_done": len(rows), "done": 0}, program(PAY))
        balances = {one["address"]: one["balance"] for one in program("query accounts")["accounts"]}
        self.assertEqual({to: balances.get(to) for to in rows}, rows)
        program("mirror ledger.sqlite --once")
        self.assert_mirror_verifies()
        with closing(sqlite3.connect(program.folder / "ledger.sqlite")) as sql:
            transfers = sql.execute("SELECT recipient, amount FROM movements WHERE kind = 'transfer'").fetchall()
            (note,) = sql.execute("SELECT json FROM records WHERE space = 'notes'").fetchone()
        self.assertEqual(sorted(transfers), sorted(rows.items()))
        self.assertEqual(json.loads(note), {"floor": 3})

    def assert_mirror_verifies(self):
        self.assert_same({"ok": True, "complete": True}, self.program("mirror verify ledger.sqlite"))
