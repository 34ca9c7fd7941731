"""Every answer, command and event says in the same words what a transaction did."""

import csv
import hashlib
import json

from harness.openapi import routes
from harness.program import BURNER, eventually, example, fetch, text_of
from harness.scene import Backup, Scene

import tintype

TYPED = ("role", "actions", "failure", "receipt")


def typed(document):
    return {name: document.get(name) for name in TYPED}


class TypedFields(Scene):
    @classmethod
    def prepare(cls):
        program = cls.program
        program.start_testnet("--validators 1")
        (program.folder / "burner.wasm").write_bytes(BURNER)
        cls.url = program.url("testnet/node0")
        cls.client = tintype.Client(cls.url, trust=tintype.Genesis.load(program.folder / "testnet/genesis.json"))
        cls.deployed = program("program deploy burner burner.wasm")

    def test_a_post_that_waits_names_the_failed_program(self):
        signed = self.program("program call burner burn --from carol --sign-only")
        for query in ("dry_run=true", "wait=30"):
            answer = fetch(f"{self.url}/v1/transactions?{query}", signed)
            self.assert_has(answer, code="program_failed", failure="program_failed")
            self.assertEqual(answer["receipt"]["error"]["kind"], "out_of_fuel")
        [listed] = fetch(f"{self.url}/v1/transactions?wait=30", [signed])
        self.assert_has(listed, status="failed", code="program_failed", failure="program_failed")

    def test_a_failed_call_reads_the_same_everywhere(self):
        call = {"kind": "call", "program": "burner", "method": "burn", "amount": 3, "arguments": {"by": 2}}
        bob = self.program("keys show bob")["address"]
        self.program.write("batch.json", [{"kind": "transfer", "to": bob, "amount": 1}, call])
        tried = self.program("tx batch batch.json --from bob --dry-run", 3)
        sent = self.program("tx batch batch.json --from bob", 3)
        [listed] = eventually(
            "it is listed", lambda: fetch(f"{self.url}/v1/accounts/{bob}/transactions")["transactions"]
        )
        id, height = listed["id"], listed["height"]
        expected = {"role": "user", "actions": [{"operation": 1, **call}], "failure": "program_failed"}
        self.assert_has(tried, **expected)
        self.assert_has(sent, **expected)
        self.assert_has(listed, outcome="unsound_change", **expected)
        self.assertEqual(listed["receipt"]["error"]["kind"], "out_of_fuel")

        blocks = [fetch(f"{self.url}/v1/blocks/{height}?details=true"), self.program(f"query block {height}")]
        event = json.loads(self.program.spawn(f"events --from {height} --account {bob}").stdout.readline())
        for found in (
            fetch(f"{self.url}/v1/transactions/{id}"),
            self.program(f"query tx {id}"),
            self.program("query history bob")["transactions"][0],
            event["details"][0],
            *(block["transactions_detail"][0] for block in blocks),
        ):
            self.assertEqual(typed(found), typed(listed))
        for block in blocks:
            self.assertEqual([one["role"] for one in block["transactions_detail"]], ["user", "receipts"])
        self.assertEqual([one["sent_transactions"] for one in (*blocks, event)], [1, 1, 1])
        for line in (f"query block {height}", "query history bob"):
            [row] = csv.DictReader(text_of(self.program, f"{line} --csv").splitlines())
            self.assertEqual((row["failure"], json.loads(row["operations"])[1]), ("program_failed", call))

        block = self.client.block(height, details=True)
        self.assertEqual((len(block.transactions), block.sent_transactions), (2, 1))
        actions = (tintype.Call("burner", "burn", {"by": 2}, 3),)
        for found in (block.transactions_detail[0], self.client.transaction(id)):
            self.assertEqual((found.role, found.actions, found.failure), ("user", actions, "program_failed"))

    def test_status_counts_one_transaction_for_a_call(self):
        program = self.program
        program.start_testnet("--validators 1 --dir quiet")
        program("testnet down --dir quiet")
        program.configure("quiet/node0", "idle_block_interval_ms = 1000", "idle_block_interval_ms = 60000")
        program("testnet --detach --dir quiet")
        program("program deploy burner burner.wasm --dir quiet")
        status = program.status("quiet/node0")
        self.assert_has(status, last_block_transactions=2, last_block_sent_transactions=1)
        lines = text_of(program, "status --dir quiet").splitlines()
        head, row = (line.split() for line in lines if "http" in line.lower())
        self.assertEqual(row[head.index("TXS-IN-BLOCK")], "1")

    def test_deployments_and_approvals_are_decoded(self):
        code = {"program": "burner", "code_hash": hashlib.sha256(BURNER).hexdigest(), "code_bytes": len(BURNER)}
        self.assertEqual(self.deployed["actions"], [{"operation": 0, "kind": "deploy", **code}])
        self.assertEqual(self.client.transaction(self.deployed["id"]).actions, (tintype.Deploy(**code),))
        change = {"public_key": self.program("query validators")["validators"][0]["public_key"], "power": 2}
        operation = tintype.Put("", b"validator", json.dumps({**change, "name": "oslo", "replaces": None}).encode())
        self.assertEqual(tintype.action_of(operation), tintype.ApproveValidator(**change, name="oslo"))
        approved = self.program(f"tx validator add {change['public_key']} --name oslo --power 2 --yes")
        [action] = fetch(f"{self.url}/v1/transactions/{approved['id']}")["actions"]
        self.assertEqual(approved["actions"], [action])
        self.assertEqual(
            action, {"operation": 0, "kind": "approve_validator", **change, "name": "oslo", "replaces": None}
        )

    def test_the_description_of_the_api_has_the_typed_fields(self):
        described = routes(fetch(f"{self.url}/openapi.json"))
        fields = ("role", "failure", "actions[].kind=call", "actions[].replaces", "receipt.events[].name")
        for route, path in (
            ("GET /v1/transactions/{}", "200"),
            ("POST /v1/transactions", "200"),
            ("GET /v1/transactions", "200.transactions[]"),
            ("GET /v1/accounts/{}/transactions", "200.transactions[]"),
            ("GET /v1/blocks/{}", "200.transactions_detail[]"),
            ("GET /v1/events", "200.details[]"),
        ):
            self.assertLessEqual({f"{path}.{field}" for field in fields}, described[f"route {route}"])
        self.assertLessEqual({"200.sent_transactions", "200.receipts[].fuel"}, described["route GET /v1/events"])
        self.assertIn("error.error.first_height_searched", described["route GET /v1/transactions/{}"])


