"""A mirror equals the chain or says what it lacks, and `mirror verify` names each changed row."""

import json
import re
import sqlite3
from contextlib import closing
from datetime import UTC, datetime

from harness.books import Books, address, payments, transfer_in_each_block
from harness.program import ROOT, eventually, example, stop, text_of

LARGE = 2**63 + 5
EDITS = [
    ("UPDATE accounts SET balance = 7 WHERE balance = 1000000", "accounts", "edited"),
    ("UPDATE accounts SET balance = -7 WHERE balance = 1000000", "accounts", "edited"),
    ("DELETE FROM records WHERE key = 'berlin'", "records", "missing"),
    (f"INSERT INTO accounts VALUES ('{address('ghost')}', 5, 0, 0, 0)", "accounts", "added"),
    ("UPDATE movements SET amount = 2 WHERE kind = 'deposit'", "movements", "edited"),
    ("DELETE FROM blocks WHERE height = 2", "blocks", "missing"),
    ("UPDATE transactions SET sender = id WHERE role = 'user'", "transactions", "edited"),
    ("ALTER TABLE events DROP COLUMN json; ALTER TABLE events ADD json jsonb", "events", "edited"),
    ("DELETE FROM events", "events", "missing"),
    ("INSERT INTO movements (height, tx_index, number, kind) VALUES (99999, 0, 0, 'fee')", "movements", "added"),
    ("UPDATE movements SET memo = NULL", "movements", "edited"),
]
# Gives a mirror the layout of release c937a96.
DOWNGRADE = (
    "DROP TABLE tintype_names; DROP VIEW tintype_unit; DROP INDEX movements_by_memo; "
    "DROP INDEX movements_by_reference; DROP INDEX transactions_by_reference; ALTER TABLE movements DROP memo; "
    "ALTER TABLE movements DROP reference; ALTER TABLE transactions DROP reference; DROP INDEX accounts_by_balance; "
    "CREATE INDEX accounts_by_balance ON accounts (balance) WHERE balance IS NOT NULL"
)
MEMO = "März, 5 €"


def queries_of_the_manual():
    """The first sorts all accounts, and the others search."""
    return re.findall(r"^SELECT[^;]*", (ROOT / "docs/guide/books.md").read_text(), re.MULTILINE)


