"""Uses a program on a testnet, and notes the exit codes, error codes and JSON fields that it gets.

Recorded interfaces name each step by its text. So add steps, and never change or remove one.
A step is `[EXIT_CODE] COMMAND [> NAME]`. NAME keeps the answer as `{NAME}` and as `NAME.json`.
A step that ends otherwise is left out: an old release lacks it, or today's program has lost it.
"""

import json
import re
import signal
import sys
import threading
from collections.abc import Iterator
from typing import Any

from harness.fixtures import busy_picture
from harness.program import TIMEOUT_SECONDS, Program, eventually, request

Interface = dict[str, set[str]]

# What these fields hold depends on timing.
VOLATILE = {"sync", "problems", "alarm", "stands_still_seconds", "votes_included", "in_flight", "missing", "samples"}
VOLATILE |= {"absent_validators", "fault_tolerance"}
# The answer of `status` while one node is stopped, which has a remedy for certain.
WITH_REMEDY = "status with a stopped node"
TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number"}
HISTORY_PAGE = 20

WRITING = """
keys add erin
keys list
keys show alice > alice
keys export erin
keys export erin erin.key
keys import frank erin.key
1 keys add erin
3 keys show nobody
2 tx transfer
tx transfer alice bob 5 > paid
tx transfer alice bob 5 --dry-run
tx transfer alice bob 5 --sign-only > signed
tx send signed.json
3 tx transfer dave bob 5 --nonce 1 --no-wait
tx transfer dave bob 5 --no-wait
snapshot take > first
tx space create notes --writer bob
tx space writers notes --writer carol
tx put notes hello world
tx put notes old value
tx delete notes old
tx batch batch.json
3 tx transfer alice bob 99999999
3 tx transfer alice bob 1 --nonce 0
3 tx transfer erin bob 1
3 tx space create notes
3 tx space writers notes --from bob
3 tx put notes hello again --if-version 7
3 tx put notes hello again --from bob
3 tx put nowhere hello again
3 tx delete notes old
testnet fund erin 5
tx parameter operations_max 32
tx parameter operations_max 16 --key testnet/node0/key
snapshot take > second
"""

READING = """
query account alice
query account alice --proof > proof
query accounts
query record notes hello
query record notes hello --proof
3 query record notes old
query space notes
query space notes --all
query spaces
query history alice
query history --space notes --key hello
query tx {paid[id]}
query block {paid[height]}
query validators
query changes
query upgrade
verify answer proof.json
verify roots
verify chain
4 verify chain --trust 1:{paid[id]}
verify ledger node0
diff node0 node1
snapshot list
snapshot show {second[height]}
snapshot export {busy[height]} state.tintype
snapshot verify state.tintype
4 snapshot verify batch.json
snapshot diff {first[height]} state.tintype
picture list
picture show {busy[height]}
picture diff {first[height]} {busy[height]}
picture prove {busy[waiting][0]} {busy[height]} > pictured
verify answer pictured.json
picture check state.tintype
doctor
testnet status
status --wait 30
remote add first {url} --dir laptop
remote list --dir laptop
remote remove first --dir laptop
testnet logs node0
"""

# A module whose method `run` does nothing.
MODULE = bytes.fromhex(
    "0061736d01000000 010401600000 03020100 0503010001 071002 066d656d6f72790200 0372756e0000 0a040102000b"
)
PROGRAMS = """
program new project
program deploy idle idle.wasm
program call idle run --dry-run
program call idle run
3 program call idle missing
program query idle run
program show idle
program list
program renounce idle --yes
query space notes --prefix h --reverse --limit 1
tx fees --per-kib 0 --per-million-fuel 1 --collector dave
query fees
tx fees --per-kib 0 --per-million-fuel 0 --collector dave
"""

BOOKS = """
tx pay list.json --label first --dry-run
tx pay list.json --label first
tx import notes list.json --key-column to --label second
3 tx pay list.json --label second
query statement bob
mirror ledger.sqlite --once
mirror verify ledger.sqlite
"""

