"""A chain whose only validator was replaced, and whose nodes have all pruned that part of it."""

import subprocess
import unittest
from contextlib import ExitStack

from harness.program import ROOT, binary, eventually, fetch, request, sandbox

from tintype import Client, Genesis, SecretKey, Sender, Transfer

KEEP_BLOCKS = 20
JAVASCRIPT = f"""
import {{ readFileSync }} from 'node:fs';
import {{ Client }} from '{(ROOT / "node/clients/javascript/src/index.js").as_uri()}';
const [url, genesis, address] = process.argv.slice(1);
const {{ balance, verified }} = await new Client(url, {{ trust: readFileSync(genesis, 'utf8') }}).account(address);
console.log(`${{balance}} ${{verified}}`);
"""


class Pruned(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with ExitStack() as stack:
            cls.tintype = tintype = stack.enter_context(sandbox(binary()))
            limit = f"--keep-blocks {KEEP_BLOCKS}"
            tintype.start_testnet(f"--validators 1 --snapshot-interval 10 {limit}")
            cls.genesis = tintype.folder / "testnet/genesis.json"
            cls.payee = SecretKey("77" * 32).address
            cls.sent = []
            cls.pay("node0", 1)
            tintype(f"testnet add asleep {limit}")
            tintype("testnet stop asleep")
            tintype(f"testnet add heir --validator {limit}")
            cls.replaced_at = tintype("tx validator remove node0")["height"] + 2

            def is_pruned():
                cls.pay("heir", 10)
                return all(cls.earliest(node) > cls.replaced_at + 1 for node in ("node0", "heir"))

            eventually("the replacement is pruned", is_pruned)
            tintype("testnet stop node0")
            cls.addClassCleanup(stack.pop_all().close)

    @classmethod
    def url(cls, node):
        return cls.tintype.url(f"testnet/{node}")

    @classmethod
    def earliest(cls, node):
        return cls.tintype.status(f"testnet/{node}")["earliest_block"]

    @classmethod
    def pay(cls, node, times):
        alice = SecretKey.load(cls.tintype.folder / "testnet/keys/alice")
        sender = Sender(Client(cls.url(node), trust=Genesis.load(cls.genesis)), alice)
        cls.sent += [sender.send(Transfer(cls.payee, 2)) for _ in range(times)]

    def balance(self, node):
        answer = self.tintype(f"query account {self.payee} --node {node}")
        self.assertTrue(answer["verified"])
        return answer["balance"]

    def expected_balance(self):
        return 2 * len(self.sent)

    def test_old_blocks_and_transactions_are_gone_and_the_answers_say_so(self):
        url, first, last = self.url("heir"), self.sent[0], self.sent[-1]
        for path in (f"blocks/{self.replaced_at}", f"roots/{first.height}"):
            self.assertEqual(request(f"{url}/v1/{path}")[0], 410, path)
        self.assertEqual(self.tintype(f"query tx {first.id} --node heir", 3)["error"]["code"], "not_found")
        self.pay("heir", 1)
        self.assertEqual(self.tintype(f"query tx {last.id[:12]} --node heir")["height"], last.height)
        history = fetch(f"{url}/v1/accounts/{self.payee}/transactions?limit=100")
        kept = [sent.id for sent in reversed(self.sent) if sent.height >= history["from_height"]]
        self.assertEqual([found["id"] for found in history["transactions"]], kept[:100])
        status = self.tintype.status("testnet/heir")
        self.assertGreaterEqual(status["height"] - status["earliest_block"] + 1, KEEP_BLOCKS)
        self.assertEqual(status["problems"], [])

    def test_all_clients_verify_answers_from_the_genesis(self):
        url, balance = self.url("heir"), self.balance("heir")
        self.assertEqual(balance, self.expected_balance())
        self.assertEqual(self.tintype("verify chain --node heir")["validator_set_changes"], 2)
        account = Client(url, trust=Genesis.load(self.genesis)).account(self.payee)
        self.assertEqual((account.balance, account.verified), (balance, True))
        command = ["node", "--input-type=module", "--eval", JAVASCRIPT, url, self.genesis, self.payee]
        self.assertEqual(subprocess.check_output(command, text=True), f"{balance} true\n")

    def test_kept_snapshots_have_their_pictures_and_can_be_exported(self):
        oldest = self.tintype("snapshot list --node heir")["snapshots"][-2]["height"]
        self.assertEqual(self.tintype(f"picture show {oldest} --node heir")["height"], oldest)
        self.tintype(f"snapshot export {oldest} pruned.tintype --node heir")
        self.tintype(f"snapshot verify pruned.tintype --genesis {self.genesis}")

    def test_a_new_node_and_one_that_slept_follow_the_kept_headers(self):
        self.tintype("testnet start asleep")
        self.tintype("testnet add newcomer")
        for node in ("asleep", "newcomer"):
            self.tintype.reach(f"testnet/{node}", self.sent[-1].height)
            self.assertEqual(self.balance(node), self.expected_balance())

    def test_a_node_that_is_killed_goes_on_from_what_it_kept(self):
        self.pay("heir", 1)
        earliest = self.earliest("heir")
        self.tintype("testnet kill heir")
        self.tintype("testnet start heir")
        self.assertGreaterEqual(self.earliest("heir"), earliest)
        self.assertEqual(self.tintype(f"query tx {self.sent[-1].id} --node heir")["height"], self.sent[-1].height)
        self.assertEqual(self.balance("heir"), self.expected_balance())
        self.assertFalse(list((self.tintype.folder / "testnet/heir").glob("ledger.*")))
