"""Lets a release write further chains, from c937a96 on. Each is killed, and has an archive of
its own, so that a test unpacks only what it needs.

`private` needs the votes of both validators: `plain`, which requires tokens, and `vault`, a signer
whose node is `main`. The signer has voted at a height that is not decided. The key `leaked` was
replaced by `fresh`, which has a passphrase. The folder `laptop` has `plain` as a remote.

`large` needs both of its validators, too. Their state is on disk, and their last block and their
last snapshot lie between two steps of a long transaction.

`books` has a list of which only a part is paid, and a mirror that lacks these payments. From
672a7a2 on, it also has a unit and payments under references, and the list has euros and memos.

`joined` exists from 672a7a2 on. It is a private testnet, with three nodes that got one invitation:
`lima` has joined, `accra` was killed in the middle of its snapshot, and `quito` was killed while it
waited to be admitted.
"""

import json
import os
import re
import signal
import subprocess
import time
from pathlib import Path
from typing import Any

from harness.fixtures import LONG_LIVED, pack
from harness.program import TIMEOUT_SECONDS, Program, eventually, fetch, sandbox

PRIVATE, LARGE, BOOKS, JOINED = "private.tar.xz", "large.tar.xz", "books.tar.xz", "joined.tar.xz"
PLAIN, MAIN, VAULT = "private/plain", "private/main", "private/vault"
MEMBER, SYNCING, WAITING = "hosts/lima", "hosts/accra", "hosts/quito"
PASSPHRASE = "--passphrase-file passphrase.txt"
PAY = "tx pay list.csv --label wages --from alice"
# The mirror has the first of these payments, and lacks the second.
INVOICES = {
    "INV-7": "tx transfer bob carol 12.50EUR --reference INV-7 --memo 'Miete für März'",
    "INV-8": "tx transfer bob carol 0.99EUR --reference INV-8 --memo Porto",
}
# This one has failed, so its reference is free.
UNPAID = "tx transfer bob carol {} --reference INV-9"
# These make the state large, and compress well.
SHELF_RECORDS, SHELF_VALUE_BYTES = 540, 33_000
# They take about ten steps, which leaves room for an upgrade after the kill.
LONG_WRITES = 2000
LIST_ROWS = 1000


def write(binary: Path, release: Path) -> None:
    chains = {PRIVATE: write_private, LARGE: write_large, BOOKS: write_books, JOINED: write_joined}
    for file, write_chain in chains.items():
        with sandbox(binary) as program:
            program.write("expected.json", write_chain(program) | {"time": int(time.time())})
            program.assert_no_damage()
            pack(program.folder, release / file)


def kill(process: subprocess.Popen[str]) -> None:
    process.kill()
    process.wait()


def create_private(program: Program) -> None:
    first, keys = program.reserve_ports(), {}
    peers = f"--peer 127.0.0.1:{first} --peer 127.0.0.1:{first + 2}"
    for node, port in ((PLAIN, first), (MAIN, first + 2)):
        addresses = f"--listen 127.0.0.1:{port} --http 127.0.0.1:{port + 1} {peers}"
        keys[node] = program(f"init --dir {node} {addresses}")["public_key"]
    (program.folder / "passphrase.txt").write_text("only for these tests\n")
    validator = program(f"keys add validator --dir {VAULT}")["public_key"]
    (program.folder / VAULT / "key").symlink_to("keys/validator")
    erin = program("keys add leaked --dir laptop")["address"]
    options = f"--private --member {keys[MAIN]} --account erin={erin}=1000 --snapshot-interval 10 --new-address"
    program(f"genesis {PLAIN} vault={validator} {options}")
    for folder in (MAIN, VAULT, "laptop"):
        program.write(f"{folder}/genesis.json", program.read("genesis.json"))
    program.configure(PLAIN, "[http]", "[http]\nrequire_token = true")
    signer = f'[signer]\naddress = "127.0.0.1:{first + 4}"\npublic_key = "{validator}"'
    program.configure(MAIN, "[http]", f"{signer}\n\n[http]")


