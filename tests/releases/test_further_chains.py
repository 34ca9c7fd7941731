"""Today's program goes on with the chains that further_chains.py has recorded, except the large one."""

import functools
import json
import re
import sqlite3
import urllib.error
import urllib.request
import zlib
from contextlib import closing
from functools import partial
from pathlib import Path

from further_chains import (
    BOOKS,
    INVOICES,
    JOINED,
    MAIN,
    MEMBER,
    PASSPHRASE,
    PAY,
    PLAIN,
    PRIVATE,
    SYNCING,
    UNPAID,
    VAULT,
    WAITING,
    chunks_of,
    knock,
    memo_of,
    shelf,
    start_private,
)
from harness.fixtures import PORT
from harness.program import HTTP, TIMEOUT_SECONDS, eventually
from test_data import ALICE, Recorded, for_each_release

INVITATION_PREFIX = "ttjoin1"
BASE_58 = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz"


def for_each(file, **choice):
    return functools.partial(for_each_release, file=file, **choice)


def with_port(invitation, port):
    """Points a recorded invitation at the port to which `unpack` has moved its node."""
    digits = invitation.removeprefix(INVITATION_PREFIX)
    # Each leading 1 stands for a zero byte.
    zeros = len(digits) - len(digits.lstrip("1"))
    number = functools.reduce(lambda number, digit: 58 * number + BASE_58.index(digit), digits, 0)
    decoded = bytes(zeros) + number.to_bytes((number.bit_length() + 7) // 8, "big")
    content = re.sub(rb"(?<=/tcp/)\d{5}", port.encode(), decoded[:-4])
    number, digits = int.from_bytes(content + zlib.crc32(content).to_bytes(4, "big"), "big"), ""
    while number:
        number, digit = divmod(number, 58)
        digits = BASE_58[digit] + digits
    return INVITATION_PREFIX + "1" * zeros + digits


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
        return self.program.get(node, f"v1/light/{height}")["header"]["protocol_version"]

    def upgrade(self, node="testnet/node0", approvals=("",)):
        """Switches to the newest protocol, with one `tx upgrade` for each of these options."""
        program, newest = self.program, self.program.newest_protocol()
        versions = partial(program.get, node, "v1/upgrade")
        if versions()["protocol"] < newest:
            eventually("all validators connect", lambda: all(v["supports"] for v in versions()["validators"]))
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


class Books(FurtherChain):
    @for_each(BOOKS, only="c937a96")
    def test_a_list_from_before_the_unit_is_paid_once_and_the_mirror_goes_on(self, program, expected):
        self.start()
        program("tx unit EUR --decimals 2")
        self.assertIn("as it was then", program(f"{PAY} --dry-run --unit EUR")["summary"]["warnings"][0])
        self.assert_list_finishes()
        self.assertEqual(self.mirrored("recipient, amount", "kind = 'transfer'"), sorted(expected["rows"].items()))

    @for_each(BOOKS, without=("c937a96",))
    def test_references_and_a_list_with_memos_are_paid_once_and_the_mirror_goes_on(self, program, expected):
        self.start()
        self.assert_same(expected["statement"], program("query statement carol")["lines"])
        before = program("query account carol")["balance"]
        for reference, line in INVOICES.items():
            first = {field: expected["invoices"][reference][field] for field in ("id", "height")}
            self.assert_same(first | {"verified": True}, program(f"query reference bob {reference}"))
            self.assert_same(first | {"repeated": True}, program(line))
            # The last word is the memo.
            self.assert_same({"error": {"code": "reference_used"}, "first": first}, program(f"{line}!", 3))
        self.assertFalse(program(UNPAID.format("1.05EUR"))["repeated"])
        self.assertEqual(program("query account carol")["balance"], before + 105)

        rows = (program.folder / "list.csv").read_text()
        (program.folder / "other.csv").write_text(rows.replace("Wage", "Bonus"))
        program(PAY.replace("list.csv", "other.csv"), 3)
        self.assert_list_finishes()
        wages = [(to, cents, memo_of(to)) for to, cents in expected["rows"].items()]
        self.assertEqual(self.mirrored("recipient, amount, memo", "kind = 'transfer' AND reference IS NULL"), wages)
        self.assertEqual(
            self.mirrored("reference, amount, memo", "kind = 'transfer' AND reference IS NOT NULL"),
            [("INV-7", 1250, "Miete für März"), ("INV-8", 99, "Porto"), ("INV-9", 105, None)],
        )
        self.assertEqual(self.select("SELECT symbol, decimals FROM tintype_unit"), [("EUR", 2)])

    def start(self):
        self.program("testnet --detach")
        self.assert_mirror_verifies()
        self.assertEqual(self.program(f"{PAY} --dry-run")["already_done"], self.expected["paid"])
        self.upgrade()

    def assert_list_finishes(self):
        program, rows, paid = self.program, self.expected["rows"], self.expected["paid"]
        self.assert_same({"already_done": paid, "done": len(rows) - paid, "failed": 0}, program(PAY))
        self.assert_same({"already_done": len(rows), "done": 0}, program(PAY))
        balances = {one["address"]: one["balance"] for one in program("query accounts")["accounts"]}
        self.assertEqual({to: balances.get(to) for to in rows}, rows)
        program("mirror ledger.sqlite --once")
        self.assert_mirror_verifies()
        ((note,),) = self.select("SELECT json FROM records WHERE space = 'notes'")
        self.assertEqual(json.loads(note), {"floor": 3})

    def assert_mirror_verifies(self):
        self.assert_same({"ok": True, "complete": True}, self.program("mirror verify ledger.sqlite"))

    def mirrored(self, columns, condition):
        return self.select(f"SELECT {columns} FROM movements WHERE {condition} ORDER BY {columns}")

    def select(self, query):
        with closing(sqlite3.connect(self.program.folder / "ledger.sqlite")) as sql:
            return sql.execute(query).fetchall()


class Joined(FurtherChain):
    @for_each(JOINED)
    def test_the_member_runs_and_both_joins_finish(self, program, expected):
        keys = expected["keys"]
        # Without peers, the member can know the validator's name only from its own files.
        program.start_node(MEMBER)
        program.reach(MEMBER, expected["height"])
        self.assertIn("node0", [node["name"] for node in program.get(MEMBER, "v1/nodes")["nodes"]])
        for node in (SYNCING, WAITING):
            self.assertEqual(program(f"node --dir {node}", 1)["error"]["code"], "not_joined")
        program("testnet --detach")
        self.assert_same({"private": True, "members": expected["members"]}, program("query members"))

        (port,) = PORT.findall(program.status("testnet/node0")["p2p"][0])
        join = f"join {with_port(expected['invitation'], port)} --dir"
        stored = {(chunk, chunk.stat().st_mtime) for chunk in chunks_of(program, SYNCING)}
        self.assertEqual(program(f"{join} {SYNCING}")["public_key"], keys[SYNCING])
        kept = stored & {(chunk, chunk.stat().st_mtime) for chunk in chunks_of(program, SYNCING)}
        # A newer snapshot may have replaced a few of them.
        self.assertGreater(len(kept), len(stored) // 2, "the stored chunks were fetched again")
        waiting, key = knock(program, WAITING, f"{join} {WAITING}")
        program(f"tx member add {keys[WAITING]} --new-address")
        self.assertEqual((key, waiting.wait(TIMEOUT_SECONDS)), (keys[WAITING], 0))

        for node in (SYNCING, WAITING):
            program.start_node(node)
        self.upgrade()
        height = program(f"tx put shelf further block --dir {MEMBER} --node lima {ALICE}")["height"]
        root = program(f"query block {height}")["state_root"]
        for node in keys:
            program.reach(node, height)
            options = f"--dir {node} --node {Path(node).name}"
            self.assertEqual(program(f"query block {height} {options}")["state_root"], root)
            self.assertEqual(program(f"query record shelf old7 {options}")["value"], shelf()["old7"])
        names = {key: Path(node).name for node, key in keys.items()}
        eventually("all have names", lambda: names.items() <= program("query members")["names"].items())
