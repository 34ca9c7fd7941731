"""A read finds a node that has the data, reads one height, and says what it lacks."""

import json
import re
import shutil
import subprocess

from harness.program import ROOT, TIMEOUT_SECONDS, eventually, stop, text_of
from harness.proxy import proxy
from harness.scene import PAY, PAYEE, Network, Scene, set_timing

import tintype
from tintype import CreateSpace, Put


def javascript(urls, genesis, body):
    """Returns what `body` returns, which has a `client`."""
    index = (ROOT / "node/clients/javascript/src/index.js").as_uri()
    script = f"""
        import {{ Client, Key, callOf }} from '{index}';
        const client = new Client({json.dumps(urls)}, {{ trust: {json.dumps(genesis.read_text())} }});
        console.log(JSON.stringify(await (async () => {{ {body} }})()));
        process.exit();"""
    command = ["node", "--input-type=module", "--eval", script]
    return json.loads(subprocess.check_output(command, timeout=TIMEOUT_SECONDS))


def unhurry(program, node):
    """A node whose tests only read needs no quick empty blocks."""
    set_timing(program, node, idle_block_interval_ms=1000)


class Newcomers(Scene):
    """As in the tour. Both nodes that join come before `node0` in the order of the testnet."""

    @classmethod
    def prepare(cls):
        program = cls.program
        program.start_testnet("--validators 1")
        cls.paid = program("tx transfer alice bob 5")
        cls.early = program("snapshot take")["height"]
        program("tx space create notes")
        program("snapshot take")
        program("testnet add newcomer --sync snapshot --no-backfill")
        program("testnet add a-part --space notes")
        assert program.status("testnet/newcomer")["earliest_block"] > cls.early + 1

    def test_a_history_comes_from_the_node_that_has_it(self):
        for name in ("alice", "bob"):
            history = self.program(f"query history {name}")
            self.assertEqual(history["transactions"][-1]["id"], self.paid["id"])
            self.assert_has(history, complete=True, missing=[], from_height=1, verified=True)

    def test_a_node_that_is_named_alone_says_what_it_lacks(self):
        history = self.program("query history bob --node newcomer")
        missing = [{"from": 1, "to": history["from_height"] - 1}]
        self.assert_has(history, transactions=[], complete=False, missing=missing, sent_complete=None)
        text = text_of(self.program, "query history bob --node newcomer")
        self.assertRegex(text, rf"complete +no: .* 1 to {missing[0]['to']}\n")
        self.assertNotIn("no transactions", text)
        for line in (f"query tx {self.paid['id']}", f"query block {self.paid['block_hash']}"):
            self.assert_has(self.program(f"{line} --node newcomer", 3), complete=False)
        self.assert_has(self.program("picture list --node newcomer"), complete=False)

    def test_every_read_of_the_past_goes_on_to_the_next_node(self):
        reads = [f"query block {self.paid[name]}" for name in ("height", "block_hash")]
        states = ("account bob", "accounts", "spaces", "validators", "fees", "changes")
        reads += [f"query {state} --height {self.early}" for state in states]
        reads += [f"{command} {self.early}" for command in ("snapshot show", "picture show")]
        reads += [f"query tx {self.paid['id']}", f"snapshot export {self.early} archive"]
        for line in reads:
            with self.subTest(line):
                self.assert_has(self.program(line), verified=True)
        self.assert_has(self.program(f"snapshot diff {self.early} {self.early}"), equal=True)
        self.assert_has(self.program("picture list"), complete=True)

    def test_the_clients_go_on_to_the_next_node(self):
        urls = [self.program.url(f"testnet/{node}") for node in ("a-part", "newcomer", "node0")]
        genesis = self.program.folder / "testnet/genesis.json"
        bob = self.program("keys show bob")["address"]
        for nodes, expected in ((urls, [[self.paid["id"]], True]), (urls[:2], [[], False])):
            client = tintype.Client(*nodes, trust=tintype.Genesis.load(genesis))
            history = client.history(account=bob, allow_incomplete=True)
            self.assertEqual([[one.id for one in history], history.complete], expected)
            body = f"""const page = {{ allowIncomplete: true }};
                const {{ transactions, complete }} = await client.history({{ account: '{bob}' }}, page);
                return [transactions.map((one) => one.id), complete];"""
            self.assertEqual(javascript(nodes, genesis, body), expected)

    def test_a_history_is_read_again_if_a_block_is_pruned_meanwhile(self):
        genesis, bob = self.program.folder / "testnet/genesis.json", self.program("keys show bob")["address"]
        pruned, answers = json.dumps({"error": {"code": "pruned", "message": "gone", "help": ""}}).encode(), []

        def answer(path, _):
            return answers.pop() if answers and "/transactions?" in path else None

        with proxy(self.program.url("testnet/node0"), answer) as url:
            client = tintype.Client(url, trust=tintype.Genesis.load(genesis))
            body = f"return (await client.history({{ account: '{bob}' }})).transactions[0].id;"
            readers = {
                "command line": lambda: self.program(f"query history bob --node {url}")["transactions"][0]["id"],
                "python": lambda: next(iter(client.history(account=bob))).id,
                "javascript": lambda: javascript([url], genesis, body),
            }
            for name, read in readers.items():
                with self.subTest(name):
                    answers[:] = [(410, pruned)]
                    self.assertEqual((read(), answers), (self.paid["id"], []))

    def test_what_was_missing_at_a_height_is_an_answer_after_later_writes(self):
        body = f"""const known = await client.block('latest');
            client.noteWrite(known);
            return client.record('notes', 'none', {{ height: {self.early} }}).catch((error) => error.code);"""
        urls, genesis = [self.program.url("testnet/node0")], self.program.folder / "testnet/genesis.json"
        self.assertEqual(javascript(urls, genesis, body), "not_found")

    def test_a_node_may_take_the_longest_time_to_join(self):
        self.program(f"testnet add patient --timeout {2**64 - 1}")