class Contents(Books):
    """PostgreSQL runs these tests, too."""

    @classmethod
    def prepare(cls):
        program = cls.program
        (program.folder / "large.csv").write_text(f"address,balance\n{address('whale')},{LARGE}\n")
        (program.folder / "binary").write_bytes(b"\xff\0")
        program.start_testnet("--validators 1 --accounts-file large.csv --unit EUR --decimals 2 --raw --new-address")
        program("tx parameter entry_deposit 0.01EUR")
        program(f"snapshot export {program('snapshot take --local')['height']} early.tintype")
        program(f"tx transfer alice bob 12.50EUR --reference INV-7 --memo '{MEMO}'")
        program("tx space create cities")
        program("""tx put cities berlin '{"river": "Spree"}'""")
        program("""tx put cities "'); DROP TABLE records; --" 'no JSON'""")
        program("tx put cities binary --value-file binary")
        program("tx put cities gone soon")
        program.write("zero.json", [{"kind": "put", "space": "cities", "key_hex": "00ff", "value": '"\\u0000"'}])
        program("tx batch zero.json")
        program(f"program deploy counter {example('counter')}")
        program("""program call counter add '{"by": 2}'""")

    def database(self, name):
        return f"{name}.sqlite"

    def sql(self, database, statement):
        with closing(sqlite3.connect(self.program.folder / database)) as connection, connection:
            return [row for one in statement.split("; ") for row in connection.execute(one)]

    def plan(self, database, query):
        return "\n".join(row[-1] for row in self.sql(database, f"EXPLAIN QUERY PLAN {query}"))

    def test_an_earlier_layout_gains_memos_references_names_and_the_unit(self):
        database = self.database("earlier")
        self.mirror(f"{database} --from early.tintype")
        self.sql(database, f"{DOWNGRADE}; CREATE TABLE names (mine text)")
        self.assert_has(self.program(f"mirror verify {database} --no-strict"), ok=True)
        self.program("keys add erin")
        self.mirror(database)
        self.assert_has(self.program(f"mirror verify {database}"), ok=True, complete=True)
        (query,) = (one for one in queries_of_the_manual() if "INV-7" in one)
        self.assertEqual([row[1:] for row in self.sql(database, query)], [("alice", "bob", 1250, MEMO)])
        senders = self.sql(database, "SELECT sender FROM transactions WHERE reference = 'INV-7'")
        self.assertEqual(senders, [(self.address_of("alice"),)])
        self.assertEqual(self.sql(database, "SELECT symbol, decimals FROM tintype_unit"), [("EUR", 2)])
        self.assertIn((self.address_of("erin"), "erin"), self.sql(database, "SELECT * FROM tintype_names"))

    def test_the_queries_of_the_manual_use_indexes(self):
        database = self.database("plans")
        self.mirror(database)
        indexes = ["accounts_by_balance", *(f"movements_by_{column}" for column in ("time", "reference", "memo"))]
        for query, index in zip(queries_of_the_manual(), indexes, strict=True):
            self.assertIn(index, self.plan(database, query))

    def test_the_tables_have_the_chain_and_follow_it_after_a_kill(self):
        database = self.database("contents")
        running = self.program.spawn(f"mirror {database}")
        running.stdout.readline()
        running.kill()
        self.program("tx delete cities gone")
        self.assert_has(self.mirror(database), complete=True, gaps=[])
        largest = self.sql(database, "SELECT address, balance FROM accounts ORDER BY balance DESC LIMIT 1")
        self.assertEqual([(holder, int(balance)) for holder, balance in largest], [(address("whale"), LARGE)])
        records = self.sql(database, "SELECT key, json ->> 'river' FROM records WHERE space = 'cities'")
        keys = ["'); DROP TABLE records; --", "binary", "\ufffd\ufffd"]
        self.assertEqual(dict(records), {"berlin": "Spree"} | dict.fromkeys(keys))
        calls = self.sql(database, "SELECT space, key, CAST(json ->> 'by' AS int) FROM operations WHERE kind = 'call'")
        self.assertEqual(calls, [("counter", "add", 2)])
        self.assertEqual(self.sql(database, "SELECT program FROM events"), [("counter",)])
        self.assert_has(self.program(f"mirror verify {database}"), ok=True, complete=True)

    def test_each_changed_row_is_named(self):
        for number, (statement, table, difference) in enumerate(EDITS):
            with self.subTest(statement):
                database = self.database(f"edited{number}")
                self.mirror(database)
                self.sql(database, statement)
                verdict = self.program(f"mirror verify {database}", 4)
                self.assertIs(verdict["ok"], False)
                named = {(one["table"], one["difference"]) for one in verdict["differences"]}
                self.assertEqual(named, {(table, difference)})
                if table in ("accounts", "records"):
                    self.assertEqual(self.mirror(database, 4)["error"]["code"], "verification_failed")

    def test_a_second_mirror_does_not_write_into_the_same_tables(self):
        database = self.database("twice")
        first = self.program.spawn(f"mirror {database}")
        first.stdout.readline()
        both = [first, self.program.spawn(f"mirror {database}")]
        ended = eventually("one has ended", lambda: next((one for one in both if one.poll() is not None), None))
        self.assertEqual(json.loads(ended.stdout.readlines()[-1])["error"]["code"], "already_running")
        self.assert_has(self.program(f"mirror verify {database}"), ok=True)


