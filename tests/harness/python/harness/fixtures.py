"""Lets a release write its data, packs it with the release's own answers, and unpacks it for tests.

In `testnet`, node4 joined from a snapshot and replaced node3 as a validator, and node5 follows the
space `notes`. All nodes were killed while transactions waited. `expected.json` has the answers.
From d95cb58 on, the chain has the program `counter` and fees, node3 prunes, and `backups` has a
backup that was killed with the nodes.
"""

import re
import shutil
import subprocess
import tarfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from typing import Any

from harness import bucket
from harness.faults import preloading
from harness.program import Program, eventually, fetch

FILE = "data.tar.xz"
# These describe processes of the recording machine.
LEFT_OUT = ("node.log", "command.log", "run.json", "process.lock", "launcher.lock", "api-token")
PORT = re.compile(r"(?:(?<=127\.0\.0\.1:)|(?<=/tcp/))\d+")
LONG_LIVED = "--valid-for 5000"
GENESIS = "--genesis testnet/genesis.json"
KEEP_BLOCKS = 8


def ask(program: Program, node: str, query: str, height: int) -> Any:
    """The verified answer of a node such as `testnet/node0`, as far as it is fixed at `height`."""
    testnet, name = node.split("/")
    line = f"query {query} --dir {testnet} --node {name}"
    if query.startswith("history"):
        # Only a read of the present needs a node with a recent block.
        line += f" --before {height + 1}-0 --limit 100"
        answer = eventually("the history is indexed", lambda: (page := program(line))["to_height"] >= height and page)
        assert answer["verified"], answer
        return recorded_part(answer, query, height)
    answer = program(line if query.startswith("block") else f"{line} --height {height}")
    assert answer["verified"], answer
    return answer


def recorded_part(history: Any, query: str, height: int) -> Any:
    """The transactions of a whole history that a recording keeps."""
    assert history["next"] is None, history
    found = [transaction for transaction in history["transactions"] if transaction["height"] <= height]
    # Releases up to d95cb58 leave the failed calls of a program out of the history of its space.
    return [one for one in found if one["outcome"] == "applied" or "--space" not in query]


def fetch_history(program: Program, node: str, query: str, height: int) -> Any:
    """Like `ask`, but with a request to the API: it starts no process, and verifies nothing."""
    match query.split()[1:]:
        case ["--space", space, "--key", key]:
            subject = f"spaces/{space}/records/{key}"
        case ["--space", space]:
            subject = f"spaces/{space}"
        case words:
            subject = f"accounts/{words[0]}"
    path = f"v1/{subject}/transactions?before={height + 1}-0&limit=100"
    answer = eventually("it is indexed", lambda: (page := program.get(node, path))["to_height"] >= height and page)
    return recorded_part(answer, query, height)


def contents(program: Program, node: str, height: int) -> Any:
    """Every account, space, record, history and block that a node has at a height."""
    program.reach(node, height)
    answers = {query: ask(program, node, query, height) for query in ("accounts", "spaces", "validators", "changes")}
    for space in answers["spaces"]["spaces"]:
        answers[f"space {space['name']} --all"] = ask(program, node, f"space {space['name']} --all", height)
    queries = [f"history {account['address']}" for account in answers["accounts"]["accounts"]]
    for space in answers["spaces"]["spaces"]:
        history = f"history --space {space['name']}"
        keys = [record["key"] for record in answers[f"space {space['name']} --all"]["records"]]
        queries += [history, *(f"{history} --key {key}" for key in [*keys, "deleted"])]
    queries += [f"block {block}" for block in range(program.status(node)["earliest_block"], height + 1)]
    answers |= {query: ask(program, node, query, height) for query in queries}
    return {"node": node, "height": height, "answers": answers}


def differences(old: Any, new: Any, path: str = "") -> Iterator[str]:
    """Where `new` departs from `old`. It may have more fields, other words for people, and another age."""
    if isinstance(old, dict) and isinstance(new, dict):
        for field in old.keys() - {"message", "about", "age_seconds"}:
            yield from differences(old[field], new.get(field, "<missing>"), f"{path}.{field}")
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for index, value in enumerate(old):
            yield from differences(value, new[index], f"{path}[{index}]")
    elif old != new:
        yield f"{path}: was {old!r:.200}, is {new!r:.200}"


def write(program: Program, with_s3: Path, file: Path) -> None:
    module = build_counter(program)
    program.start_testnet("--snapshot-interval 10")
    backup = program.spawn("backup backups --every 10")
    write_entries(program)
    expected = write_program(program, module)
    expected |= {"proofs": write_proofs(program), "keys": program("keys list")}
    program("snapshot take")
    program("testnet add --validator --sync snapshot")
    program("tx validator remove node3")
    program("testnet add --space notes")
    program("tx parameter entry_deposit 3")
    program("tx parameter operations_max 32 --key testnet/node0/key")
    program(f"tx put notes dearer {'d' * 1025} --from bob")
    expected |= write_copies(program, with_s3)
    start_pruning(program)
    expected |= write_crash(program)
    expected |= write_backup(program, backup, expected["killed"][0]["height"])
    expected |= write_restored(program)
    program.write("expected.json", expected | {"time": int(time.time())})
    program.assert_no_damage()
    pack(program.folder, file)


