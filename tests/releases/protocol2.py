"""Lets release a1a4e2f write the data that `tintype migrate` converts, with its own answers.

- `testnet` was killed with all its full nodes at one height, many blocks after its last snapshot.
  node4 joined from a snapshot and replaced node3 as a validator. node5 follows the space `notes`.
- `behind/node1` is a copy of that node's folder from the time of the last snapshot.
- `young` has one validator and no snapshot. Its last block adopts the power 7, not yet in force.
- `first.tintype` has the validators of the genesis, and `state.tintype` has node4, too.
"""

import shutil
import sys
import time
from pathlib import Path
from typing import Any

from harness import fixtures
from harness.program import RELEASES, Program, build, eventually, fetch, sandbox, stop

from tintype import CreateSpace, Delete, Operation, Put, SecretKey, Transaction, Transfer

RELEASE = RELEASES / "a1a4e2f"
FULL_NODES = [f"testnet/node{index}" for index in range(5)]


def write(program: Program) -> None:
    expected = {"young": write_young(program)}
    program.start_testnet("--entries 600 --snapshot-interval 20")
    program("tx parameter chunk_bytes_max 81920")
    write_entries(program, "testnet", "notes")
    expected["first.tintype"] = write_archive(program, "first.tintype")
    take_snapshot(program)
    program("testnet add --validator --sync snapshot")
    program("testnet add --space notes")
    # The first change stays open. The second is finished after the last snapshot.
    program("tx validator add node1 --power 9 --key testnet/node2/key")
    program("tx validator remove node3 --key testnet/node0/key")
    program("tx put notes patched once")
    expected["state.tintype"] = write_archive(program, "state.tintype")
    program("tx put notes patched twice")
    program.reach("testnet/node5", take_snapshot(program))
    program("tx parameter snapshot_interval 1000")
    program("testnet stop node1")
    shutil.copytree(program.folder / "testnet/node1", program.folder / "behind/node1")
    program("testnet start node1")
    write_tail(program)
    eventually("all nodes are killed at one height", lambda: kill(program))
    assert list(program.folder.glob("testnet/node0/snapshots/patches/*")), "no snapshot has patches"
    alone = program.start_node("testnet/node0")
    expected["testnet"] = last_words(program, "testnet", ["notes", "late"])
    stop(alone)
    statuses = {node: status_alone(program, node) for node in (*FULL_NODES, "behind/node1")}
    expected["nodes"] = {
        node: {field: status[field] for field in ("public_key", "height", "earliest_block", "snapshot")}
        for node, status in statuses.items()
    }
    program.write("expected.json", expected | {"time": int(time.time())})
    program.assert_no_damage()
    fixtures.pack(program.folder, RELEASE / fixtures.FILE)


def write_entries(program: Program, testnet: str, space: str) -> None:
    """Uses every operation on accounts, spaces and records, with and without success."""
    generated = program(f"query space generated --all --dir {testnet}")["records"]
    for line in (
        f"keys add {space}-user",
        f"tx transfer alice {space}-user 500",
        f"tx transfer {space}-user dave 500",
        "tx transfer dave dave 1",
        f"tx space create {space} --writer carol",
        f"tx space writers {space} --writer bob --writer {space}-user",
        f"tx put {space} hello world --if-version 0",
        f"tx put {space} hello again --from bob",
        f"tx put {space} large {'0123456789' * 500}",
        f"tx put {space} empty '' --from {space}-user",
        f"tx put {space} deleted soon --from bob",
        f"tx delete {space} deleted",
        f"tx put generated {generated[0]['key']} {space}",
        f"tx delete generated {generated[-1]['key']} --if-version {generated[-1]['version']}",
    ):
        program(f"{line} --dir {testnet}")
    for line in (
        "tx transfer bob alice 99999999",
        f"tx space create {space}",
        f"tx space writers {space} --from bob",
        "tx put nowhere hello no",
        f"tx put {space} hello no --from carol",
        f"tx put {space} hello no --if-version 99",
        f"tx delete {space} deleted",
        "tx parameter operations_max 8 --from bob",
    ):
        assert program(f"{line} --dir {testnet}", 3)["height"], "a failed transaction is in a block"
    write_batches(program, testnet, space)


def write_batches(program: Program, testnet: str, space: str) -> None:
    """Sends transactions of several operations, which the release's commands cannot make."""
    url, key = program.url(f"{testnet}/node0"), SecretKey.load(program.folder / testnet / "keys/alice")
    status, nonce = fetch(f"{url}/v1/status"), program(f"query account alice --dir {testnet}")["nonce"]
    batches: list[tuple[Operation, ...]] = [
        (Put(space, b"\xff\x00", b"binary key"), Put(space, b"brief", b"1"), Delete(space, b"brief")),
        (CreateSpace("undone"), Put(space, b"undone", b"1"), Transfer(key.address, 2**60)),
    ]
    signed = [
        Transaction.sign(key, status["chain_id"], nonce + index, status["height"] + 100, operations)
        for index, operations in enumerate(batches)
    ]
    fetch(f"{url}/v1/transactions", [{"transaction": one.encoded.hex()} for one in signed])
    assert [fetch(f"{url}/v1/transactions/{one.id}?wait=30")["status"] for one in signed] == ["committed", "failed"]