REFERENCES = """
tx transfer alice bob 5 --reference INV-7 --memo rent
query reference alice INV-7
tx unit EUR --decimals 2
tx transfer alice bob 0.05EUR --reference INV-7 --memo rent
"""

ACCESS = """
token add shop --scope send
token list
token remove shop
keys add gina > gina
tx member add {gina[public_key]} --yes
tx network private
query members
tx member remove {gina[public_key]} --yes
tx network open
invite > invited
2 join ttjoin1 --dir joined
join {invited[invitation]} --dir joined --listen 127.0.0.1:0 --http 127.0.0.1:0
tx space owner notes bob
program deploy given idle.wasm
program owner given bob
keys show erin > erin
tx transfer alice erin 100
tx key replace gina --from erin
3 tx transfer erin alice 1
keys account gina {erin[address]}
keys protect gina --new-passphrase-file passphrase.txt
1 tx transfer gina alice 1 --passphrase-file list.json
"""

OPERATING = """
1 testnet start node0
testnet add --sync snapshot
tx validator add node2
tx validator remove node2
tx validator replace node1 node2 --dry-run
testnet pause node2
testnet resume node2
testnet kill node2
testnet start node2
testnet resync node2
testnet diverge node2
testnet restart node2
testnet partition node2
testnet link node2 --delay 5ms --rate 50mbit
testnet heal
testnet stop node2
snapshot take --local
testnet save copy
testnet saved
testnet load copy
bench --seconds 1 --rate 20 --accounts 4
testnet down
5 query account alice
1 migrate
backup verify backups
4 restore backups --dir restored --dry-run
restore backups --dir restored --dry-run --allow-incomplete
1 testnet status --dir nowhere
restore state.tintype --dir restored --genesis testnet/genesis.json --dry-run
restore state.tintype --dir restored --genesis testnet/genesis.json --validators 1
testnet down --dir restored
testnet --detach --dir fork --fork state.tintype --validators 1
testnet down --dir fork
testnet --detach --dir guarded --validators 1 --sentries
testnet down --dir guarded
demo cloud --seconds 5
init --dir solo --listen /ip4/127.0.0.1/tcp/0 --http 127.0.0.1:0
genesis solo
keys add alice --dir solo
completions bash
man pages
"""

PATHS = """
/health /ready /v1/nodes /v1/attestations
/v1/status /v1/genesis /v1/network /v1/charts /v1/validators?proof=true /v1/parameters?proof=true
/v1/accounts?proof=true /v1/accounts/{alice[address]}?proof=true /v1/accounts/{alice[address]}/transactions
/v1/spaces?proof=true /v1/spaces/notes?proof=true /v1/spaces/notes/records?proof=true /v1/spaces/notes/transactions
/v1/spaces/notes/records/hello?proof=true /v1/spaces/notes/records/hello/transactions
/v1/transactions/{paid[id]} /v1/blocks/{paid[height]} /v1/blocks/{paid[height]}?details=true
/v1/light/{paid[height]} /v1/roots/{paid[height]} /v1/snapshots /v1/snapshots/{second[height]}
/v1/pictures /v1/pictures/{busy[height]} /v1/pictures/{busy[height]}/transactions /v1/upgrade
"""
REFUSED_PATHS = "/v1/spaces/notes/records/old?proof=true /v1/accounts/nobody /v1/validators?height=99999 /v1/nothing"


def fields(value: Any, path: str = "") -> Iterator[str]:
    """The paths in a document, with their types, and with the values that scripts branch on."""
    name = path.rpartition(".")[2]
    if path:
        yield path
    if value is None or name in VOLATILE:
        return
    yield f"{path}:{TYPES[type(value)]}"
    if isinstance(value, dict):
        for field, inner in value.items():
            yield from fields(inner, f"{path}.{field}")
    elif isinstance(value, list):
        for inner in value:
            yield from fields(inner, f"{path}[]")
    elif name in ("code", "status", "state", "kind", "outcome"):
        yield f"{path}={value}"