class LongTransaction(Scene):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--protocol 10 --validators 1 --entries 150000 --snapshot-interval 1000")
        cls.program(f"program deploy vault {example('vault')}")

    def test_its_steps_read_the_same_everywhere_and_are_sent_by_nobody(self):
        call = {"kind": "call", "program": "vault", "method": "count"}
        self.program.write("long.json", [call | {"arguments": {"space": "generated", "from": 0, "to": 1000}}])
        sent, url = self.program("tx batch long.json"), self.program.url("testnet/node0")
        height, id = sent["height"] - 1, sent["id"]
        for block in (fetch(f"{url}/v1/blocks/{height}?details=true"), self.program(f"query block {height}")):
            step = block["transactions_detail"][-1]
            self.assert_has(step, role="step", actions=[{"operation": 0, "kind": "step", "id": id}])
            self.assertEqual(block["sent_transactions"], 0)
        self.assertIn("a step of the long transaction", text_of(self.program, f"query block {height}"))
        client = tintype.Client(url, trust=tintype.Genesis.load(self.program.folder / "testnet/genesis.json"))
        found = client.transaction(step["id"])
        self.assertEqual((found.role, found.actions), ("step", (tintype.Step(id),)))
        self.assertEqual([one["id"] for one in self.program("query history alice")["transactions"]].count(id), 1)
        self.assert_has(self.program("verify ledger node0"), ok=True)

    def test_a_backup_that_ends_between_steps_has_it_waiting(self):
        self.program("tx parameter operations_max 1000")
        backup = Backup(self.program, "backup --node node0")
        backup.reach("snapshot", 1)
        puts = [{"kind": "put", "space": "generated", "key": f"k{number}", "value": ""} for number in range(1000)]
        self.program.write("puts.json", puts)
        before = self.query("account alice", "testnet")["nonce"]
        self.assertEqual(self.program("tx batch puts.json --valid-for 1", 3)["error"]["code"], "expired")
        self.assertEqual(self.query("account alice", "testnet")["nonce"], before)
        sent = self.program("tx batch puts.json")
        backup.reach("blocks", sent["height"])
        backup.kill()
        report = self.program(f"restore backup --to-height {sent['height'] - 1} --in-flight keep --dry-run")
        self.assertEqual([(one["id"], one["outcome"]) for one in report["transactions"]], [(sent["id"], "applied")])
