"""Steps that run a mirror beside all others, and compare its tables with the model."""

import json
import sqlite3
import subprocess
import time
from collections import Counter
from contextlib import closing
from pathlib import Path
from typing import Any

from certified import Chain
from harness.program import stop
from model import Model
from nodes import CommandOptions, command, wait
from promises import Promise, expect
from sending import can_send
from statements import heights_in
from world import World, step

Rows = list[tuple[Any, ...]]

NOT_VERIFIED = 4
# The table, the columns that name a row, a column to edit, and a wrong value for it.
EDITS = (
    ("accounts", ("address",), "nonce", "nonce + 1"),
    ("records", ("space", "key"), "deposit", "deposit + 1"),
    ("blocks", ("height",), "proposer", "hash"),
    ("transactions", ("height", "tx_index"), "nonce", "nonce + 1"),
    ("movements", ("height", "tx_index", "number"), "amount", "0"),
)


class Mirror:
    """A running `tintype mirror`, and its database."""

    def __init__(self, world: World) -> None:
        self.world, self.file = world, world.new_folder("mirror").with_suffix(".sqlite")
        self.log = self.file.with_suffix(".lines")
        self.start()

    def start(self) -> None:
        program, self.net = self.world.program, self.world.net
        self.nodes = self.net.outermost()
        line: list[str | Path] = [program.binary, "--json", "mirror", self.file, "--dir", self.net.front]
        line += CommandOptions.state_memory
        with self.log.open("w") as lines, self.file.with_suffix(".log").open("a") as errors:
            self.process = subprocess.Popen(line, env=program.env, stdout=lines, stderr=errors, text=True)
        program.cleanup.callback(stop, self.process)

    def kill(self) -> None:
        """If it has ended by itself, its reason must be true."""
        has_ended = self.process.poll() is not None
        self.process.kill()
        self.process.wait()
        if has_ended:
            lines = self.log.read_text().splitlines()
            code = json.loads(lines[-1]).get("error", {}).get("code") if lines else None
            # Like any command, it fails if it reaches no node at its start.
            is_excused = len(lines) == 1 and code in ("unreachable", "not_ready")
            is_true = self.is_undone() if code == "chain_went_back" else code == "other_chain" and self.is_far_behind()
            expect(is_excused or is_true, Promise.MIRROR, f"the mirror has ended at {self.cursor()}: {lines[-1:]}")

    def connect(self) -> closing[sqlite3.Connection]:
        """Only reads, so that a mirror finds the files as its kill has left them."""
        return closing(sqlite3.connect(f"{self.file.as_uri()}?mode=ro", uri=True))

    def cursor(self) -> tuple[int, str] | None:
        if not self.file.exists():
            return None
        with self.connect() as database:
            has_table = database.execute("SELECT 1 FROM sqlite_master WHERE name = 'mirror'").fetchall()
            return database.execute("SELECT height, block_hash FROM mirror").fetchone() if has_table else None

    def is_undone(self) -> bool:
        """Whether the chain has gone back behind its last block."""
        cursor = self.cursor()
        self.world.chain.advance()
        block = cursor and self.world.chain.blocks.get(cursor[0])
        return bool(cursor and not (block and block.hash == cursor[1]))

    def is_far_behind(self) -> bool:
        """Whether its last block is neither of the chain that it was started for, nor of the one before."""
        with self.connect() as database:
            height, chain = database.execute("SELECT height, chain_id FROM mirror").fetchone()
        before = self.net.genesis.get("continues")
        is_earlier = before and before["chain_id"] != chain and (height <= before["height"] or self.is_undone())
        return bool(is_earlier) and may_lack_blocks(self.world)

    def copy(self) -> Path:
        file = self.world.new_folder("copy")
        with self.connect() as database, closing(sqlite3.connect(file)) as copy:
            database.backup(copy)
        return file


