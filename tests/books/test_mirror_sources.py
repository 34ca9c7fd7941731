"""A mirror fills its gaps from any source, and stops when its nodes have another history."""

import json
import sqlite3
from contextlib import closing

from harness.books import Books, transfer_in_each_block
from harness.program import eventually, stop


class Sources(Books):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")

    def sql(self, database, query):
        with closing(sqlite3.connect(self.program.folder / database)) as connection:
            return connection.execute(query).fetchall()

    def pay(self, amount=1):
        return self.program(f"tx transfer alice bob {amount}")["height"]

    def export(self, name):
        self.program(f"snapshot export {self.program('snapshot take --local')['height']} {name}")


class Gaps(Sources):
    def test_a_running_mirror_fills_its_gap_when_its_node_has_backfilled(self):
        program = self.program
        program("tx fees --per-kib 3 --collector dave")
        self.mirror("running.sqlite")
        heights = [self.pay(77) for _ in range(5)]
        program("snapshot take")
        program("testnet add late --sync snapshot --no-backfill")
        mirror = program.spawn("mirror running.sqlite --node late")
        self.assert_has(json.loads(mirror.stdout.readline()), kind="gap", lacks="blocks")
        self.assertIn("a gap follows block", (program.folder / "command.log").read_text())
        program("testnet stop late")
        program.configure("testnet/late", "backfill = false", "backfill = true")
        program("testnet start late")
        eventually("the gap is filled", lambda: not self.sql("running.sqlite", "SELECT * FROM gaps"))
        self.assertIn({"kind": "filled", "gaps": []}, map(json.loads, mirror.stdout))
        stop(mirror)
        found = self.sql("running.sqlite", "SELECT height FROM movements WHERE amount = 77 ORDER BY height")
        self.assertEqual(found, [(height,) for height in heights])
        self.assert_has(program("mirror verify running.sqlite"), ok=True, complete=True)


class Parts(Sources):
    def test_an_old_backup_fills_a_part_and_the_nodes_the_rest(self):
        program, height = self.program, self.pay()
        program("snapshot take")
        backup = program.spawn("backup backups --node node0")
        eventually("it has the first block", lambda: program("backup verify backups")["blocks_from"] == 1)
        eventually("it has the payment", lambda: program("backup verify backups")["to"] >= height)
        stop(backup)
        last = program("backup verify backups")["to"]
        # More blocks than one step lists.
        transfer_in_each_block(program, "alice", 270)
        self.export("state.tintype")
        self.assertEqual(self.mirror("parts.sqlite --from state.tintype")["gaps"][0]["from"], 1)
        self.assertEqual(self.mirror("parts.sqlite --from backups")["gaps"][0]["from"], last + 1)
        self.assertIn("mirror DATABASE --once", program("mirror verify parts.sqlite", 4)["error"]["help"])
        self.assert_has(program("mirror verify parts.sqlite --no-strict"), ok=True, complete=False)
        self.assert_has(self.mirror("parts.sqlite"), complete=True)
        self.assert_has(program("mirror verify parts.sqlite"), ok=True, complete=True)


class Abandoned(Sources):
    def test_filling_a_gap_shows_that_the_rows_below_it_are_undone(self):
        self.program("testnet save early")
        self.pay()
        height = self.mirror("ledger.sqlite")["height"]
        self.program("testnet load early")
        transfer_in_each_block(self.program, "carol", height + 4)
        self.export("later.tintype")
        warning = f"a gap follows block {height}"
        self.assertIn(warning, self.program.execute("mirror ledger.sqlite --once --from later.tintype").stderr.decode())
        self.assert_has(self.mirror("ledger.sqlite --from later.tintype"), complete=False, unlinked_up_to=height)
        self.assertIn(warning, str(self.program.run("mirror verify ledger.sqlite")[1]["warnings"]))
        self.assert_fails("mirror ledger.sqlite --once", 4, "chain_went_back")
        self.program("testnet down")
        self.assert_fails("mirror ledger.sqlite --once --from later.tintype", 4, "chain_went_back")
        self.assert_fails("mirror verify ledger.sqlite", 4, "chain_went_back")


class Remotes(Books):
    def test_with_two_remotes_it_stops_after_a_restore_and_goes_on_with_the_new_genesis(self):
        program = self.program
        nodes = f"--validators 2 --base-port {program.reserve_ports()}"
        program(f"testnet --detach {nodes}")
        for node in ("node0", "node1"):
            program(f"remote add {node} {program.url(f'testnet/{node}')} --dir office")
        program("snapshot take")
        mirror = program.spawn("mirror ledger.sqlite --dir office")
        mirror.stdout.readline()
        program("testnet down")
        program(f"restore testnet --dir restored {nodes}")
        self.assertEqual(eventually("the mirror stops", mirror.poll), 4)
        self.assertEqual(json.loads(mirror.stdout.readlines()[-1])["error"]["code"], "other_chain")
        anew = "ledger.sqlite --dir office --genesis restored/genesis.json"
        self.assert_has(self.mirror(anew), complete=True)
        verify = f"mirror verify {anew}"
        self.assertIn("--past-genesis", program(verify, 4)["error"]["help"])
        self.assert_fails(f"{verify} --past-genesis restored/genesis.json", 4, "other_chain")
        self.assert_has(program(f"{verify} --past-genesis testnet/genesis.json"), ok=True, complete=True, warnings=[])
        program("testnet stop node1 --dir restored")
        self.assert_fails("mirror old.sqlite --once --dir office --genesis testnet/genesis.json", 4, "other_chain")
