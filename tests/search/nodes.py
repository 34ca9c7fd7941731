"""The nodes of the running chain, and the commands with which an operator controls them."""

import json
import re
import shlex
import shutil
import signal
import subprocess
import time
import tomllib
from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass, field, replace
from enum import Enum
from http.client import HTTPException
from pathlib import Path
from typing import Any
from urllib.request import Request

from harness.fixtures import set_clock
from harness.program import HTTP, TIMEOUT_SECONDS, Program, stop, suspend
from promises import Broken, Promise, expect

from tintype import SecretKey

PANIC = 101
PROBE_SECONDS = 20
SENTRY_SUFFIX = "-sentry"
# Operators give this token to every node, so that users can go on when the chain becomes private.
APP_TOKEN_NAME, APP_TOKEN = "apps", "tttok_" + "5" * 64


class Layout(Enum):
    MESH = "mesh"
    SENTRIES = "sentries"
    LINE = "line"


class Role(Enum):
    # A validator or one of its equals. In a mesh, users talk to these nodes.
    CORE = "core"
    # A sentry, or a follower that another one follows.
    RELAY = "relay"
    OUTER = "outer"


def wait[T](promise: Promise, what: str, probe: Callable[[], T | None], seconds: float = TIMEOUT_SECONDS) -> T:
    deadline, pause = time.monotonic() + seconds, 0.02
    while not (result := probe()):
        if time.monotonic() > deadline:
            raise Broken(promise, f"gave up waiting until {what}")
        time.sleep(pause := min(0.5, pause * 1.5))
    return result


def environment(program: Program, clock: int) -> dict[str, str]:
    """That of a process whose clock is wrong by so many seconds."""
    shifted = replace(program, env=dict(program.env))
    if clock:
        set_clock(shifted, int(time.time()) + clock)
    return shifted.env


class CommandOptions:
    """What all commands of the seed that this process runs get. Those that create nodes save it for them."""

    state_memory: tuple[str, ...] = ()


def command(program: Program, *words: object, as_text: bool = False, clock: int = 0) -> tuple[int, Any]:
    """Returns the exit code, and the JSON document unless `as_text`. No command may panic or hang."""
    line = [str(word) for word in (*(() if as_text else ("--json",)), *CommandOptions.state_memory, *words)]
    shown, env = f"`tintype {' '.join(line):.300}`", environment(program, clock)
    try:
        done = replace(program, env=env).execute(shlex.join(line))
    except subprocess.TimeoutExpired:
        raise Broken(Promise.COMMAND, f"{shown} does not end") from None
    expect(0 <= done.returncode != PANIC, Promise.COMMAND, f"{shown} has crashed: {done.stderr!r:.400}")
    try:
        return done.returncode, None if as_text else json.loads(done.stdout)
    except ValueError:
        raise Broken(Promise.COMMAND, f"{shown} printed no JSON document: {done.stderr!r:.400}") from None


def succeed(program: Program, *words: object, promise: Promise = Promise.LIVE, clock: int = 0) -> Any:
    code, document = command(program, *words, clock=clock)
    if code:
        raise Broken(promise, f"`{' '.join(map(str, words)):.200}` fails: {document.get('error', document)}")
    return document


def app_token_file(program: Program) -> Path:
    file = program.folder / "apps.token"
    if not file.exists():
        file.touch(0o600)
        file.write_text(APP_TOKEN)
    return file


def add_remote(program: Program, name: str, url: str, folder: Path) -> None:
    succeed(program, "remote", "add", name, url, "--token-file", app_token_file(program), "--dir", folder)


def addresses(port: int, peers: Iterable[int]) -> list[str]:
    options = ["--listen", f"127.0.0.1:{port}", "--http", f"127.0.0.1:{port + 1}"]
    return options + [word for peer in peers for word in ("--peer", f"127.0.0.1:{peer}")]