def take_snapshot(program: Program) -> int:
    """Waits for a snapshot that all nodes take. The release's `snapshot take` asks only one."""
    height = int(program.status("testnet/node0")["height"]) // 20 * 20 + 20
    eventually("a snapshot is taken", lambda: program(f"snapshot show {height}"))
    return height


def write_archive(program: Program, file: str) -> Any:
    height = take_snapshot(program)
    program(f"snapshot export {height} {file}")
    return state(program, "testnet", ["notes"], height) | {"verify": program(f"snapshot verify {file}")}


def write_tail(program: Program) -> None:
    """The blocks after the last snapshot, which a migration must execute by the old rules."""
    for name in ("node1", "node2", "node4"):
        program(f"tx validator remove node3 --key testnet/{name}/key")
    write_entries(program, "testnet", "late")
    program("tx validator add node0 --power 2")
    program("tx put notes hello 'after the snapshot' --from bob")
    program("tx delete notes patched")
    program("tx parameter entries_per_account_max 2")
    assert program("tx put notes surplus no", 3)["code"] == "too_many_entries"
    program("tx parameter entries_per_account_max 5000")
    still_open = "tx parameter operations_max 32 --key testnet/node1/key"
    program(still_open)
    assert program(still_open, 3)["code"] == "already_approved"


def write_young(program: Program) -> Any:
    options = f"--validators 1 --entries 20 --snapshot-interval 1000 --base-port {program.reserve_ports()}"
    program(f"testnet --detach --dir young {options}")
    program("testnet down --dir young")
    # A single validator would otherwise add blocks while it is asked for its last one.
    intervals = ("idle_block_interval_ms = 1000", "idle_block_interval_ms = 60000")
    program.configure("young/node0", *intervals)
    node = program.start_node("young/node0")
    write_entries(program, "young", "notes")
    assert program("tx validator remove node0 --dir young", 3)["code"] == "unsound_change"
    program("tx parameter key_bytes_max 100 --dir young")
    last = program("tx validator add node0 --power 7 --dir young --no-wait")["id"]
    height = eventually("it commits", lambda: program(f"query tx {last} --dir young")["height"])
    answers = last_words(program, "young", ["notes"])
    stop(node)
    assert answers["height"] == height and not list(program.folder.glob("young/node0/snapshots/manifests/*"))
    program.configure("young/node0", *reversed(intervals))
    return answers


def kill(program: Program) -> bool:
    """Kills the testnet. Starts it again unless all full nodes have the same last block."""
    for index in range(6):
        program(f"testnet kill node{index}")
    if len({status_alone(program, node)["height"] for node in FULL_NODES}) == 1:
        return True
    program("testnet --detach")
    return False


def status_alone(program: Program, node: str) -> Any:
    process = program.start_node(node)
    status = program.status(node)
    process.kill()
    process.wait()
    return status


def state(program: Program, testnet: str, spaces: list[str], height: int) -> Any:
    """All entries at a height. The release lists no accounts, so they are found by their keys."""
    keys = [*program.folder.glob(f"{testnet}/keys/*"), *program.folder.glob(f"{testnet}/node[0-4]/key")]
    queries = ["validators", *(f"account {SecretKey.load(key).address}" for key in sorted(keys))]
    queries += [f"space {space}{option}" for space in ("generated", *spaces) for option in ("", " --all")]
    node = f"{testnet}/node0"
    return {
        "chain_id": program.status(node)["chain_id"],
        "height": height,
        "parameters": fetch(f"{program.url(node)}/v1/parameters?height={height}")["parameters"],
        "answers": {query: fixtures.ask(program, node, query, height) for query in queries},
    }


def last_words(program: Program, testnet: str, spaces: list[str]) -> Any:
    """The state, the blocks, the transactions and the keys of a testnet that stands still."""
    node = f"{testnet}/node0"
    height = program.status(node)["height"]
    blocks = [fixtures.ask(program, node, f"block {block}", height) for block in range(1, height + 1)]
    ids = [id for block in blocks for id in block["transactions"]]
    answers = state(program, testnet, spaces, height) | {
        "blocks": blocks,
        "transactions": [fetch(f"{program.url(node)}/v1/transactions/{id}") for id in ids],
        "keys": program(f"keys list --dir {testnet}"),
    }
    assert program.status(node)["height"] == height
    return answers


if __name__ == "__main__":
    if (RELEASE / fixtures.FILE).exists():
        sys.exit(f"the data of {RELEASE.name} is already recorded, and a recording never changes")
    with sandbox(Path(sys.argv[1]).resolve() if sys.argv[1:] else build(RELEASE.name)) as old:
        write(old)
