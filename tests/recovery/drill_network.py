"""The life and the end of the network that the drill recovers."""

import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from random import Random
from threading import Thread
from typing import Any

from drill_journal import Journal
from drill_load import Clients
from drill_model import BALANCE, SPACE
from program import Program, eventually, fetch

from tintype import Approve, ChangeValidator, CreateSpace, SecretKey, TakeSnapshot, Transfer

FOUNDERS, SPARE = ("paris", "rome", "oslo"), "bern"
NODES = (*FOUNDERS, SPARE)
BLOCK_BYTES_MAX = 80 * 1024


def new_key(random: Random) -> SecretKey:
    return SecretKey(random.randbytes(32).hex())


def addresses(first_port: int, index: int) -> str:
    """The options that connect one of four nodes to the others, on loopback."""
    port = first_port + 2 * index
    peers = (f"--peer /ip4/127.0.0.1/tcp/{first_port + 2 * other}" for other in range(len(NODES)) if other != index)
    return f"--listen /ip4/127.0.0.1/tcp/{port} --http 127.0.0.1:{port + 1} {' '.join(peers)}"


class Backup:
    """Runs `tintype backup`, and keeps the lines with which it acknowledges what is durable."""

    def __init__(self, program: Program, options: str) -> None:
        self.lines: list[Any] = []
        self.process = program.spawn(f"backup backup {options}", "backup.log")
        self.reader = Thread(target=self._read, daemon=True)
        self.reader.start()
        program.cleanup.callback(self.kill)

    def stored(self, kind: str) -> list[Any]:
        return [line for line in self.lines if line.get("kind") == kind]

    def wait_for(self, kind: str) -> None:
        eventually(f"the backup has {kind}", lambda: self.stored(kind) or self.process.poll() is not None)
        assert self.process.poll() is None, f"the backup ended: {self.lines[-1:]}"

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.reader.join()

    def _read(self) -> None:
        for line in self.process.stdout or ():
            if line.endswith("\n"):
                self.lines.append(json.loads(line))