@dataclass(eq=False)
class Node:
    folder: Path
    # False for a node with a folder of its own, which runs with `tintype node`.
    is_in_testnet: bool
    role: Role = Role.CORE
    state: str = "running"
    # Seconds by which its clock is wrong.
    clock: int = 0
    process: subprocess.Popen[str] | None = None
    # The scope of each token that it should know, by name.
    tokens: dict[str, str] = field(default_factory=dict)
    # Whether it has fetched blocks again after damage.
    was_repaired: bool = False
    name: str = field(init=False)

    def __post_init__(self) -> None:
        self.name, self.key = self.folder.name, SecretKey.load(self.folder / "key")
        self.url = f"http://{self.settings()['http']['address']}"
        self.port = int(self.settings()["p2p"]["listen"][0].rpartition("/")[2])
        # Its operator's copy, which outlasts the folder.
        self.secret = (self.folder / "key").read_bytes()
        self.read_links()

    def read_links(self) -> None:
        p2p = self.settings()["p2p"]
        self.dials = {int(port) for port in re.findall(r"/tcp/(\d+)", " ".join(p2p["peers"]))} - {self.port}
        self.discovers = bool(p2p.get("discovery", True))

    def settings(self) -> Any:
        return tomllib.loads((self.folder / "tintype.toml").read_text())

    def dial_only(self, *peers: Node) -> None:
        file, listed = self.folder / "tintype.toml", [f"/ip4/127.0.0.1/tcp/{peer.port}" for peer in peers]
        file.write_text(re.sub(r"(?ms)^peers = \[.*?\]$", f"peers = {json.dumps(listed)}", file.read_text()))

    def wants_older_blocks(self) -> bool:
        return bool(self.settings()["sync"].get("backfill", True))

    def set_backfill(self, is_on: bool) -> None:
        file = self.folder / "tintype.toml"
        text = file.read_text().replace("backfill = false\n", "")
        file.write_text(text if is_on else text.replace("[sync]\n", "[sync]\nbackfill = false\n"))

    def backfills(self) -> bool:
        """Whether it may have blocks that it has not executed. A node that jumps to a snapshot fills the gap."""
        progress = (self.get("status") or {}).get("backfill")
        log = (self.folder / "node.log").read_text(errors="replace")
        has_fetched = "fetching a newer snapshot" in log or "blocks from before this node's history" in log
        return self.was_repaired or has_fetched or bool(progress and progress["earliest"] != progress["target"])

    def has_gap(self) -> bool:
        """Whether it tells its operator that no peer has the blocks before its snapshot."""
        return any("has a gap" in notice for notice in (self.get("status") or {}).get("notices", ()))

    def is_ready(self) -> bool:
        try:
            with HTTP.open(f"{self.url}/ready", timeout=PROBE_SECONDS):
                return True
        except (OSError, HTTPException):
            return False

    def admit_apps(self, program: Program) -> None:
        """A new or wiped folder does not know the apps' token."""
        file = self.folder / "tokens.json"
        if not file.exists() or f'"{APP_TOKEN_NAME}"' not in file.read_text():
            options = ["--scope", "send", "--token-file", app_token_file(program), "--dir", self.folder]
            succeed(program, "token", "add", APP_TOKEN_NAME, *options)

    def open(self, path: str, data: bytes | None = None) -> Any:
        """Sends a request with the node's own token."""
        token = (self.folder / "api-token").read_text().strip()
        headers = {"Content-Type": "application/json", "Authorization": f"Bearer {token}"}
        return HTTP.open(Request(f"{self.url}/{path}", data, headers), timeout=PROBE_SECONDS)

    def get(self, path: str, body: Any = None) -> Any:
        """Returns `None` for any failure."""
        data = None if body is None else json.dumps(body).encode()
        try:
            with self.open(f"v1/{path}", data) as response:
                return json.load(response)
        except (OSError, HTTPException):
            return None

    def launch(self, program: Program, line: str = "") -> Any:
        """Runs `tintype node`. Returns its error if it does not start."""
        log = self.folder / "node.log" if self.folder.exists() else "command.log"
        process = self.process = program.spawn(line or f"node --dir {self.folder}", str(log))
        # A paused node would not end otherwise.
        program.cleanup.callback(process.kill)
        wait(Promise.LIVE, f"{self.name} answers", lambda: process.poll() is not None or self.get("status"))
        if process.poll() is not None:
            return json.loads(process.communicate()[0])
        self.admit_apps(program)
        return None

    def metric(self, name: str) -> float:
        with self.open("metrics") as response:
            lines = response.read().decode().splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"tintype_{name} "))

    def ready_height(self) -> int:
        """The node's height if it follows the chain, and otherwise 0."""
        status = self.get("status") if self.state == "running" else None
        return status["height"] if status and status["ready"] else 0

    def is_silent(self) -> bool:
        status = self.get("status")
        return not status or status["validator"] and not status["voting"]


def testnet_node(folder: Path, layout: Layout) -> Node:
    if folder.name.endswith(SENTRY_SUFFIX):
        return Node(folder, True, Role.RELAY)
    is_core = layout is not Layout.SENTRIES or folder.with_name(folder.name + SENTRY_SUFFIX).exists()
    return Node(folder, True, Role.CORE if is_core else Role.OUTER)