class Creation(Books):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")

    def test_a_new_file_never_has_a_journal_that_a_kill_could_leave(self):
        (self.program.folder / "new.sqlite-journal").symlink_to("nowhere/journal")
        self.mirror("new.sqlite")
        self.assert_has(self.program("mirror verify new.sqlite"), ok=True)

    def test_an_interrupted_first_copy_gets_its_indexes_later(self):
        def schema(database):
            with closing(sqlite3.connect(self.program.folder / database)) as sql:
                return dict(sql.execute("SELECT name, sql FROM sqlite_master"))

        self.mirror("at_once.sqlite")
        genesis = json.loads((self.program.folder / "testnet/genesis.json").read_text())
        self.program.write("other.json", genesis | {"chain_name": "other"})
        self.mirror("interrupted.sqlite --from testnet/node0 --genesis other.json", 4)
        self.assertIn("tintype_unindexed", schema("interrupted.sqlite"))
        self.assertNotIn("transactions_by_id", schema("interrupted.sqlite"))
        self.assertIn("transactions_by_id", schema("at_once.sqlite"))
        following = self.program.spawn("mirror interrupted.sqlite")
        eventually("the schema is complete", lambda: schema("interrupted.sqlite") == schema("at_once.sqlite"))
        stop(following)

    def test_an_index_of_the_user_with_one_of_our_names_is_kept(self):
        with closing(sqlite3.connect(self.program.folder / "taken.sqlite")) as sql:
            sql.executescript("CREATE TABLE mine (id); CREATE UNIQUE INDEX transactions_by_id ON mine (id)")
            self.assertEqual(self.mirror("taken.sqlite", 1)["error"]["code"], "database")
            indexes = sql.execute("SELECT tbl_name FROM sqlite_master WHERE name = 'transactions_by_id'")
            self.assertEqual(indexes.fetchall(), [("mine",)])

    def test_an_edited_amount_does_not_pass_while_the_nodes_are_down(self):
        program, line = self.program, "mirror verify edited.sqlite"
        program("tx transfer alice bob 5")
        self.mirror("edited.sqlite")
        with closing(sqlite3.connect(program.folder / "edited.sqlite")) as sql, sql:
            sql.execute("UPDATE movements SET amount = 500")
        program("testnet down")
        self.addCleanup(program, "testnet --detach")
        verdict = program(line, 4)
        self.assertEqual((verdict["error"]["code"], verdict["ok"]), ("unchecked", False))
        self.assert_has(program(f"{line} --no-strict"), ok=True, complete=False)
        self.assert_fails(f"{line} --from testnet/node0", 4, "verification_failed")

    def test_foreign_keys_and_indexes_of_users_do_not_stop_it(self):
        self.program("tx space create notes")
        self.program("tx put notes gone soon")
        self.mirror("own.sqlite")
        calls = [f"{name}(value)" for name in ("floor", "ceil", "trunc", "ln", "sqrt", "degrees", "radians")]
        with closing(sqlite3.connect(self.program.folder / "own.sqlite")) as sql:
            sql.executescript(f"""
                CREATE TABLE mine (space, key, raw_key, FOREIGN KEY (space, key, raw_key) REFERENCES records);
                INSERT INTO mine VALUES ('notes', 'gone', x'');
                CREATE INDEX by_size ON accounts (floor(balance / 100.0), floor(nonce));
                CREATE INDEX by_value ON records ({", ".join(calls)}, mod(value, 7), pow(value, 2));
            """)
            self.program("tx delete notes gone")
            for key, value in enumerate(("0", " -2.5", "1e3", "9007199254740993", "inf", "5 apples")):
                self.program(f"tx put notes {key} '{value}'")
            self.assert_has(self.mirror("own.sqlite"), complete=True)
            self.assertEqual(sql.execute("PRAGMA integrity_check").fetchall(), [("ok",)])