def true_state(state: Model) -> dict[str, Rows]:
    """What each query must give. Keys are text in SQL, and the root covers their bytes."""
    records = (
        (space, key.decode(errors="replace").replace("\0", "\ufffd"), *vars(record).values())
        for (space, key), record in state.records.items()
        if space in state.spaces
    )
    value = "CAST(coalesce(value, raw_value) AS BLOB)"
    return {
        "address, CAST(balance AS TEXT), nonce FROM accounts": [
            (address, as_text(balance), state.nonces.get(address, 0)) for address, balance in state.balances.items()
        ],
        "name, owner, changes FROM spaces": [(name, one.owner, one.changes) for name, one in state.spaces.items()],
        f"space, key, {value}, version, writer, written_at, deposit FROM records"
        " WHERE space IN (SELECT name FROM spaces)": list(records),
    }


def as_text(amount: int) -> str:
    return f"{amount:020}" if amount >= 2**63 else str(amount)


def true_history(chain: Chain, heights: set[int], unexecuted: set[int]) -> dict[str, Rows]:
    """Of a block that it could not execute, a mirror has no fees, and only transfers as movements."""
    transactions: Rows = []
    movements: Rows = []
    events: Rows = []
    for id, one in chain.executed.items():
        if one.height in heights:
            place, is_known = (one.height, one.index), one.height not in unexecuted
            its = [moved for moved in one.effect.movements if is_known or moved.kind == "transfer"]
            fee = sum(moved.amount for moved in its if moved.kind == "fee") if is_known else None
            transactions.append((*place, id, one.transaction.sender, one.effect.outcome == "applied", fee))
            movements += [(*place, number, *moved[:3], as_text(moved.amount)) for number, moved in enumerate(its)]
            events += [(*place, number, str(data)) for number, data in enumerate(one.effect.events)]
    return {
        "height, hash FROM blocks": [(height, chain.blocks[height].hash) for height in heights],
        "height, tx_index, id, sender, failure IS NULL, fee FROM transactions WHERE role = 'user'": transactions,
        "height, tx_index, number, kind, sender, recipient, CAST(amount AS TEXT) FROM movements": movements,
        "height, tx_index, number, data FROM events": events,
    }


def may_lack_blocks(world: World) -> bool:
    """Whether a node may have lacked a block, now or earlier."""
    nodes = world.net.nodes
    return world.first_block > 1 or any(world.first_block_of(n) > 1 or n.backfills() for n in nodes)


def has_undone_rows(world: World, database: sqlite3.Connection, lacking: set[int]) -> bool:
    """Whether the chain has gone back behind a block that a gap follows. No node can show that to a mirror."""
    rows = database.execute("SELECT height, hash FROM blocks")
    return any(height + 1 in lacking and hash != world.chain.blocks[height].hash for height, hash in rows)


def compare_tables(world: World, mirror: Mirror) -> bool:
    """At any moment, the tables are those of one height. Returns whether that includes the history."""
    with mirror.connect() as database:
        database.execute("BEGIN")
        (height,) = database.execute("SELECT height FROM mirror").fetchone()
        gaps = database.execute("SELECT first_height, last_height, lacks FROM gaps").fetchall()
        world.note(f"  the mirror has block {height}, and the gaps {gaps}")
        expect(not gaps or may_lack_blocks(world), Promise.MIRROR, f"all nodes have all blocks, but it lacks {gaps}")
        lacking, unexecuted = (
            {at for first, last, lacks in gaps if lacks == kind for at in range(first, last + 1)}
            for kind in ("blocks", "movements")
        )
        world.chain.advance()
        is_undone = has_undone_rows(world, database, lacking)
        history = {} if is_undone else true_history(world.chain, set(range(1, height + 1)) - lacking, unexecuted)
        for query, rows in (true_state(world.chain.states[height]) | history).items():
            said, truth = Counter(database.execute(f"SELECT {query}")), Counter(rows)
            why = f"`{query}` at {height} adds {list(said - truth)!s:.350}, and lacks {list(truth - said)!s:.350}"
            expect(said == truth, Promise.MIRROR, why)
    return not is_undone


def verify(world: World, file: Path) -> tuple[int, Any]:
    code, answer = command(world.program, "mirror", "verify", file, "--dir", world.net.front)
    is_checked = not answer.get("unchecked") or may_lack_blocks(world)
    expect(is_checked, Promise.MIRROR, f"all nodes have all blocks, but `mirror verify` says {answer}")
    expect(code or not answer["unchecked"], Promise.MIRROR, f"`mirror verify` passes with {answer}")
    return code, answer