class Network:
    """A testnet with or without outside nodes, or members on separate hosts."""

    def __init__(self, program: Program, home: Path, nodes: list[Node], layout: Layout) -> None:
        """`home` is the folder of the testnet. For separate hosts it gets their remotes, like `desk`."""
        self.program, self.home, self.nodes, self.layout = program, home, nodes, layout
        # The operators' folder, with every node as a remote, and the users', with the outermost nodes.
        self.desk = home.with_name(f"{home.name}-desk")
        self.front = self.desk if layout is Layout.MESH else home.with_name(f"{home.name}-front")
        self.is_testnet = nodes[0].is_in_testnet
        self.genesis_file = self.desk / "genesis.json"
        self.desks = [self.desk] if self.is_testnet else [self.desk, home]
        for desk in {*self.desks, self.front}:
            desk.mkdir()
            shutil.copy(nodes[0].folder / "genesis.json", desk)
        self.genesis = json.loads(self.genesis_file.read_text())
        for node in nodes:
            if not node.is_in_testnet:
                self.start(node)
        for node in nodes:
            self._announce(node)
        self.chain_id = wait(Promise.LIVE, "a node answers", lambda: nodes[0].get("status"))["chain_id"]

    @classmethod
    def of_testnet(cls, program: Program, home: Path, layout: Layout) -> Network:
        net = cls(program, home, [testnet_node(folder, layout) for folder in sorted(home.glob("node*/"))], layout)
        for node in {net.nodes[0], *net.in_role(Role.CORE)} if layout is Layout.SENTRIES else ():
            peers = {one.name for one in net.neighbours(node)}
            is_hidden = peers == {node.name + SENTRY_SUFFIX} and not node.discovers
            expect(is_hidden, Promise.LAYOUT, f"{node.name} has the peers {peers}")
        return net

    def having(self, *states: str) -> list[Node]:
        return [node for node in self.nodes if node.state in states]

    def in_role(self, role: Role) -> list[Node]:
        return [node for node in self.nodes if node.role is role]

    def outermost(self) -> list[Node]:
        """The nodes that users talk to."""
        return list(self.nodes) if self.layout is Layout.MESH else self.in_role(Role.OUTER)

    def gateways(self) -> list[Node]:
        """The peers of a new node."""
        relays = self.in_role(Role.RELAY)
        return (relays[-1:] if self.layout is Layout.LINE else relays) or list(self.nodes)

    def known_in(self, folder: Path) -> list[Node]:
        if folder == self.front:
            return self.outermost()
        return [node for node in self.nodes if node.is_in_testnet or folder in self.desks]

    def neighbours(self, node: Node) -> list[Node]:
        """The nodes that it has a link with while both run."""

        def is_linked(other: Node) -> bool:
            find_each_other = self.layout is Layout.MESH and node.discovers and other.discovers
            return find_each_other or other.port in node.dials or node.port in other.dials

        return [other for other in self.nodes if other is not node and is_linked(other)]

    def groups(self, nodes: Collection[Node]) -> list[list[Node]]:
        """Splits these nodes into those that reach each other without any further node."""
        groups, left = [], list(nodes)
        while left:
            groups.append(group := [left.pop(0)])
            for node in group:
                group += [other for other in self.neighbours(node) if other in left]
                left = [other for other in left if other not in group]
        return groups

    def add(self, node: Node) -> None:
        if node.is_in_testnet:
            first, *others = (one.tokens for one in self.known_in(self.home))
            node.tokens = {name: scope for name, scope in first.items() if all(name in one for one in others)}
        self.nodes.append(node)
        if not node.is_in_testnet:
            self.start(node)
        self._announce(node)

    def remove(self, node: Node) -> None:
        self.end(node, "kill")
        self.nodes.remove(node)
        for desk in self._desks_of(node):
            succeed(self.program, "remote", "remove", node.name, "--dir", desk)

    def start(self, node: Node) -> None:
        if node.is_in_testnet:
            self._control("start", node)
            node.admit_apps(self.program)
        else:
            failure = node.launch(replace(self.program, env=environment(self.program, node.clock)))
            expect(not failure, Promise.LIVE, f"{node.name} does not start: {failure}")
        node.state = "running"

    def end(self, node: Node, how: str) -> None:
        """`how` is `kill` or `stop`."""
        if node.state == "paused" and how == "stop":
            self.resume(node)
        if node.process:
            node.process.send_signal(signal.SIGKILL if how == "kill" else signal.SIGTERM)
            stop(node.process)
        elif node.is_in_testnet and node.state != "stopped":
            self._control(how, node)
        node.state = "stopped"

    def pause(self, node: Node) -> None:
        suspend(node.process) if node.process else self._control("pause", node)
        node.state = "paused"

    def resume(self, node: Node) -> None:
        node.process.send_signal(signal.SIGCONT) if node.process else self._control("resume", node)
        node.state = "running"

    def _control(self, verb: str, node: Node) -> None:
        clock = node.clock if verb == "start" else 0
        succeed(self.program, "testnet", verb, node.name, "--dir", self.home, clock=clock)

    def _desks_of(self, node: Node) -> set[Path]:
        return {*self.desks, *[self.front] * (node.role is Role.OUTER)}

    def _announce(self, node: Node) -> None:
        node.admit_apps(self.program)
        for desk in self._desks_of(node):
            add_remote(self.program, node.name, node.url, desk)
        if self.is_testnet and not node.is_in_testnet:
            # Commands in the testnet's folder may name this node by its URL.
            file = self.home / "credentials.json"
            known = json.loads(file.read_text()) if file.exists() else {}
            file.write_text(json.dumps(known | {node.url: {"token": APP_TOKEN}}))
