"""The four ways in which users reach a chain. All take the same requests, and answer in the API's words.

A request is a JSON object whose field `do` names it. Each client library runs in a process of its
own, which reads a request from each line: `python_user.py`, `javascript_user.mjs`, and
`tests/src/bin/rust-user/main.rs`.
"""

import json
import re
import select
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from itertools import islice
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Protocol, cast

from harness.program import TIMEOUT_SECONDS, Program, binary
from model import own_operations, words_of
from nodes import APP_TOKEN, Network, Node, command
from promises import Promise, expect

from tintype import CreateSpace, Delete, Operation, Put, SetWriters, Transaction, Transfer, call_of, format_public_key

HERE = Path(__file__).resolve().parent
LIBRARIES = ("python", "javascript", "rust")
# The request `skip` moves their clocks. The others need libfaketime, under which Python cannot sleep.
SCRIPTED = ("python", "javascript")
# JavaScript and Rust cannot write every integer as JSON.
MARKED_INTEGER = re.compile(r'"n:(-?\d+)"')


class User(Protocol):
    name: str
    # The nodes that it can ask.
    nodes: list[Node]

    def ask(self, do: str, **request: Any) -> Any: ...


def as_json(operation: Operation) -> dict[str, Any]:
    """An operation as `tx batch` and the JavaScript client take it."""
    if call := call_of(operation):
        return {"kind": "call", **call._asdict()}
    match operation:
        case Transfer(to, amount):
            return {"kind": "transfer", "to": to, "amount": amount}
        case CreateSpace(space, writers) | SetWriters(space, writers):
            kind = "create_space" if isinstance(operation, CreateSpace) else "set_writers"
            return {"kind": kind, "space": space, "writers": writers}
        case Put("", b"memo", text):
            return {"kind": "memo", "text": text.decode()}
        case Put("") if words_of(operation)[0] not in ("deploy", "renounce"):
            # Only the command line sends these, each by itself.
            return {}
        case Put("", key, code):
            kind, program = key.decode().split("/")
            return {"kind": kind, "program": program} | ({"code": code.hex()} if code else {})
        case Put(space, key) | Delete(space, key):
            fields = {"value_hex": operation.value.hex()} if isinstance(operation, Put) else {}
            version = {} if operation.if_version is None else {"if_version": operation.if_version}
            return {"kind": "put" if fields else "delete", "space": space, "key_hex": key.hex(), **fields, **version}
    raise AssertionError(f"no user sends {operation}")


def order_for(draft: Transaction) -> dict[str, Any]:
    return {"draft": draft.encoded.hex(), "operations": [as_json(operation) for operation in own_operations(draft)]}


def addresses_in(draft: Transaction) -> list[str]:
    """Those that its operations give something to."""
    found: list[str] = []
    for operation in own_operations(draft):
        match operation:
            case Transfer(to, _):
                found.append(to)
            case CreateSpace(_, writers) | SetWriters(_, writers):
                found += writers
            case Put("") if words_of(operation)[0].endswith("-owner"):
                found.append(words_of(operation)[1])
    return found


def command_for(reserved: list[str]) -> list[str]:
    match reserved:
        case ["key", public_key]:
            return ["tx", "key", "replace", format_public_key(public_key)]
        case ["space-owner", owner, name]:
            return ["tx", "space", "owner", name, owner]
        case ["program-owner", owner, name]:
            return ["program", "owner", name, owner]
    return ["program", *reserved]


def without_null_error(answer: Any) -> Any:
    """The answer of a program that has not failed can have the field `error`, too."""
    if isinstance(answer, dict) and answer.get("error", True) is None:
        del answer["error"]
    return answer