def write_entries(program: Program) -> None:
    (program.folder / "value.bin").write_bytes(bytes(range(256)) * 20)
    for line in (
        "keys add erin",
        "keys export erin erin.key",
        "tx transfer alice erin 500",
        "tx space create notes --writer bob",
        "tx space create other --from carol",
        "tx space writers other --from carol --writer bob",
        "tx put notes hello world",
        "tx put notes hello again --from bob --if-version 1",
        "tx put notes large --value-file value.bin",
        "tx put notes deleted soon",
        "tx delete notes deleted",
        "tx put other empty '' --from carol",
    ):
        program(line)
    for line in ("tx transfer bob alice 99999999", "tx put notes hello no --if-version 9", "tx put other k no"):
        assert program(line, 3)["height"], "a failed transaction is in a block"
    program.write("signed.json", program(f"tx transfer erin bob 7 --sign-only {LONG_LIVED}"))


def build_counter(program: Program) -> bytes:
    """Builds the release's template with the release's SDK."""
    program("program new counter")
    program("program build counter")
    module = (program.folder / "counter/counter.wasm").read_bytes()
    shutil.rmtree(program.folder / "counter")
    # Panic messages name folders of the recording machine. The same length keeps the module valid.
    return re.sub(rb"(/[\w.-]+)+/registry/src/[\w.-]+", lambda path: b"." * len(path[0]), module)


def write_program(program: Program, module: bytes) -> Any:
    """Deploys a program, turns fees on, and makes a call that commits and one that fails."""
    (program.folder / "counter.wasm").write_bytes(module)
    program("program deploy counter counter.wasm")
    program("tx fees --per-kib 10 --per-million-fuel 100 --collector dave")
    calls = [
        program("""program call counter add '{"by": 2}' --from bob"""),
        program("program call counter reset --from bob", 3),
    ]
    lines = ("program show counter", "query fees", *(f"query tx {call['id']}" for call in calls))
    answers = {line: program(line) for line in lines}
    for field in ("height", "state_root"):
        answers["program show counter"].pop(field, None)
        answers["query fees"].pop(field, None)
    return {"program": answers}


def write_proofs(program: Program) -> Any:
    """Saves proofs. Returns the commands that check them offline, with their results."""
    queries = ("account alice", "record notes large", "space notes", "validators")
    proofs = {query.split()[0]: program(f"query {query} --proof --node node0") for query in queries}
    url = program.url("testnet/node0")
    proofs["http-block"] = fetch(f"{url}/v1/blocks/latest")
    proofs["http-parameters"] = fetch(f"{url}/v1/parameters?proof=true")
    proofs["http-record"] = fetch(f"{url}/v1/spaces/notes/records/hello?proof=true")
    for name, proof in proofs.items():
        program.write(f"proof-{name}.json", proof)
    return {line: program(line) for line in (f"verify answer proof-{name}.json" for name in proofs)}


def busy_picture(program: Program) -> Any:
    """Takes snapshots while three accounts pay, until a picture shows a waiting transaction."""
    done = threading.Event()

    def pay(sender: str) -> None:
        while not done.is_set():
            program(f"tx transfer {sender} alice 1 {LONG_LIVED}")

    def take() -> Any:
        line = f"picture show {program('snapshot take')['height']}"
        eventually("the picture is complete", lambda: program(line)["complete"])
        picture = program(line)
        return picture["waiting"] and picture

    with ThreadPoolExecutor() as pool:
        pool.map(pay, ("bob", "carol", "dave"))
        try:
            return eventually("a picture shows a waiting transaction", take)
        finally:
            done.set()


def write_copies(program: Program, with_s3: Path) -> Any:
    """Writes the archive and the bucket, both with waiting transactions, and the saved copy."""
    picture = busy_picture(program)
    height = picture["height"]
    program.write("proof-picture.json", program(f"picture prove {picture['waiting'][0]} {height}"))
    program(f"snapshot export {height} state.tintype")
    bucket.serve(program)
    replace(program, binary=with_s3)(f"snapshot export {height} {bucket.URL}")
    # The validators are no longer those of the genesis.
    proven = program(f"query block {program.read('proof-picture.json')['header']['height']}")
    trusted = "verify answer proof-picture.json --trust {height}:{hash}".format(**proven)
    checks = ("snapshot verify state.tintype", "picture check state.tintype", trusted)
    return {
        "checks": {line: program(line) for line in checks},
        "snapshot": contents(program, "testnet/node0", height),
        "saved": program("testnet save before"),
    }