class Network:
    """Three validators and a spare node. The witness serves exports and the backup, and dies last."""

    def __init__(self, program: Program, random: Random, backup_every: int) -> None:
        self.program, self.random = program, random
        self.story: list[str] = []
        self.witness = random.choice(FOUNDERS)
        self.powers = dict.fromkeys(FOUNDERS, 1)
        # The operator's transactions never wait behind a backlog of its own.
        self.operator, *keys = (new_key(random) for _ in range(7))
        first_port = program.reserve_ports()
        for index, node in enumerate(NODES):
            program(f"init --dir {node} {addresses(first_port, index)}")
        self.keys = {node: SecretKey.load(program.folder / node / "key") for node in NODES}
        writers = [key.address for key in keys]
        self.journal = Journal([self.operator.address, *writers], {n: key.address for n, key in self.keys.items()})
        self._configure()
        with ThreadPoolExecutor() as pool:
            self.processes = dict(zip(NODES, pool.map(program.start_node, NODES), strict=True))
        self.urls = {node: program.url(node) for node in NODES}
        self._reach(1)
        self.clients = Clients(random, self.journal, keys, self.urls)
        self.source = f"--node {self.urls[self.witness]} --genesis genesis.json"
        self.backup = Backup(program, f"{self.source} --every {backup_every}")
        first = self.clients.sign(self.operator, CreateSpace(SPACE, tuple(writers)), TakeSnapshot())
        self._reach(self.clients.commit(self.witness, first))

    def live(self) -> None:
        """Runs the load, with changes of the validators between its batches."""
        random = self.random
        leaver = random.choice([node for node in FOUNDERS if node != self.witness])
        # With power 7 the spare is a quorum alone, so the genesis does not verify later blocks.
        changes = [(SPARE, random.choice((1, 1, 2, 7))), (leaver, 0)][: random.choice((0, 1, 2, 2))]
        batches = random.randrange(5, 12)
        moments = dict(zip(sorted(random.sample(range(batches), len(changes))), changes, strict=True))
        for batch in range(batches):
            self.clients.send(self.clients.batch(random.choice((0, 0, 1, 3))))
            self._next_block()
            if batch in moments:
                self._change_validator(*moments[batch])
        self.backup.wait_for("snapshot")
        self.backup.wait_for("blocks")
        self.clients.collect_acknowledgements()

    def picture_a_backlog(self) -> int:
        """Returns the height of a picture that gets no further reports."""
        clients = self.clients
        clients.send(clients.batch(self.random.randrange(6, 30)))
        clients.send(clients.batch())
        start = self.height()
        clients.send([(self.witness, clients.sign(self.operator, TakeSnapshot())), *clients.batch()])

        def finished() -> int | None:
            pictures = fetch(f"{self.urls[self.witness]}/v1/pictures")["pictures"]
            is_whole = sum(report["is_complete"] for report in pictures["newest"]["reports"]) == len(NODES)
            done = [*pictures["earlier"], *([pictures["newest"]] if is_whole else [])]
            return next((picture["height"] for picture in done if picture["height"] > start), None)

        return eventually("a picture is finished", finished)

    def export(self, height: int) -> Any:
        eventually("the snapshot is written", lambda: self.program.status(self.witness)["snapshot"]["height"] >= height)
        return self.program(f"snapshot export {height} archive {self.source}")

    def lose_quorum(self) -> None:
        others = self.random.sample([node for node in NODES if node != self.witness], len(NODES) - 1)
        while 3 * sum(self.powers.get(node, 0) for node in self.urls) > 2 * sum(self.powers.values()):
            self._kill(others.pop())
        self.story.append(f"quorum lost, {' and '.join(self.urls)} left")

    def destroy(self) -> None:
        """Kills all processes while a batch is on its way."""
        random, clients = self.random, self.clients
        for _ in range(random.randrange(1, 4)):
            clients.send(clients.batch(random.randrange(3)))
        clients.collect_acknowledgements()
        self.backup.wait_for("blocks")
        with ThreadPoolExecutor() as pool:
            sending = pool.submit(clients.send, clients.batch())
            time.sleep(random.random() ** 3 * 0.3)
            for node in random.sample(sorted(self.urls), len(self.urls)):
                self._kill(node)
            self.backup.kill()
            sending.result()
        for process in self.processes.values():
            process.wait()
        self.journal.close(self.program.folder)

    def height(self) -> int:
        return int(self.program.status(self.witness)["height"])

    def _configure(self) -> None:
        program = self.program
        accounts = (f"--account a{n}={address}={BALANCE}" for n, address in enumerate(self.journal.accounts))
        interval = self.random.choice((10, 15, 20))
        rules = f"--protocol {self.random.choice((6, 7, 8))} --snapshot-interval {interval}"
        program(f"genesis {' '.join(FOUNDERS)} {' '.join(accounts)} {rules}")
        genesis = program.read("genesis.json")
        genesis["parameters"].update(block_bytes_max=BLOCK_BYTES_MAX, transaction_bytes_max=BLOCK_BYTES_MAX)
        for folder in (".", *NODES):
            program.write(f"{folder}/genesis.json", genesis)
        for node in NODES:
            # However slow the machine is, every log begins at block 1, and the export finds its snapshot.
            program.configure(node, 'mode = "auto"', 'mode = "blocks"')
            file = program.folder / node / "tintype.toml"
            file.write_text(re.sub(r"(?m)^keep = \d+", "keep = 100", file.read_text()))

    def _change_validator(self, node: str, power: int) -> None:
        signers: list[str] = []
        candidates = self.random.sample(sorted(self.powers), len(self.powers))
        while 3 * sum(self.powers[signer] for signer in signers) <= 2 * sum(self.powers.values()):
            signers.append(candidates.pop())
        change = Approve(ChangeValidator(self.keys[node].public_key, power))
        self.clients.commit(self.witness, *(self.clients.sign(self.keys[signer], change) for signer in signers))
        for _ in range(3):
            self._next_block()
        self.powers = {name: share for name, share in {**self.powers, node: power}.items() if share}
        found = {v["address"]: v["power"] for v in fetch(f"{self.urls[self.witness]}/v1/validators")["validators"]}
        assert found == {self.keys[name].address: share for name, share in self.powers.items()}, found
        self.story.append(f"{node} gets power {power}")

    def _next_block(self) -> None:
        self.clients.commit(self.witness, self.clients.sign(self.operator, Transfer(self.keys[SPARE].address, 1)))

    def _reach(self, height: int) -> None:
        for node in NODES:
            self.program.reach(node, height)

    def _kill(self, node: str) -> None:
        del self.urls[node]
        assert self.processes[node].poll() is None, f"{node} ended by itself"
        self.processes[node].kill()