class Library:
    """A long-running app, which knows its nodes in the given order."""

    def __init__(self, name: str, net: Network, nodes: list[Node]) -> None:
        self.name, self.nodes, program = name, nodes, net.program
        lines: dict[str, list[str | Path]] = {
            "python": [sys.executable, HERE / "python_user.py"],
            "javascript": [shutil.which("node") or "node", HERE / "javascript_user.mjs"],
            "rust": [binary("TINTYPE_RUST_USER", "rust-user")] if name == "rust" else [],
        }
        words = [*lines[name], net.genesis_file, *(node.url for node in nodes)]
        line, pipe = program.enter([str(word) for word in words]), subprocess.PIPE
        with (program.folder / f"{name}.log").open("a") as log:
            env = program.env | {"TINTYPE_TOKEN": APP_TOKEN}
            self.process = subprocess.Popen(line, env=env, stdin=pipe, stdout=pipe, stderr=log, text=True)
        program.cleanup.callback(self.close)

    def ask(self, do: str, **request: Any) -> Any:
        assert self.process.stdin and self.process.stdout
        print(json.dumps({"do": do, **request}), file=self.process.stdin, flush=True)
        has_answered = select.select([self.process.stdout], [], [], TIMEOUT_SECONDS)[0]
        answer = self.process.stdout.readline() if has_answered else ""
        expect(answer, Promise.COMMAND, f"the client for {self.name} crashes or hangs in `{do}`")
        return without_null_error(json.loads(MARKED_INTEGER.sub(r"\1", answer)))

    def close(self) -> None:
        with self.process:
            self.process.kill()