def edit_and_verify(world: World, file: Path) -> None:
    """Edits or deletes one row, which `mirror verify` must name."""
    table, key, column, wrong = world.random.choice(EDITS)
    with closing(sqlite3.connect(file)) as database, database:
        # Long keys are named in part, and others than text by their bytes.
        only = "WHERE length(key) < 100 AND length(raw_key) = 0" * (table == "records")
        found = database.execute(f"SELECT {', '.join(key)} FROM {table} {only}")
        # The condition below is SQL only where Python needs no escapes.
        if not (rows := [cells for cells in found if not set(repr(cells)) & set('\\"')]):
            return
        cells = world.random.choice(rows)
        row = " AND ".join(f"{name} = {cell!r}" for name, cell in zip(key, cells, strict=True))
        changes = {"edited": f"UPDATE {table} SET {column} = {wrong}", "missing": f"DELETE FROM {table}"}
        difference = world.random.choice(list(changes))
        world.note(f"  {changes[difference]} WHERE {row}")
        database.execute(f"{changes[difference]} WHERE {row}")
    code, answer = verify(world, file)
    named = [(one["table"], one["row"], one["difference"]) for one in answer.get("differences", ())]
    is_named = code == NOT_VERIFIED and named == [(table, row, difference)]
    gaps = [gap for gap in answer.get("unchecked", ()) if gap["lacks"] == "blocks" or table == "movements"]
    expect(is_named or cells[0] in heights_in(gaps), Promise.MIRROR, f"{table} has {row} {difference}, but: {answer}")


def judge_mirror(world: World) -> bool:
    """On a calm network, a mirror catches up, or it stops if its last block may be undone. Returns which."""
    world.settle()
    mirror, height = world.kept["mirror"], world.chain.height
    # After a restore or a rollback, its operator starts it again with the new nodes.
    if not set(mirror.nodes) & set(world.net.nodes) or mirror.process.poll() is not None:
        mirror.kill()
        mirror.start()

    def has_answered() -> bool:
        return mirror.process.poll() is not None or (mirror.cursor() or (0,))[0] >= height and not mirror.is_undone()

    wait(Promise.MIRROR, f"the mirror has block {height}, or stops", has_answered)
    if mirror.process.poll() is not None:
        mirror.kill()
        world.note(f"  the mirror has stopped at {mirror.cursor()}")
        lines = mirror.log.read_text()
        is_told = "chain_went_back" in lines or "other_chain" in lines
        expect(is_told, Promise.MIRROR, f"the mirror ends on a calm network: {lines[-400:]}")
        return False
    if not compare_tables(world, mirror):
        is_told = "mirror into a new database" in mirror.file.with_suffix(".log").read_text()
        expect(is_told, Promise.MIRROR, "the mirror has undone rows below a gap, and does not warn")
        mirror.kill()
        return False
    code, answer = verify(world, mirror.file)
    is_equal = code == 0 and answer["ok"] or answer["error"]["code"] == "unchecked"
    expect(is_equal, Promise.MIRROR, f"`mirror verify` says {answer}")
    return True


@step(2, can_send)
def run_mirror(world: World) -> None:
    """Starts a mirror. One that runs is killed, compared and started again."""
    if "mirror" not in world.kept:
        world.note("start a mirror")
        world.kept["mirror"] = Mirror(world)
        if world.random.random() < 0.7:
            return
    world.note("kill and start the mirror")
    mirror = world.kept["mirror"]
    if world.has_quorum() and world.random.random() < 0.5:
        world.tick()
    time.sleep(world.random.uniform(0, 0.15))
    mirror.kill()
    if mirror.cursor() and not mirror.is_undone():
        compare_tables(world, mirror)
    mirror.start()


@step(2.5, lambda world: world.is_calm() and "mirror" in world.kept)
def check_mirror(world: World) -> None:
    world.note("check the mirror")
    if judge_mirror(world):
        edit_and_verify(world, world.kept["mirror"].copy())
    else:
        world.kept["mirror"] = Mirror(world)