def start_pruning(program: Program) -> None:
    """Lets node3 delete its oldest blocks, among them the changes of the validators."""
    first = program("snapshot take")["height"]
    program("testnet stop node3")
    program.configure("testnet/node3", "keep = 100", "keep = 1")
    with (program.folder / "testnet/node3/tintype.toml").open("a") as file:
        file.write(f"\n[ledger]\nkeep_blocks = {KEEP_BLOCKS}\n")
    program("testnet start node3")
    eventually("node3 prunes", lambda: program.status("testnet/node3")["earliest_block"] >= first)


def write_pruned(program: Program, height: int) -> Any:
    """Kills node3. Returns its state, and the blocks that it will keep while the chain stands."""
    node = "testnet/node3"
    program.reach(node, height)
    blocks = (f"block {height - back}" for back in range(KEEP_BLOCKS))
    queries = ("accounts", "validators", "space notes --all", "space counter --all", *blocks)
    answers = {query: ask(program, node, query, height) for query in queries}
    earliest = program.status(node)["earliest_block"]
    program("testnet kill node3")
    return {"node": node, "height": height, "answers": answers, "earliest_block": earliest}


def write_backup(program: Program, backup: subprocess.Popen[str], height: int) -> Any:
    """Kills the backup when it has the block at `height`."""
    line = f"backup verify backups {GENESIS}"
    eventually("the backup has the block", lambda: program(line)["to"] >= height)
    backup.kill()
    backup.wait()
    return {"backup": program(line)}


def write_crash(program: Program) -> Any:
    """Kills the testnet. Only node0 knows the last of the waiting transactions."""
    program("tx put notes later 'than the saved copy'")
    program.reach("testnet/node5", program("snapshot take")["height"])
    program("tx transfer carol alice 13")
    for name in ("node1", "node2"):
        program(f"testnet kill {name}")
    eventually("the chain stands still", lambda: program.status("testnet/node0")["stands_still_seconds"])
    killed = [contents(program, node, program.status(node)["height"]) for node in ("testnet/node0", "testnet/node4")]
    pruned = write_pruned(program, killed[0]["height"])
    followed = program("query space notes --all --node node5")
    options = f"--no-wait --node node0 {LONG_LIVED}"
    waiting = [program(f"tx put notes waiting {'w' * 3000} {options}")["id"]]
    waiting.append(program(f"""program call counter add '{{"by": 30}}' --from dave {options}""")["id"])
    program("testnet kill node4")
    waiting.append(program(f"tx transfer carol bob 17 {options}")["id"])
    assert all(program(f"query tx {id} --node node0")["status"] == "pending" for id in waiting)
    program("testnet kill node0")
    program("testnet kill node5")
    return {"killed": killed, "pruned": pruned, "followed": followed, "waiting": waiting}


def write_restored(program: Program) -> Any:
    report = program(f"restore state.tintype --dir restored --validators 1 {GENESIS}")
    options = "--dir restored --key testnet/keys/alice"
    program(f"tx put notes restored {'r' * 2000} {options}")
    restored = contents(program, "restored/node0", program("snapshot take --dir restored --local")["height"])
    program("testnet down --dir restored")
    return {"restored": restored, "carried": report["carried"]}


def pack(folder: Path, file: Path) -> None:
    def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
        path = folder / entry.name
        if path.name in LEFT_OUT:
            return None
        assert path.is_dir() or bytes(folder) not in path.read_bytes(), f"{entry.name} names {folder}"
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "", ""
        return entry

    with tarfile.open(file, "x:xz") as archive:
        archive.add(folder, ".", filter=anonymous)


def unpack(program: Program, release: Path, name: str = FILE) -> Any:
    """Unpacks a release's data, and moves its nodes to reserved ports. Returns what to expect."""
    with tarfile.open(release / name) as archive:
        archive.extraction_filter = lambda entry, _: entry
        archive.extractall(program.folder)
    patterns = ("*/*/tintype.toml", "*/*/testnet.json", "*/sending/*", "*/remotes.json", "*/credentials.json")
    paths = (path for pattern in patterns for path in program.folder.glob(pattern))
    texts = {file: file.read_text() for file in paths if file.is_file()}
    ports, first = sorted(set(PORT.findall(" ".join(texts.values())))), program.reserve_ports()
    for file, text in texts.items():
        file.write_text(PORT.sub(lambda port: str(first + ports.index(port[0])), text))
    return program.read("expected.json")


def set_clock(program: Program, unix_seconds: int) -> None:
    """Shifts the wall clock of all later commands and nodes with libfaketime."""
    # A killed node leaves a semaphore named after its process id, and `faketime` fails if it gets that id.
    ask = ["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"]
    library = eventually("faketime answers", lambda: subprocess.run(ask, stdout=subprocess.PIPE, text=True).stdout)
    program.env |= preloading(program.env, library.strip()) | {
        "FAKETIME": f"{unix_seconds - int(time.time()):+}",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "FAKETIME_DISABLE_SHM": "1",
    }