class Years(Books):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1 --protocol 5 --snapshot-interval 10")

    def back_up(self, height, is_whole=lambda: True):
        backup = self.program.spawn("backup backups")
        eventually("the backup has the block", lambda: self.program("backup verify backups")["to"] >= height)
        eventually("it has the older blocks", is_whole)
        stop(backup)

    def test_through_an_upgrade_pruning_and_a_restore(self):
        program, early, late = self.program, payments("early", 70), payments("late", 5)
        self.mirror("whole.sqlite")
        program(f"tx pay {self.save('early.csv', early)} --label early --new-address")
        self.assert_has(program("query statement alice"), complete=True, opening=1_000_000)
        program("snapshot take")
        then = datetime.now(UTC).isoformat(timespec="milliseconds")
        program("tx upgrade")
        program("tx fees --per-kib 3 --collector dave")
        self.mirror("whole.sqlite")
        self.mirror("stale.sqlite")
        height = transfer_in_each_block(program, "carol", 30)
        self.back_up(height, lambda: program("backup verify backups")["blocks_from"] == 1)
        program("testnet down")
        program("testnet --detach --keep-blocks 16")
        for _ in range(5):
            height = transfer_in_each_block(program, "carol", 6)
            self.back_up(height)
        stale = self.program("mirror verify stale.sqlite --no-strict")["height"]
        eventually("the node prunes", lambda: program.status("testnet/node0")["earliest_block"] > stale + 1)

        self.assert_fails("query statement carol", 4, "incomplete")
        pruned = program("query statement carol --allow-incomplete")
        self.assert_has(pruned, complete=False, opening=1_000_000, closing=1_000_000 - 120)
        self.assertEqual(pruned["unexplained"], -120 + len(pruned["lines"]))
        earliest = program.status("testnet/node0")["earliest_block"]
        self.assertIsNotNone(program(f"query statement carol --since {earliest} --allow-incomplete")["closing"])
        self.assert_fails(f"query statement carol --since {then}", 3, "pruned")
        recent = program(f"query statement carol --since {height}")
        self.assert_has(recent, complete=True, opening=1_000_000 - 118)
        for database in ("pruned.sqlite", "stale.sqlite"):
            self.assertEqual(self.mirror(database)["gaps"][0]["lacks"], "blocks")
            self.assert_has(program(f"mirror verify {database} --no-strict"), ok=True, complete=False)
        self.assert_has(self.mirror("stale.sqlite --from backups"), complete=True)
        self.assert_has(program("mirror verify stale.sqlite --from backups"), ok=True, complete=True)
        self.assert_has(self.mirror("whole.sqlite --from backups"), complete=True)
        verdict = program("mirror verify whole.sqlite", 4)
        self.assert_has(verdict, ok=False, complete=False, gaps=[], differences=[])
        self.assertEqual(verdict["unchecked"][0]["from"], 1)
        self.assert_has(program("mirror verify whole.sqlite --from backups"), ok=True, complete=True)

        program("snapshot export latest state.tintype")
        self.assertEqual(self.mirror("archive.sqlite --from state.tintype")["gaps"][0]["from"], 1)
        program("testnet down")
        self.assert_has(program("mirror verify archive.sqlite --from state.tintype"), ok=True)
        self.restore(f"backups --to-height {height - 5}", "earlier")
        self.assertEqual(self.mirror("whole.sqlite --dir earlier", 4)["error"]["code"], "chain_went_back")
        self.restore("testnet backups", "restored")
        self.assert_has(program("tx pay early.csv --label early --dir restored --key testnet/keys/alice"), done=0)
        file = self.save("late.csv", late)
        program(f"tx pay {file} --label late --new-address --dir restored --key testnet/keys/alice")
        self.assert_paid(early + late, "--dir restored")
        self.assert_has(self.mirror("whole.sqlite --dir restored"), complete=True)
        self.assert_has(program("mirror verify whole.sqlite --no-strict --dir restored"), ok=True, gaps=[])
        with closing(sqlite3.connect(program.folder / "whole.sqlite")) as sql:
            fees = sql.execute("SELECT sum(amount) FROM movements WHERE kind = 'fee'").fetchone()
        self.assertEqual(fees, (self.balances("--dir restored")[self.address_of("dave")] - 1_000_000,))
        refused = program(f"query statement {early[0][0]} --dir restored", 4)["error"]
        self.assertEqual(refused["code"], "incomplete")
        for line in refused["help"].split("`tintype ")[1:]:
            program(line.split("`")[0].replace("OLD_GENESIS", "testnet/genesis.json").replace("OLD", "backups"))
        self.assert_has(self.mirror("all.sqlite --dir restored"), complete=True)
        restored = program(f"query statement {early[0][0]} --dir restored --allow-incomplete")
        self.assertEqual(len(text_of(program, f"query history {early[0][0]} --dir restored --csv").splitlines()), 2)
        self.assert_has(restored, complete=False, closing=1)
        self.assertEqual([line["amount"] for line in restored["lines"]], [1])

        taken = program("snapshot take --local --dir restored")["height"]
        program(f"snapshot export {taken} second.tintype --dir restored")
        second = "second.tintype --genesis restored/genesis.json"
        program("testnet down --dir restored")
        self.restore(f"{second} --in-flight drop", "third")
        self.assertEqual(self.mirror("archive.sqlite --dir third", 4)["error"]["code"], "other_chain")
        self.mirror(f"archive.sqlite --from {second}")
        self.mirror("archive.sqlite --dir third")
        self.assert_has(program("mirror verify archive.sqlite --no-strict --dir third"), ok=True)


class WentBack(Books):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")

    def test_a_mirror_of_undone_blocks_does_not_go_on_behind_a_gap(self):
        self.program("testnet save early")
        self.program("tx transfer alice bob 1")
        height = self.mirror("ledger.sqlite")["height"]
        self.program("testnet load early")
        transfer_in_each_block(self.program, "carol", height + 4)
        self.assertEqual(self.mirror("ledger.sqlite", 4)["error"]["code"], "chain_went_back")
        self.program(f"snapshot export {self.program('snapshot take --local')['height']} later.tintype")
        self.assertEqual(self.mirror("ledger.sqlite --from later.tintype", 4)["error"]["code"], "chain_went_back")


class Outage(Books):
    @classmethod
    def prepare(cls):
        cls.program.start_testnet("--validators 1")

    def test_a_mirror_waits_for_the_node_that_has_the_old_blocks(self):
        self.program("snapshot take")
        self.program("testnet add --sync snapshot --no-backfill")
        self.program("testnet stop node0")
        mirror = self.program.spawn("mirror ledger.sqlite", "mirror.log")
        eventually("it waits", lambda: "to come back" in (self.program.folder / "mirror.log").read_text())
        self.program("testnet start node0")
        self.assertEqual(json.loads(mirror.stdout.readline())["kind"], "blocks")
