"""Runs a `tintype` program as a user would, in a temporary folder and on ports of its own."""

import json
import os
import random
import re
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[4]
RELEASES = ROOT / "tests/releases"
LAST_RELEASE = "6f2310f"
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
# Only a hang reaches this limit.
TIMEOUT_SECONDS = 120
PAUSE_SECONDS_MAX = 0.5
PORTS_PER_RANGE = 32
# A module whose method `burn` is an endless loop.
BURNER = bytes.fromhex(
    "0061736d01000000 010401600000 03020100 0503010001071102 066d656d6f72790200 046275726e0000 0a0901070003400c000b0b"
)
# A program whose method `run` does nothing.
EMPTY_PROGRAM = bytes.fromhex(
    "0061736d01000000 010401600000 03020100 0503010001 071002066d656d6f727902000372756e0000 0a040102000b"
)
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def binary(variable: str = "TINTYPE", default: str = "tintype") -> Path:
    """The program that the variable names, or else the one that Cargo has built last."""
    built = [(TARGET / profile / default).resolve() for profile in ("debug", "release")]
    newest = max(built, key=lambda file: file.stat().st_mtime if file.exists() else 0)
    path = Path(os.environ.get(variable, newest)).resolve()
    assert path.is_file(), f"{path} is missing: set {variable}, or let `just ci STEP` build it"
    return path


def releases(having: str) -> list[Path]:
    """The folders of the releases that have this file. There is at least one."""
    found = [folder for folder in sorted(RELEASES.iterdir()) if (folder / having).exists()]
    assert found, f"no release has {having}"
    return found


def eventually[T](what: str, probe: Callable[[], T | None]) -> T:
    """Repeats `probe` while it fails or returns something false."""
    began, last = time.monotonic(), None
    while (waited := time.monotonic() - began) < TIMEOUT_SECONDS:
        try:
            if result := probe():
                return result
        except (AssertionError, OSError) as error:
            last = error
        # A probe takes processor time from what it waits for, so a long wait asks less often.
        time.sleep(min(0.05 + waited / 5, PAUSE_SECONDS_MAX))
    raise AssertionError(f"gave up waiting until {what}") from last


def request(url: str, body: Any = None, token: str | None = None) -> tuple[int, str]:
    data = None if body is None else json.dumps(body).encode()
    headers = {"Content-Type": "application/json"} | ({"Authorization": f"Bearer {token}"} if token else {})
    message = urllib.request.Request(url, data, headers)
    try:
        response = HTTP.open(message, timeout=TIMEOUT_SECONDS)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode()


def fetch(url: str, body: Any = None, token: str | None = None) -> Any:
    status, text = request(url, body, token)
    assert status == 200, f"{url}: {status} {text}"
    return json.loads(text)


def stop(process: subprocess.Popen[str]) -> None:
    with process:
        process.terminate()
        try:
            process.wait(TIMEOUT_SECONDS)
        finally:
            process.kill()


def suspend(process: subprocess.Popen[str]) -> None:
    """Returns when all threads have stopped. On a busy machine, they can commit a block after the signal."""
    process.send_signal(signal.SIGSTOP)
    if process.returncode is None:
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