class CommandLine:
    """Runs `tintype` in a folder, with all nodes that it knows or with one."""

    def __init__(self, net: Network, folder: Path, only: Node | None, also_as_text: bool) -> None:
        self.program: Program = net.program
        self.nodes = [only] if only else net.known_in(folder)
        self.place = ["--dir", folder, *(["--node", only.url] if only else [])]
        self.name = f"the command line in {folder.name}" + (f" at {only.name}" if only else "")
        self.also_as_text = also_as_text

    def run(self, *words: object) -> Any:
        return without_null_error(command(self.program, *self.place, *words)[1])

    def ask(self, do: str, **request: Any) -> Any:
        if do == "send":
            return self._send(**request)
        if do == "events":
            return self._events(**request)
        if do == "payments":
            return self._payments(**request)
        words = self._query(do, request) + [
            word for name in ("height", "before", "max-age") if name in request for word in (f"--{name}", request[name])
        ]
        if self.also_as_text:
            command(self.program, *self.place, *words, as_text=True)
        answer = self.run(*words)
        if do == "history" and answer.get("next"):
            rest = self.ask(do, **request | {"before": answer["next"]})
            if "error" in rest:
                return rest
            joined = {"transactions": answer["transactions"] + rest["transactions"]}
            return answer | joined | {"complete": answer.get("complete") and rest.get("complete")}
        return answer

    def export_history(self, request: Any) -> list[str] | None:
        """The ids in the CSV. `None` if the command fails, and it must then print nothing."""
        done = self.program.execute(shlex.join(map(str, (*self.place, *self._query("history", request), "--csv"))))
        expect(not (done.returncode and done.stdout), Promise.READ, f"{self.name} prints a part of a history")
        return None if done.returncode else re.findall(r"(?m)^[^,]*,\d+,\d+,(\w{64}),", done.stdout.decode())

    def words_for(self, order: Any, key: str) -> list[object]:
        """The command that a user would type for these operations."""
        draft, operations = Transaction.decode(bytes.fromhex(order["draft"])), order["operations"]
        words: list[object]
        match own_operations(draft):
            case (Transfer(to, amount), Put("", b"memo", memo)):
                words = ["tx", "transfer", draft.sender, to, order.get("typed", amount), f"--memo={memo.decode()}"]
            case (Transfer(to, amount),):
                words = ["tx", "transfer", draft.sender, to, order.get("typed", amount)]
            case (CreateSpace(space, writers) | SetWriters(space, writers) as operation,):
                verb = "create" if isinstance(operation, CreateSpace) else "writers"
                words = ["tx", "space", verb, space, *(word for one in writers for word in ("--writer", one))]
            case (Put("", _, value) as operation,) if call := call_of(operation):
                words = ["program", "call", call.program, call.method, value.decode(), "--amount", call.amount]
            case (Put("", _, code) as operation,):
                words = [*command_for(words_of(operation)), *([self._file(code)] if code else [])]
            case (Put(space, name, value, None),) if name.isalnum():
                words = ["tx", "put", space, name.decode(), "--value-file", self._file(value)]
            case (Delete(space, name, None),) if name.isalnum():
                words = ["tx", "delete", space, name.decode()]
            case _:
                words = ["tx", "batch", self._file(json.dumps(operations, separators=(",", ":")).encode())]
        words += ["--reference", order["reference"]] if "reference" in order else []
        flags = [f"--{name.replace('_', '-')}" for name in ("again", "new_address", "raw") if order.get(name)]
        return [*words, "--key", key, *flags]

    def _file(self, content: bytes) -> str:
        with tempfile.NamedTemporaryFile(dir=self.program.folder, prefix="input-", delete=False) as file:
            file.write(content)
        return file.name

    def _send(self, key: str, orders: list[Any], seconds: int, valid_for: int | None, waits: bool) -> Any:
        options = ["--timeout", seconds, *(["--valid-for", valid_for] if valid_for else [])]
        lines = [[*self.words_for(order, key), *options] for order in orders]

        def run(line: list[object]) -> Any:
            code, answer = command(self.program, *self.place, *line)
            return without_null_error(answer) | {"exit_code": code}

        if not waits:
            return [run([*line, "--no-wait"]) for line in lines]
        with ThreadPoolExecutor() as pool:
            return list(pool.map(run, lines))

    @staticmethod
    def _query(do: str, request: Any) -> list[object]:
        match do:
            case "record":
                return ["query", do, request["space"], bytes.fromhex(request["key_hex"]).decode()]
            case "reference":
                return ["query", do, request["account"], request["name"]]
            case "records":
                return ["query", "space", request["space"], "--all"]
            case "range":
                order = ["--reverse"] if request["reverse"] else []
                return ["query", "space", request["space"], "--limit", request["limit"], *order]
            case "history":
                of = [request["account"]] if "account" in request else ["--space", request["space"]]
                key = ["--key", bytes.fromhex(request["key_hex"]).decode()] if "key_hex" in request else []
                return ["query", do, *of, *key]
            case "statement":
                ends = zip(("--since", "--until"), request["period"], strict=True)
                return ["query", do, request["name"], "--allow-incomplete", *(w for end in ends if end[1] for w in end)]
            case "total":
                return ["program", "query", request["program"], do]
        return ["query", "tx" if do == "receipt" else do, *([request["name"]] if "name" in request else [])]

    def _events(self, start: int, until: int, seconds: int, after: Any = None, account: str | None = None) -> Any:
        place = ["--after", "{height}:{hash}:{time}".format(**after)] if after else ["--from", start]
        place += ["--account", account] if account else []
        blocks: list[Any] = []
        with self._stream(seconds, *place) as events:
            for event in events:
                if "error" in event:
                    return {"blocks": blocks, **event}
                if event["kind"] == "block" and (event["transactions"] or not account):
                    blocks.append(event | {"transaction_ids": event["transactions"]})
                    if event["height"] >= until:
                        break
        return {"blocks": blocks}

    def _payments(self, account: str, position: str, limit: int, seconds: int) -> Any:
        with self._stream(seconds, "--payments", "--account", account, "--after", position) as events:
            found = list(islice((event for event in events if event.get("kind") != "position"), limit))
        failure = found.pop() if found and "error" in found[-1] else {}
        return {"payments": found, **failure}

    @contextmanager
    def _stream(self, seconds: int, *options: object) -> Iterator[Iterator[Any]]:
        line = ["timeout", seconds, self.program.binary, "--json", *self.place, "events", *options]
        with subprocess.Popen(list(map(str, line)), env=self.program.env, stdout=subprocess.PIPE) as process:
            yield map(json.loads, process.stdout or ())
            process.terminate()


def user_of(name: str, net: Network, folder: Path, urls: list[str]) -> User:
    """A new user who knows nodes only by their URLs. A name that is no library's stands for the command line."""
    if name in LIBRARIES:
        return Library(name, net, [cast(Node, SimpleNamespace(name=url, url=url)) for url in urls])
    return CommandLine(net, folder, cast(Node, SimpleNamespace(name="its URLs", url=",".join(urls))), False)
