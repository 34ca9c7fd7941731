"""Small networks of real nodes, in which a test decides what waits and what is committed.

Transactions wait for certain only while there is no quorum. So a test pauses a validator, sends
them, and resumes it. With two validators, neither can fall behind and miss its report.
"""

import io
import json
import os
import queue
import re
import shutil
import signal
import subprocess
import threading
import unittest
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from typing import Any
from unittest.mock import patch

from harness import bucket
from harness.program import TIMEOUT_SECONDS, Program, binary, eventually, fetch, sandbox, stop, suspend
from tintype import Approve, ChangeValidator, Operation, SecretKey, TakeSnapshot, Transaction, Transfer

ACCOUNTS = ("alice", "bob", "carol", "dave")
PAYEE = "11" * 32
PAY = Transfer(PAYEE, 1)
LAST_VALID = 100_000
BATCH_BYTES = 400_000


class Network:
    """Nodes in folders of their names, with these voting powers. Nothing runs before `start`.

    Each empty block costs every node processor time. So a test that waits for a timer of a node,
    and not for blocks, should raise `idle_ms`.
    """

    def __init__(self, program: Program, powers: dict[str, int], idle_ms: int = 100, **parameters: int) -> None:
        self.program, self.genesis = program, f"{next(iter(powers))}.json"
        self.running: dict[str, subprocess.Popen[str]] = {}
        self.nonces: Counter[str] = Counter()
        self.keys = {name: SecretKey.create() for name in ACCOUNTS}
        for node, options in addresses(program, list(powers)).items():
            program(f"init --dir {node} {options}")
            self.keys[node] = SecretKey.load(program.folder / node / "key")
            program.configure(node, "keep = 3", "keep = 100")
            hurry(program, node, idle_ms)
        validators = " ".join(f"{node}={self.keys[node].public_key_bech32}" for node in powers if powers[node])
        accounts = " ".join(f"--account of-{name}={key.address_bech32}=1000000" for name, key in self.keys.items())
        program(f"genesis {validators} {accounts} {program.open_option()} --out {self.genesis}")
        genesis = program.read(self.genesis)
        genesis["parameters"] |= {"snapshot_interval": LAST_VALID} | parameters
        for validator in genesis["validators"]:
            validator["power"] = powers[validator["name"]]
        for file in (self.genesis, *(f"{node}/genesis.json" for node in powers)):
            program.write(file, genesis)

    def start(self, *nodes: str) -> None:
        for node in nodes:
            self.running[node] = self.program.start_node(node)
        for node in nodes:
            self.program.reach(node, 0)
            self.chain = self.program.status(node)["chain_id"]

    def stop(self, *nodes: str) -> None:
        for node in nodes:
            stop(self.running.pop(node))

    def kill(self, *nodes: str) -> None:
        for node in nodes:
            self.running[node].kill()
        self.stop(*nodes)

    @contextmanager
    def paused(self, node: str) -> Iterator[None]:
        """Faster than a restart, after which a chain waits 5 s for votes to be sent again."""
        suspend(self.running[node])
        try:
            yield
        finally:
            self.running[node].send_signal(signal.SIGCONT)

    def get(self, node: str, path: str) -> Any:
        return fetch(f"{self.program.url(node)}/v1/{path}")

    def height(self, node: str) -> int:
        return int(self.program.status(node)["height"])

    def sign(self, sender: str, *operations: Operation) -> Transaction:
        self.nonces[sender] += 1
        return self.rival(sender, *operations)

    def rival(self, sender: str, *operations: Operation) -> Transaction:
        """Uses the sender's last nonce again."""
        return Transaction.sign(self.keys[sender], self.chain, self.nonces[sender] - 1, LAST_VALID, operations)

    def payments(self, sender: str, count: int) -> list[Transaction]:
        return [self.sign(sender, PAY) for _ in range(count)]

    def offer(self, node: str, transactions: Sequence[Transaction]) -> list[Any]:
        url, bodies = self.program.url(node), [{"transaction": tx.encoded.hex()} for tx in transactions]
        step = min(200, BATCH_BYTES // max(len(tx.encoded) for tx in transactions))
        batches = (bodies[at : at + step] for at in range(0, len(bodies), step))
        return [answer for batch in batches for answer in fetch(f"{url}/v1/transactions", batch)]

    def send(self, node: str, transactions: Sequence[Transaction]) -> None:
        for answer in self.offer(node, transactions):
            assert answer["status"] == "pending" or answer["height"], answer

    def block_of(self, node: str, tx: Transaction) -> int:
        return int(eventually(f"{node} has {tx.id}", lambda: self.get(node, f"transactions/{tx.id}?wait=5")["height"]))

    def commit(self, node: str, *transactions: Transaction) -> int:
        self.send(node, transactions)
        return max(self.block_of(node, tx) for tx in transactions)

    def advance(self, node: str, blocks: int) -> int:
        """Makes at least so many blocks without waiting for empty ones. Returns the last height."""
        height = self.height(node)
        goal = height + blocks
        while height < goal:
            tx = self.sign("dave", Transfer(self.keys["carol"].address, 1))
            url = f"{self.program.url(node)}/v1/transactions?wait=5"
            height = fetch(url, {"transaction": tx.encoded.hex()}).get("height") or self.block_of(node, tx)
        return height

    def set_power(self, node: str, power: int, quorum: Sequence[str], via: str) -> None:
        """Approves a change, and waits until the height at which it would be in force."""
        approval = Approve(ChangeValidator(self.keys[node].public_key, power))
        self.program.reach(via, self.commit(via, *(self.sign(validator, approval) for validator in quorum)) + 2)

    def snapshot_from(self, node: str, height: int) -> int:
        """Waits for the node's first snapshot at this height or above."""

        def first() -> Any:
            heights = (snapshot["height"] for snapshot in self.program(f"snapshot list --dir {node}")["snapshots"])
            return min((found for found in heights if found >= height), default=None)

        return int(eventually(f"{node} has a snapshot from {height} on", first))

    def take_snapshot(self, node: str) -> int:
        return self.snapshot_from(node, self.commit(node, self.sign(node, TakeSnapshot())))

    def picture(self, node: str, height: int) -> Any:
        """Waits until all nodes have reported, or the picture is closed."""
        window = min(32, self.program.read(self.genesis)["parameters"]["snapshot_interval"])
        eventually(
            f"picture {height} is final",
            lambda: self.height(node) > height + window or self.get(node, f"pictures/{height}")["complete"],
        )
        return self.program(f"picture show {height} --dir {node}")

    def waiting_at(self, node: str, height: int, transactions: Iterable[Transaction]) -> set[str]:
        """The ids of those transactions that are in no block up to this height."""
        blocks = (self.get(node, f"blocks/{at}") for at in range(1, height + 1))
        return ids(transactions) - {id for block in blocks for id in block["transactions"]}


class Backup:
    """A running `tintype backup`, and the lines that it has printed."""

    def __init__(self, program: Program, arguments: str) -> None:
        self.process = program.spawn(f"backup {arguments}")
        self.lines: list[Any] = []
        self.unread: queue.Queue[str] = queue.Queue()
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()
        program.cleanup.callback(self.kill)

    def _read(self) -> None:
        for line in self.process.stdout or ():
            self.unread.put(line)
        self.unread.put("")

    def reach(self, kind: str, height: int) -> None:
        """Waits until `blocks` or a `snapshot` of at least this height are durable."""
        field = "to" if kind == "blocks" else "height"

        def is_stored() -> bool:
            while not self.unread.empty():
                if not (line := self.unread.get()):
                    raise RuntimeError(f"the backup ended after {self.lines[-3:]}")
                self.lines.append(json.loads(line))
            return any(line.get("kind") == kind and line[field] >= height for line in self.lines)

        eventually(f"the backup has {kind} {height}", is_stored)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reader.join()


class Scene(unittest.TestCase):
    """The tests of a class share one sandbox, and can run in any order."""

    program: Program
    BINARY = ("TINTYPE", "tintype")

    @classmethod
    def setUpClass(cls) -> None:
        with ExitStack() as stack:
            cls.program = stack.enter_context(sandbox(binary(*cls.BINARY)))
            cls.prepare()
            cls.addClassCleanup(stack.pop_all().close)

    @classmethod
    def prepare(cls) -> None:
        """Builds what the tests share."""

    def network(self, powers: dict[str, int], **parameters: int) -> Network:
        """Starts a network for this test alone."""
        net = Network(self.program, powers, **parameters)
        self.addCleanup(lambda: net.kill(*net.running))
        net.start(*powers)
        return net

    def rehearse(self, arguments: str) -> Any:
        return self.program(f"restore {arguments} --dry-run --dir unused")

    def restore(self, arguments: str, testnet: str) -> Any:
        """Starts a successor with one validator for this test alone."""
        self.addCleanup(self.program.run, f"testnet down --dir {testnet}")
        port = self.program.reserve_ports()
        return self.program(f"restore {arguments} --dir {testnet} --validators 1 --base-port {port}")

    def query(self, line: str, folder: str) -> Any:
        answer = self.program(f"query {line} --dir {folder}")
        self.assertIs(answer["verified"], True, answer)
        return answer

    def paid(self, folder: str) -> int:
        return int(self.query(f"account {PAYEE}", folder)["balance"])

    def assert_fails(self, line: str, exit_code: int, code: str) -> None:
        error = self.program(line, exit_code)["error"]
        self.assertEqual(error["code"], code, error)

    def assert_has(self, document: Any, **fields: Any) -> None:
        self.assertEqual({name: document.get(name) for name in fields}, fields, f"{document!s:.1500}")

    def assert_refuses_loss(self, line: str) -> None:
        error = self.program(line, 4)["error"]
        self.assertEqual(error["code"], "incomplete", error)
        self.assertIn("--allow-incomplete", error["help"])
        self.assert_warns_incomplete(f"{line} --allow-incomplete")

    def assert_warns_incomplete(self, line: str) -> None:
        self.assert_fails(f"{line} --require-complete", 4, "incomplete")
        log = self.program.folder / "warnings"
        log.write_text("")
        process = self.program.spawn(line, log.name)
        self.assert_has(json.loads(process.communicate(timeout=TIMEOUT_SECONDS)[0]), complete=False)
        self.assertEqual(process.returncode, 0)
        self.assertIn("warning", log.read_text())

    @classmethod
    def copy(cls, source: str, target: str) -> Path:
        shutil.rmtree(cls.program.folder / target, ignore_errors=True)
        return Path(shutil.copytree(cls.program.folder / source, cls.program.folder / target))


def addresses(program: Program, nodes: Sequence[str]) -> dict[str, str]:
    """The options that connect these nodes with each other on loopback."""
    first = program.reserve_ports()
    ports = {node: first + 2 * index for index, node in enumerate(nodes)}
    return {
        node: f"--listen /ip4/127.0.0.1/tcp/{port} --http 127.0.0.1:{port + 1}"
        + "".join(f" --peer /ip4/127.0.0.1/tcp/{other}" for other in ports.values() if other != port)
        for node, port in ports.items()
    }


def hurry(program: Program, node: str, idle_ms: int = 100) -> None:
    """Shortens the waits for empty blocks and for the turns of stopped validators."""
    program.configure(node, "idle_block_interval_ms = 1000", f"idle_block_interval_ms = {idle_ms}")
    program.configure(node, "propose_timeout_ms = 500", "propose_timeout_ms = 200")
    program.configure(node, "vote_timeout_ms = 300", "vote_timeout_ms = 100")


def set_timing(program: Program, node: str, **settings_ms: int) -> None:
    """Changes settings such as `idle_block_interval_ms`, which apply from the node's next start on."""
    file = program.folder / node / "tintype.toml"
    for name, ms in settings_ms.items():
        text, count = re.subn(rf"(?m)^{name} = \d+$", f"{name} = {ms}", file.read_text())
        assert count == 1, f"{file} lacks {name}"
        file.write_text(text)


def ids(transactions: Iterable[Transaction]) -> set[str]:
    return {tx.id for tx in transactions}


def outcomes(report: Any) -> dict[str, str]:
    found = {tx["id"]: tx["outcome"] for tx in report["transactions"]}
    assert len(found) == len(report["transactions"]), "a transaction is listed twice"
    return found


def contents(*folders: Path) -> dict[Path, Any]:
    paths = (path for folder in folders for path in (folder, *folder.rglob("*")))
    return {path: (path.stat().st_mtime_ns, path.is_file() and hash(path.read_bytes())) for path in paths}


def damage(file: Path, within: bytes = b"") -> None:
    """Inverts the last byte of `within`, or the byte in the middle of the file."""
    data = file.read_bytes()
    flip_bits(file, data.index(within) + len(within) - 1 if within else len(data) // 2, 0xFF)


def flip_bits(file: Path, offset: int, mask: int) -> None:
    """Writes only this byte, so a node may append to the file meanwhile."""
    with file.open("r+b", buffering=0) as opened:
        os.pwrite(opened.fileno(), bytes([os.pread(opened.fileno(), 1, offset)[0] ^ mask]), offset)


def serve_bucket(program: Program) -> None:
    """Starts the mock S3 server, extended to delete objects and to ignore unfinished uploads.

    Like some compatible servers, it lacks the call that deletes many objects at once.
    """

    class Base(BaseHTTPRequestHandler):
        answer: Any

        def handle(self) -> None:
            with suppress(ConnectionError):  # Tests kill the client.
                super().handle()

        def parse_request(self) -> bool:
            if not super().parse_request():
                return False
            length = int(self.headers.get("Content-Length", 0))
            with self.rfile:
                body = self.rfile.read(length)
            self.rfile = io.BytesIO(body)
            return len(body) == length

        def do_DELETE(self) -> None:
            (program.folder / self.path.lstrip("/")).unlink(missing_ok=True)
            self.answer(204, b"")

    with patch.object(bucket, "BaseHTTPRequestHandler", Base):
        bucket.serve(program)