class Tour:
    def __init__(self, program: Program) -> None:
        self.program = program
        self.seen: Interface = {}
        self.answers: dict[str, Any] = {"port": program.reserve_ports(), "invited": {"invitation": "none"}}

    def begin(self) -> None:
        """Leaves the testnet running."""
        program = self.program
        program.write("batch.json", [{"kind": "put", "space": "notes", "key": "batch", "value": "1"}])
        self.steps("testnet --detach --validators 2 --snapshot-interval 20 --base-port {port}")
        self.steps(WRITING)
        url = self.answers["url"] = program.url("testnet/node0")
        has_pictures = request(f"{url}/v1/pictures")[0] == 200
        self.answers["busy"] = busy_picture(program) if has_pictures else self.answers["second"] | {"waiting": ["none"]}
        # However soon that picture came, the history of alice has a second page.
        for _ in range(HISTORY_PAGE):
            program("tx transfer bob alice 1")
        # Answers about a picture that has just begun have empty lists, so none may begin from here on.
        program("tx parameter snapshot_interval 1000")
        if has_pictures:
            eventually("all pictures are complete", lambda: not program("picture list")["pictures"][0]["missing"])
        self.steps(READING)
        for path in (PATHS + REFUSED_PATHS).split():
            status, text = request(url + path.format(**self.answers))
            if status == 200 or path in REFUSED_PATHS.split():
                self.seen[f"GET {path}"] = {f"status={status}", *fields(json.loads(text))}
        for line in ("events --from 1", "events --from 1 --space notes", "testnet status --watch"):
            self.interrupt(line)
        self.interrupt("backup backups", until="backup verify backups")

    def end(self) -> None:
        program = self.program
        (program.folder / "idle.wasm").write_bytes(MODULE)
        self.steps(PROGRAMS)
        program.write("list.json", [{"to": "bob", "amount": 5}])
        self.steps(BOOKS)
        (program.folder / "passphrase.txt").write_text("only for this tour\n")
        self.steps(ACCESS)
        # Once the chain has a unit, the bare amounts of the other steps are refused.
        self.steps(REFERENCES)
        before, stop, after = OPERATING.partition("testnet stop node2\n")
        self.steps(before + stop)
        self.read_remedy()
        self.steps(after)
        program("init --dir empty")
        program.write("empty/genesis.json", program.read("testnet/genesis.json"))
        self.steps("snapshot import state.tintype empty")
        program.start_node("solo")
        program.reach("solo", 1)
        self.steps("1 node --dir solo\nsnapshot take --dir solo")
        program.configure("solo", "keep = 3", "keep = 1000")
        self.steps("doctor --dir solo")

    def read_remedy(self) -> None:
        def settled() -> Any:
            answer = self.program("status", 1)
            return [one["kind"] for one in answer["remedies"]] == ["start"] and answer["reported_by"] and answer

        names = fields(eventually("only a start is advised", settled))
        self.seen[WITH_REMEDY] = {name for name in names if ".remedies" in name or ".reported_by" in name}

    def steps(self, text: str) -> None:
        for wanted, line, name in re.findall(r"^(?:(\d) )?(.+?)(?: > (\w+))?$", text, re.MULTILINE):
            code, answer = self.program.run(line.format(**self.answers))
            if code != int(wanted or 0):
                print(f"`{line}` exited with {code}: {answer.get('error')!s:.200}", file=sys.stderr)
                continue
            self.seen.setdefault(f"exit {code}: {line}", set()).update(fields(answer))
            if name:
                self.answers[name] = answer
                self.program.write(f"{name}.json", answer)

    def interrupt(self, line: str, until: str = "") -> None:
        """Reads the first document of an endless command, and presses Ctrl-C once `until` succeeds."""
        process = self.program.spawn(line)
        assert process.stdout
        watchdog = threading.Timer(TIMEOUT_SECONDS, process.kill)
        watchdog.start()
        self.program.cleanup.callback(watchdog.cancel)
        first = json.loads(process.stdout.readline())
        if "error" not in first:
            eventually(f"`{until}` succeeds", lambda: not until or self.program.run(until)[0] == 0)
            process.send_signal(signal.SIGINT)
            process.communicate()
            # As a shell reports it.
            code = process.returncode if process.returncode >= 0 else 128 - process.returncode
            self.seen[f"exit {code}: {line}"] = set(fields(first))