@dataclass
class Program:
    """A binary in a sandbox, or on a host of hosts.py. Commands use `folder/testnet` by default."""

    binary: Path
    folder: Path
    env: dict[str, str]
    cleanup: ExitStack
    # Turns a command of the program's host into one of this machine.
    enter: Callable[[list[str]], list[str]] = list
    timeout_seconds: float = TIMEOUT_SECONDS

    def execute(self, line: str, **streams: Any) -> subprocess.CompletedProcess[bytes]:
        """Runs a command without `--json`. Captures the output that `streams` does not redirect."""
        streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE} | streams
        return subprocess.run(self._words(line), cwd=self.folder, env=self.env, timeout=self.timeout_seconds, **streams)

    def run(self, line: str) -> tuple[int, Any]:
        """Returns the exit code and the JSON document of a command."""
        done = self.execute(f"--json {line}")
        try:
            return done.returncode, json.loads(done.stdout)
        except ValueError:
            raise AssertionError(f"`{line}` printed no JSON document: {done}") from None

    def __call__(self, line: str, exit_code: int = 0) -> Any:
        code, document = self.run(line)
        assert code == exit_code, f"`{line}` exited with {code}: {document}"
        return document

    def spawn(self, line: str, log: str = "command.log") -> subprocess.Popen[str]:
        """Starts a command that ends with the sandbox at the latest."""
        words = self._words(f"--json {line}")
        with (self.folder / log).open("a") as errors:
            process = subprocess.Popen(
                words, cwd=self.folder, env=self.env, stdout=subprocess.PIPE, stderr=errors, text=True
            )
        self.cleanup.callback(stop, process)
        return process

    def start_testnet(self, options: str = "") -> Any:
        """Creates a testnet on ports that no other takes, even while a node is down. Returns its status."""
        return self(f"testnet --detach --base-port {self.reserve_ports()} {options}")

    def start_node(self, node: str, options: str = "") -> subprocess.Popen[str]:
        """Runs the node of a folder, and waits until it answers."""
        process = self.spawn(f"node --dir {node} {options}", f"{node}/node.log")

        def answers() -> Any:
            return self.read(f"{node}/run.json")["pid"] == process.pid and self.status(node)

        eventually(f"{node} answers", lambda: process.poll() is not None or answers())
        assert process.poll() is None, f"{node} ended: {process.communicate()[0]}"
        return process

    def newest_protocol(self) -> int:
        (newest,) = re.findall(r"chain protocols \d+ to (\d+)", text_of(self, "--version"))
        return int(newest)

    def open_option(self) -> str:
        """What `genesis` needs to make an open chain. Releases up to 0.1.7 need nothing, and refuse `--open`."""
        return "--open" if "--open" in text_of(self, "genesis --help") else ""

    def read(self, name: str) -> Any:
        return json.loads((self.folder / name).read_text())

    def write(self, name: str, document: Any) -> None:
        (self.folder / name).write_text(json.dumps(document))

    def configure(self, node: str, old: str, new: str) -> None:
        file = self.folder / node / "tintype.toml"
        assert old in file.read_text(), f"{file} lacks {old}"
        file.write_text(file.read_text().replace(old, new))

    def url(self, node: str) -> str:
        return str(self.read(f"{node}/run.json")["http"])

    def token(self, node: str) -> str:
        return (self.folder / node / "api-token").read_text().strip()

    def get(self, node: str, path: str) -> Any:
        """Reads a node's API with its own token, as its operator does."""
        return fetch(f"{self.url(node)}/{path}", token=self.token(node))

    def status(self, node: str) -> Any:
        return self.get(node, "v1/status")

    def reach(self, node: str, height: int) -> None:
        def has_state() -> bool:
            # A node that looks for a newer snapshot reports its height before it answers queries.
            url, token = f"{self.url(node)}/v1/validators", self.token(node)
            return self.status(node)["height"] >= height and request(url, token=token)[0] != 503

        eventually(f"{node} has the state of block {height}", has_state)

    def reserve_ports(self) -> int:
        """Returns the first port of a free range. A socket below it keeps other sandboxes away."""

        def reserve() -> int:
            # Below the ports that testnets and the kernel choose.
            first = random.randrange(12_000, 24_000, PORTS_PER_RANGE)
            self.cleanup.enter_context(socket.create_server(("127.0.0.1", first)))
            for port in range(first + 1, first + PORTS_PER_RANGE):
                socket.create_server(("127.0.0.1", port)).close()
            return first + 2

        return eventually("a range of ports is free", reserve)

    def assert_no_damage(self) -> None:
        """Nodes replace unreadable files from their peers, which would hide a broken format."""
        patterns = ("*.damaged*", "damaged/*", "*set-aside*", "evidence/*")
        found = [path for pattern in patterns for path in self.folder.rglob(pattern)]
        assert not found, f"a node set files aside, or accused a validator: {found}"

    def stop_testnets(self) -> None:
        def found(name: str) -> list[Path]:
            return [*self.folder.glob(f"*/{name}"), *self.folder.glob(f"*/*/{name}")]

        # A test may have removed all of the first nodes.
        launched = {lock.parent for lock in found("launcher.lock")}
        for testnet in launched | {lock.parent.parent for lock in found("node[0-9]/lock")}:
            self.run(f"testnet down --dir {shlex.quote(str(testnet))}")

    def _words(self, line: str) -> list[str]:
        return self.enter([str(self.binary), *shlex.split(line)])


def text_of(program: Program, line: str) -> str:
    """What a command that must succeed prints for people."""
    done = program.execute(line)
    assert done.returncode == 0, done.stderr[-2000:]
    return done.stdout.decode()


@contextmanager
def logs_on_failure(folder: Path, pattern: str) -> Iterator[None]:
    try:
        yield
    except Exception:
        for log in sorted(folder.glob(pattern)):
            print(f"\n{log.relative_to(folder)}:", *log.read_text().splitlines()[-10:], sep="\n", file=sys.stderr)
        raise


@contextmanager
def sandbox(path: Path) -> Iterator[Program]:
    """Ends all nodes afterwards. Settings of the developer do not reach the program."""
    inherited = (name for name in os.environ if not name.startswith(("AWS_", "TINTYPE")))
    env = {name: os.environ[name] for name in inherited if not name.lower().endswith("_proxy")}
    with ExitStack() as cleanup:
        folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="tintype-release-")))
        program = Program(path, folder, env, cleanup)
        cleanup.callback(program.stop_testnets)
        with logs_on_failure(folder, "**/node.log"):
            yield program


@contextmanager
def source_of(commit: str) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="tintype-source-") as folder:
        archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
        subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
        yield Path(folder)


def build(commit: str, feature: str = "") -> Path:
    """Builds the program of a commit from git, once."""
    target = TARGET / "releases" / commit
    kept = target / (f"tintype-{feature}" if feature else "tintype")
    if not kept.exists():
        with source_of(commit) as source:
            options = ["--release", "--locked", "--features", feature, "--target-dir", str(target)]
            subprocess.run(["cargo", "build", *options], cwd=source, check=True)
        (target / "release" / "tintype").rename(kept)
    return kept


def example(name: str) -> Path:
    """Builds an example program, which needs Rust's target for WebAssembly."""
    options = ["--release", "--locked", "--target", "wasm32-unknown-unknown", "--target-dir", str(TARGET / "programs")]
    subprocess.run(["cargo", "build", "--quiet", "-p", name, *options], cwd=ROOT / "ledger/programs", check=True)
    return TARGET / f"programs/wasm32-unknown-unknown/release/{name}.wasm"