def start_private(program: Program) -> dict[str, subprocess.Popen[str]]:
    """Starts the signer and both nodes, and waits for two blocks."""
    (address,) = re.findall(r'(?m)^\[signer\]\naddress = "(.+)"', (program.folder / MAIN / "tintype.toml").read_text())
    allowed = program(f"keys show --dir {MAIN}")["public_key"]
    processes = {VAULT: program.spawn(f"signer --dir {VAULT} --listen {address} --allow {allowed}")}
    processes[MAIN] = program.start_node(MAIN)
    height = program.status(MAIN)["height"]
    # `start_node` would ask it without a token.
    processes[PLAIN] = program.spawn(f"node --dir {PLAIN}", f"{PLAIN}/node.log")
    program.reach(MAIN, height + 2)
    return processes


def write_private(program: Program) -> Any:
    create_private(program)
    processes = start_private(program)
    scopes = {"reader": "read", "laptop": "send", "removed": "send"}
    tokens = {name: program(f"token add {name} --scope {scopes[name]} --dir {PLAIN}")["token"] for name in scopes}
    program(f"token remove removed --dir {PLAIN}")
    (program.folder / "laptop.token").write_text(tokens["laptop"])
    member = program("keys add member --dir laptop")["public_key"]
    for line in (
        f"remote add plain {program.url(PLAIN)} --token-file laptop.token",
        f"tx member add {member} --key {PLAIN}/key --new-address",
        f"tx member add {member} --key {VAULT}/key --new-address",
        f"keys add fresh --protect {PASSPHRASE}",
        "tx key replace fresh --from leaked --yes",
        f"tx transfer fresh member 5 {PASSPHRASE}",
    ):
        program(f"{line} --dir laptop")
    program(f"snapshot take --local --dir {PLAIN}")
    members = program("query members --dir laptop")["members"]
    kill(processes.pop(PLAIN))
    eventually("the chain stands still", lambda: program.status(MAIN)["stands_still_seconds"])
    for process in processes.values():
        kill(process)
    return {"tokens": tokens, "token list": program(f"token list --dir {PLAIN}"), "members": members}


def shelf() -> dict[str, str]:
    return {f"old{number}": f"{number}".ljust(SHELF_VALUE_BYTES, ".") for number in range(SHELF_RECORDS)}


def write_shelf(program: Program) -> None:
    program("tx space create shelf")
    program.write("shelf.json", [{"key": key, "value": value} for key, value in shelf().items()])
    program("tx import shelf shelf.json --key-column key --value-column value --label shelf")
    (program.folder / "shelf.json").unlink()


def has_step(program: Program, height: int) -> bool:
    block = fetch(f"{program.url('testnet/node0')}/v1/blocks/{height}?details=true")
    return any(transaction["role"] == "step" for transaction in block["transactions_detail"])


def write_large(program: Program) -> Any:
    program.start_testnet("--validators 2 --protocol 10 --state-memory 8MB")
    write_shelf(program)
    program("snapshot take")
    program("tx parameter operations_max 4096 snapshot_interval 2")
    puts = [{"kind": "put", "space": "shelf", "key": f"new{n}", "value": f"{n}"} for n in range(LONG_WRITES)]
    payment = {"kind": "transfer", "to": program("keys show bob")["address"], "amount": 7}
    program.write("long.json", [payment, *puts])
    movements = program("tx batch long.json --dry-run --yes")["movements"]
    balance = program("query account bob")["balance"]
    id = program(f"tx batch long.json --no-wait --yes --node node0 {LONG_LIVED}")["id"]
    height = kill_between_steps(program)
    return {"id": id, "height": height, "movements": movements, "balance": balance + payment["amount"]}


def kill_between_steps(program: Program) -> int:
    """Kills the testnet after the second step. Returns the last height of node0."""
    node, deadline = "testnet/node0", time.monotonic() + TIMEOUT_SECONDS
    # A step takes less time than a pause of `eventually`, or than `testnet kill`.
    while not has_step(program, program.status(node)["height"] - 1):
        assert time.monotonic() < deadline, "the transaction has no steps"
    os.kill(program.read("testnet/node1/run.json")["pid"], signal.SIGKILL)
    eventually("the chain stands still", lambda: program.status(node)["stands_still_seconds"])
    status = program.status(node)
    heights = (status["height"], status["snapshot"]["height"])
    assert all(has_step(program, height) for height in heights), "the kill has missed the steps: record again"
    program("testnet kill node0")
    return int(status["height"])


