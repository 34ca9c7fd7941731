"""A testnet, with clients and keys for it."""

from __future__ import annotations

import shlex
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from harness.program import binary, sandbox

from tintype import Client, Genesis, SecretKey

PACKAGE = Path(__file__).resolve().parents[1]


class Testnet:
    """Starts a testnet in a temporary folder. Call `stop` at the end."""

    def __init__(self, *options: str) -> None:
        with ExitStack() as cleanup:
            self._program = cleanup.enter_context(sandbox(binary()))
            self.folder = self._program.folder / "testnet"
            started = self._program.start_testnet(shlex.join(map(str, options)))
            self.stop = cleanup.pop_all().close
        self.urls = [str(node["http"]) for node in started["nodes"]]
        self.genesis = Genesis.load(self.folder / "genesis.json")

    def run(self, *arguments: str) -> Any:
        """Runs the program, and returns what it prints."""
        return self._program(shlex.join(map(str, arguments)))

    def client(self) -> Client:
        """A client of all nodes that verifies every answer."""
        return Client(*self.urls, trust=self.genesis)

    def key(self, name: str) -> SecretKey:
        return SecretKey.load(self.folder / "keys" / name)

    def restore(self) -> None:
        """Replaces the testnet by one that continues its chain with one validator."""
        self.run("testnet", "down")
        old = self.folder.rename(self.folder.with_name("old"))
        self._program(f"restore {old} --dir testnet --validators 1 --base-port {self._program.reserve_ports()}")
        self.urls = [str(node["http"]) for node in self.run("testnet", "status")["nodes"]]
        self.genesis = Genesis.load(self.folder / "genesis.json")

    def kill(self, node: int) -> None:
        """Kills a node with SIGKILL."""
        self.run("testnet", "kill", f"node{node}")

    def start(self, node: int) -> None:
        self.run("testnet", "start", f"node{node}")
