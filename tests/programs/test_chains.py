"""Programs on chains that are restored, forked, upgraded, or have fees."""

import json
import subprocess

from harness.program import BURNER, example
from harness.scene import PAYEE, Scene, outcomes

import tintype
from tintype import CreateSpace, Put, TakeSnapshot


class Chains(Scene):
    def make_testnet(self, folder, options=""):
        self.addCleanup(self.program.run, f"testnet down --dir {folder}")
        self.program.start_testnet(f"--dir {folder} --validators 1 {options}")
        return lambda line, exit_code=0: self.program(f"{line} --dir {folder}", exit_code)

    def test_a_release_that_waits_in_a_picture_is_paid_once_after_a_restore(self):
        net = self.network({"a": 1, "b": 1}, block_bytes_max=200_000, transaction_bytes_max=150_000)
        terms = {"seller": PAYEE, "deadline": 50_000}
        opening = (
            tintype.deploy("escrow", example("escrow").read_bytes()),
            tintype.call("escrow", "open", terms, amount=70),
        )
        self.program.reach("b", net.commit("a", net.sign("alice", CreateSpace("ballast"), *opening)))
        # The ballast keeps the releases out of the snapshot's block.
        sent = [net.sign("alice", TakeSnapshot())]
        sent += [net.sign("alice", Put("ballast", b"key", bytes(60_000))) for _ in range(20)]
        releases = [net.sign("alice", tintype.call("escrow", "release", {"id": 1})) for _ in range(2)]
        with net.paused("b"):
            net.send("a", sent + releases)
        height = net.snapshot_from("a", 1)
        self.assertEqual(len(net.waiting_at("a", height, releases)), 2)
        net.picture("a", height)
        self.program(f"snapshot export {height} archive --dir a")
        restored = outcomes(self.restore("archive", "new"))
        self.assertEqual([restored[release.id] for release in releases], ["applied", "failed"])
        self.assertEqual([self.paid("new"), self.paid("a")], [70, 70])
        self.assert_has(self.program("program show escrow --dir new"), balance=0, verified=True)
        self.assertEqual(self.query(f"tx {releases[0].id}", "new")["events"][0]["name"], "released")

    def test_a_chain_of_protocol_8_gets_programs_and_fees_and_a_fork_has_them(self):
        run = self.make_testnet("old", "--protocol 8")
        deploy = f"program deploy counter {example('counter')}"
        self.assertIn("tx upgrade", run(deploy, 3)["error"]["help"])
        run("tx upgrade")
        run(deploy)
        run("tx fees --per-kib 100 --per-million-fuel 1000 --collector dave")

        def balances():
            return [run(f"query account {name}")["balance"] for name in ("bob", "dave")]

        before = balances()
        call = {"kind": "call", "program": "counter", "method": "add", "arguments": {"by": 2}}
        self.program.write("calls.json", [call, call])
        called = run("tx batch calls.json --from bob")
        self.assertEqual([one["result"] for one in called["calls"]], [2, 4])
        self.assertGreater(called["fee"], called["fuel"] // 1000)
        self.assertEqual(balances(), [before[0] - called["fee"] - 1, before[1] + called["fee"]])
        poor = tintype.SecretKey.create()
        run(f"tx transfer alice {poor.address_bech32} 30")
        sender = tintype.Sender(tintype.Client(self.program.url("old/node0")), poor)
        # Each of the three could pay alone.
        futures = [sender.submit(tintype.Transfer(poor.address, 0)) for _ in range(3)]
        codes = [getattr(future.exception(60), "code", None) for future in futures]
        self.assertEqual(codes, [None, "insufficient_for_fee", "insufficient_for_fee"])
        history = run("query history --space counter --key count")
        self.assertEqual([one["id"] for one in history["transactions"]], [called["id"]])

        run("snapshot take")
        forked = self.make_testnet("forked", f"--fork {self.program.url('old/node0')} --impersonate")
        self.assert_has(forked("program call counter add"), result=5, verified=True)
        self.assert_has(forked(f"program call counter add --from {poor.address_bech32}"), result=6, fee=0)
        self.assert_has(run("program query counter count"), result=4)

    def test_calls_that_wait_for_fuel_make_no_empty_blocks_and_do_not_expire(self):
        run = self.make_testnet("burning")
        key = tintype.SecretKey.load(self.program.folder / "burning/keys/dave")
        sender = tintype.Sender(tintype.Client(self.program.url("burning/node0")), key)
        first = sender.send(tintype.deploy("burner", BURNER)).height
        futures = [sender.submit(tintype.call("burner", "burn")) for _ in range(8)]
        self.assertEqual(
            {future.exception(60).message for future in futures}, {"out of fuel: a transaction has 10000000"}
        )
        last = run("query history --space burner")["transactions"]
        self.assertLess(max(one["height"] for one in last) - first, 30)

    def test_a_batch_deploys_and_a_program_is_listed_with_its_failed_calls(self):
        run = self.make_testnet("listed")
        (self.program.folder / "burner.wasm").write_bytes(BURNER)
        deploy = {"kind": "deploy", "program": "burner", "file": "burner.wasm"}
        self.program.write("deploy.json", [deploy, {"kind": "create_space", "space": "plain"}])
        first = run("tx batch deploy.json")
        listed, shown = run("program list"), run("program show burner")
        self.assertTrue(listed["verified"])
        fields = ("name", "address", "owner", "code_hash", "code_bytes")
        self.assertEqual(listed["programs"], [{field: shown[field] for field in fields}])

        ids = [first["id"], *(run(f"program call burner none {at}", 3)["id"] for at in (1, 2))]
        ids += [run("program renounce burner --yes")["id"], run("program call burner none 3", 3)["id"]]
        found, before = [], ""
        while before is not None:
            page = run(f"query history --space burner --limit 2 {before}")
            found += [one["id"] for one in page["transactions"]]
            before = page["next"] and f"--before {page['next']}"
        self.assertEqual(found, ids[::-1])
        events = self.program.spawn("events --from 1 --space burner --dir listed")
        self.assertEqual([json.loads(events.stdout.readline())["transactions"][0] for _ in ids], ids)

        genesis = tintype.Genesis.load(self.program.folder / "listed/genesis.json")
        client = tintype.Client(self.program.url("listed/node0"), trust=genesis)
        self.assertEqual([(one.name, one.owner, one.verified) for one in client.programs()], [("burner", None, True)])
        self.assertEqual([one.id for one in client.history(space="burner")], [ids[3], ids[0]])
        self.assertEqual([one.id for one in client.history(space="burner", failed=True)], ids[::-1])
        events = client.events(start=first["height"] + 1, space="burner", failed=True)
        event = next(one for one in events if one.details)
        self.assertEqual(tintype.call_of(event.details[0].transaction.operations[0]).arguments, 1)

    def test_the_slips_in_a_batch_are_named_before_its_new_accounts(self):
        run = self.make_testnet("slips")
        stranger = {"kind": "transfer", "to": "nobody", "amount": 1}
        for wrong, words in [
            ({"kind": "cal"}, 'no kind "cal"'),
            ({"kind": "call", "program": "p", "method": "m", "args": 1}, 'no field "args"'),
            ({"kind": "deploy", "program": "p"}, "needs the field `file`"),
            (stranger | {"amount": -1}, "the field `amount`"),
        ]:
            self.program.write("wrong.json", [stranger, wrong])
            error = run("tx batch wrong.json", 2)["error"]
            self.assertRegex(error["message"], f"operation 2: .*{words}")
            self.assertIn("deploy(program, file), call(program, method, [arguments], [amount])", error["help"])
        self.program.write("many.json", [stranger | {"to": tintype.SecretKey.create().address_bech32}] * 1000)
        line = [self.program.binary, "tx", "batch", "many.json", "--dir", "slips"]
        done = subprocess.run(line, cwd=self.program.folder, env=self.program.env, capture_output=True, text=True)
        self.assertRegex(done.stderr, "^error: the transaction has 1000 operations")

    def test_records_come_in_the_order_of_their_keys(self):
        run = self.make_testnet("ordered")
        keys = [f"{sensor}/{at:02}" for sensor in "ab" for at in range(15)]
        puts = [{"kind": "put", "space": "log", "key": key, "value": json.dumps(key)} for key in reversed(keys)]
        self.program.write("puts.json", [{"kind": "create_space", "space": "log", "writers": []}, *puts])
        run("tx batch puts.json")
        for options, expected, following in [
            ("--limit 100", keys, None),
            ("--prefix a/ --reverse --limit 10", keys[14:4:-1], "a/04"),
            ("--from-key a/13 --to-key b/01", keys[13:17], None),
            ("--prefix c", [], None),
        ]:
            for proves_all in (False, True):
                found = run(f"query space log {options} {'--all' * proves_all}")
                self.assertEqual([record["key"] for record in found["records"]], expected)
                self.assert_has(found, next=following, verified=True, complete=proves_all)
        self.assertIn("swap", run("query space log --from-key b --to-key a", 2)["error"]["help"])
        run("tx delete log b/14")
        self.assertEqual(run("query space log --reverse --limit 1")["records"][0]["key"], "b/13")