def write_books(program: Program) -> Any:
    program.start_testnet("--validators 1")
    mirror = program.spawn("mirror ledger.sqlite")
    program("tx fees --per-kib 3 --collector dave")
    program("tx space create notes")
    program("""tx put notes paris '{"floor": 3}'""")
    program("tx unit EUR --decimals 2")
    invoices = {"INV-7": program(INVOICES["INV-7"])}
    # Small transactions take several rounds, so that there is a moment for the kill.
    height = program("tx parameter operations_max 5")["height"]
    assert mirror.stdout
    next(line for line in mirror.stdout if json.loads(line)["height"] >= height)
    kill(mirror)
    invoices["INV-8"] = program(INVOICES["INV-8"])
    assert program(UNPAID.format("99999EUR"), 3)["height"], "a failed transaction is in a block"
    rows = {f"{number:064}": 1 + number % 7 for number in range(1, LIST_ROWS + 1)}
    lines = (f"{to},0.{cents:02},EUR,{memo_of(to)}\n" for to, cents in rows.items())
    (program.folder / "list.csv").write_text("to,amount,currency,memo\n" + "".join(lines))
    paying = program.spawn(f"{PAY} --new-address")
    # The command works through all groups of 63 rows at once.
    eventually("a third of the rows is paid", lambda: program(f"query account {list(rows)[20]}"))
    kill(paying)
    program.reach("testnet/node0", program.status("testnet/node0")["height"] + 3)
    paid = program(f"{PAY} --dry-run")["already_done"]
    assert 0 < paid < len(rows), "the kill has missed the list: record again"
    height = program.status("testnet/node0")["height"]
    statement = program(f"query statement carol --until {height}")["lines"]
    program("testnet kill node0")
    return {"rows": rows, "paid": paid, "invoices": invoices, "statement": statement}


def memo_of(recipient: str) -> str:
    return f"Wage {int(recipient)}"


def chunks_of(program: Program, node: str) -> list[Path]:
    return list(program.folder.glob(f"{node}/snapshots/chunks/*"))


def write_joined(program: Program) -> Any:
    program.start_testnet("--validators 1 --private")
    write_shelf(program)
    program("snapshot take")
    invitation, first = program("invite")["invitation"], program.reserve_ports()
    joins, keys = {}, {}
    for node, port in ((MEMBER, first), (SYNCING, first + 2), (WAITING, first + 4)):
        addresses = f"--listen 127.0.0.1:{port} --http 127.0.0.1:{port + 1}"
        joins[node], keys[node] = knock(program, node, f"join {invitation} --dir {node} {addresses}")
    kill(joins[WAITING])

    program(f"tx member add {keys[MEMBER]} --new-address")
    assert joins[MEMBER].wait(TIMEOUT_SECONDS) == 0, f"{MEMBER} has not joined"
    member = program.start_node(MEMBER)
    eventually("lima has a name", lambda: "lima" in program("query members")["names"].values())

    program(f"tx member add {keys[SYNCING]} --new-address --no-wait")
    kill_between_chunks(program, joins[SYNCING])
    height = program("tx put shelf before kill")["height"]
    program.reach(MEMBER, height)
    members = program("query members")["members"]
    kill(member)
    program("testnet kill node0")
    return {"invitation": invitation, "keys": keys, "members": members, "height": height}


def knock(program: Program, node: str, line: str) -> tuple[subprocess.Popen[str], str]:
    """Starts a `join`, and waits until it asks to be admitted. Returns it, and the node's key."""
    log = program.folder / "command.log"
    log.unlink(missing_ok=True)
    process = program.spawn(line)
    eventually(f"{node} is refused", lambda: "tintype tx member add" in log.read_text())
    return process, program(f"keys show --dir {node}")["public_key"]


def kill_between_chunks(program: Program, join: subprocess.Popen[str]) -> None:
    whole, deadline = len(chunks_of(program, MEMBER)), time.monotonic() + TIMEOUT_SECONDS
    # The download takes less time than a pause of `eventually`.
    while len(chunks_of(program, SYNCING)) < whole // 3:
        assert time.monotonic() < deadline, "no chunks arrive"
    kill(join)
    assert 0 < len(chunks_of(program, SYNCING)) < whole, "the kill has missed the download: record again"
