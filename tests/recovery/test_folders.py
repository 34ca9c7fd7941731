"""Recovery from node folders, on one host or on four, and the past that stays readable."""

import shutil

from harness.program import eventually, fetch, request
from harness.scene import PAY, PAYEE, Network, Scene, addresses, contents, damage, hurry, ids, outcomes

from tintype import SecretKey, Transfer

LOG = "ledger/00000000000000000001.log"


def applied(report):
    return {id for id, outcome in outcomes(report).items() if outcome == "applied"}


class LostQuorum(Scene):
    """Blocks follow a snapshot. Then `a` and `b` accept transactions, each alone, and are killed."""

    @classmethod
    def prepare(cls):
        net = cls.net = Network(cls.program, {"a": 1, "b": 1})
        net.start("a", "b")
        cls.committed = net.payments("alice", 8)
        cls.heights = [net.commit("a", tx) for tx in cls.committed[:2]]
        cls.snapshot = net.take_snapshot("a")
        net.picture("a", cls.snapshot)
        net.set_power("b", 7, "a", via="a")
        cls.heights += [net.commit("a", tx) for tx in cls.committed[2:]]
        cls.blocks = [net.get("a", f"blocks/{height}") for height in cls.heights]
        cls.program.reach("b", cls.heights[-1] + 1)
        cls.only_a, cls.only_b = net.payments("alice", 20), net.payments("bob", 20)
        # Each folder has the winner of one nonce, so no order of the sources can pick both.
        cls.rivals = [
            sorted((net.sign(name, PAY), net.rival(name, PAY, Transfer(PAYEE, 0))), key=lambda tx: tx.id)
            for name in ("carol", "dave")
        ]
        cls.overdraft = net.sign("bob", Transfer(PAYEE, 10**9))
        net.kill("b")
        net.send("a", [cls.rivals[0][0], cls.rivals[1][1], *cls.only_a])
        cls.last = net.height("a")
        net.kill("a")
        net.start("b")
        net.send("b", [cls.rivals[0][1], cls.rivals[1][0], *cls.only_b, cls.overdraft])
        cls.last = max(cls.last, net.height("b"))
        net.kill("b")
        cls.applied = ids([*cls.only_a, *cls.only_b, *(winner for winner, _ in cls.rivals)])
        cls.total = len(cls.committed) + len(cls.applied)
        for node in "ab":
            (cls.program.folder / node / "key").unlink()

    def assert_same_state(self, *sources):
        self.assertEqual(*(self.rehearse(source)["recovered_root"] for source in sources))

    def damage_copy(self, file, tx):
        folder = self.copy("a", "damaged")
        damage(folder / file, tx.encoded)
        shutil.rmtree(folder / "wal")  # It can have a second copy of recent blocks and transactions.

    def test_everything_is_recovered_and_reported_and_no_folder_changes(self):
        folders = [self.program.folder / node for node in "ab"]
        before = contents(*folders)
        report = self.restore(f"a b --genesis {self.net.genesis}", "new")
        self.assertEqual(contents(*folders), before)
        last = report["continues"]["height"]
        # A block that `b` had voted for can become final just before `a` is killed.
        self.assertIn(last, (self.last, self.last + 1))
        self.assert_has(report, snapshot_height=self.snapshot, blocks=last - self.snapshot, past_blocks=last)
        self.assert_has(report, known_until=last, complete=True, gaps=[], trusted=True)
        self.assertEqual(applied(report), self.applied)
        listed = {tx["id"]: tx for tx in report["transactions"]}
        self.assert_has(listed[self.overdraft.id], outcome="failed", certified=False)
        for winner, loser in self.rivals:
            self.assert_has(listed[loser.id], replaced_by=winner.id, certified=False)
        self.assertEqual(self.paid("new"), self.total)
        self.assert_has(self.query(f"block {last + 1}", "new"), state_root=report["state_root"])
        self.assertEqual(self.program.read("new/restore.json"), report)
        (approval,) = report["lapsed_approvals"]
        self.assert_has(approval, validator=self.net.keys["a"].address)
        self.assertIn(self.net.keys["b"].public_key, str(approval["change"]))
        self.assert_has(self.query("changes", "new"), changes=[])
        self.assert_has(self.rehearse("b a b"), recovered_root=report["recovered_root"])
        self.assertFalse((self.program.folder / "unused").exists())

    def test_a_height_carries_nothing_unless_asked(self):
        block = self.blocks[-1]
        report = self.rehearse(f"a b --to-height {block['height']}")
        self.assert_has(report["continues"], height=block["height"], root=block["state_root"])
        self.assert_has(self.rehearse(f"a b --to-height {self.last}"), carried=0)
        self.assertEqual(applied(self.rehearse(f"a b --to-height {self.last} --in-flight keep")), self.applied)
        before_the_snapshot = self.rehearse(f"a --to-height {self.heights[0]}")
        self.assert_has(before_the_snapshot["continues"], root=self.blocks[0]["state_root"])

    def test_a_damaged_block_must_come_from_another_folder(self):
        self.damage_copy(LOG, self.committed[4])
        self.assert_same_state(*(f"{folder} b --to-height {self.last}" for folder in ("damaged", "a")))
        self.assert_same_state(*(f"{folder} --to-height {self.heights[3]}" for folder in ("damaged", "a")))
        self.assert_refuses_loss("restore damaged --dry-run")

    def test_damage_before_the_snapshot_loses_no_state(self):
        self.damage_copy(LOG, self.committed[0])
        self.assert_refuses_loss("restore damaged --dry-run")
        report = self.rehearse("damaged --allow-incomplete")
        self.assertGreaterEqual(report["known_until"], self.heights[-1], report["gaps"])
        self.assertEqual(applied(report), applied(self.rehearse("a")))
        self.assert_has(report, complete=False)

    def test_votes_certify_a_block_that_no_log_has(self):
        net = self.network({"voter": 1})
        net.commit("voter", net.sign("alice", PAY))
        tx = net.sign("alice", PAY)
        block = net.get("voter", f"blocks/{net.commit('voter', tx)}")
        net.kill("voter")
        log = self.program.folder / "voter" / LOG
        log.write_bytes(log.read_bytes().split(tx.encoded)[0])
        report = self.rehearse(f"voter --to-height {block['height']}")
        self.assert_has(report["continues"], height=block["height"], root=block["state_root"])
        shutil.rmtree(self.program.folder / "voter/wal")
        self.assert_has(self.rehearse("voter --allow-incomplete")["continues"], height=block["height"] - 1)

    def test_unfinished_writes_are_no_damage(self):
        folder = self.copy("a", "torn")
        for name, tail in ((LOG, b"\xa7REC\0\0"), ("accepted", b"\0\0\0\xc4\0\0")):
            with (folder / name).open("ab") as file:
                file.write(tail)
        self.assert_same_state("torn b --require-complete", "a b")

    def test_a_damaged_accepted_transaction_is_reported_and_hides_no_other(self):
        self.damage_copy("accepted", self.rivals[0][0])
        self.assert_warns_incomplete("restore damaged b --dry-run")
        report = self.rehearse("damaged b")
        self.assertIn("accepted", " ".join(report["gaps"]))
        self.assertEqual(applied(report), self.applied ^ ids(self.rivals[0]))

    def test_blocks_replace_a_damaged_snapshot(self):
        for part in ("chunks", "manifests"):
            with self.subTest(part):
                folder = self.copy("a", "damaged")
                damage(next((folder / "snapshots" / part).iterdir()))
                before = contents(folder)
                self.assert_same_state("damaged", "a")
                self.assertEqual(contents(folder), before)

    def test_forks_and_other_chains_are_refused(self):
        net = self.network({"left": 1})
        net.commit("left", net.sign("alice", PAY))
        net.stop("left")
        self.copy("left", "right")
        net.keys["right"] = net.keys["left"]
        for node, sender in (("left", "bob"), ("right", "carol")):
            net.start(node)
            height = net.commit(node, net.sign(sender, PAY))
            if node == "right":
                # A snapshot above the other branch must not hide the fork.
                self.program.reach(node, max(height, self.rehearse("left")["known_until"]))
                net.take_snapshot(node)
            net.stop(node)
        options = f"--dir refused --validators 1 --base-port {self.program.reserve_ports()}"
        self.assert_fails(f"restore left right {options}", 4, "forked")
        self.assert_fails(f"restore right left {options}", 4, "forked")
        self.assert_fails(f"restore a left {options}", 4, "other_chain")
        self.assertFalse((self.program.folder / "refused").exists())

    def assert_past(self, testnet, heights):
        """`heights` has the blocks of all transactions of alice, oldest first."""
        url, alice = self.program.url(f"{testnet}/node0"), self.net.keys["alice"].address
        for id in (self.committed[0].id, self.committed[-1].id, self.only_a[0].id, list(heights)[-1]):
            self.assert_has(self.query(f"tx {id}", testnet), status="committed", height=heights[id])
            self.assertIn(id, self.query(f"block {heights[id]}", testnet)["transactions"])
        self.assert_has(self.query(f"block {self.heights[0]}", testnet), hash=self.blocks[0]["hash"])
        path = f"{url}/v1/accounts/{alice}/transactions?limit=100"
        eventually("the past is indexed", lambda: len(fetch(f"{path}&past=true")["transactions"]) >= len(heights))
        history = self.query(f"history {alice} --limit 100", testnet)["transactions"]
        self.assertEqual([(tx["id"], tx["height"]) for tx in reversed(history)], list(heights.items()))
        self.assertFalse(ids(self.committed) & {tx["id"] for tx in fetch(path)["transactions"]})

    def test_the_past_is_readable_after_two_restores(self):
        first = self.restore("a b", "first")["known_until"] + 1
        heights = {tx.id: height for tx, height in zip(self.committed, self.heights, strict=True)}
        heights |= {tx.id: first for tx in self.only_a}
        key = self.key_file("alice", self.net.keys["alice"])
        self.program(f"keys import alice {key} --dir first")
        paid = self.program(f"tx transfer alice {PAYEE} 1 --dir first")
        heights[paid["id"]] = paid["height"]
        self.assert_past("first", heights)
        self.program("testnet down --dir first")
        self.restore("first", "second")
        shutil.rmtree(self.program.folder / "first")
        self.assert_past("second", heights)
        self.assertEqual(self.paid("second"), self.total + 1)
        self.program("verify chain --dir second")
        self.program("verify ledger node0 --dir second")

    def key_file(self, name, key):
        file = self.program.folder / f"{name}.key"
        file.touch(0o600)
        file.write_text(key.seed)
        return file.name

    def test_four_hosts_start_one_chain_without_a_shared_secret(self):
        program, hosts = self.program, ("paris", "rome", "oslo", "bern")
        keys = {host: SecretKey.create() for host in (*hosts, "stranger")}
        options = addresses(program, hosts)
        members = [f"--validator {host}={keys[host].public_key_bech32}" for host in hosts]

        def line(host, label="drill", owner=None):
            members.append(members.pop(0))
            key = self.key_file(host, keys[owner or host])
            return f"restore a b --dir {host} {' '.join(members)} --label {label} --key {key} {options[host]}"

        self.assert_fails(line("paris", owner="stranger"), 2, "usage")
        planned = program(f"{line('paris')} --dry-run")
        self.assertNotEqual(program(f"{line('paris', 'again')} --dry-run")["chain_id"], planned["chain_id"])
        self.assertCountEqual(planned["public_keys"], [keys[host].public_key for host in hosts])
        first = planned["known_until"] + 1

        def join(host):
            self.assert_has(program(line(host)), chain_id=planned["chain_id"], state_root=planned["state_root"])
            hurry(program, host)
            process = program.start_node(host)
            self.addCleanup(process.kill)
            return process

        paris = join("paris")
        join("rome")
        for host in hosts[:2]:
            eventually(f"{host} has a peer", lambda host=host: program.status(host)["peers"])
        eventually("paris says that it waits", lambda: program.status("paris")["problems"])
        for host in hosts[:2]:
            self.assertLess(program.status(host)["height"], first)
            self.assertNotEqual(program.run(f"query block {first} --dir {host}")[0], 0)
        early = request(f"{program.url('paris')}/v1/light/{first}")
        join("oslo")
        program.reach("rome", first + 2)
        join("bern")
        program.reach("bern", first + 2)
        # From here on, every block needs the vote of the late host.
        paris.kill()
        program.reach("bern", program.status("rome")["height"] + 3)
        self.assertEqual(self.paid("bern"), self.total)
        self.assert_has(self.query(f"tx {self.only_b[0].id}", "bern"), height=first)
        self.assertEqual(list(program.folder.glob("*/evidence/*")), [])
        self.assertNotEqual(early[0], 200, "a node showed the first block before a quorum had signed it")