class Resynced(Scene):
    def test_a_node_that_lost_its_blocks_still_proves_a_change_of_the_validators(self):
        net = self.network({"a": 1, "b": 0, "c": 0})
        net.set_power("b", 9, ["a"], "b")
        net.stop("a")
        net.snapshot_from("c", net.take_snapshot("b"))
        net.stop("c")
        # An earlier release has kept no headers.
        for name, lost, options in (("older", "validators/headers", "--resync"), ("damaged", "ledger", "")):
            shutil.rmtree(self.copy("c", name) / lost, ignore_errors=True)
            process = self.program.start_node(name, options)
            self.program.reach(name, net.height("b"))
            self.assert_has(self.program(f"query accounts --dir {name}"), verified=True)
            stop(process)


class PrunedAndBehind(Scene):
    """`behind` has the first blocks and is cut off. `pruned` has only the last ones."""

    @classmethod
    def prepare(cls):
        program = cls.program
        net = cls.net = Network(program, {"pruned": 1, "behind": 0}, snapshot_interval=10)
        program.configure("pruned", "idle_block_interval_ms = 100", "idle_block_interval_ms = 30")
        # If it starts late, it would join by a snapshot.
        program.configure("behind", 'mode = "auto"', 'mode = "blocks"')
        net.start("pruned", "behind")
        cls.old = net.payments("alice", 22)
        net.commit("pruned", *cls.old, net.sign("bob", CreateSpace("notes", ())))
        program.reach("behind", net.height("pruned") + 25)
        net.stop("behind")
        file = program.folder / "behind/tintype.toml"
        alone = f'listen = ["/ip4/127.0.0.1/tcp/{program.reserve_ports()}"]\npeers = []'
        file.write_text(re.sub(r"(?ms)^listen = .*?^peers = \[.*?\]$", alone, file.read_text()))
        net.stop("pruned")
        program.configure("pruned", "keep = 100", "keep = 2")
        program.configure("pruned", "[snapshots]", "[ledger]\nkeep_blocks = 20\n\n[snapshots]")
        net.start("pruned")
        first = net.height("pruned") + 3
        eventually("blocks are pruned", lambda: net.get("pruned", "status")["earliest_block"] > first)
        # From here on it makes a block each second, and so prunes nothing that the tests need.
        net.stop("pruned")
        program.configure("pruned", "idle_block_interval_ms = 30", "idle_block_interval_ms = 1000")
        program.configure("pruned", "keep_blocks = 20", "keep_blocks = 100000")
        net.start("pruned", "behind")
        cls.new = net.sign("alice", PAY)
        net.commit("pruned", cls.new, net.sign("bob", Put("notes", b"key", b"value")))
        cls.urls = [program.url(node) for node in ("behind", "pruned")]
        cls.genesis = program.folder / net.genesis
        cls.ids = [one.id for one in (cls.new, *reversed(cls.old))]
        cls.missing = (net.height("behind") + 1, net.get("pruned", "status")["earliest_block"] - 1)
        cls.alice = net.keys["alice"].address

    def client(self):
        return tintype.Client(*self.urls, trust=tintype.Genesis.load(self.genesis))

    def ask(self, line):
        return self.program(f"query {line} --dir pruned --node {','.join(self.urls)}")

    def test_a_pruned_history_is_not_called_complete(self):
        history = self.program(f"query history {self.alice} --dir pruned")
        self.assertEqual([one["id"] for one in history["transactions"]], [self.new.id])
        self.assertIsNot(history["sent_complete"], True)
        self.assert_has(history, complete=False, missing=[{"from": 1, "to": self.missing[1]}])

    def test_the_command_joins_the_pages_of_both_nodes(self):
        first = self.ask(f"history {self.alice}")
        second = self.ask(f"history {self.alice} --before {first['next']}")
        self.assertEqual([one["id"] for one in first["transactions"] + second["transactions"]], self.ids)
        self.assert_has(first, complete=False, missing=[{"from": self.missing[0], "to": self.missing[1]}])
        self.assert_has(second, complete=True, next=None)
        export = self.program.execute(f"query history {self.alice} --csv --dir pruned --node {','.join(self.urls)}")
        self.assertEqual((export.returncode, export.stdout), (4, b""), "a gap in the middle")

    def test_the_clients_join_the_pages_of_both_nodes(self):
        history = self.client().history(account=self.alice, allow_incomplete=True)
        self.assertEqual([one.id for one in history], self.ids)
        self.assertEqual((history.complete, history.missing), (False, (self.missing,)))
        body = f"""const first = await client.history({{ account: '{self.alice}' }}, {{ allowIncomplete: true }});
            const second = await client.history({{ account: '{self.alice}' }}, {{ before: first.next }});
            return [[...first.transactions, ...second.transactions].map((one) => one.id), first.missing];"""
        missing = [{"from": self.missing[0], "to": self.missing[1]}]
        self.assertEqual(javascript(self.urls, self.genesis, body), [self.ids, missing])

    def test_a_node_that_is_behind_does_not_answer_for_the_newest_state(self):
        self.assertEqual(self.ask("record notes key")["value"], "value")
        self.assertEqual(self.client().record("notes", b"key").value, b"value")
        body = f"return `${{(await client.account('{PAYEE}')).balance}}`;"
        self.assertEqual(javascript(self.urls, self.genesis, body), str(len(self.ids)))
